"""Finds the tests that read the manual, so that a change of prose repeats only those."""

import pathlib
import re

PAGE = re.compile(r"""\w\.md["'](?!["'])""")  # a string that ends in the name of a page
MAN_PAGE = re.compile(r"""["'/]man["'/]""")
IMPORT = re.compile(r"^\s*(?:from [\w.]+ )?import (?:\([^)]*|.*)", re.M)


def suites_with(root: pathlib.Path, pattern: re.Pattern[str]) -> list[str]:
    """The ctest names of the suites that contain the pattern, themselves or in a module that they import."""
    texts = {path: path.read_text() for path in (root / "tests/fault").rglob("*.py")}
    imported = {path: set(re.findall(r"\w+", " ".join(IMPORT.findall(text)))) for path, text in texts.items()}
    readers = {path.stem for path, text in texts.items() if pattern.search(text)}
    while more := {path.stem for path in texts if imported[path] & readers} - readers:
        readers |= more
    return sorted(f"fault_{name.removesuffix('_test')}" for name in readers if name.endswith("_test"))


def tests_of_the_manual(root: pathlib.Path) -> list[str]:
    return ["docs_check", *suites_with(root, PAGE)]

#!/usr/bin/env python3
"""usage: unity.py OUTPUT SOURCE...

Writes a translation unit that includes the C++ files (a unity build: see deploy/targets.cmake).

There a file's private name would clash with, or hide, the name that another file means. So a macro gives it a suffix
if another file uses it. The names are found by text: a declaration at namespace scope begins in the first column.
"""

import collections
import pathlib
import re
import sys

ANONYMOUS_NAMESPACE = re.compile(r"^namespace \{$(.*?)^\}  // namespace$", re.M | re.S)
INTERNAL_LINKAGE = re.compile(r"^(?:static |constexpr |using \w+ =).*", re.M)
TEMPLATE_ARGUMENTS = re.compile(r"<[^<>\n]*>")
DECLARED = re.compile(r"^(?=[\w[])(?!using enum )(?:.*?[^\w:\n])??([\w:]+)(?:\(|;| ?\{| =| : | final\b|\[)", re.M)
UNQUALIFIED = re.compile(r'//.*|"(?:\\.|[^"\\\n])*"|(?:\.|->|::)\w+|(\w+)')
CONSTANT = re.compile(r"^constexpr .*", re.M)
# Constants, types and functions, but neither macros such as TEST nor hooks such as to_json and PrintTo.
RENAMEABLE = re.compile(r"k[A-Z]\w*|(?!PrintTo$)[A-Z](?:\w*[a-z]\w*)?")


def declared_names(text: str) -> set[str]:
    count = 1
    while count:
        text, count = TEMPLATE_ARGUMENTS.subn("", text)
    further_constants = re.findall(r", (k\w+)(?:[{(]| =)", "\n".join(CONSTANT.findall(text)))
    return {name for name in DECLARED.findall(text) + further_constants if RENAMEABLE.fullmatch(name)}


def private_names(text: str) -> set[str]:
    private = "\n".join(ANONYMOUS_NAMESPACE.findall(text) + INTERNAL_LINKAGE.findall(text))
    public = INTERNAL_LINKAGE.sub("", ANONYMOUS_NAMESPACE.sub("", text))
    return declared_names(private) - declared_names(public)


def leading_includes(text: str) -> list[str]:
    """Those that no macro or condition of the file can affect."""
    return re.findall(r'^#include ["<].*?[">]', re.split(r"^#(?:define|if)", text, flags=re.M)[0], re.M)


def must_keep(name: str, text: str) -> bool:
    """A macro would also rename a member, a qualified name or a test suite that is spelled the same."""
    return re.search(rf"(?:[\w)\]]\.|->|::|TEST\w*\(){name}\b", text) is not None


def unit_text(paths: list[pathlib.Path]) -> str:
    texts = {path: path.read_text(encoding="utf-8") for path in paths}
    users = collections.Counter(name for text in texts.values() for name in set(UNQUALIFIED.findall(text)))
    # All headers come first, so that neither the macros nor the files' private names affect them.
    lines = list(dict.fromkeys(line for text in texts.values() for line in leading_includes(text)))
    for number, (path, text) in enumerate(texts.items()):
        private = private_names(text) if path.suffix == ".cc" else set()
        renamed = sorted(name for name in private if users[name] > 1 and not must_keep(name, text))
        lines += [f"#define {name} {name}_{number}" for name in renamed]
        lines.append(f'#include "{path}"')
        lines += [f"#undef {name}" for name in renamed]
    return "".join(f"{line}\n" for line in lines)


if __name__ == "__main__":
    pathlib.Path(sys.argv[1]).write_text(unit_text([pathlib.Path(name) for name in sys.argv[2:]]), encoding="utf-8")

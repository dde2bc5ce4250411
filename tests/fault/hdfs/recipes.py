"""The recipes of the manual, so that tests run what users read."""

import pathlib
import re

PAGE = pathlib.Path(__file__).resolve().parents[3] / "docs/hdfs/security.md"


def recipe(heading: str, index: int = 0, page: pathlib.Path = PAGE) -> str:
    """A code block of the section with that heading."""
    section = re.search(rf"^##+ {re.escape(heading)}\n(.*?)(?=^##|\Z)", page.read_text(), re.M | re.S)
    blocks: list[str] = re.findall(r"^```\w*\n(.*?)^```$", section[1], re.M | re.S) if section else []
    if index >= len(blocks):
        raise LookupError(f"{page} has no code block {index + 1} under the heading '{heading}'")
    return blocks[index]

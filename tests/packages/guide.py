"""The commands of a page of the manual."""

import pathlib
import re

from machines import Failure


def steps(page: pathlib.Path, start: str = "", end: str = "") -> list[tuple[str, str]]:
    """(machines, script) in order. Consecutive blocks for the same machines share a shell, as they do for a reader.

    `start` and `end` are headings that limit the part of the page.
    """
    text = page.read_text()
    text = text[text.index(f"## {start}\n") if start else 0:text.index(f"## {end}\n") if end else None]
    result: list[tuple[str, str]] = []
    for marker, script in re.findall(r"^(.*)\n```sh\n((?:.*\n)*?)```$", text, re.M):
        if marker == "<!-- not run -->":
            continue
        where = re.fullmatch(r"<!-- on: (\w+) -->", marker)
        if not where:
            raise Failure(f"{page}: put <!-- on: MACHINES --> or <!-- not run --> above this block:\n{script}")
        if result and result[-1][0] == where[1]:
            script = result.pop()[1] + script
        result.append((where[1], script))
    if not result:
        raise Failure(f"{page} has no commands")
    return result

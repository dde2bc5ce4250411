"""Compares the output that a page of the manual shows with that of the real commands."""

import re


def blocks(page: str, language: str) -> str:
    """The content of the page's code blocks in that language."""
    return "".join(re.findall(rf"^ *```{language}\n(.*?)^ *```$", page, re.M | re.S))


def missing_lines(shown: str, printed: str) -> list[str]:
    """The lines of `shown` that `printed` lacks.

    `...` stands for any text. A word may differ if it has several digits or the user's name `root`.
    """
    def pattern(word: str) -> str:
        if word == "...":
            return ".*"
        return r"\S+" if re.search(r"\d.*\d|\broot\b", word) else re.escape(word)

    return [line for line in shown.splitlines()
            if not re.search(f"^ *{' +'.join(map(pattern, line.split()))} *$", printed, re.M)]

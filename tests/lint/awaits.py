"""Conditional operators in an expression with co_await, which g++ 16.2 miscompiles without a warning.

It moves each co_await and each temporary to the start of the expression, also out of an operand that must not be
evaluated. So `co_await (c ? A(x()) : B(y()))` calls both x and y. Two forms are safe, and only they are allowed:

* The condition of an `if`, in which all co_await are in the last operand: `if (a && F(b) && !co_await G())`.
* Operands that have no effect and cannot fail, so that it does no harm to evaluate them: `co_await F(c ? a.b : 0)`.
"""

import dataclasses
import itertools
import re
from collections.abc import Iterator

from source import Finding, Source

_TOKEN = re.compile(r"\w+|&&|\|\||->|::|\+\+|--|[=!<>]=|\S")
_CLOSING = {"(": ")", "[": "]", "{": "}"}
_CONDITIONALS = ("?", "and", "or")
_HARMLESS = re.compile(r"(?!co_await$)\w+|::|[=!<>]=|[.!<>+\-?:]")
_HEADS = ("if", "for", "while", "switch")


@dataclasses.dataclass
class _Node:
    """A token, or an opening bracket with all that it encloses."""
    text: str
    offset: int
    inner: list["_Node"] = dataclasses.field(default_factory=list)

    def is_block(self) -> bool:
        """Statements in braces, as opposed to a list of initialisers."""
        return self.text == "{" and any(node.text in (";", *_HEADS) for node in self.inner)

    def awaits(self) -> bool:
        return self.text == "co_await" or (not self.is_block() and any(node.awaits() for node in self.inner))


def _parse(code: str) -> list[_Node]:
    opened = [_Node("", 0)]
    for match in _TOKEN.finditer(code):
        text = match.group()
        # In our format, the && of a reference has no space before it.
        if text == "||" or (text == "&&" and code[match.start() - 1].isspace()):
            text = "or" if text == "||" else "and"
        if text == _CLOSING.get(opened[-1].text):
            opened.pop()
            continue
        opened[-1].inner.append(_Node(text, match.start()))
        if text in _CLOSING:
            opened.append(opened[-1].inner[-1])
    return opened[0].inner


def _is_lambda(before: list[_Node]) -> bool:
    """Whether a block that follows these tokens of a statement is the body of a lambda."""
    texts = {node.text for node in before}
    return "[" in texts and not texts.isdisjoint(("=", "return", "co_return", "co_await"))


def _expressions(nodes: list[_Node]) -> Iterator[tuple[list[_Node], bool]]:
    """Each full expression of these statements, and whether it is the condition of an `if`."""
    current: list[_Node] = []
    for node in nodes:
        if node.text == "(" and current and current[-1].text in _HEADS:
            *first, (last, _) = _expressions(node.inner)
            yield from first
            yield last, current[-1].text == "if"
            current = []
        elif node.text == ";":
            yield current, False
            current = []
        elif node.is_block() and not _is_lambda(current):
            yield from _expressions(node.inner)
            current = []
        else:
            for block in _blocks(node):
                yield from _expressions(block.inner)
            current.append(node)
    yield current, False


def _blocks(node: _Node) -> Iterator[_Node]:
    if node.is_block():
        yield node
        return
    for child in node.inner:
        yield from _blocks(child)


def _harmless(nodes: list[_Node]) -> bool:
    """Whether these are only names and literals, with operators that cannot fail."""
    for before, node in zip([_Node("?", 0), *nodes], nodes):
        if node.text == "<" and node.offset == before.offset + len(before.text):
            return False  # a template, whose arguments may have commas
        if node.text == "(":
            is_call = before.text not in _CONDITIONALS and re.fullmatch(r"\w+|\(", before.text)
            if is_call or not _harmless(node.inner):
                return False
        elif not _HARMLESS.fullmatch(node.text):
            return False
    return True


def _unsafe(nodes: list[_Node]) -> Iterator[_Node]:
    for at, node in enumerate(nodes):
        if node.text in _CONDITIONALS:
            if not _harmless(list(itertools.takewhile(lambda later: later.text != ",", nodes[at + 1:]))):
                yield node
        if not node.is_block():
            yield from _unsafe(node.inner)


def _last_operand(condition: list[_Node]) -> list[_Node]:
    """The whole condition, unless it is a chain of && and || in which only the last operand awaits."""
    start = max((at + 1 for at, node in enumerate(condition) if node.text in ("and", "or")), default=0)
    if any(node.awaits() for node in condition[:start]) or any(node.text in ("?", "=", ",") for node in condition):
        return condition
    return condition[start:]


def check(source: Source) -> Iterator[Finding]:
    if "co_await" not in source.code:
        return
    for nodes, is_if in _expressions(_parse(source.code)):
        if any(node.awaits() for node in nodes):
            if unsafe := next(_unsafe(_last_operand(nodes) if is_if else nodes), None):
                yield source.finding(source.line_of(unsafe.offset), "awaited-conditional",
                                     "g++ may evaluate the operand that is not chosen; use a statement of its own")

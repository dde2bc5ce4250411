"""The result of one row of bench/run."""

from collections.abc import Mapping
from typing import Any

Bounds = Mapping[str, float | None]  # by the name of a figure; None: it has no target


class Result(dict[str, Any]):
    """An entry of results[] in the JSON output: the row's figures, and their verdicts against its targets.

    `table` names the table of the printed report that shows it."""

    def __init__(self, table: str, name: str, guarantee: str, figures: Mapping[str, Any],
                 at_most: Bounds | None = None, at_least: Bounds | None = None) -> None:
        targets = [{"figure": figure, "at_most": bound, "met": figures[figure] <= bound}
                   for figure, bound in (at_most or {}).items() if bound is not None]
        targets += [{"figure": figure, "at_least": bound, "met": figures[figure] >= bound}
                    for figure, bound in (at_least or {}).items() if bound is not None]
        super().__init__(name=name, guarantee=guarantee, **figures, targets=targets,
                         missed=not all(target["met"] for target in targets))
        self.table = table

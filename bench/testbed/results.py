"""The verdict on a row's runs, as a table and as a chart."""

import dataclasses
import html
import statistics

from .measure import Run
from .scenes import Row


@dataclasses.dataclass
class Result:
    name: str
    title: str
    limit_bytes_per_s: float
    share: float
    worst_share: float
    tcp_share: float
    paper_share: float | None
    target: float
    errors: int
    met: bool
    runs: list[Run]


def summarize(row: Row, runs: list[Run], link_bytes_per_s: float) -> Result:
    median, worst = statistics.median(run.share for run in runs), min(run.share for run in runs)
    errors = sum(len(run.errors) for run in runs)
    return Result(name=row.name, title=row.title, limit_bytes_per_s=row.limit * link_bytes_per_s, share=median,
                  worst_share=worst, tcp_share=statistics.median(run.tcp_share for run in runs), paper_share=row.paper,
                  target=row.target, errors=errors, runs=runs,
                  met=errors == 0 and (worst if row.every_round else median) >= row.target)


def table(results: list[Result]) -> str:
    headings = ("MB/s", "SHARE", "WORST", "TCP", "PAPER", "TARGET", "ERRORS")
    lines = [f"{'ROW':18}" + "".join(f"{heading:>8}" for heading in headings)]
    for result in results:
        figures = (result.share * result.limit_bytes_per_s / 1e6, result.share, result.worst_share, result.tcp_share,
                   result.paper_share, result.target)
        cells = "".join(f"{'-':>8}" if figure is None else f"{figure:8.2f}" for figure in figures)
        lines.append(f"{result.name:18}{cells}{result.errors:8}{'' if result.met else '  MISSED'}")
    return "\n".join(lines)


SERIES = (("Picket", "#1f6feb"), ("GFS paper (2003)", "#d97706"), ("Plain TCP", "#afb8c1"))
# In pixels.
WIDTH, TOP, BARS_LEFT, BARS_WIDTH, BAR_HEIGHT, ROW_GAP = 860, 76, 260, 460, 13, 12


def _text(x: float, y: float, text: str, attributes: str = "") -> str:
    return f'<text x="{x:.0f}" y="{y:.0f}" {attributes}>{html.escape(text)}</text>'


def _bar(x: float, y: float, width: float, colour: str) -> str:
    return f'<rect x="{x:.0f}" y="{y:.0f}" width="{width:.0f}" height="{BAR_HEIGHT - 1}" fill="{colour}"/>'


def chart(results: list[Result], title: str) -> str:
    """An SVG image with a group of bars for each row, on a scale that ends at the row's limit."""
    limit_x, right_aligned = BARS_LEFT + BARS_WIDTH, 'text-anchor="end"'
    parts = [_text(16, 26, title, 'font-size="15" font-weight="bold"'),
             _text(limit_x, TOP - 10, "network limit", 'text-anchor="middle"'),
             _text(WIDTH - 16, TOP - 10, "limit, MB/s", right_aligned)]
    for i, (name, colour) in enumerate(SERIES):
        parts += [_bar(16 + 150 * i, 40, 12, colour), _text(34 + 150 * i, 50, name)]
    y = TOP
    for result in results:
        parts += [_text(BARS_LEFT - 10, y + 10, result.title, right_aligned),
                  _text(WIDTH - 16, y + 10, f"{result.limit_bytes_per_s / 1e6:.4g}", right_aligned)]
        if result.errors:
            parts.append(_text(BARS_LEFT - 10, y + 24, f"errors: {result.errors}", f'{right_aligned} fill="#cf222e"'))
        for share, (_, colour) in zip((result.share, result.paper_share, result.tcp_share), SERIES):
            if share is not None:
                parts += [_bar(BARS_LEFT, y, min(share, 1) * BARS_WIDTH, colour),
                          _text(limit_x + 8, y + 10, f"{share:.0%}", 'font-size="11"')]
                y += BAR_HEIGHT
        y += ROW_GAP
    parts.append(f'<path d="M{limit_x} {TOP - 4}V{y - 8}" stroke="#24292f" stroke-dasharray="4 3"/>')
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{y}" viewBox="0 0 {WIDTH} {y}" '
                      'font-family="sans-serif" font-size="12" fill="#24292f">',
                      '<rect width="100%" height="100%" fill="white"/>', *parts, "</svg>\n"])

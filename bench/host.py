"""How busy the machine was, and how much time the host of a virtual machine took from it."""

import pathlib


def ticks():
    """Of all processors so far: in all, busy, and stolen."""
    each = list(map(int, pathlib.Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:9]))
    idle, stolen = each[3] + each[4], each[7]
    return sum(each), sum(each) - idle - stolen, stolen


def shares_since(before):
    """Of the time since ticks() gave `before`: busy, stolen."""
    everything, busy, stolen = (now - then for now, then in zip(ticks(), before))
    return busy / max(everything, 1), stolen / max(everything, 1)

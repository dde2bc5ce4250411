"""The host of a virtual machine, which may give its processors to others: how much it takes, and which runs count then.

Targets of small operations are absolute, and meant for processors that are there. So runs are told apart by the time that
was stolen during them, as the kernel counts it, and not by their results. It counts in ticks of 10 ms: of two short runs
the quicker is a little more likely to meet none. On a machine of its own all runs count."""

import pathlib

CALM = 0.02       # of the time stolen, at most
FEWEST = 5        # runs that a figure is the median of
REPEATS_MAX = 20  # of a row, beyond its rounds: each takes room on the disk


def ticks():
    """Of all processors so far: in all, busy, and stolen."""
    each = list(map(int, pathlib.Path("/proc/stat").read_text().split("\n", 1)[0].split()[1:9]))
    idle, stolen = each[3] + each[4], each[7]
    return sum(each), sum(each) - idle - stolen, stolen


def shares_since(before):
    """Of the time since ticks() gave `before`: busy, stolen."""
    everything, busy, stolen = (now - then for now, then in zip(ticks(), before))
    return busy / max(everything, 1), stolen / max(everything, 1)


def calm(run):
    return run["stolen"] <= CALM


def too_few_calm(runs, rounds=FEWEST):
    return sum(map(calm, runs)) < min(FEWEST, rounds)


def counted(runs, rounds=FEWEST):
    """The calm ones; where those are too few, the least disturbed."""
    return sorted(runs, key=lambda run: run["stolen"])[:max(min(FEWEST, rounds), sum(map(calm, runs)))]

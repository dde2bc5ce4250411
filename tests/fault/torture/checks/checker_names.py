"""Are the operations on names linearizable? For each tree of names, is there one order of all its operations, in which
each comes between its begin and its end, and each outcome is the one that the model gives?

The search is that of Wing and Gong, with Lowe's memory of what was tried ("Testing for linearizability", 2017): the
same set of operations done, in the same state, leads nowhere a second time. Operations whose outcome is unknown may
come at any time after their begin, or never. The time is bounded: a tree that takes too long is *undecided*.
"""

import collections
import math
import time

from .checker_model import Tree, within

NAMES = ("mkdir", "create", "close", "replace", "rename", "remove", "set_mode", "stat", "list")
READS = ("stat", "list")
MOST_STATES = 400_000     # of one tree
MOST_SECONDS = 10.0       # for one tree
MOST_SECONDS_IN_ALL = 90.0


def trees(history):
    """{root of a tree: its operations}; the trees are the directories in `trees`."""
    found = collections.defaultdict(list)
    for operation in history.of(*NAMES, workload="namespace"):
        head, _, rest = operation.path.partition("/trees/")
        if not rest:
            continue
        # A read that failed for other reasons than the tree's says nothing.
        if operation.name in READS and not operation.ok and not operation.failed:
            continue
        # A restore abandons an unfinished overwrite, which must then have no effect.
        abandoned = operation.name == "replace" and operation.code == "NOT_FOUND"
        if abandoned and history.restored_between(operation.begin, operation.answered):
            continue
        if operation.name == "list" and operation.result.get("more"):
            continue
        found[f"{head}/trees/{rest.split('/')[0]}"].append(operation)
    return found


class Search:
    def __init__(self, root, operations, seconds):
        self._tree = Tree(root)
        # Those that must have had an effect come first, by their end; it is the likelier order.
        self._operations = sorted(operations, key=lambda o: (o.end, o.begin))
        self._surely = sum(1 << i for i, o in enumerate(self._operations) if o.outcome != "unknown")
        self._deadline = time.monotonic() + seconds
        self._tried = set()
        self.furthest = []        # the longest row that fits
        self.verdict = None       # True, False; None: undecided

    def run(self):
        # A stack of (done, state, what can come next, the row so far).
        stack = [(0, {}, self._next(0), [])]
        while stack:
            done, state, nexts, row = stack[-1]
            if done & self._surely == self._surely:
                self.verdict = True
                return self
            if len(self._tried) > MOST_STATES or time.monotonic() > self._deadline:
                return self
            index = next(nexts, None)
            if index is None:
                stack.pop()
                continue
            after = self._after(state, self._operations[index])
            if after is None:
                continue
            seen = (done | 1 << index, frozenset(after.items()))
            if seen in self._tried:
                continue
            self._tried.add(seen)
            row = [*row, self._operations[index]]
            if len(row) > len(self.furthest):
                self.furthest = row
            stack.append((seen[0], after, self._next(seen[0]), row))
        self.verdict = False
        return self

    def _next(self, done):
        """The operations that may come next: begun before every other one that is left has ended."""
        left = [i for i in range(len(self._operations)) if not done >> i & 1]
        first_end = min((self._operations[i].end for i in left), default=math.inf)
        return iter([i for i in left if self._operations[i].begin <= first_end])

    def _after(self, state, operation):
        if operation.failed:
            return state if self._tree.refuses(state, operation) else None
        return self._tree.succeeds(state, operation)

    def stuck(self):
        """The operation that nothing explains after the longest row that fits: the first to end of those left."""
        done = {o.key for o in self.furthest}
        left = [o for o in self._operations if o.key not in done and o.outcome != "unknown"]
        return min(left, key=lambda o: o.end)


def check(history, violations):
    """Returns the number of trees that were judged, and of those that were too much."""
    judged = undecided = 0
    deadline = time.monotonic() + MOST_SECONDS_IN_ALL
    for root, operations in sorted(trees(history).items()):
        search = Search(root, operations, min(MOST_SECONDS, max(0.0, deadline - time.monotonic()))).run()
        judged += search.verdict is not None
        undecided += search.verdict is None
        if search.verdict is False:
            stuck = search.stuck()
            related = [o for o in operations if o is not stuck and o.begin <= stuck.answered and
                       (within(o.path, stuck.path) or within(stuck.path, o.path) or o.args.get("to") == stuck.path)]
            violations.add("not-linearizable", root,
                           f"no order of its {len(operations)} operations explains all outcomes; {len(search.furthest)} "
                           f"can be put in order, and then not: {stuck}", stuck, *related[-6:])
    return judged, undecided

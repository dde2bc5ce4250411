"""Links between nodes, and the rules that break them. Two kinds: `bridge` and `loopback`.

A network knows nodes by name. Faults state rules, each for a pair of nodes and one direction; the rules of
all faults hold together, and a fault's rules go away with its id:

    network.set(id, [Cut("cs1", "master"), Loss("cs1", "cs2", 0.2), Rate("cs3", 1_000_000), Delay("cs3", 50)])
    network.clear(id)
"""

from typing import NamedTuple


class Cut(NamedTuple):
    """Nothing from source reaches target; nobody is told."""
    source: str
    target: str


class Loss(NamedTuple):
    """Packets from source to target are lost with that probability."""
    source: str
    target: str
    probability: float


class Rate(NamedTuple):
    """The node receives at most so many bits a second."""
    node: str
    bits: int


class SendRate(NamedTuple):
    """The node sends at most so many bits a second."""
    node: str
    bits: int


class Delay(NamedTuple):
    """What the node receives comes so many milliseconds later."""
    node: str
    ms: int


def cut_both(one, others):
    return [rule for other in others for rule in (Cut(one, other), Cut(other, one))]


class Network:
    """What both kinds have in common: who is there, and the rules in force."""

    kind = ""

    def __init__(self):
        self.rules = {}
        self.nodes = []

    def set(self, id, rules):
        self.rules[id] = list(rules)
        self.apply()

    def clear(self, id):
        if self.rules.pop(id, None) is not None:
            self.apply()

    def clear_all(self):
        self.rules.clear()
        self.apply()

    def all_rules(self, kind):
        return [rule for id in sorted(self.rules) for rule in self.rules[id] if isinstance(rule, kind)]

    # Of the kinds:
    def supports(self, kind):
        """"" if rules of that class can be kept, else why not."""
        raise NotImplementedError

    def add(self, name, listens):
        """A node. `listens`: it is a server. Returns (address it listens on, address that others use)."""
        raise NotImplementedError

    def wrap(self, name, argv):
        """The command line that runs argv as that node."""
        raise NotImplementedError

    def started(self, name, pid):
        """The node's process is now that one."""

    def apply(self):
        raise NotImplementedError

    def close(self):
        pass

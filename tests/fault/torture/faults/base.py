"""What a fault is."""

from typing import NamedTuple


class Cost(NamedTuple):
    """What a fault takes from the budget while it lasts."""
    servers: int = 0       # chunkservers that cannot be relied on
    data: bool = False     # replicas are lost for good: nothing else may be wrong with any server
    master: bool = False
    clients: int = 0
    decommissions: int = 0  # of `servers`: those that stay out until others have taken all their data


class Fault:
    """Made anew for each injection; what heal() needs is kept in self."""

    name = ""
    text = ""             # one line, for --list
    weight = 1            # how often, compared with others
    hold = (0.3, 1.5)     # how long it lasts, in leases
    cost = Cost()

    def applies(self, world):
        """"" or why this cluster or machine cannot have it."""
        return ""

    def prepare(self, world):
        """Before the run's workers start, when the cluster is up: whatever it needs later, in world.kept."""

    def choose(self, world, rng):
        """The nodes it is for, of those that are free; empty: not now."""
        raise NotImplementedError

    def inject(self, world, targets, rng):
        """Details for the events, as a dictionary."""
        raise NotImplementedError

    def over(self, world):
        """Whether it may be healed, when its time is over; asked again and again."""
        return True

    def heal(self, world, targets):
        """Everything as before. May be called after a crash of the target."""
        raise NotImplementedError

    def may_end(self, node):
        """Whether that target may end by itself meanwhile."""
        return False

    def healed(self, world):
        """Whether what it cost is paid back; asked again and again after heal()."""
        return True


def one_of(nodes, rng):
    return [rng.choice(nodes)] if nodes else []

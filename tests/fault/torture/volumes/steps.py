"""What happens to a service. A step that causes a takeover returns the seconds until the successor's command began."""

import contextlib
import dataclasses
import random
import os
import select
import shutil
import signal
import threading
from collections.abc import Callable
from typing import Any

from .cluster import PATIENCE_S, wait_until
from .deployment import SIZE, Deployment
from .ledger import Violation, now
from .machine import Machine
from .services import NO_ANSWER

EXIT_FAILURE, EXIT_FENCED = 1, 5
AFTER_DEATH_S, AFTER_STOP_S = 15.0, 2.0
LATE_COMMIT_S = 10
ROOM_MIB = 12
SERVICE = ("command", "children")
SUPERVISION = ("picket", "supervisor")


def _successor(site: Deployment, since: float) -> tuple[Machine, float]:
    successor = site.wait(site.successors, "a standby's command starts")[0]
    return successor, (successor.started or 0) - since


def _take_over(site: Deployment, since: float, *codes: int) -> float:
    successor, seconds = _successor(site, since)
    if codes:
        site.expect_exit(site.holder, *codes)
    site.adopt(successor)
    return seconds


def kill(site: Deployment) -> float:
    since = now()
    site.holder.signal(signal.SIGKILL, "init")
    return _take_over(site, since)


def kill_mount(site: Deployment) -> float:
    since = now()
    site.holder.signal(signal.SIGKILL, "mount")
    return _take_over(site, since, EXIT_FAILURE)


def pause(site: Deployment) -> float:
    """The old service wakes with a new commit in its socket, while nothing that could stop it is awake."""
    old = site.holder
    with contextlib.closing(site.service.connect(old.port)) as spare:
        def commit_late() -> None:
            with contextlib.suppress(*NO_ANSWER):
                old.commit(spare, site.ledger)
        since = now()
        old.signal(signal.SIGSTOP, "mount", *SUPERVISION, *SERVICE)
        successor, seconds = _successor(site, since)
        if random.random() < 0.5:  # otherwise it wakes during the successor's recovery
            site.wait(lambda: successor.acknowledged or successor.ended, f"{successor} commits")
        late = threading.Thread(target=commit_late, daemon=True)
        late.start()
        old.signal(signal.SIGCONT, *SERVICE, "mount")
        late.join(LATE_COMMIT_S)
        old.signal(signal.SIGCONT, *SUPERVISION)
        site.expect_exit(old, EXIT_FENCED)
        late.join()
    site.adopt(successor)
    return seconds


def _stop(site: Deployment, number: signal.Signals, *roles: str) -> float:
    """The time counts from the end of the service's own shutdown."""
    with open(os.pidfd_open(site.holder.processes()["command"][0]), "rb", buffering=0) as end:
        site.holder.signal(number, *roles)
        if not select.select([end], [], [], PATIENCE_S)[0]:
            raise Violation("goes-on", f"{site.holder} does not stop: {site.holder.last_words()}")
    return _take_over(site, now(), 0, 128 + number)  # etcd ends by raising the signal again


def stop(site: Deployment) -> float:
    return _stop(site, site.service.stop_signal, "picket")


def stop_all(site: Deployment) -> float:
    return _stop(site, signal.SIGTERM, "mount", *SUPERVISION, *SERVICE)


def fail_over(site: Deployment) -> None:
    site.cluster.await_standbys()
    site.cluster.run("admin", "failover")
    site.advance()


def kill_master(site: Deployment) -> None:
    site.cluster.await_standbys()
    site.cluster.kill(site.cluster.active_master())
    site.cluster.active_master()
    site.advance()
    site.cluster.up()


def kill_with_master(site: Deployment) -> float:
    site.cluster.await_standbys()
    site.cluster.kill(site.cluster.active_master())
    seconds = kill(site)
    site.cluster.up()
    return seconds


def _two_chunkservers(site: Deployment) -> list[dict[str, Any]]:
    """At least one of them has a replica of the chunk that is being written."""
    return random.sample(site.cluster.processes("chunkserver"), 2)


def kill_chunkserver(site: Deployment) -> None:
    for process in _two_chunkservers(site):
        site.cluster.kill(process)
        site.advance()
        site.cluster.up()


def pause_chunkserver(site: Deployment) -> None:
    for process in _two_chunkservers(site):
        os.kill(process["pid"], signal.SIGSTOP)
        site.advance()
        os.kill(process["pid"], signal.SIGCONT)
        site.advance()


def replace_chunkserver(site: Deployment) -> None:
    lost = random.choice(site.cluster.processes("chunkserver"))
    server, = (str(each["id"]) for each in site.cluster.json("admin", "report")["servers"]
               if each["address"] == lost["address"] and str(each["id"]) not in site.cluster.lost_servers)
    site.cluster.lost_servers.add(server)
    site.cluster.kill(lost)
    shutil.rmtree(lost["data"])
    site.advance()
    site.cluster.run("server", "decommission", server, "--wait")
    site.cluster.up()
    site.advance()
    site.check(site.holder, site.ledger.due())


def kill_with_chunkserver(site: Deployment) -> float:
    site.cluster.kill(random.choice(site.cluster.processes("chunkserver")))
    seconds = kill(site)
    site.cluster.up()
    return seconds


def clone(site: Deployment) -> None:
    name, due = f"{site.volume}-clone", site.ledger.due()
    site.cluster.run("volume", "snapshot", site.volume, "taken")
    site.advance()
    site.cluster.run("volume", "clone", f"{site.volume}@taken", name)
    machine = site.boot(name, site.service.serve)
    site.check(machine, due)
    site.stop(machine)
    site.cluster.run("volume", "rm", name)
    site.cluster.run("volume", "snapshot", "--rm", site.volume, "taken")
    site.advance()


def fill(site: Deployment) -> None:
    """A service may end when it finds no room, and so may its successors until the volume has grown."""
    used = site.cluster.json("volume", "ls", site.volume)["volumes"][0]["used"]
    site.cluster.run("volume", "resize", site.volume, "--size", str(used + (ROOM_MIB << 20)))
    shrunk = now()
    site.wait(lambda: now() > shrunk + 5, "the mount renews its lease, and so learns the size")
    with contextlib.suppress(*NO_ANSWER):
        for _ in range(10 * ROOM_MIB):
            site.service.ask(site.holder.port, site.service.ballast)
        raise Violation("size", f"{10 * ROOM_MIB} MiB fit into the last {ROOM_MIB} MiB of the volume")
    wait_until(lambda: "No space left on device" in site.holder.log.read_text(), "the service reports ENOSPC")
    full = now()
    site.wait(lambda: now() > full + 3, "the service runs on a full volume")
    site.cluster.run("volume", "resize", site.volume, "--size", SIZE)

    def has_room() -> Machine | None:
        machine = [site.holder, *site.successors()][-1]
        with contextlib.suppress(*NO_ANSWER):
            site.service.ask(machine.port, site.service.ballast)
            return machine
        return None
    site.adopt(site.wait(has_room, "the service stores more after the resize"))
    site.check(site.holder, site.ledger.due())


@dataclasses.dataclass(frozen=True)
class Step:
    run: Callable[[Deployment], float | None]
    text: str
    takes_over: bool = False
    limit_s: float | None = None


ALL = {
    "kill": Step(kill, "all processes of the holder are killed", True, AFTER_DEATH_S),
    "pause": Step(pause, "the holder is paused until a standby has taken over", True, AFTER_DEATH_S),
    "stop": Step(stop, "picket volume run gets the signal that stops the service", True, AFTER_STOP_S),
    "stop-all": Step(stop_all, "all processes of the holder get SIGTERM", True, AFTER_STOP_S),
    "kill-mount": Step(kill_mount, "the holder's mount is killed", True, AFTER_DEATH_S),
    "kill-with-master": Step(kill_with_master, "the holder and the active master are killed", True),
    "kill-with-chunkserver": Step(kill_with_chunkserver, "the holder and a chunkserver are killed", True),
    "fail-over": Step(fail_over, "a standby master is made active"),
    "kill-master": Step(kill_master, "the active master is killed"),
    "kill-chunkserver": Step(kill_chunkserver, "two chunkservers in turn are killed and started again"),
    "pause-chunkserver": Step(pause_chunkserver, "two chunkservers in turn are paused while the service commits"),
    "replace-chunkserver": Step(replace_chunkserver, "a chunkserver is lost with its disk, and an empty one is added"),
    "clone": Step(clone, "the service also starts on the clone of a snapshot, and checks it"),
    "fill": Step(fill, "the service fills the volume, which is then resized; only for postgres"),
}


def plan(names: list[str], takeovers: int) -> list[str]:
    """Rounds of all the steps, each in a new order. The last one ends with that number of takeovers."""
    planned = random.sample(names, len(names))
    while 0 < sum(ALL[name].takes_over for name in planned) < takeovers:
        for name in random.sample(names, len(names)):
            if sum(ALL[each].takes_over for each in planned) < takeovers:
                planned.append(name)
    return planned

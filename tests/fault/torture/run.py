"""One run, from an empty directory to a verdict."""

import contextlib
import json
import os
import shlex
import signal
import time

from . import faults, plan, programs, quiet, replicas, sandbox, scenarios, tokens, verdict
from .cluster import PASSED_ON, Cluster
from .events import Events
from .links import bridge
from .links.loopback import Loopback
from .scheduler import Scheduler
from .status_watch import StatusWatch
from .world import World

REPLICATION = 3
WORK_AGAIN_S = 90       # after the heal, until every worker has had something acknowledged
WORKER_END_S = 60
QUIET_S = 180
FINAL_S = 600


class Interrupted(Exception):
    pass


class Run:
    """options: those of `picket-torture run`, with `programs`, `fault_names`, `workloads` and `directory` resolved."""

    def __init__(self, options, say):
        self.options = options
        self.directory = options.directory
        self.say = say
        self._stop = False
        self.events = None
        self.world = None
        self._watch = None
        self._status_watch = None
        self._not_applicable = {}
        self._figures = {}

    def execute(self):
        """The report, which is also in the directory."""
        for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
            signal.signal(number, self._interrupt)
        self.events = Events(os.path.join(self.directory, "events.jsonl"))
        self.events.listeners.append(self.say)
        network = None
        try:
            self.events.phase("setup")
            network = self._make_network()
            with contextlib.suppress(Interrupted):
                self._torture(network)
        finally:
            self._end(network)
        return self._report()

    def _make_network(self):
        if not sandbox.is_inside():
            return Loopback()
        if self.options.masters == 1:
            return bridge.Bridge()
        bridge.run("ip", "link", "set", "lo", "up")
        self.options.network_reason = "etcd listens on 127.0.0.1 only"
        return Loopback()

    def _interrupt(self, _number, _frame):
        self._stop = True

    def _stopping(self):
        return self._stop

    def _unless_stopped(self):
        if self._stop:
            raise Interrupted

    # The phases.

    def _torture(self, network):
        cluster = Cluster(self.directory, self.options.programs, network, self.events, self.options)
        self.world = World(cluster, network, self.events, self.options.seed)
        self._write_run(network, cluster)
        cluster.set_up()
        self._unless_stopped()
        chosen = self._applicable()
        self._write_run(network, cluster)
        for fault in chosen:
            fault().prepare(self.world)
        cluster.wait_registered()
        if self.options.no_mounts_reason:
            self.events.note(f"mounts are left out: {self.options.no_mounts_reason}")
        cluster.start_mounts()
        self._watch = tokens.Watch(self.world, os.path.join(self.directory, "tokens.jsonl"))
        self._watch.start()
        self._status_watch = StatusWatch(self.world)
        self._status_watch.start()
        for node in cluster.clients:
            node.start()
        steps = plan.make(self.options.seed, chosen, self.options.minutes * 60, cluster.lease_s,
                          urgent=scenarios.faults_of("failover") if cluster.group else ())
        scheduler = Scheduler(self.world, steps, REPLICATION)
        self.events.phase("faults")
        scheduler.run(self.options.minutes * 60, self._stopping)
        if self.options.each_fault:
            scheduler.run_missing(plan.one_of_each(self.options.seed, chosen, cluster.lease_s), self._stopping)
        self._unless_stopped()
        self.events.phase("heal")
        scheduler.heal_all(self._stopping)
        self._unless_stopped()
        self._until_all_work(scheduler)
        self._end_workers(cluster)
        self.events.phase("quiet")
        took = quiet.wait(self.world, QUIET_S, self._stopping)
        self._unless_stopped()
        if took is not None:
            self.events.note("quiet", quiet_after=round(took, 2))
        for node in cluster.finals:
            self._read_back(node)
        self.events.phase("check")
        if took is not None:
            self._status_watch.judge_calm_cluster(self._stopping)
        self._figures["statuses_judged"] = self._status_watch.looks
        self._figures["replicas"] = replicas.compare(self.world)
        self._watch.stop()

    def _applicable(self):
        chosen = []
        for name in self.options.fault_names:
            why = faults.ALL[name]().applies(self.world)
            if why:
                self._not_applicable[name] = why
                self.events.note(f"{name}: not here, {why}")
            else:
                chosen.append(faults.ALL[name])
        return chosen

    def _until_all_work(self, scheduler):
        """Every worker goes on after the faults: nothing is stuck."""
        healed = self.events.now() + self.events.start
        deadline = time.monotonic() + WORK_AGAIN_S
        waiting = self.world.cluster.clients
        while waiting:
            self._unless_stopped()
            scheduler.watch()
            waiting = [node for node in waiting if not self._worked_since(node, healed)]
            if waiting and time.monotonic() > deadline:
                names = ", ".join(f"{node.name} ({node.workload})" for node in waiting)
                self.world.violation("goes-on", f"nothing acknowledged {WORK_AGAIN_S} s after all was healed: {names}")
                return
            time.sleep(0.2)

    def _worked_since(self, node, when):
        path = node.history
        with contextlib.suppress(OSError), open(path, "rb") as file:
            file.seek(max(0, os.path.getsize(path) - (64 << 10)))
            for line in file:
                with contextlib.suppress(ValueError):
                    operation = json.loads(line)
                    if operation.get("outcome") == "ok" and operation["t0"] >= when \
                            and (node.role == "worker" or operation["op"] != "read"):
                        return True
        return False

    def _end_workers(self, cluster):
        for node in cluster.clients:
            if not node.stop(WORKER_END_S):
                self.world.violation("ends", f"{node.name} ({node.workload}) did not end {WORKER_END_S} s after SIGTERM")
        for node in cluster.mounts.nodes:
            if not node.stop(WORKER_END_S):
                self.world.violation("ends", f"{node.name} did not end {WORKER_END_S} s after SIGTERM")

    def _read_back(self, final):
        final.start()
        deadline = time.monotonic() + FINAL_S
        while not final.wait(0.2):
            self._unless_stopped()
            if time.monotonic() > deadline:
                final.kill()
                self.world.violation("readable", f"reading everything back took more than {FINAL_S} s")
                return
        final.expected = False
        if final.exit_code != 0:
            self.world.violation("readable", f"reading everything back failed with {final.exit_code}: "
                                             f"{' / '.join(final.last_words())}")

    # The end.

    def _end(self, network):
        if self._watch:
            self._watch.stop()
        if self._status_watch:
            self._status_watch.stop()
        if self.world:
            self.world.cluster.stop_all()
        if network:
            network.close()
        self.events.phase("done")
        self.events.close()

    def _report(self):
        made = verdict.make(self.directory, self.world.violations if self.world else [], self._stop, self._figures)
        if made["verdict"] == "passed" and not self.options.keep and self.world:
            self.world.cluster.remove_data()
        return made

    def _write_run(self, network, cluster):
        options = self.options
        nodes = [{"name": n.name, "role": n.role, "address": n.address, "argv": n.argv,
                  **({"workload": n.workload} if n.role == "worker" else {})} for n in [*cluster.nodes, cluster.final]]
        document = {
            "seed": options.seed, "arguments": options.arguments, "repro": options.repro,
            "version": programs.version(options.programs["picket"]), "kernel": os.uname().release,
            "network": network.kind, "network_reason": options.network_reason,
            "monotonic_start": self.events.start, "wall_start": self.events.wall_start,
            "lease_seconds": cluster.lease_s, "replication": REPLICATION, "faults": options.fault_names,
            "not_applicable": self._not_applicable, "programs": options.programs, "nodes": nodes,
        }
        with open(os.path.join(self.directory, "run.json"), "w") as file:
            json.dump(document, file, indent=1)
        with open(os.path.join(self.directory, "repro.txt"), "w") as file:
            file.write(options.repro + "\n")


def repro_command(options):
    """The command that does it again; the cluster it makes is real, so it may end otherwise."""
    words = [f"{key}={os.environ[key]}" for key in PASSED_ON if key in os.environ]
    words += ["picket-torture", "run", "--seed", str(options.seed), "--minutes", f"{options.minutes:g}",
             "--chunkservers", str(options.chunkservers), "--clients", str(options.clients),
             "--gateways", str(options.gateways), "--mounts", str(options.mounts),
             "--faults", ",".join(options.fault_names) or "none", "--workloads", ",".join(options.workloads)]
    words += ["--interfaces", ",".join(options.interfaces) or "none"]
    if options.masters > 1:
        words += ["--masters", str(options.masters)]
    if options.each_fault:
        words.append("--each-fault")
    if options.secure:
        words.append("--secure")
    if options.production_timers:
        words.append("--production-timers")
    if options.network != "auto":
        words += ["--network", options.network]
    return shlex.join(words)

"""The pure parts of picket-torture, its command line, and its network where there are no namespaces."""

import asyncio
import os
import random
import socket
import subprocess
import sys
import tempfile
import types
import unittest
import unittest.mock

from harness import eventually, main

from torture import cli, cluster, faults, plan, programs, replicas, report, scenarios, settings, summary, tokens
from torture.links.bridge import Bridge
from torture.events import read_lines
from torture.faults import operations
from torture.faults.base import Cost
from torture.faults.rot import RotData
from torture.links.network import Cut, Loss, cut_both
from torture.links.proxy import Proxy, Rules, socket_inode
from torture.scheduler import cost_for

TOOL = os.environ["PICKET_SOURCE_DIR"] + "/tests/fault/torture/picket-torture"
ALL = list(faults.ALL.values())


class Plan(unittest.TestCase):
    def test_follows_from_the_seed(self):
        self.assertEqual(plan.make(7, ALL, 600, 4), plan.make(7, ALL, 600, 4))
        self.assertNotEqual(plan.make(7, ALL, 600, 4), plan.make(8, ALL, 600, 4))

    def test_urgent_faults_come_first(self):
        urgent = scenarios.faults_of("failover")
        self.assertCountEqual([step.fault for step in plan.make(7, ALL, 600, 4, urgent)[:len(urgent)]], urgent)

    def test_has_each_fault_before_any_is_dealt_again(self):
        names = [step.fault for step in plan.make(3, ALL, 3600, 4)]
        self.assertEqual(set(names[:len(ALL)]), set(faults.ALL))
        deal = sum(fault.weight for fault in ALL)
        for fault in ALL:
            self.assertEqual(names[:deal].count(fault.name), fault.weight, fault.name)

    def test_is_in_order_within_its_time(self):
        steps = plan.make(1, ALL, 60, 4)
        times = [step.at for step in steps]
        self.assertEqual(times, sorted(times))
        self.assertLess(times[-1], 60)
        for step in steps:
            low, high = faults.ALL[step.fault].hold
            self.assertTrue(low * 4 <= step.hold <= high * 4, step)

    def test_pauses_last_longer_than_a_lease(self):
        for name in ("pause-client", "pause-primary", "pause-secondary", "pause-master"):
            self.assertGreater(faults.ALL[name].hold[0], 1)

    def test_without_faults_is_empty(self):
        self.assertEqual(plan.make(1, [], 60, 4), [])


class Budget(unittest.TestCase):
    def setUp(self):
        self.budget = plan.Budget(chunkservers=5, replication=3, clients=6)

    def test_leaves_a_replica_of_each_chunk(self):
        self.budget.take(1, Cost(servers=1))
        self.budget.take(2, Cost(servers=1))
        self.assertFalse(self.budget.allows(Cost(servers=1)))
        self.budget.give_back(1)
        self.assertTrue(self.budget.allows(Cost(servers=1)))

    def test_decommissions_leave_a_server_for_each_fragment(self):
        for chunkservers, allowed in ((5, True), (6, False), (7, True)):
            budget = plan.Budget(chunkservers, replication=3, clients=6)
            budget.take(1, faults.ALL["drain"].cost)
            self.assertEqual(budget.allows(faults.ALL["replace-server"].cost), allowed, chunkservers)
            self.assertTrue(budget.allows(faults.ALL["kill-chunkserver"].cost))

    def test_loss_is_alone(self):
        self.budget.take(1, Cost(servers=1, data=True))
        self.assertFalse(self.budget.allows(Cost(servers=1)))
        self.assertFalse(self.budget.allows(Cost(master=True)))
        self.assertFalse(self.budget.allows(Cost(data=True)))
        self.assertTrue(self.budget.allows(Cost(clients=1)))
        self.budget.give_back(1)
        self.budget.take(2, Cost(master=True))
        self.assertFalse(self.budget.allows(Cost(data=True)))

    def test_one_master_and_half_the_clients(self):
        self.budget.take(1, Cost(master=True))
        self.assertFalse(self.budget.allows(Cost(master=True)))
        for number in range(3):
            self.assertTrue(self.budget.allows(Cost(clients=1)))
            self.budget.take(10 + number, Cost(clients=1))
        self.assertFalse(self.budget.allows(Cost(clients=1)))

    def test_three_servers_spare_none_but_one(self):
        self.assertEqual(plan.Budget(3, 3, 1).servers, 1)

    def test_every_fault_fits_into_an_empty_one(self):
        for fault in ALL:
            self.assertTrue(self.budget.allows(fault.cost), fault.name)

    def test_a_link_costs_whose_it_is(self):
        class Node:
            def __init__(self, role):
                self.role = role
        slow = faults.ALL["slow-link"]()
        self.assertEqual(cost_for(slow, [Node("worker")]), Cost(clients=1))
        self.assertEqual(cost_for(slow, [Node("master")]), Cost(master=True))
        self.assertEqual(cost_for(slow, [Node("chunkserver")]), Cost(servers=1))


class Procedures(unittest.TestCase):
    """What operators do: step by step, each waited for, and a command that fails given again."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.picket, self.log = scratch.name + "/picket", scratch.name + "/log"
        self.found = []
        cluster = types.SimpleNamespace(programs={"picket": self.picket}, user_environment=lambda: {"PATH": os.environ["PATH"]})
        self.world = types.SimpleNamespace(cluster=cluster, lease_s=0, violation=lambda *words, **more: self.found.append(words))

    def begin(self, steps):
        class Procedure(operations.FAULTS[0]):
            name = "procedure"

            def steps(self, world, targets, rng):
                yield from steps(self)
        procedure = Procedure()
        procedure.inject(self.world, [], None)
        return procedure

    def program(self, text):
        with open(self.picket, "w") as file:
            file.write("#!/bin/sh\n" + text)
        os.chmod(self.picket, 0o755)

    def test_goes_on_when_what_it_waits_for_is_there(self):
        there, done = set(), []

        def steps(_):
            yield operations.Wait("one", lambda: 1 in there)
            done.append(1)
            yield operations.Wait("two", lambda: 2 in there)
            done.append(2)
        procedure = self.begin(steps)
        self.assertFalse(procedure.over(self.world))
        there.add(1)
        eventually(lambda: procedure.over(self.world) or done == [1], "the first step is over")
        self.assertFalse(procedure.over(self.world))
        there.add(2)
        eventually(lambda: procedure.over(self.world), "the second too")
        self.assertEqual((done, self.found), ([1, 2], []))

    def test_a_command_that_fails_is_given_again(self):
        self.program(f'echo "$@" >> {self.log}; test $(wc -l < {self.log}) -ge 2')
        procedure = self.begin(lambda p: iter([p.command(self.world, "server", "show")]))
        eventually(lambda: procedure.over(self.world), "it succeeds")
        with open(self.log) as file:
            self.assertEqual(file.read(), "server show\n" * 2)
        self.assertEqual(self.found, [])

    def test_what_never_comes_is_a_violation(self):
        self.program("echo no other server is fit; exit 6")
        steps = []

        def decommission(procedure):
            steps.append(procedure.command(self.world, "server", "decommission"))
            yield steps[0]
        procedure = self.begin(decommission)
        eventually(lambda: procedure.over(self.world) or "fit" in steps[0].found(), "it has failed")
        with unittest.mock.patch.object(operations, "STEP_S", 0):
            eventually(lambda: procedure.over(self.world), "it is broken off")
        [(invariant, text)] = self.found
        self.assertEqual(invariant, "operates")
        self.assertIn("picket server decommission", text)
        self.assertIn("no other server is fit", text)


class Tokens(unittest.TestCase):
    def test_only_rise(self):
        highest = tokens.Highest()
        self.assertEqual(highest.see({"epoch": 3, "servers": {"a": 3}, "chunks": {"c": [2, 1]}}), [])
        self.assertEqual(highest.see({"epoch": 3, "servers": {"a": 3}, "chunks": {"c": [2, 1]}}), [])
        self.assertEqual(highest.see({"epoch": 4, "servers": {}, "chunks": {"c": [3, 1]}}), [])
        self.assertEqual(highest.see({"epoch": 3, "servers": {"a": 2}, "chunks": {"c": [2, 0]}}),
                         ["epoch fell from 4 to 3", "epoch mark of a fell from 3 to 2", "version of c fell from 3 to 2",
                          "generation of c fell from 1 to 0"])
        self.assertEqual(highest.see({"epoch": 4}), [])


class Replicas(unittest.TestCase):
    """Replicas of one chunk on the disks of three servers."""

    def setUp(self):
        scratch = tempfile.TemporaryDirectory()
        self.addCleanup(scratch.cleanup)
        self.nodes = {f"id{i}": types.SimpleNamespace(name=f"cs{i}") for i in range(3)}
        self.found = []
        cluster = types.SimpleNamespace(
            data=lambda node: f"{scratch.name}/{node.name}", files=lambda: ["/f"], server_ids=lambda: self.nodes,
            chunks=lambda path: [{"id": "0a", "sealed": True, "length": 4, "version": 2, "replicas": [
                {"server": id, "counted": True} for id in self.nodes]}])
        self.world = types.SimpleNamespace(cluster=cluster, rotten={},
                                           violation=lambda *words, **more: self.found.append(words[0]))
        for node in self.nodes.values():
            os.makedirs(f"{scratch.name}/{node.name}/replicas")
            self.write(node, b"abcd")

    def write(self, node, data):
        with open(replicas.data_file(self.world.cluster, node, "0a"), "wb") as file:
            file.write(data)

    def test_equal(self):
        self.write(self.nodes["id1"], b"abcd and beyond the chunk's length")
        self.assertEqual(replicas.compare(self.world), {"chunks": 1, "replicas": 3, "unsealed": 0, "rotten_unnoticed": 0})
        self.assertEqual(self.found, [])

    def test_different(self):
        self.write(self.nodes["id1"], b"abxd")
        replicas.compare(self.world)
        self.assertEqual(self.found, ["equal"])

    def test_short(self):
        self.write(self.nodes["id1"], b"abc")
        replicas.compare(self.world)
        self.assertEqual(self.found, ["equal"])

    def test_missing_everywhere(self):
        for node in self.nodes.values():
            os.remove(replicas.data_file(self.world.cluster, node, "0a"))
        replicas.compare(self.world)
        self.assertEqual(self.found, ["equal"])

    def test_one_that_only_the_log_has(self):
        os.remove(replicas.data_file(self.world.cluster, self.nodes["id1"], "0a"))
        puts = self.world.cluster.data(self.nodes["id1"]) + "/puts"
        os.mkdir(puts)
        for data, found in (b"abcd", []), (b"abxd", ["equal"]):
            with open(puts + "/1", "wb") as file:
                file.write(replicas.PUT.pack(b"PCKTPUT1", 0, replicas.PUT.size - replicas.PUT_HEAD, 4, 0xa, 2) + data)
            replicas.compare(self.world)
            self.assertEqual(self.found, found)

    def test_rot_passes_over_a_replica_without_files(self):
        rot = RotData()
        rot.chunks = [{"id": "0b", "length": 4}, {"id": "0a", "length": 4}]
        self.assertEqual(rot.inject(self.world, [self.nodes["id1"]], random.Random(1)), {"chunks": ["0a"]})
        self.assertEqual(self.world.rotten, {"0a": {"cs1"}})

    def test_what_a_fault_spoilt_is_counted(self):
        self.write(self.nodes["id1"], b"abxd")
        self.world.rotten = {"0a": {"cs1"}}
        self.assertEqual(replicas.compare(self.world)["rotten_unnoticed"], 1)
        self.assertEqual(self.found, [])


class Summary(unittest.TestCase):
    def test_half_a_line_is_none(self):
        with tempfile.NamedTemporaryFile("w") as file:
            file.write('{"a": 1}\n{"a": 2}\n{"a": ')
            file.flush()
            self.assertEqual(read_lines(file.name), [{"a": 1}, {"a": 2}])
        self.assertEqual(read_lines("/nonexistent"), [])

    def test_stall_is_the_longest_time_without_an_answer(self):
        def done(*times):
            return [{"t0": t - 0.1, "t1": t, "outcome": "ok"} for t in times]
        found = {"w1": done(1, 2, 9, 10), "w2": done(1, 4, 7, 10)}
        self.assertEqual(summary.longest_stall(found, 0, 10), {"worker": "w1", "from": 2, "seconds": 7})
        self.assertEqual(summary.longest_stall({"w1": done(1, 2)}, 0, 10), {"worker": "w1", "from": 2, "seconds": 8})

    def test_stall_of_a_worker_that_got_nothing_is_all_the_time(self):
        self.assertEqual(summary.longest_stall({"w1": []}, 2, 10), {"worker": "w1", "from": 2, "seconds": 8})

    def test_recovered_when_every_worker_is(self):
        events = [{"kind": "fault", "fault": "x", "t": 1.0}, {"kind": "heal", "fault": "x", "t": 2.0},
                  {"kind": "note", "fault": "x", "t": 9.0, "detail": {"goal_after": 7, "text": ""}}]
        found = {"w1": [{"t0": 2.5, "t1": 3.0, "outcome": "ok"}],
                 "w2": [{"t0": 1.9, "t1": 2.1, "outcome": "ok"}, {"t0": 4.0, "t1": 5.5, "outcome": "ok"}]}
        self.assertEqual(summary.recovery_times(events, found), {"x": {"injected": 1, "goal": 7, "median": 3.5, "longest": 3.5}})

    def test_outcomes(self):
        found = {"w1": [{"op": "write", "outcome": "ok"}, {"op": "write", "outcome": "unknown"}]}
        self.assertEqual(summary.operations_by_outcome(found), {"write": {"ok": 1, "unknown": 1}})


class Report(unittest.TestCase):
    made = {"verdict": "failed", "directory": "/d", "repro": "picket-torture run --seed 1", "seed": 1,
            "violations": [{"invariant": "equal", "text": "replicas differ", "t": None}],
            "network": "loopback", "network_reason": "not permitted", "nodes": 12, "seconds": 60.0,
            "faults": {"kill-master": {"injected": 2, "median": 1.5, "longest": None, "goal": None}},
            "faults_not_applicable": {"delay": "no netem"}, "operations": {"write": {"ok": 5}},
            "refusals": {"STALE_VERSION": {"clients": 1, "servers": 2}}, "longest_stall": None,
            "seconds_until_quiet": 3.0}

    def test_says_what_happened(self):
        text = report.render(self.made)
        for part in ("loopback behind a proxy (not permitted)", "kill-master", "delay", "STALE_VERSION", "FAILED",
                     "[equal] end  replicas differ", "kept in /d", "picket-torture run --seed 1"):
            self.assertIn(part, text)
        self.assertNotIn("\033", text)
        self.assertIn("\033", report.render(self.made, colour=True))


class Sizes(unittest.TestCase):
    def test_a_run_without_end_is_refused(self):
        for minutes in "inf", "nan", "1e12":
            with self.assertRaises(cli.Usage):
                cli.run(types.SimpleNamespace(minutes=float(minutes), chunkservers=5, clients=1), [])

    def test_by_default_every_workload_runs_and_writers_have_rivals(self):
        names = list(cli.user_workloads(os.environ["PICKET_TORTURE_WORKER"]))
        self.assertCountEqual(cluster.turns(names)[:cli.CLIENTS], [*names, "contest", "records", "guarded"])


class Filters(unittest.TestCase):
    def test_rules_become_one_table(self):
        text = Bridge._render([Cut("a", "b"), Loss("b", "a", 0.2)], {"a": "10.0.0.1", "b": "10.0.0.2"})
        self.assertIn("ip saddr 10.0.0.1 ip daddr 10.0.0.2 drop", text)
        self.assertIn("ip saddr 10.0.0.2 ip daddr 10.0.0.1 numgen random mod 1000 < 200 drop", text)

    def test_cut_both(self):
        self.assertEqual(cut_both("a", ["b"]), [Cut("a", "b"), Cut("b", "a")])


class ProxyTest(unittest.TestCase):
    def test_rules(self):
        rules = Rules()
        rules.load([["Cut", "a", "b"], ["Delay", "b", 50], ["Rate", "b", 8000]])
        self.assertTrue(rules.is_cut("a", "b"))
        self.assertFalse(rules.is_cut("b", "a"))
        self.assertEqual(rules.delay("a", "b"), 0.05)
        self.assertEqual(rules.transfer_time("b", 1000), 1)
        rules.load([])
        self.assertFalse(rules.is_cut("a", "b"))
        self.assertEqual(rules.transfer_time("b", 1000), 0)

    def test_connections_that_share_a_port_are_told_apart(self):
        port, clients = 0, [self.enterContext(socket.socket()) for _ in range(2)]
        for client in clients:
            client.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            client.bind(("127.0.0.1", port))
            port = client.getsockname()[1]
            client.connect(self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname())
        for client in clients:
            self.assertEqual(socket_inode(port, client.getpeername()[1]), str(os.fstat(client.fileno()).st_ino))

    def test_what_is_cut_is_held_back(self):
        asyncio.run(self.cut_and_heal())

    async def cut_and_heal(self):
        async def echo(reader, writer):
            while data := await reader.read(100):
                writer.write(data)
            writer.close()
        server = await asyncio.start_server(echo, "127.0.0.1", 0)
        inner = server.sockets[0].getsockname()[1]
        proxy = Proxy()
        listener = await proxy.listen("server", "127.0.0.1", 0, inner)
        outer = listener.sockets[0].getsockname()[1]
        proxy.pids = {"client": os.getpid()}
        reader, writer = await asyncio.open_connection("127.0.0.1", outer)
        writer.write(b"one")
        self.assertEqual(await asyncio.wait_for(reader.readexactly(3), 60), b"one")
        proxy.rules.load([["Cut", "client", "server"]])
        writer.write(b"two")
        with self.assertRaises(asyncio.TimeoutError):
            await asyncio.wait_for(reader.readexactly(3), 0.3)
        proxy.rules.load([])
        self.assertEqual(await asyncio.wait_for(reader.readexactly(3), 60), b"two")
        writer.write_eof()
        self.assertEqual(await asyncio.wait_for(reader.read(), 60), b"")
        writer.close()
        listener.close()
        server.close()
        if others := asyncio.all_tasks() - {asyncio.current_task()}:
            await asyncio.wait(others, timeout=5)


class Catalogue(unittest.TestCase):
    def test_each_fault_says_what_it_does(self):
        for name, fault in faults.ALL.items():
            self.assertRegex(name, r"^[a-z]+(-[a-z]+)*$")
            self.assertTrue(fault.text, name)
            self.assertNotIn("\n", fault.text)

    def test_scenarios_choose_something(self):
        for name in scenarios.SCENARIOS:
            self.assertTrue(scenarios.faults_of(name), name)
        self.assertEqual(scenarios.faults_of("everything"), list(faults.ALL))

    def test_settings_are_the_servers_own(self):
        for role, name in (("master", "picket-master"), ("chunkserver", "picket-chunkserver")):
            known = programs.setting_names(programs.find(name))
            self.assertLessEqual(set(settings.SHORT[role]), known)

    def test_settings_leave_out_what_is_not_known(self):
        self.assertEqual(settings.render({"a": "1s", "b": 2}, {"a"}), 'a = "1s"\n')


class CommandLine(unittest.TestCase):
    def run_tool(self, *arguments, **kwargs):
        return subprocess.run([TOOL, *arguments], capture_output=True, text=True, timeout=60, **kwargs)

    def test_list(self):
        done = self.run_tool("--list")
        self.assertEqual(done.returncode, 0)
        for name in [*faults.ALL, *scenarios.SCENARIOS, "sequential", "records"]:
            self.assertRegex(done.stdout, rf"(?m)^  {name} ")

    def test_mistakes(self):
        scratch = tempfile.mkdtemp()
        self.addCleanup(os.rmdir, scratch)
        for arguments, part in (
                ((), "--list"), (("run", "--minutes", "0"), "--minutes"), (("run", "--faults", "flood"), "flood"),
                (("run", "--workloads", "sing", "--minutes", "1"), "sing"), (("run", "--chunkservers", "2"), "chunkservers"),
                (("run", "--gateways", "-1"), "--gateways"),
                (("run", "--scenario", "late", "--faults", "all"), "give one"), (("run", "--dir", "/proc"), "not empty"),
                (("report", scratch), "not the directory of a finished run"), (("check", scratch), scratch)):
            done = self.run_tool(*arguments)
            self.assertEqual(done.returncode, 2, (arguments, done))
            self.assertEqual(len(done.stderr.splitlines()), 1, done.stderr)
            self.assertIn(part, done.stderr)

    def test_missing_programs(self):
        environment = {"PATH": os.path.dirname(sys.executable) + ":/usr/bin:/bin", "HOME": "/nonexistent",
                       "PICKET_BUILD_DIR": "/nonexistent"}
        done = self.run_tool("run", "--minutes", "1", env=environment)
        self.assertEqual(done.returncode, 3, done)
        self.assertIn("picket-master", done.stderr)


if __name__ == "__main__":
    main()

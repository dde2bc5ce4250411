"""picket cluster replace-disk and change-address, on the machines of cluster_setup_test.py."""

import json
import os
import pathlib
import re
import shlex
import shutil
import socket
import subprocess

from cluster_setup_test import EXIT_PERMISSION, NETWORK, Machine, SetupCase
from group.group_case import ETCD, require_etcd
from harness import EXIT_CONFLICT, EXIT_NOT_FOUND, EXIT_UNAVAILABLE, EXIT_USAGE, MASTER_PROGRAM, eventually, main

QUICK = ["--set=master.heartbeat=500ms", "--set=master.suspect_after=2s", "--set=master.dead_after=3s",
         "--set=master.repair_grace=1s", "--set=master.default_replication=2"]


class ChangeCase(SetupCase):
    def failing(self) -> dict[str, str]:
        """The findings of the checks that fail, by name."""
        checks = self.first.picket.run("cluster", "status", "--json").json["checks"]
        return {check["name"]: " ".join(check["findings"]) for check in checks if check["failures"]}

    def await_passing(self, *names: str) -> None:
        eventually(lambda: not self.failing().keys() & {"active_master", *names}, f"these pass: {names}", 120)

    def servers(self) -> dict[str, str]:
        return {server["address"]: server["id"] for server in self.first.picket.report()["servers"]}

    def move(self, machine: Machine, number: int) -> None:
        machine.address = f"{NETWORK}.{number}"
        machine.options[1] = f"--address={machine.address}"


class OneMaster(ChangeCase):
    def test_an_only_disk_returns_and_is_replaced_and_the_master_moves(self) -> None:
        first, second = self.first, self.machine(2)
        first.run("create", first.disk(), *QUICK)
        second.run("join", second.disk(), stdin=self.invite("chunkserver"))
        first.picket.ok("put", "-", "/f", stdin=b"data")
        address, pids, disk = f"{second.address}:7401", second.pids(), second.root / "disk1"
        old = self.servers()[address]
        self.assertIn(f"as in {address}", first.picket.run("disk", "ls", second.address, code=EXIT_NOT_FOUND).err)

        disk.rename(second.root / "unmounted")
        eventually(lambda: "no working disk" in self.failing().get("disks", ""), "the disk is missed", 30)
        log = second.root / "var/log/picket/picket-chunkserver@disk1.log"
        eventually(lambda: "waits for a disk" in log.read_text(), "the server has closed its files")
        (second.root / "unmounted").rename(disk)
        self.await_passing("disks", "chunkservers")
        self.assertEqual((self.servers()[address], second.pids()), (old, pids))

        second.power_off()
        del second.options[1]
        self.refused(second, EXIT_CONFLICT, "still holds chunkserver", "replace-disk", second.disk("other"))
        shutil.rmtree(disk / "picket")
        self.refused(second, EXIT_PERMISSION, "needs an invitation", "replace-disk")
        self.refused(second, EXIT_PERMISSION, "not for a chunkserver", "replace-disk", stdin=self.invite("gateway"))
        text = self.invite("chunkserver")
        self.refused(second, EXIT_CONFLICT, "cluster replace-disk", "join", second.disk(), stdin=text)
        second.run_with_kills("replace-disk", second.disk("other"), stdin=text)
        eventually(lambda: old not in self.admin("admin", "report").out, "the old server is forgotten")
        self.await_passing("disks", "chunkservers")
        self.assertIn(address, self.servers())

        self.move(first, 7)
        with socket.create_server((first.address, 7403)):
            self.assertIn("free the port", first.run("change-address", code=EXIT_CONFLICT).err)
        first.run_with_kills("change-address")
        self.await_passing("chunkservers", "standbys", "etcd")
        self.assertEqual(self.servers().keys(), {f"{first.address}:7401", address})
        self.assertEqual(self.admin("cat", "/f").out, "data")

        state = first.root / "var/lib/picket"
        eventually(lambda: list(state.glob("backups/*/manifest")), "there is a scheduled backup")
        restore = subprocess.run([MASTER_PROGRAM, "restore", f"--from={state}/backups", f"--dir={first.root}/new",
                                  f"--secret={state}/master/cluster.secret"], capture_output=True, timeout=60)
        self.assertIn(f"such as --from {state}/backups/", restore.stderr.decode())


class ThreeMasters(ChangeCase):
    def test_members_move_with_their_etcd(self) -> None:
        first, second, third = self.first, self.machine(2), self.machine(3)
        self.refused(second, EXIT_NOT_FOUND, "no server's configuration", "change-address")
        first.run("create")
        text = self.invite("master", "--count=2")
        second.run("join", stdin=text)
        self.admin("mkdir", "/before")

        # The only voter moves, and its learner's master is told.
        self.move(first, 7)
        first.run("change-address")
        second.run("change-address", f"--master={first.address}")
        third.run("join", f"--master={first.address}", stdin=text)

        self.assertIn("--address", second.run("change-address", "10.0.0.1", code=EXIT_USAGE).err)
        self.move(second, 8)
        second.run("change-address")
        moved = [f"{NETWORK}.{number}:7400" for number in (3, 7, 8)]
        # The active master reads the members' rows only periodically.
        eventually(lambda: [m["address"] for m in self.admin("admin", "masters", "--json").json["masters"]] == moved,
                   "the masters are listed at their new addresses")
        self.await_passing("standbys", "etcd", "failover")

        # The two that have moved are a quorum.
        third.power_off()
        self.admin("mkdir", "/before/after")
        first.power_off()
        second.power_off()
        self.move(second, 9)
        self.refused(second, EXIT_UNAVAILABLE, "one master at a time", "change-address")


class AllMasters(ChangeCase):
    def start_etcd(self, machine: Machine) -> None:
        """As its unit would, and so that `picket cluster` finds it."""
        settings = (machine.root / "var/lib/picket/master/etcd/etcd.env").read_text()
        etcd = subprocess.Popen([ETCD], env=dict(re.findall(r"^(\w+)=(.*)$", settings, re.M)),
                                stderr=subprocess.DEVNULL)
        self.addCleanup(etcd.wait)
        self.addCleanup(etcd.kill)
        file = machine.root / "run/picket/picket-etcd.pid"
        started = int(pathlib.Path(f"/proc/{etcd.pid}/stat").read_text().rpartition(")")[2].split()[19])
        file.write_text(json.dumps({**json.loads(file.read_text()), "pid": etcd.pid, "start_ticks": started}))

    def follow(self, machine: Machine, script: str, stdin: bytes = b"") -> bytes:
        """Runs the manual's commands on that machine. Returns the output of the last one."""
        script = re.sub(r"sudo |runuser -u picket -- |\\\n", "", script).replace("10.0.0.", f"{NETWORK}.")
        out = b""
        for line in re.sub(r" /(var|etc)/", rf" {machine.root}/\1/", script).splitlines():
            match shlex.split(line):
                case ["systemctl", "stop", *units]:
                    machine.kill(*units)
                case ["systemctl", "start", "picket-etcd"]:
                    self.start_etcd(machine)
                case ["picket", "cluster", *args]:
                    machine.run(*args, stdin=stdin)
                case ["picket", *args]:
                    out = machine.picket.ok(*args).raw
                case [program, *args]:
                    subprocess.run([MASTER_PROGRAM if program == "picket-master" else program, *args], check=True,
                                   stdout=subprocess.DEVNULL, timeout=120)
        return out

    def test_the_recipe_for_new_addresses(self) -> None:
        page = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/operations/failover.md").read_text()
        section = page.partition("# Most masters have new addresses\n")[2].partition("\n#")[0]
        stop, begin, set_aside, redirect, join = re.findall(r"^ *```sh\n(.*?)^ *```$", section, re.M | re.S)
        first, others = self.first, [self.machine(2), self.machine(3)]
        first.run("create", first.disk(), "--set=master.safemode_extension=0s")
        text = self.invite("master", "chunkserver", "--count=2")
        for machine in others:
            machine.run("join", machine.disk(), stdin=text)
        first.picket.ok("put", "-", "/f", stdin=b"data")
        for number in range(3):  # the new master stays in safe mode until the other machines have moved too
            first.picket.ok("put", "--replication=1", "-", f"/{number}", stdin=b"data")
        self.admin("admin", "failover", f"--to={first.address}:7400")
        eventually(lambda: not any(m["lag"] for m in self.admin("admin", "masters", "--json").json["masters"]),
                   "every master has applied the journal")
        for number, machine in reversed(list(enumerate([first, *others], 21))):
            self.follow(machine, stop)
            machine.power_off()  # the old loopback addresses would still work
            self.move(machine, number)
        text = self.follow(first, begin)
        for script in (set_aside, redirect, join):
            for machine in others:
                self.follow(machine, script, text)
        self.await_passing("standbys", "etcd", "failover", "chunkservers", "history", "replication")
        self.assertEqual(self.admin("cat", "/f").out, "data")


if __name__ == "__main__":
    require_etcd()
    main()

"""Follows the procedures of docs/operations word for word on a cluster that uses every feature.

After each one, all data and all settings must be as before. The tests of a class share a cluster, and run in order.
A second class repeats them while other software has filled the disks.
"""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from collections.abc import Callable

import known_settings
import own_mounts
from cluster_setup_test import Machine
from group.group_case import require_etcd
from groups_by_hand import GroupsByHand
from harness import (EXIT_CONFLICT, EXIT_CORRUPT, EXIT_FAILURE, EXIT_OK, MIB, PICKET, Result, background, eventually,
                     main)
from procedure_case import EXIT_FENCED, LOCK
from runbook import Section, commands_in, sections, start_unit, systemctl
from side_by_side import side_by_side
from stored_state import differences, mirrored, read_state, unused_settings
from whole_site import MARKS, as_leader

ARCHIVE_LAG_S = 1
MIRRORED = ("/data", "/volumes/db")

# The sections with commands that this file does not follow, and why.
NO_STEPS = "it describes, or refers to another section"
NOT_FOLLOWED = {
    "disasters.md": {"Other ways to run it": "Local in disaster_test.py",
                     "Users and keys after a restore": NO_STEPS},
    "servers.md": {"A failed disk": NO_STEPS, "Damaged files on a chunkserver": NO_STEPS, "Disks under load": NO_STEPS,
                   "A slow cluster": NO_STEPS, "Add or remove a disk": "'Replace a disk' has its commands",
                   "Clients on the same machine": NO_STEPS},
    "master.md": {"Scheduled backups": NO_STEPS, "The master's disk is full or failing": NO_STEPS,
                  "The master refuses to start": NO_STEPS, "How the masters are found": NO_STEPS,
                  "The safe clock": "it needs a wrong clock", "The master accepts no change": NO_STEPS},
    "files.md": {"A copy fails": NO_STEPS, "Snapshots": NO_STEPS},
    "failover.md": {"Check the group": NO_STEPS, "Add a master": NO_STEPS, "The etcd that Picket manages": NO_STEPS,
                    "Versions": NO_STEPS, "The active master cannot be reached": NO_STEPS,
                    "All members are lost": NO_STEPS},
}


class Procedures(GroupsByHand):
    def await_healthy_files(self, section: Section, machine: Machine) -> None:
        with contextlib.suppress(AssertionError):
            eventually(lambda: section.run(machine, "picket fsck /", code=None).code == EXIT_OK, "it is healthy", 40)
        section.run(machine, "picket fsck /")

    def test_00_the_cluster_has_every_setting(self) -> None:
        self.assertEqual(unused_settings(self.expected), [])
        self.assert_all_is_kept()

    # Files.

    def test_10_files_were_deleted(self) -> None:
        with self.section("disasters.md", "Files were deleted") as page:
            page.pass_over("the fixture has set them", "picket snapshot schedule /data --name hourly",
                           "picket snapshot schedule /data --name daily")
            self.assertIn("hourly", page.run(self.here, "picket snapshot schedule").out)
            newest = re.findall(r"auto-hourly-\S+", page.run(self.here, "picket snapshot ls").out)[0]
            self.picket.ok("rm", "-skipTrash", "/data/notes")
            page.run(self.here, "picket snapshot restore", words={"auto-hourly-20270102-053026.370": newest})
        with self.section("files.md", "Restore from a snapshot") as page:
            self.picket.ok("rm", "-r", "-skipTrash", "/data/reports")
            page.run(self.here, "picket snapshot restore /data/reports")
            self.assertIn("nothing was changed", page.run(self.here, "picket snapshot restore --to", code=1).err)
            self.assert_all_is_kept()
            self.roll_back(page)
        self.assert_all_is_kept()

    def roll_back(self, page: Section) -> None:
        under_lock = [*as_leader(LOCK, MARKS[LOCK]), PICKET]
        self.picket.ok("mv", "/data/reports", "/data/renamed")
        self.picket.ok("touch", "/data/only-copy")
        self.picket.ok(*under_lock, "rm", "/data/out/result")
        changed = read_state(self.picket)
        refusal = page.run(self.here, "picket snapshot restore --overwrite", code=EXIT_FENCED).err
        self.assertIn("picket lock /data/locks/out", refusal)
        self.assertEqual(differences(changed, read_state(self.picket)), [])
        self.picket.ok(*under_lock, *page.find("picket snapshot restore --overwrite").split()[1:])
        self.assertIn("/data/only-copy", self.picket.ok("trash", "ls").out)

    def test_11_a_file_stays_open(self) -> None:
        self.site.empty_disks()
        with background(self.picket.start("appendToFile", "-", "/data/log", stdin=subprocess.PIPE)) as writer:
            writer.stdin.write(b"line\n")
            writer.stdin.flush()
            eventually(lambda: self.picket.run("cat", "/data/log").out, "the line is visible")
        self.prepare_disks()
        with self.section("files.md", "A file that stays open") as page:
            page.run(self.here, "picket lease show")
            page.run(self.here, "picket lease recover")
        self.assertEqual(self.picket.ok("cat", "/data/log").out, "line\n")
        self.picket.ok("rm", "-skipTrash", "/data/log")
        self.assert_all_is_kept()

    def test_12_a_block_is_lost(self) -> None:
        path, local = "/data/reports/large", self.here.root / "a.csv"
        self.picket.ok("get", path, str(local))
        for replica in self.site.scratch.glob(f"*/srv/*/picket/replicas/{self.picket.chunks(path)[0]['id']}.data"):
            with open(replica, "r+b") as file:
                file.seek(MIB // 2)
                file.write(bytes(100))
        with self.section("files.md", "Corrupt replicas") as page:
            for machine in self.site.chunkservers:
                page.run(self.here, "picket scrub now", words={"SERVER": f"{machine.address}:7401"})
            eventually(lambda: self.picket.run("fsck", path).code == EXIT_CORRUPT, "the chunk is lost")
            page.run(self.here, "picket scrub status", code=None)
            page.pass_over("no chunk is contradictory", "picket admin adopt")
        with self.section("files.md", "Lost blocks", {"/data/a.csv": path}) as page:
            page.run(self.here, "picket get --salvage", words={"a.csv": "salvaged"}, code=EXIT_CORRUPT)
            self.with_room(lambda code: page.run(self.here, "picket chunk mend /data", code=code))
            page.pass_over("the file is closed", "picket chunk mend PATH")
        eventually(lambda: self.picket.run("fsck", "/").code == EXIT_OK, "the files are healthy")
        self.assert_all_is_kept()

    def with_room(self, step: Callable[[int | None], Result]) -> None:
        """For a step that needs room on the disks. It is given the exit code that it must have, if any."""
        step(EXIT_OK)

    # Chunkservers.

    def holder_of(self, path: str) -> tuple[Machine, str]:
        """With the ID of its chunkserver."""
        replica = next(one for one in self.picket.chunks(path)[0]["replicas"] if one["counted"])
        machine = next(one for one in self.site.chunkservers if replica["address"] == f"{one.address}:7401")
        return machine, replica["server"]

    def test_20_chunkservers_restart_and_die(self) -> None:
        machine = self.holder_of("/data/reports/cold/coded")[0]  # its fragment needs a copy meanwhile
        with self.section("servers.md", "Rolling restart", {"10.0.0.13": machine.address}) as page:
            self.with_room(lambda code: page.run(self.here, "picket server maintenance", code=code))
            page.run(machine, "systemctl restart")
            page.run(machine, "curl")
            page.run(self.here, "picket server recommission")
        machine.kill("picket-chunkserver@disk1")
        eventually(lambda: " dead " in self.picket.ok("admin", "report").out, "it counts as dead")
        with self.section("servers.md", "A dead server") as page:
            page.run(machine, "systemctl start")
            self.await_healthy_files(page, self.here)
        self.assert_all_is_kept()

    def test_21_a_server_is_replaced(self) -> None:
        old, new = self.site.chunkservers.pop(), self.new_machine()
        self.site.chunkservers.append(new)
        with self.section("servers.md", "Add a server") as page:
            new.run("join", self.site.mount_disk(new), *self.site.options("chunkserver"),
                    stdin=self.site.invite("chunkserver"))
            self.assertIn(new.address, page.run(self.here, "picket admin report").out)
            page.pass_over("it follows the decommission, which needs the room first", "picket balance")
        server = f"{old.address}:7401"
        with self.section("servers.md", "Decommission a server", {"10.0.0.12": old.address, "SERVER": server}) as page:
            page.run(self.here, "picket server decommission")
            page.run(self.here, "picket server show")
            page.run(old, "systemctl disable")
            page.pass_over("the server is gone for good", "picket server recommission")
            eventually(lambda: page.run(self.here, "picket server forget", code=None).code == EXIT_OK, "it is dead")
        self.assert_all_is_kept()

    def test_22_disks_are_replaced(self) -> None:
        self.site.empty_disks()
        self.picket.ok("put", "--replication=1", "-", "/spare/single", stdin=b"one replica")
        self.prepare_disks()
        machine, server = self.holder_of("/spare/single")
        words = {"10.0.0.16": machine.address, "10.0.0.14": machine.address}
        with self.section("servers.md", "Replace a disk", words) as page:
            systemctl(machine, ["stop", "picket-chunkserver@disk1"])
            self.site.mount_disk(machine)
            page.pass_over("the next command has it", "sudo picket cluster replace-disk")
            page.run(machine, "picket cluster invite chunkserver |")
            page.pass_over("it is for a cluster without security", "picket-chunkserver init")
            self.give_up("/spare/single", server)
            self.await_healthy_files(page, self.here)
            # Now it gets a second disk, and that is replaced.
            for first in (True, False):
                if not first:
                    page.run(machine, "picket disk rm")
                self.site.mount_disk(machine, "disk2")
                page.run(machine, "sudo install")
                page.run(machine, "picket disk add")
            self.await_healthy_files(page, self.here)
            page.run(self.here, "picket cluster status", code=None)
        self.site.await_passing("chunkservers", "replication")
        self.assert_all_is_kept()

    def give_up(self, path: str, server: str) -> None:
        words = {"PATH": path, "/data": "/spare", "506a4283266ca8f0": server}
        with self.section("files.md", "Missing chunks", words) as page:
            eventually(lambda: page.run(self.here, "picket fsck PATH", code=None).code == EXIT_CORRUPT, "it is missed")
            page.run(self.here, "picket explain", code=None)
            eventually(lambda: path in page.run(self.here, "picket fsck --delete-corrupt --dry-run", code=None).out,
                       "the server counts as gone")
            page.run(self.here, "picket fsck --delete-corrupt --gone", code=None)
            page.run(self.here, "picket expunge")

    def test_23_full_disks(self) -> None:
        self.site.fill_disks()
        small = os.urandom(MIB + 1)
        eventually(lambda: self.picket.run("put", "-f", "-", "/spare/new", stdin=small).code != EXIT_OK, "writes fail")
        self.picket.run("rm", "-f", "-skipTrash", "/spare/new")
        with self.section("servers.md", "Full disks", {"SERVER": f"{self.site.chunkservers[0].address}:7401"}) as page:
            page.run(self.here, "picket admin report")
            page.run(self.here, "picket disk ls")
            page.pass_over("all are full, and files are deleted", "picket balance", "picket setrep")
            self.picket.ok("rm", "/spare/large")
            page.run(self.here, "picket expunge")
            eventually(lambda: self.picket.run("put", "-", "/spare/new", stdin=small).code == EXIT_OK, "a file fits")
            page.run(self.here, "picket quarantine purge")
        self.site.empty_disks()
        type(self).expected = {key: value for key, value in self.expected.items() if key[0] != "/spare/large"}
        self.picket.ok("rm", "-skipTrash", "/spare/new")
        self.assert_all_is_kept()

    # Masters.

    def join_masters(self, machines: list[Machine], invitation: bytes) -> None:
        for machine in machines:
            machine.run("join", *self.site.options("master"), stdin=invitation)
        self.site.await_passing("standbys", "etcd", "failover")

    def test_30_a_fail_over_and_a_new_member(self) -> None:
        with self.section("failover.md", "Planned fail-over") as page:
            page.run(self.here, "picket admin failover")
            page.pass_over("the same, with a choice", "picket admin failover [")
        lost = self.site.masters[2]
        lost.kill("picket-master", "picket-etcd")
        with self.section("failover.md", "Remove or replace a master", {"ADDRESS": lost.address}) as page:
            page.run(self.here, "picket cluster remove")
        self.move_away(lost, "master", "etcd")
        self.join_masters([lost], self.site.invite("master"))
        self.assert_all_is_kept()

    def test_30_safe_mode(self) -> None:
        with self.section("master.md", "Safe mode does not end") as page:
            page.run(self.here, "picket admin safemode enter")
            self.assertIn("manual", page.run(self.here, "picket admin safemode get").out)
            page.run(self.here, "picket admin safemode leave")
            page.pass_over("no chunk is missing", "picket admin safemode force-exit")
        self.assert_all_is_kept()

    def test_31_etcd_has_lost_its_quorum(self) -> None:
        masters = self.site.masters
        for machine in masters[1:]:
            machine.kill("picket-etcd")
        with self.section("failover.md", "etcd has lost its quorum for good") as page:
            listed = page.run(self.here, "picket admin masters", "--json").json["masters"]
            address = max(listed, key=lambda master: master["applied"])["address"].partition(":")[0]
            best, *others = sorted(masters, key=lambda machine: machine.address != address)
            page.words["10.0.0.1"] = address
            for machine in masters:
                page.run(machine, "systemctl stop")
            for command in commands_in(page.text)[2:]:
                page.run(best, command)
        for machine in others:
            self.move_away(machine, "master")
        self.join_masters(others, self.site.invite("master", "--count=2"))
        self.resume_locks()
        self.assert_all_is_kept()

    def test_31_most_masters_have_new_addresses(self) -> None:
        masters = self.site.masters
        with self.section("failover.md", "Most masters have new addresses") as page:
            listed = page.run(self.here, "picket admin masters", "--json").json["masters"]
            address = next(one for one in listed if one["role"] == "active")["address"].partition(":")[0]
            best, *others = sorted(masters, key=lambda machine: machine.address != address)
            for machine in (*others, best):
                page.run(machine, "sudo systemctl stop")
                machine.power_off()  # the old loopback addresses would still work
                machine.address = self.new_machine().address
                machine.options[1] = f"--address={machine.address}"
            page.words["10.0.0.21"] = best.address
            for command in commands_in(page.blocks()[1].join(("```sh\n", "```"))):
                invitation = page.run(best, command).raw
            for machine in others:
                page.run(machine, "sudo mv /var/lib")
                page.run(machine, "sudo mv /etc")
            for machine in {*self.site.chunkservers, self.site.gateway} - {best}:
                page.run(machine, "sudo picket cluster change-address --master")
            for machine in others:
                page.run(machine, "sudo picket cluster join", " ".join(self.site.options("master")), stdin=invitation)
                shutil.rmtree(machine.root / "var/lib/picket/master.old")
        self.site.point_client_at(best)
        # The gateway's certificate names its old address (docs/install.md).
        systemctl(self.site.gateway, ["stop", "picket-gateway"])
        self.move_away(self.site.gateway, "gateway")
        self.site.gateway.run("join", stdin=self.site.invite("gateway"))
        self.site.await_passing("standbys", "etcd", "failover", "chunkservers", "gateways")
        self.resume_locks()
        state, new_host = read_state(self.picket), f" gateway-{self.site.gateway.address}', 'Principal'"
        self.assertEqual([line for line in differences(self.expected, state) if new_host not in line], [])
        type(self).expected = state
        self.assert_all_is_kept()

    def lose_masters(self) -> None:
        time.sleep(ARCHIVE_LAG_S)
        for machine in self.site.masters:
            machine.kill("picket-master", "picket-etcd")

    def restore(self, page: Section, machine: Machine, more: str = "") -> str:
        restore = page.find("sudo picket cluster restore").removesuffix(" --dry-run")
        more = " ".join([more, *self.site.options("master")])
        self.assertIn("Metadata: revision", page.run(machine, f"{restore} --dry-run", more).out)
        report = page.run(machine, restore, more).out
        self.assertIn("Chunks that are missing or lost: 0", report)
        return report

    def restore_elsewhere(self, more: str = "") -> None:
        """The old masters' machines keep their other servers, and later become masters again."""
        old, new = self.site.masters, self.new_machine()
        words = {"10.0.0.11": self.site.chunkservers[-1].address, "ADDRESS": new.address}
        with self.section("disasters.md", "All masters are lost", words) as page:
            self.restore(page, new, more)
            page.run(new, "picket cluster restore-report", f"--master {new.address}")
            self.here, self.site.masters = new, [new]
            warnings = page.run(self.site.gateway, "sudo picket cluster change-address").err
            self.site.point_client_at(new)
            if self.site.gateway in old:
                self.assertIn("has been replaced", warnings)
                self.assertIn("has been replaced", self.site.gateway.run("create", code=EXIT_CONFLICT).err)
            self.assertFalse({unit for one in old for unit in one.pids()} & {"picket-master", "picket-etcd"})
            invitation = page.run(new, "picket cluster invite").raw
            for machine in self.site.chunkservers[:3]:
                page.run(machine, "sudo systemctl disable")
            for machine in self.site.chunkservers[1:3]:
                self.move_away(machine, "master", "etcd")
                page.run(machine, "sudo picket cluster join", " ".join(self.site.options("master")), stdin=invitation)
                self.site.masters.append(machine)
            page.run(new, "picket cluster status", code=None)
            self.await_healthy_files(page, new)
        self.site.await_passing("standbys", "etcd", "failover", "chunkservers", "gateways")
        self.resume_locks()

    def test_32_all_masters_are_lost(self) -> None:
        self.lose_masters()
        self.restore_elsewhere()
        self.assert_all_is_kept()

    def test_33_a_backup_undoes_a_deletion(self) -> None:
        backup = self.back_up()
        self.picket.ok("snapshot", "rm", "/data", "monday")
        self.picket.ok("rm", "-r", "-skipTrash", "/data/reports")
        self.picket.ok("guard", "clear", "/data/out")
        self.picket.ok("quota", "clear", "/data")
        self.lose_masters()
        with self.section("disasters.md", "From a backup") as page:
            self.assertIn("`--backup-only`", page.text)
            self.restore_elsewhere(f"--from {backup} --backup-only")
            page.run(self.here, "picket admin discard")
            page.pass_over("no file has grown", "picket concat")
        self.assert_all_is_kept()

    def test_34_back_to_a_single_master(self) -> None:
        machine, state = self.here, self.here.root / "var/lib/picket"
        for member in self.site.masters:
            systemctl(member, ["stop", "picket-master"])
        with self.section("failover.md", "Return to a single master", {"DIR": str(state / "master")}) as page:
            page.run(machine, "picket-master group dissolve")
        for member in self.site.masters:
            systemctl(member, ["disable", "picket-etcd"])
        shutil.rmtree(state / "master/etcd")
        self.site.masters = [machine]
        start_unit(machine, "picket-master")
        self.site.await_passing("chunkservers")
        self.resume_locks()
        self.assert_all_is_kept()

    def accept_older_metadata(self, page: Section) -> None:
        """Steps 3 to 5."""
        start_unit(self.here, "picket-master")
        eventually(lambda: self.all_servers_report(page), "the chunkservers have found the master")
        if "HISTORY_LOST" in page.run(self.here, "picket admin report").out:
            # For one heartbeat, a chunkserver takes this master for the last one at its address.
            eventually(lambda: page.run(self.here, "picket admin adopt", code=None).code == EXIT_OK, "it adopts", 10)
            systemctl(self.here, ["restart", "picket-master"])
            eventually(lambda: self.all_servers_report(page), "the chunkservers have found the master again")
        for command in ("picket admin adopt --dry-run", "picket admin adopt", "picket admin safemode wait",
                        "picket admin discard"):
            page.run(self.here, command)
        self.await_healthy_files(page, self.here)
        self.assertRegex(page.run(self.here, "picket admin report").out, r"\A.*serving\n")
        self.resume_locks()

    def test_35_a_restore_step_by_step_and_its_undoing(self) -> None:
        directory, old = self.here.root / "var/lib/picket/master", self.here.root / "old-master"
        words = {"/mnt/nas/picket-2026-12-17": self.back_up(),
                 "cluster-secret.toml": str(self.site.scratch / "safe/cluster.secret")}
        self.picket.ok("touch", "/spare/after-the-backup")
        self.lose_masters()
        directory.rename(old)
        with self.section("disasters.md", "Restore step by step", words) as page:
            page.pass_over("these steps do without it", "picket cluster restore")
            page.run(self.here, "picket-master restore")
            page.run(self.here, "install")
            self.accept_older_metadata(page)
            self.assert_all_is_kept()

            with self.section("disasters.md", "The old master comes back"):
                self.back_up()
                systemctl(self.here, ["stop", "picket-master"])
                self.move_away(self.here, "master")
                old.rename(directory)
                self.accept_older_metadata(page)
        self.picket.ok("rm", "/spare/after-the-backup")
        self.assert_all_is_kept()

    def all_servers_report(self, page: Section) -> bool:
        report = page.run(self.here, "picket admin report", code=None).out
        return "HISTORY_LOST" in report or report.count(" live ") == len(self.site.chunkservers)

    def test_36_a_group_on_an_own_etcd(self) -> None:
        self.follow_own_etcd()

    def test_37_a_group_without_picket_cluster(self) -> None:
        self.follow_managed_etcd()

    # The second site.

    def start_second_site(self) -> Machine:
        """It has one machine, and the default replication factor of three."""
        machine = self.site.machine(101)
        machine.run("create", machine.disk(), *self.site.options("master", "chunkserver"))
        self.picket.ok(f"--master={machine.address}", "mkdir", "/volumes")
        return machine

    def follow_for_mirror(self, page: Section, start: str, machine: Machine, top: str, code: int = EXIT_OK,
                          words: dict[str, str] | None = None) -> Result:
        remote = {f"picket://{site}/data": f"picket://{page.words[site]}{top}" for site in ("10.0.0.1", "10.1.0.1")}
        return page.run(machine, start, words={"/data": top, **remote, **(words or {})}, code=code)

    def follow_for_each_mirror(self, page: Section, start: str, machine: Machine) -> list[Result]:
        return [self.follow_for_mirror(page, start, machine, top) for top in MIRRORED]

    def run_mirror_service(self, sites: dict[str, str]) -> None:
        """Until its first round has ended."""
        unit = (known_settings.SOURCE / "deploy/systemd/picket-mirror@.service.in").read_text()
        state = self.here.root / "var/lib/picket-mirror"
        state.mkdir()
        with self.section("disasters.md", "Run it as a service", sites) as page:
            for name, master in zip(("here", "there"), sites.values()):
                invitation = self.picket.ok(f"--master={master}", "user", "invite").raw
                page.run(self.here, "picket login", words={"DIR": str(state / name)}, stdin=invitation)
            variables = dict(re.findall(r"^(?:Environment=)?([A-Z]+)=(.*)$", unit + page.text, re.M))
            command = re.findall("ExecStart=.*?/picket (.*)", unit)[0]
            command = re.sub(r"\$\{?(\w+)\}?", lambda name: variables[name[1]], command)
            command = page.translate(self.here, command.replace("%S", "/var/lib").replace("%i", "data"), page.words)
            page.pass_over("the test runs the unit's command", "systemctl enable")
            with background(self.picket.start(*command.split())) as service:
                eventually((state / "data.prom").exists, "a round has ended")
                service.terminate()
                service.wait(60)
            page.run(self.here, "picket cluster status", code=None)
            self.assertNotIn("mirrors", self.site.failing())

    def fail_back(self, page: Section, second: Machine) -> None:
        demote, overwrite, *swap, restore, remove, resume = commands_in(page.text)
        self.follow_for_each_mirror(page, demote, self.here)
        views = (["ls", "-R", "/data"], ["snapshot", "ls", "/data"])
        before = [self.picket.ok(*view).out for view in views]
        refusal = self.follow_for_mirror(page, overwrite, self.here, "/data", EXIT_FAILURE).err
        self.assertIn("picket quota set --bytes", refusal)
        self.assertEqual([self.picket.ok(*view).out for view in views], before)
        self.picket.ok(f"--master={second.address}", "rm", "-skipTrash", "/data/fits-only-here")
        rounds = self.follow_for_each_mirror(page, overwrite, self.here)
        for command in swap:
            self.follow_for_each_mirror(page, command, self.here)
        for top, files, done in zip(MIRRORED, ("/data", "/volumes/db/data"), rounds):
            words = {"SNAPSHOT": re.findall(r"overwritten-[\w.-]*\w", done.err)[0],
                     "/data/unmirrored": f"{files}/unmirrored"}
            self.follow_for_mirror(page, restore, self.here, top, words=words)
            self.assertEqual(self.picket.ok("cat", "/rescued").out, "late\n")
            self.picket.ok("rm", "-skipTrash", "/rescued")
            self.follow_for_mirror(page, remove, self.here, top, words=words)
        self.follow_for_each_mirror(page, resume, self.here)

    def test_40_the_site_is_lost_and_comes_back(self) -> None:
        second = self.start_second_site()
        words = {"10.0.0.1": self.here.address, "10.1.0.1": second.address}
        with self.section("disasters.md", "An off-site copy", words) as page:
            page.pass_over("creating the second site has done that", "picket login")
            self.follow_for_each_mirror(page, "picket mirror /data", self.here)
        self.run_mirror_service(words)
        self.site.empty_disks()
        self.picket.ok("put", "-", "/data/unmirrored", stdin=b"late\n")
        self.site.in_volume('echo late >"$PICKET_VOLUME/unmirrored"')
        self.prepare_disks()
        machines = list({*self.site.masters, *self.site.chunkservers})
        units = {machine: list(machine.pids()) for machine in machines}
        for machine in machines:
            machine.power_off()

        with self.section("disasters.md", "The first site is lost", words) as page:
            self.follow_for_each_mirror(page, "picket mirror promote", second)
            self.site.point_client_at(second)
            page.run(second, "picket guard reset", words={"N": str(MARKS[LOCK]), "LOCK": LOCK})
            page.pass_over("in_volume runs it", "picket volume run")
        promoted = mirrored(read_state(self.picket), *MIRRORED)
        self.assertEqual(differences(mirrored(self.expected, *MIRRORED), promoted), [])
        self.picket.run("touch", "/data/out/intruder", code=EXIT_FENCED)
        self.assertEqual(self.site.in_volume('cat "$PICKET_VOLUME/table"'), "rows\n")
        self.picket.ok("touch", "/data/new-work")
        self.site.put("/data/fits-only-here", MIB)
        self.assertEqual(self.site.failing().keys() & {"replication", "repair"}, set())

        for machine in machines:
            for unit in units[machine]:
                start_unit(machine, unit)
        self.site.point_client_at(self.here)
        self.site.await_passing("chunkservers", "replication")
        with self.section("disasters.md", "Fail back", words) as page:
            self.fail_back(page, second)
        self.picket.ok("rm", "/data/new-work")
        self.assert_all_is_kept()


class ProceduresOnFullDisks(Procedures):
    def prepare_disks(self) -> None:
        time.sleep(ARCHIVE_LAG_S)
        self.site.fill_disks()

    def with_room(self, step: Callable[[int | None], Result]) -> None:
        refused = step(None)
        self.assertNotEqual(refused.code, EXIT_OK, refused)
        self.assertRegex(refused.out + refused.err, "full|room|space")
        self.site.empty_disks()
        step(EXIT_OK)


class Completeness(unittest.TestCase):
    def test_every_section_with_commands_is_followed_or_listed(self) -> None:
        source = "".join(file.read_text() for file in pathlib.Path(__file__).parent.glob("*.py"))
        for page, listed in NOT_FOLLOWED.items():
            followed = set(re.findall(rf'section\("{page}", "([^"]+)"', source))
            with_commands = {heading for heading, text in sections(page).items() if commands_in(text)}
            self.assertEqual((with_commands - followed) ^ listed.keys(), set(), page)

    def test_a_new_field_or_table_fails_the_comparison(self) -> None:
        self.assertEqual(known_settings.unknown(), [])
        with tempfile.TemporaryDirectory() as scratch:
            source = pathlib.Path(scratch)
            for folder in ("proto", "master/metadata/store"):
                shutil.copytree(known_settings.SOURCE / folder, source / folder)
            records, keys = source / "proto/records.proto", source / "master/metadata/store/keys.h"
            records.write_text(records.read_text().replace("message Quota {", "message Quota { bool soft = 999;"))
            keys.write_text(keys.read_text() + 'inline constexpr std::string_view kTiers = "?";')
            self.assertEqual(known_settings.unknown(source), ["kTiers", "Quota.soft"])


load_tests = side_by_side(ProceduresOnFullDisks)

if __name__ == "__main__":
    require_etcd()
    if reason := "needs root" if os.geteuid() != 0 else own_mounts.prepare_fuse():
        print(f"SKIPPED: {reason}")
        sys.exit(77)
    main()

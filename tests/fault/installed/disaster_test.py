"""Follows docs/operations/disasters.md on the machines of cluster_setup_test.py, and restores a local cluster."""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import time

from cluster_setup_test import NETWORK, Machine, SetupCase
from group.group_case import require_etcd
from harness import (EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_OK, MASTER_PROGRAM, MIB, PICKET, Cluster,
                     ClusterTest, background, eventually, main)
from side_by_side import side_by_side

PAGE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/operations/disasters.md").read_text()
ARCHIVE_LAG_S = 1
CAPACITY = "1GiB"  # so that the verdict does not depend on how full this machine's disk is


def commands(section: str) -> list[str]:
    """The shell blocks under that heading of the page."""
    text = re.split(r"\n#+ ", PAGE.partition(f"# {section}\n")[2])[0]
    return re.findall(r"^ *```sh\n(.*?)^ *```$", text, re.M | re.S)


def await_healthy(cluster: Cluster) -> None:
    try:
        eventually(lambda: cluster.run("cluster", "status").code == EXIT_OK, "the cluster is healthy", 120)
    except AssertionError as error:
        raise AssertionError(cluster.run("cluster", "status").out) from error


class SecureGroup(SetupCase):
    def follow(self, machine: Machine, script: str) -> str:
        """Runs the commands on that machine, with the addresses and directories of this test."""
        script = re.sub(r"sudo (picket cluster \w+)", rf"\1 {' '.join(machine.options)}", script)
        for old, new in {"sudo ": "", "/var/lib/": f"{machine.root}/var/lib/", "/mnt/safe": str(self.scratch / "safe"),
                         "10.0.0.11": f"{NETWORK}.11"}.items():
            script = script.replace(old, new)
        environment = {**machine.picket.environment, "PATH": f"{os.path.dirname(PICKET)}:{os.environ['PATH']}"}
        done = subprocess.run(["bash", "-euc", script], env=environment, stdin=subprocess.DEVNULL, text=True,
                              capture_output=True, timeout=240, check=False)
        self.assertEqual(done.returncode, 0, f"{script}{done.stdout}{done.stderr}")
        return done.stdout

    def build(self) -> list[Machine]:
        """Returns the masters."""
        masters = [self.first, self.machine(2), self.machine(3)]
        self.first.run("create", "--superuser=boss", "--set=master.coding_interval=300ms")
        self.admin("user", "add", "admin")
        invitation = self.invite("chunkserver", "--count=3")
        for number in (11, 12, 13):
            server = self.machine(number)
            server.run("join", server.disk(), f"--set=chunkserver.capacity={CAPACITY}", stdin=invitation)
        invitation = self.invite("master", "--count=2")
        for master in masters[1:]:
            master.run("join", stdin=invitation)
        (self.scratch / "safe").mkdir()
        self.follow(self.first, *commands("Keep the keys"))
        return masters

    def destroy_while_writing(self, masters: list[Machine]) -> list[int]:
        """Returns the numbers of the files that were acknowledged at least a second before."""
        picket, times = self.first.picket, []
        while not times or times[-1] - times[0] < 3 * ARCHIVE_LAG_S:
            picket.ok("put", "-", f"/data/{len(times)}", stdin=b"%d" % len(times))
            times.append(time.monotonic())
        pids = [pid for master in masters for pid in master.pids().values()]
        destroyed = time.monotonic()
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        for master in masters:
            master.power_off()
            shutil.move(master.root / "var/lib/picket", master.root / "lost")
        return [number for number, at in enumerate(times) if at <= destroyed - ARCHIVE_LAG_S]

    def try_wrong_keys(self, machine: Machine) -> None:
        other = self.scratch / "other"
        subprocess.run([MASTER_PROGRAM, "init", "--dir", other, "--secure", "--credentials", f"{other}.user",
                        "--address", f"{NETWORK}.99"], check=True, capture_output=True)
        restore = ["restore", f"--chunkserver={NETWORK}.11"]
        secret, ca = f"--secret={self.scratch}/safe/cluster.secret", f"--ca={self.scratch}/safe/authority.pem"
        wrong_secret, wrong_ca = f"--secret={other}/cluster.secret", f"--ca={other}/security/authority.pem"
        for keys in ([secret], [secret, wrong_ca], [wrong_secret, ca]):
            self.assertIn("--ca", machine.run(*restore, *keys, code=EXIT_FAILURE).err)
            self.assertFalse((machine.root / "var/lib/picket/master").exists())

    def test_every_master_and_etcd_are_destroyed_under_writers(self) -> None:
        masters, new, old = self.build(), self.machine(4), self.first.picket
        dry_run, restore, invite = commands("All masters are lost")
        cold = os.urandom(5 * MIB)
        old.ok("mkdir", "-p", "/data/cold")
        old.ok("put", "-", "/data/cold/f", stdin=cold)
        old.ok("attr", "set", "--coding=rs-2-1", "--coding-after=0s", "/data/cold")
        old.ok("attr", "wait", "/data/cold")
        self.assertIn("/data", self.follow(self.first, *commands("Files were deleted")))
        snapshot = eventually(
            lambda: [path for path in old.ok("ls", "-C", "/data/.snapshot").out.split() if "hourly" in path],
            "the schedule begins",
        )[0]
        with self.assertRaisesRegex(AssertionError, "still runs"):
            self.follow(new, restore)

        writer = self.enterContext(background(old.start("appendToFile", "-", "/data/log", stdin=subprocess.PIPE)))
        writer.stdin.write(b"before\n")
        writer.stdin.flush()
        eventually(lambda: old.run("cat", "/data/log").out, "the first line is visible")
        acknowledged = self.destroy_while_writing(masters)

        shutil.copytree(f"{old.home}/.config", f"{new.picket.home}/.config", dirs_exist_ok=True)
        self.try_wrong_keys(new)
        with self.unchanged(new):
            self.assertIn("from the archive on chunkserver", self.follow(new, dry_run))
        self.assertIn("Chunks that are missing or lost: 0", self.follow(new, restore))
        picket = new.picket
        self.assertEqual(picket.ok("whoami", "--json").json["name"], "boss")
        self.assertEqual(picket.ok("cat", *(f"/data/{number}" for number in acknowledged)).out,
                         "".join(map(str, acknowledged)))
        self.assertTrue(picket.ok("cat", "/data/cold/f", f"{snapshot}/cold/f").raw == cold + cold)
        # The writer's, and that of a last put whose end was not archived yet.
        self.assertIn(picket.ok("cluster", "restore-report", "--json").json["ended_sessions"], (1, 2))
        invitation = self.follow(new, invite).encode()

        former = masters[1]
        shutil.move(former.root / "lost", former.root / "var/lib/picket")
        with self.unchanged(former):
            self.assertIn("from before a restore", former.run("join", stdin=invitation, code=EXIT_CONFLICT).err)
        shutil.rmtree(former.root / "var/lib/picket")

        # The old addresses lead the writer to the restored cluster.
        for master in masters[1:]:
            shutil.rmtree(master.root / "etc")
            master.run("join", stdin=invitation)
        errors = writer.communicate(b"after\n", timeout=180)[1]
        self.assertNotEqual(writer.returncode, 0, errors)
        self.assertEqual(picket.ok("cat", "/data/log").out, "before\n")
        self.assertEqual(old.ok("cat", f"--master={new.address}", "/data/0").out, "0")
        self.assertIn("is active", picket.ok("admin", "failover").out)
        await_healthy(picket)


class SavedKeys(SetupCase):
    first_number = 21  # SecureGroup runs at the same time, perhaps in the same network

    def rotate(self, master: Machine, *options: str) -> None:
        def archive_keys() -> set[str]:
            return {name.rpartition("-")[2] for _, _, names in os.walk(self.scratch) for name in names
                    if name.endswith(".base")}

        before = eventually(archive_keys, "the archive has a base")
        master.picket.ok("admin", "security", "rotate-ca", *options)
        eventually(lambda: archive_keys() - before, "the archive has a base with the new key", 120)

    def test_the_first_key_restores_until_it_has_leaked(self) -> None:
        server, new = self.machine(31), self.machine(22)
        self.first.run("create")
        server.run("join", server.disk(), stdin=self.invite("chunkserver"))
        self.first.picket.ok("put", "--replication=1", "-", "/f", stdin=b"data")
        secret, key = "var/lib/picket/master/cluster.secret", "var/lib/picket/master/security/authority.pem"
        saved = shutil.copy(self.first.root / key, self.scratch)
        restore = ["restore", f"--chunkserver={server.address}", f"--secret={self.first.root / secret}",
                   f"--ca={saved}"]
        self.rotate(self.first)
        self.admin("whoami")
        self.admin("admin", "security", "retire-ca", "--force")
        self.admin("admin", "security", "confirm-key", saved)
        eventually(lambda: "archive is on" in self.first.picket.run("cluster", "status").out, "the archive is current")
        self.first.power_off()
        new.run(*restore)
        self.assertEqual(new.picket.ok("cat", "/f").out, "data")

        self.rotate(new, "--leaked")
        new.picket.run("admin", "security", "confirm-key", saved, code=EXIT_CONFLICT)
        self.assertIn("confirm-key", new.picket.run("cluster", "status").out)
        new.picket.ok("admin", "security", "confirm-key", str(new.root / key))
        self.assertNotIn("confirm-key", new.picket.run("cluster", "status").out)
        new.power_off()
        refusal = self.machine(23).run(*restore, code=EXIT_FAILURE).err
        self.assertIn("authority.pem", refusal)
        self.assertNotIn("--accept-loss", refusal)


class Local(ClusterTest):
    each = True
    settings = {"chunkserver_capacity": CAPACITY}

    def lose_master(self) -> None:
        time.sleep(ARCHIVE_LAG_S)
        directory = self.cluster.data_dir("master")
        self.cluster.kill("master")
        shutil.rmtree(directory)

    def test_nothing_was_prepared(self) -> None:
        cluster = self.cluster
        cluster.ok("put", "-", "/f", stdin=b"data")
        cluster.run("cluster", "restore-report", code=EXIT_NOT_FOUND)
        self.one_line(cluster.run("dev", "restore", code=EXIT_CONFLICT), "still runs")
        self.lose_master()
        self.assertEqual(cluster.ok("dev", "restore", "--json").json["lost_changes"], 0)
        self.assertEqual(cluster.ok("cat", "/f").out, "data")
        await_healthy(cluster)

    def test_the_remedy_for_the_lock_of_a_promoted_mirror_keeps_that_mirror_out(self) -> None:
        cluster = self.cluster
        for command in ("mkdir /a", "mirror /a /b", "mirror promote /b"):
            cluster.ok(*command.split())
        self.lose_master()
        cluster.ok("dev", "restore")
        checks = cluster.run("cluster", "status", "--json").json["checks"]
        locks = next(check for check in checks if check["name"] == "locks")
        self.assertEqual((locks["failures"], "repeat 'picket mirror promote'" in locks["remedy"]), (1, True))
        cluster.ok("mirror", "promote", "/b")
        cluster.ok("guard", "resume")
        await_healthy(cluster)
        self.assertIn("has been promoted", cluster.run("mirror", "/a", "/b").err)

    def test_a_master_whose_log_is_removed_acknowledges_nothing_and_its_advice_loses_nothing(self) -> None:
        cluster, backup = self.cluster, f"{self.cluster.home}/backup"
        cluster.ok("put", "-", "/f", stdin=b"data")
        for log in pathlib.Path(cluster.data_dir("master")).glob("meta/*.log"):
            log.unlink()
        self.one_line(cluster.run("mkdir", "/lost", code=None), "was removed", "picket admin backup")
        self.assertIn("was removed", cluster.run("cluster", "status", code=EXIT_FAILURE).out)
        cluster.ok("admin", "backup", backup)
        self.lose_master()
        cluster.ok("dev", "restore", "--from", backup, "--backup-only")
        self.assertEqual((cluster.ok("ls", "-C", "/").out, cluster.ok("cat", "/f").out), ("/f\n", "data"))

    def test_a_backup_undoes_a_deletion_and_newer_files_are_found(self) -> None:
        cluster, backup = self.cluster, f"{self.cluster.home}/backup"
        cluster.ok("put", "-", "/old", stdin=b"old")
        cluster.ok("admin", "backup", backup)
        cluster.ok("rm", "-skipTrash", "/old")
        cluster.ok("put", "-", "/new", stdin=b"new")
        self.lose_master()
        report = cluster.ok("dev", "restore", "--from", backup, "--backup-only", "--json").json
        self.assertEqual((report["found_files"], report["missing_chunks"]), (1, 0))
        self.assertEqual(cluster.ok("cat", "/old", "/lost+found/*").out, "oldnew")
        await_healthy(cluster)


load_tests = side_by_side(SecureGroup)  # a new master waits 90 s before it converts a chunk

if __name__ == "__main__":
    require_etcd()
    main()

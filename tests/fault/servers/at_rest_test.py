"""Encryption at rest: the manual's fscrypt recipe on an ext4 image, with real servers."""

import ctypes
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest
from typing import Any

import own_mounts
from harness import CHUNKSERVER_PROGRAM, MASTER_PROGRAM, MIB, Cluster, eventually, main

MANUAL = pathlib.Path(__file__).parents[3] / "docs/operations/security.md"
SECRET = b"ONLY-IN-THE-CLEAR"


class EncryptionAtRest(unittest.TestCase):
    def setUp(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("needs root")
        if not shutil.which("fscrypt"):
            self.skipTest("fscrypt is not installed")
        if not os.path.exists("/sys/fs/ext4/features/encryption") or not os.path.exists("/dev/loop-control"):
            self.skipTest("no ext4 on a loop device: the kernel lacks fscrypt or loop devices")
        libc = own_mounts.LIBC
        if libc.unshare(own_mounts.CLONE_NEWNS) or libc.mount(None, b"/", None,
                                                              ctypes.c_ulong(own_mounts.MS_REC_PRIVATE), None):
            self.skipTest("no ext4 on a loop device: no mount namespace")
        self.scratch = pathlib.Path(tempfile.mkdtemp(prefix="picket-fault-"))
        self.addCleanup(shutil.rmtree, self.scratch, ignore_errors=True)
        self.image, self.disk = self.scratch / "image", self.scratch / "disk1"
        self.encrypted = self.disk / "encrypted"
        with self.image.open("wb") as file:
            file.truncate(4096 * MIB)
        self.disk.mkdir()
        self.addCleanup(subprocess.run, ["umount", "--lazy", str(self.disk)], capture_output=True)
        recipe = re.search(r"### fscrypt on ext4\n.*?```\n(.*?)```", MANUAL.read_text(), re.S)
        assert recipe
        self.shell(recipe[1])

    def shell(self, commands: str) -> None:
        """Runs commands of the manual on the image. fscrypt's own files stay in the scratch directory."""
        for old, new in ("/dev/sdb", self.image), ("/srv/disk1", self.disk), ("/etc/picket", self.scratch):
            commands = commands.replace(old, str(new))
        env = dict(os.environ, FSCRYPT_CONF=str(self.scratch / "fscrypt.conf"), FSCRYPT_ROOT_MNT=str(self.disk))
        done = subprocess.run(["bash", "-e", "-c", commands], env=env, capture_output=True, text=True, timeout=120,
                              stdin=subprocess.DEVNULL)
        self.assertEqual(done.returncode, 0, done.stderr)

    def unlock(self) -> None:
        command = re.search(r"ExecStart=(.*fscrypt unlock.*)", MANUAL.read_text())
        assert command
        self.shell(command[1])

    def start(self, directory: pathlib.Path, chunkservers: int, **settings: str) -> Cluster:
        cluster = Cluster(str(directory / "cluster"), chunkservers, gateways=1, master_encryption="required",
                          master_heartbeat="1s", chunkserver_reserve="16MiB", **settings)
        self.addCleanup(cluster.destroy)
        cluster.up()
        return cluster

    def check(self, cluster: Cluster, name: str) -> Any:
        checks = cluster.run("cluster", "status", "--json").json["checks"]
        return next(check for check in checks if check["name"] == name)

    def disks(self, cluster: Cluster, server: str) -> dict[str, Any]:
        return {disk["path"]: disk for disk in cluster.ok("disk", "ls", server, "--json").json["disks"]}

    def is_named_as_locked(self, cluster: Cluster, directory: str) -> bool:
        findings = self.check(cluster, "encryption")["findings"]
        return any(directory in one and one.endswith("is locked") for one in findings)

    def image_has_secret(self) -> bool:
        subprocess.run(["sync", "--file-system", str(self.disk)], check=True)
        with self.image.open("rb") as file:
            at = 0
            for _ in range(4096):
                try:
                    at = os.lseek(file.fileno(), at, os.SEEK_DATA)
                except OSError:
                    break
                if SECRET in os.pread(file.fileno(), MIB + len(SECRET), at):
                    return True
                at += MIB
        return False

    def test_nothing_reaches_the_disk_in_the_clear_and_a_lock_is_called_locked(self) -> None:
        cluster = self.start(self.encrypted, 3, master_audit_log=str(self.encrypted / "audit"),
                             master_backup_dir=str(self.encrypted / "backups"))
        content = SECRET * 200_000
        cluster.ok("put", "-", "/" + SECRET.decode(), stdin=content)
        cluster.ok("put", "-", "/small", stdin=SECRET)
        check = self.check(cluster, "encryption")
        self.assertEqual((check["failures"], check["summary"]), (0, "required; directories: 6 fscrypt"))
        master, server = cluster.data_dir("master"), cluster.data_dir("chunkserver-1")
        cluster.ok("dev", "down")
        self.assertFalse(self.image_has_secret())
        (self.disk / "control").write_bytes(SECRET)
        self.assertTrue(self.image_has_secret())

        self.shell("fscrypt lock /srv/disk1/encrypted")
        for command in ([MASTER_PROGRAM, "--dir", master, "--listen", "127.0.0.1:0"],
                        [CHUNKSERVER_PROGRAM, "--dir", server, "--master", "127.0.0.1:1"],
                        [MASTER_PROGRAM, "init", "--dir", str(self.encrypted)],
                        [MASTER_PROGRAM, "init", "--dir", str(self.encrypted / "new")]):
            refused = subprocess.run(command, capture_output=True, text=True, timeout=60)
            self.assertEqual(refused.returncode, 1, refused.stderr)
            self.assertIn(f"{self.encrypted} is locked", refused.stderr)
            self.assertNotIn("move away", refused.stderr)
        self.unlock()
        cluster.up()
        self.assertEqual(cluster.ok("cat", "/" + SECRET.decode()).raw, content)

    def test_only_the_encrypted_disk_gets_replicas_and_is_missed_while_it_is_locked(self) -> None:
        cluster = self.start(self.disk, 1, master_default_replication="1", master_min_write_replicas="1")
        server, plain = cluster.report()["servers"][0]["id"], cluster.data_dir("chunkserver-1")
        findings = "\n".join(self.check(cluster, "encryption")["findings"])
        self.assertRegex(findings, f"the data directory {plain} of chunkserver .* is not encrypted")
        self.assertRegex(findings, "the metadata directory .* is not encrypted")
        self.assertIn("no encrypted disk", cluster.run("put", "-", "/refused", stdin=SECRET).err)

        second = str(self.encrypted / "data")
        cluster.ok("disk", "add", server, second)
        eventually(lambda: cluster.ok("df", "--json").json["free_bytes"] > 0, "the new disk is reported")
        for number in range(10):
            cluster.ok("put", "-", f"/{number}", stdin=SECRET)
        shown = {path: (disk["state"], disk["encryption"], disk["replica_count"])
                 for path, disk in self.disks(cluster, server).items()}
        self.assertEqual(shown, {plain: ("unencrypted", "none", 0), second: ("serving", "fscrypt", 10)})
        self.assertFalse(self.image_has_secret())

        self.shell("fscrypt lock /srv/disk1/encrypted || true")  # it reports that files are still open
        eventually(lambda: "is locked" in (self.disks(cluster, server)[second]["reason"] or ""), "the lock is noticed")
        eventually(lambda: self.is_named_as_locked(cluster, second), "the status names it")
        self.unlock()
        cluster.ok("disk", "add", server, second)
        self.assertEqual(cluster.ok("cat", "/0").raw, SECRET)

    def test_directories_that_are_locked_in_use_are_named(self) -> None:
        cluster = self.start(self.encrypted, 1, master_default_replication="1", master_min_write_replicas="1")
        directories = [cluster.data_dir(name) for name in ("master", "chunkserver-1")]
        client = Cluster(str(self.scratch / "client"))  # whose configuration is not locked
        master = f"--master={cluster.status()['master']}"

        def locked() -> list[bool]:
            checks = client.run(master, "cluster", "status", "--json").json["checks"]
            findings = next(check["findings"] for check in checks if check["name"] == "encryption")
            return [any(path in one and one.endswith("is locked") for one in findings) for path in directories]

        self.addCleanup(self.unlock)
        self.shell("fscrypt lock /srv/disk1/encrypted || true")
        eventually(lambda: all(locked()), "both are named")

    def test_a_declared_disk_is_shown_as_declared(self) -> None:
        cluster = self.start(self.disk, 1, master_default_replication="1", master_min_write_replicas="1",
                             master_self_encrypting=str(self.disk), chunkserver_self_encrypting=str(self.disk))
        cluster.ok("put", "-", "/f", stdin=SECRET)
        check = self.check(cluster, "encryption")  # of the metadata, the backups and the data
        self.assertEqual((check["failures"], check["summary"]), (0, "required; directories: 3 declared"))


if __name__ == "__main__":
    main()

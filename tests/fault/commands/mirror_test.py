"""picket mirror, cp and sync between two secure clusters."""

import os
import pathlib
import re
import shutil
import signal
import subprocess
from typing import Any

from harness import (EXIT_CONFLICT, EXIT_USAGE, MIB, Cluster, ClusterTest, Result, background, eventually, freeze,
                     main)
from security.secure_case import Person
from tree_state import hard_links, stored_nodes, write_sparse

EXIT_PERMISSION, EXIT_FENCED = 4, 5


class Secure(Cluster):
    def up(self) -> Any:
        return self.ok("dev", "up", "--secure", f"--chunkservers={self.chunkservers}", *self.settings)


class TwoClusters(ClusterTest):
    chunkservers = 1
    cluster_class = Secure
    settings: dict[str, Any] = {"master_default_replication": "1", "master_min_write_replicas": "1",
                                "master_soft_limit": "10s", "master_lock_delay": "0s",
                                "master_default_chunk_size": MIB}
    remote: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.remote = cls._make("remote", cls.addClassCleanup)

    def setUp(self) -> None:
        self.top = "/" + self.id().rpartition(".")[2][:30]
        status = self.remote.status()
        self.uri = f"picket://{status['master']}{self.top}"
        self.credentials = status["credentials"]
        self.there = [self.top, self.uri, f"--target-credentials={self.credentials}"]
        self.back = [self.uri, self.top, f"--source-credentials={self.credentials}"]
        self.cluster.ok("mkdir", "-p", f"{self.top}/d/e")
        self.put("d/f", b"first")

    def put(self, name: str, content: bytes) -> None:
        self.cluster.ok("put", "-f", "-", f"{self.top}/{name}", stdin=content)

    def mirror(self, *options: str, code: int = 0) -> Result:
        return self.cluster.run("mirror", *self.there, *options, code=code)

    @staticmethod
    def state(cluster: Cluster, top: str) -> Any:
        nodes = stored_nodes(cluster.ok("ls", "-R", top, "--json").json["entries"], top)
        files = [f"{top}/{name}" for name, node in sorted(nodes.items()) if node.kind == "file"]
        own = [cluster.ok(*command, "-R", top).out.replace(top, "") for command in (["getfacl"], ["getfattr", "-d"])]
        return nodes, hard_links(nodes), hash(cluster.ok("cat", *files).raw), own

    def assert_mirrored(self, *options: str) -> str:
        """Runs a round, and returns the path of its snapshot."""
        content: str = self.mirror("--json", *options).json["content"]
        self.assertEqual(self.state(self.remote, content), self.state(self.cluster, content))
        self.assertEqual(self.state(self.remote, self.top), self.state(self.cluster, self.top))
        return content

    def test_cp_and_sync_need_the_other_clusters_credentials(self) -> None:
        self.cluster.run("cp", "-r", self.top, self.uri, code=EXIT_PERMISSION)
        self.cluster.ok("cp", "-r", *self.there)
        self.assertEqual(self.remote.ok("cat", f"{self.top}/d/f").out, "first")
        self.put("d/f", b"other")
        self.remote.ok("touch", f"{self.top}/obsolete")
        self.cluster.ok("sync", "-a", "--delete", f"picket:{self.top}", *self.there[1:])
        self.assertEqual(self.state(self.remote, self.top), self.state(self.cluster, self.top))

    def test_every_kind_of_change_arrives(self) -> None:
        top, local = self.top, pathlib.Path(self.scratch, "tree")
        local.mkdir()
        write_sparse(local / "sparse", 40 * MIB, {20 * MIB: b"middle"})
        self.cluster.ok("sync", "-a", str(local), f"picket:{top}/local")
        self.put("big", os.urandom(3 * MIB))
        first = self.assert_mirrored()
        sparse, = self.remote.ok("stat", f"{top}/local/sparse", "--json").json["entries"]
        self.assertLess(sparse["stored_bytes"], 2 * MIB)
        self.assertFalse(self.mirror("--json").json["changed"])
        inode = self.remote.ok("stat", f"{top}/big", "--json").json["entries"][0]["inode"]
        for changes in (["ln @/d/f @/hard", "ln -s d/f @/soft", "chown ann:staff @/d/e"],
                        ["setfacl -m user:bob:rw- @/d/f", "setfattr -n user.a -v 1 @/d"],
                        ["mv @/big @/d/e/big", "mv @/d @/moved", "touch @/local/sparse"],
                        ["mv @/moved/e @/e", "mv @/moved @/e/moved", "setfacl -b @/hard"],
                        ["truncate 2 @/hard", "rm -r @/local", "touch @/local", "setfattr -x user.a @/e/moved"]):
            with self.subTest(changes):
                for change in changes:
                    self.cluster.ok(*change.replace("@", top).split())
                self.assert_mirrored()
        self.assertEqual(self.remote.ok("stat", f"{top}/e/big", "--json").json["entries"][0]["inode"], inode)
        snapshots = [cluster.ok("ls", "-C", f"{top}/.snapshot").out.split() for cluster in (self.cluster, self.remote)]
        self.assertEqual(list(map(len, snapshots)), [1, 2])
        self.assertNotIn(first, snapshots[1])

    def test_a_changed_destination_is_refused_or_failed_back(self) -> None:
        self.assert_mirrored("--no-guard")
        self.remote.ok("put", "-", f"{self.top}/theirs", stdin=b"theirs")
        self.one_line(self.mirror(code=EXIT_CONFLICT), "--overwrite")
        self.cluster.ok("mirror", *self.back)
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/theirs").out, "theirs")
        self.remote.ok("rm", f"{self.top}/d/f")
        self.assert_mirrored("--overwrite")
        self.assertEqual(self.remote.ok("ls", "-C", f"{self.top}/.snapshot/overwritten-*/d").out.count("\n"), 1)
        self.cluster.run("mirror", self.top, f"{self.top}/d", code=EXIT_USAGE)
        self.mirror("--guard")
        self.one_line(self.remote.run("rm", f"{self.top}/d/f", code=EXIT_FENCED), "picket mirror promote")
        self.remote.ok("mirror", "forget", self.top)
        self.remote.ok("rm", f"{self.top}/d/f")

    def test_an_ordinary_users_mirror_carries_her_guards_and_gains_no_rights(self) -> None:
        ann, home = Person(self.scratch), f"{self.top}/ann"
        ann.ok("login", stdin=self.cluster.ok("user", "add", "ann").raw)
        for command in ("mkdir @", "chown ann @", "touch @.shared", "chmod 666 @.shared"):
            self.cluster.ok(*command.replace("@", home).split())
        for command in ("mkdir -p @/a/own @/a/shared", "guard set --lock @/a/lock @/a/own", "mirror @/a @/b",
                        "mirror promote @/b", "mirror demote @/a", "mirror @/b @/a", "mirror promote @/a"):
            ann.ok(*command.replace("@", home).split())
        for name in "ab":
            ann.run("touch", f"{home}/{name}/own/f", code=EXIT_FENCED)
        ann.ok("guard", "set", "--lock", f"{home}.shared", f"{home}/a/shared")
        self.cluster.ok("guard", "reset", "--token=9", f"{home}.shared")
        self.cluster.ok("quota", "set", "--names=99", f"{home}/a")
        ann.ok("mirror", f"{home}/a", f"{home}/c")
        self.cluster.ok("guard", "reset", "--token=3", f"{home}.shared")
        self.cluster.ok("quota", "set", "--names=20", f"{home}/c")
        self.assertIn("have a superuser", ann.run("mirror", "promote", f"{home}/c", code=EXIT_CONFLICT).err)
        self.assertRegex(self.cluster.ok("mirror", "promote", f"{home}/c").err,
                         r"(?s)not carried: its mark.*not carried: the quota")
        self.cluster.ok("lock", "--token=4", f"{home}.shared", "--", "true")
        ann.run("touch", f"{home}/c/shared/f", code=EXIT_FENCED)

    def test_a_path_that_only_looks_remote_or_local_is_refused(self) -> None:
        for target in ("127.0.0.1:/data", "localhost:/data", "localhost:data", "[::1]:7400:/data", "./disk"):
            self.cluster.run("mirror", self.top, target, code=EXIT_USAGE)
        self.assertIn("own cluster", self.cluster.ok("mirror", self.top, "picket:/127.0.0.1/data").err)

    def test_only_changed_chunks_travel(self) -> None:
        def chunks(name: str) -> set[str]:
            return {chunk["id"] for chunk in self.remote.chunks(f"{self.top}/{name}")}

        self.put("m", os.urandom(4 * MIB + 5))
        self.mirror()
        known = chunks("m")
        for changes, name, sent in ((["appendToFile - @/m"], "m", 1), (["cp @/m @/c"], "c", 0),
                                    (["mv @/c @/d/c", "write --offset 1M - @/d/c"], "d/c", 1),
                                    (["ln @/m @/a"], "a", 0), ([f"truncate {3 * MIB - 1} @/m"], "m", 1)):
            for change in changes:
                self.cluster.ok(*change.replace("@", self.top).split(), stdin=b"more")
            self.mirror()
            self.assertEqual(len(chunks(name) - known), sent, changes)
            known |= chunks(name)
        self.assert_mirrored()

    def test_a_source_that_went_back_is_not_advised_to_overwrite(self) -> None:
        self.mirror()
        self.cluster.ok("mv", self.top, f"{self.top}.lost")
        self.cluster.ok("mkdir", self.top)
        refusal = self.mirror(code=EXIT_CONFLICT)
        self.one_line(refusal, "picket mirror promote")
        self.assertNotIn("--overwrite", refusal.err)

    def test_credentials_on_a_volume_with_an_fs_group_are_made_private(self) -> None:
        volume = pathlib.Path(shutil.copytree(self.credentials, f"{self.scratch}/volume"))
        (volume / "identity.pem").chmod(0o660)
        command = ["mirror", *self.there[:2], f"--target-credentials={volume}"]
        self.assertIn("chmod 600", self.cluster.run(*command).err)
        volume.chmod(0o2770)
        self.cluster.ok(*command)
        self.assertEqual((volume / "identity.pem").stat().st_mode & 0o777, 0o600)

    def test_a_paused_round_leaves_the_snapshot_and_its_successor_alone(self) -> None:
        first = self.assert_mirrored()
        before = self.state(self.remote, first)
        for name in ("a", "b", "c"):
            self.put(name, os.urandom(3 * MIB // 2))
        with background(self.cluster.start("mirror", *self.there, "--bwlimit=200", "-t1")) as paused:
            eventually(lambda: re.search(rf"{self.top}/[abc]\b", self.remote.ok("lease", "ls").out),
                       "the round is under way")
            self.one_line(self.mirror(code=EXIT_CONFLICT), "another mirror")
            freeze(paused.pid)
            self.assertEqual(self.remote.ok("ls", "-C", f"{self.top}/.snapshot").out.split(), [first])
            self.assertEqual(self.state(self.remote, first), before)
            self.put("c", b"newer")
            eventually(lambda: self.cluster.run("mirror", *self.there).code == 0, "the lock runs out", 120)
            paused.send_signal(signal.SIGCONT)
            self.assertNotEqual(paused.wait(120), 0)
        self.assert_mirrored()

    def kill_a_round(self) -> None:
        self.put("big", os.urandom(2 * MIB))
        with background(self.cluster.start("mirror", *self.there, "--bwlimit=10")):
            eventually(lambda: f"{self.top}/big" in self.remote.ok("lease", "ls").out, "the round is under way")

    def test_after_a_killed_round_hard_links_are_kept_and_a_fail_back_is_refused(self) -> None:
        top = self.top
        self.cluster.ok("ln", f"{top}/d/f", f"{top}/hard")
        self.cluster.ok("touch", f"{top}/retyped")
        self.assert_mirrored()
        self.cluster.ok("mv", f"{top}/d", f"{top}/once")
        self.kill_a_round()
        self.one_line(self.cluster.run("mirror", *self.back, "--overwrite", code=EXIT_CONFLICT), "not finished")
        for change in ("mv @/once @/twice", "rm @/retyped", "mkdir @/retyped", "setfattr -n user.a -v 1 @/retyped"):
            self.cluster.ok(*change.replace("@", top).split())
        self.assert_mirrored()

    def test_what_others_change_after_a_killed_round_is_kept(self) -> None:
        self.mirror("--no-guard")
        self.kill_a_round()
        work = ["put", "-f", "-", f"{self.top}/d/f"]
        self.remote.run(*work, code=EXIT_FENCED)
        self.assertNotIn("interrupted", self.mirror().err)
        self.kill_a_round()
        self.remote.ok("guard", "clear", self.top)
        self.remote.ok(*work, stdin=b"work")
        self.assertIn("/.snapshot/interrupted-", self.mirror().err)
        self.assertEqual(self.remote.ok("cat", f"{self.top}/.snapshot/interrupted-*/d/f").out, "work")

    def test_no_round_runs_without_a_guard(self) -> None:
        self.mirror("--no-guard")
        self.put("d/f", b"second")
        self.remote.ok("guard", "set", f"{self.top}/d/e", "--lock", f"{self.top}.other")
        refusal = self.cluster.run("mirror", *self.there)
        self.assertNotEqual(refusal.code, 0)
        self.assertIn("contains a guard", refusal.err)
        self.assertEqual(self.remote.ok("cat", f"{self.top}/d/f").out, "first")
        self.remote.ok("guard", "clear", f"{self.top}/d/e")
        self.assert_mirrored()

    def test_a_refused_first_round_leaves_nothing_behind(self) -> None:
        self.remote.ok("ln", "-s", "elsewhere", self.top)
        self.assertIn("is a symbolic link", self.mirror(code=EXIT_CONFLICT).err)
        self.remote.ok("rm", self.top)
        self.remote.ok("mkdir", "-p", f"{self.top}/other")
        before = self.remote.ok("ls", "-C", "/").out
        self.assertIn("not empty", self.mirror(code=EXIT_CONFLICT).err)
        self.assertEqual(self.remote.ok("ls", "-C", "/").out, before)

    def test_a_snapshot_that_was_made_again_is_no_base(self) -> None:
        lock = f"--lock={self.top}.lock"
        name = self.assert_mirrored(lock).rpartition("/")[2]
        self.remote.ok("test", "-e", f"{self.top}.lock")
        self.cluster.ok("snapshot", "rm", self.top, name)
        self.put("d/f", b"other")
        self.cluster.ok("snapshot", "create", self.top, name)
        self.one_line(self.mirror(lock, code=EXIT_CONFLICT), "no snapshot in common")
        self.assert_mirrored(lock, "--overwrite")

    def test_continuously_with_metrics(self) -> None:
        metrics = pathlib.Path(self.scratch, "mirror.prom")
        with background(self.cluster.start("mirror", *self.there, "--every=200ms", f"--metrics-file={metrics}",
                                           stdout=subprocess.DEVNULL)) as mirror:
            eventually(metrics.exists, "the first round ends")
            self.put("d/f", b"second")
            eventually(lambda: self.remote.run("cat", f"{self.top}/d/f").out == "second", "the change arrives")
            self.assertRegex(metrics.read_text(), r"(?m)^picket_mirror_lag_seconds\{source=.*\} \d")
            self.remote.ok("admin", "safemode", "enter")
            try:
                eventually(lambda: re.search(r"(?m)^picket_mirror_failing.* 1$", metrics.read_text()), "a round fails")
            finally:
                self.remote.ok("admin", "safemode", "leave")
            eventually(lambda: re.search(r"(?m)^picket_mirror_failing.* 0$", metrics.read_text()), "it goes on", 120)
            mirror.terminate()
            self.assertEqual(mirror.wait(60), 128 + signal.SIGTERM)


if __name__ == "__main__":
    main()

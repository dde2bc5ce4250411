"""put, get, cp and sync of trees of small files."""

import os
import pathlib
import pty
import pwd
import resource
import select
import signal
import subprocess
import unittest
from typing import Any

from harness import (EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_OK, EXIT_PARTIAL, EXIT_USAGE, MIB, PICKET,
                     ClusterTest, background, eventually, main)

Tree = dict[str, bytes]


def small_files(count: int) -> Tree:
    return {f"d{i // 200:02}/e{i // 20 % 10}/f{i:04}": os.urandom(1 + i * 37 % 900) for i in range(count)}


def write_tree(top: pathlib.Path, tree: Tree) -> pathlib.Path:
    for name, content in tree.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(content)
    return top


def read_tree(top: pathlib.Path) -> Tree:
    return {str(path.relative_to(top)): path.read_bytes() for path in top.rglob("*") if path.is_file()}


class Trees(ClusterTest):
    chunkservers = 2
    settings = {"master_default_replication": "2"}

    def setUp(self) -> None:
        super().setUp()
        self.remote = f"/{self._testMethodName}"
        self.uri = f"picket://{self.remote}"
        self.local = pathlib.Path(self.scratch, self._testMethodName)
        self.source = self.local / "source"
        self.source.mkdir(parents=True)
        self.fetches = 0

    def stored(self, path: str = "") -> Tree:
        self.fetches += 1
        self.cluster.ok("get", path or self.remote, f"{self.local}/fetch{self.fetches}")
        return read_tree(self.local / f"fetch{self.fetches}")

    def sync(self, *args: object, code: int = EXIT_OK) -> dict[str, list[str]]:
        """The base names of what it has created, copied and deleted."""
        said = self.cluster.run("sync", "--json", *map(str, args), code=code).json
        copied = [each["target"] for each in said["copied"]]
        paths = {"created": said["created"], "copied": copied, "deleted": said["deleted"]}
        return {what: [os.path.basename(path) for path in some] for what, some in paths.items() if some}

    def with_rules(self, rules: str) -> dict[str, str]:
        (self.local / "rules").write_text(rules + "\n")
        return dict(self.cluster.environment, LD_PRELOAD=os.environ["PICKET_FAILPOINTS_LIBRARY"],
                    PICKET_FAILPOINTS=str(self.local / "rules"), ASAN_OPTIONS="verify_asan_link_order=0")

    def run_with(self, rules: str, *args: object) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([PICKET, *map(str, args)], env=self.with_rules(rules), capture_output=True, text=True,
                              timeout=180)

    def test_put_cp_and_get_copy_everything_and_report_it_in_order(self) -> None:
        tree = small_files(2100) | {"empty": b"", "edge": os.urandom(MIB - 1), "large": os.urandom(MIB + 1)}
        write_tree(self.source, tree)
        (self.source / "nothing").mkdir()
        got = self.local / "got"

        def few_descriptors() -> None:
            resource.setrlimit(resource.RLIMIT_NOFILE, (128, 128))
        for verb, source, target in (("put", self.source, self.remote), ("cp", self.remote, f"{self.remote}-copy"),
                                     ("get", f"{self.remote}-copy", got)):
            done = self.cluster.ok(verb, "--json", str(source), str(target), preexec_fn=few_descriptors)
            expected = [{"source": f"{source}/{name}", "target": f"{target}/{name}", "bytes": len(tree[name])}
                        for name in sorted(tree)]
            self.assertEqual(done.json["copied"], expected)
        self.assertEqual(read_tree(got), tree)
        self.assertTrue((got / "nothing").is_dir())

    def test_a_copy_shares_its_chunk_and_is_independent(self) -> None:
        tree = {name: name.encode() * 100 for name in "abcd"}
        self.cluster.ok("put", str(write_tree(self.source, tree)), self.remote)
        self.cluster.ok("cp", self.remote, f"{self.remote}-copy")
        self.cluster.ok("cp", "--no-reflink", self.remote, f"{self.remote}-own")
        first, copy, own = (self.cluster.chunks(f"{self.remote}{end}/d")[0]["id"] for end in ("", "-copy", "-own"))
        self.assertEqual((copy == first, own == first), (True, False))
        self.assertIn("by copies", self.cluster.ok("explain", first).out)
        shared = self.cluster.chunks(f"{self.remote}/c")[0]["id"]
        self.cluster.ok("append", f"{self.remote}/a", stdin=b"more")
        self.cluster.ok("write", f"{self.remote}-copy/b", stdin=b"B")
        self.cluster.ok("setrep", "1", f"{self.remote}-copy/c")
        eventually(lambda: self.cluster.chunks(f"{self.remote}-copy/c")[0]["id"] != shared, "it has its own chunk")
        self.assertEqual(self.stored(), tree | {"a": tree["a"] + b"more"})
        self.cluster.ok("rm", "-r", "-skipTrash", self.remote)
        self.assertEqual(self.stored(f"{self.remote}-copy"), tree | {"b": b"B" + tree["b"][1:]})
        self.assertEqual(self.stored(f"{self.remote}-own"), tree)

    def test_a_large_copy_shares_the_chunks_that_an_append_leaves_alone(self) -> None:
        data, copy = os.urandom((2 << 20) + 5), f"{self.remote}-copy"
        self.cluster.ok("put", "--chunk-size=1M", "-", self.remote, stdin=data)
        self.cluster.ok("cp", self.remote, copy)

        def shared() -> list[bool]:
            pairs = zip(self.cluster.chunks(self.remote), self.cluster.chunks(copy), strict=True)
            return [first["id"] == second["id"] for first, second in pairs]
        self.assertEqual(shared(), [True, True, True])
        self.cluster.ok("append", self.remote, stdin=b"more")
        self.assertEqual(shared(), [True, True, False])
        self.cluster.ok("write", copy, stdin=b"B")
        self.assertEqual(shared(), [False, True, False])
        self.assertEqual(self.cluster.ok("cat", self.remote).raw, data + b"more")
        self.assertEqual(self.cluster.ok("cat", copy).raw, b"B" + data[1:])

    def test_each_file_of_a_batch_fails_for_itself(self) -> None:
        tree = small_files(40)
        write_tree(self.source, tree)
        self.cluster.ok("mkdir", "-p", f"{self.remote}/source/d00/e0")
        self.cluster.ok("put", "-", f"{self.remote}/source/d00/e0/f0005", stdin=b"old")
        pathlib.Path(os.fsdecode(bytes(self.source) + b"/d00/e1/\xff")).write_bytes(b"x")
        done = self.run_with("read */f0007 eio", "put", self.source, self.remote)
        self.assertEqual(done.returncode, EXIT_PARTIAL, done)
        lines = [line for line in done.stderr.splitlines() if "waiting for" not in line]
        self.assertEqual(len(lines), 3, lines)
        for line, cause in zip(lines, ("f0005: ALREADY_EXISTS", "Input/output error", "not valid UTF-8")):
            self.assertIn(cause, line)
        del tree["d00/e0/f0007"]
        self.assertEqual(self.stored(f"{self.remote}/source"), tree | {"d00/e0/f0005": b"old"})

    def test_get_names_no_file_that_is_not_synced(self) -> None:
        self.cluster.ok("put", str(write_tree(self.source, small_files(60))), self.remote)
        done = self.run_with("fsync */.picket-get-* eio", "get", self.remote, self.local / "got")
        self.assertEqual(done.returncode, EXIT_PARTIAL, done)
        self.assertEqual(read_tree(self.local / "got"), {})

    def test_sync_resumes_a_put_and_a_get_that_were_killed(self) -> None:
        tree = small_files(400)
        write_tree(self.source, tree)
        killed = self.run_with("read */f0300 kill", "put", "-t1", self.source, self.remote)
        self.assertEqual(killed.returncode, -signal.SIGKILL, killed)
        there = self.stored()
        self.assertTrue(0 < len(there) < len(tree) and there.items() <= tree.items())
        missing = sorted(os.path.basename(name) for name in tree.keys() - there.keys())
        self.assertEqual(self.sync(self.source, self.uri), {"copied": missing})

        got = self.local / "got"
        killed = self.run_with("rename */f0300 kill", "get", "-t1", self.remote, got)
        self.assertEqual(killed.returncode, -signal.SIGKILL, killed)
        there = {name: content for name, content in read_tree(got).items() if ".picket-get-" not in name}
        self.assertTrue(0 < len(there) < len(tree) and there.items() <= tree.items())
        self.assertEqual(len(self.sync(self.uri, got)["copied"]), len(tree) - len(there))
        self.assertEqual(read_tree(got), tree)
        self.assertEqual({name: (got / name).stat().st_mtime_ns for name in tree},
                         {name: (self.source / name).stat().st_mtime_ns for name in tree})

    def test_sync_copies_what_has_changed_in_both_directions(self) -> None:
        tree = dict.fromkeys(("longer", "newer", "older", "touched", "hidden", "d/gone", "type"), b"1")
        write_tree(self.source, tree)
        mirror = self.local / "mirror"
        directions = ((f"file://{self.source}", self.remote), (self.uri, mirror))
        for direction in directions:
            self.assertEqual(len(self.sync(*direction)["copied"]), len(tree))
            self.assertEqual(self.sync(*direction), {})
        time_ns = (self.source / "hidden").stat().st_mtime_ns
        for name in ("d/gone", "type"):
            (self.source / name).unlink()
        (self.source / "d").rmdir()
        write_tree(self.source, {"longer": b"11", "newer": b"x", "older": b"y", "hidden": b"z", "type/new": b"8"})
        for name, offset_s in (("longer", 0), ("newer", 9), ("older", -9), ("touched", 9), ("hidden", 0)):
            os.utime(self.source / name, ns=(0, time_ns + offset_s * 10**9))
        changes = {"created": ["type"], "copied": ["longer", "newer", "older", "new"], "deleted": ["d", "type"]}
        for direction in directions:
            self.assertEqual(self.sync("--dry-run", "--delete", *direction), changes)
            self.assertEqual(self.sync(*direction, code=EXIT_PARTIAL), {"copied": ["longer", "newer", "older"]})
            self.assertEqual(self.sync("--delete", *direction), changes | {"copied": ["new"]})
        for direction in directions:
            self.assertEqual(self.sync("--checksum", *direction), {"copied": ["hidden"]})
        self.assertEqual(read_tree(mirror), read_tree(self.source))
        self.assertIn(f"{self.remote}/d", self.cluster.ok("trash", "ls").out)

    def test_a_dry_run_prints_its_steps_and_changes_nothing(self) -> None:
        write_tree(self.source, {"d/f": b"x"})
        self.assertEqual(self.cluster.ok("sync", "-n", "./source", self.remote, cwd=self.local).out,
                         f"create {self.remote}\ncreate {self.remote}/d\ncopy {self.remote}/d/f\n")
        self.cluster.run("stat", self.remote, code=EXIT_NOT_FOUND)

    def test_checksums_of_several_chunks_and_of_holes(self) -> None:
        self.cluster.ok("mkdir", self.remote)
        self.cluster.ok("put", "--chunk-size=1M", "-", f"{self.remote}/f", stdin=os.urandom(MIB + 70_000))
        self.cluster.ok("write", "--offset=3M", f"{self.remote}/f", stdin=b"end")
        self.assertEqual(self.sync(self.uri, self.source), {"copied": ["f"]})
        self.assertEqual(self.sync("-c", self.uri, self.source), {})
        with open(self.source / "f", "r+b") as file:
            file.seek(2 * MIB + 5)
            file.write(b"x")
        self.assertEqual(self.sync("-c", self.uri, self.source), {"copied": ["f"]})

    def test_sync_follows_no_symbolic_link(self) -> None:
        self.cluster.ok("put", str(write_tree(self.source, {"d/f": b"new", "g": b"new"})), self.remote)
        outside = write_tree(self.local / "outside", {"f": b"mine", "g": b"own"})
        mirror = self.local / "mirror"
        (mirror / "extra").mkdir(parents=True)
        for name, target in (("d", outside), ("g", outside / "g"), ("extra/link", outside), ("link", outside)):
            (mirror / name).symlink_to(target)
        self.assertEqual(self.sync(self.uri, mirror, code=EXIT_PARTIAL), {})
        self.assertEqual(self.sync("--delete", self.uri, mirror)["deleted"], ["d", "extra", "g", "link"])
        self.assertEqual((read_tree(outside), read_tree(mirror)), ({"f": b"mine", "g": b"own"}, read_tree(self.source)))
        # What the source has as a link is skipped, and stays in the destination.
        (mirror / "g").unlink()
        (mirror / "g").symlink_to(outside)
        self.assertEqual(self.sync("--delete", mirror, self.uri, code=EXIT_PARTIAL), {})
        self.assertEqual(self.stored(), read_tree(self.source))

    @unittest.skipIf(os.geteuid() != 0, "only root runs a command as somebody else")
    def test_nothing_is_deleted_where_the_source_cannot_be_listed(self) -> None:
        nobody = pwd.getpwnam("nobody")
        tree = {"d/f": b"1", "e/f": b"2"}
        write_tree(self.source, tree)
        os.chmod(self.scratch, 0o755)
        for path in (self.source, *self.source.rglob("*")):
            os.chown(path, nobody.pw_uid, nobody.pw_gid)
        self.cluster.ok("put", "-p", str(self.source), self.remote)
        as_nobody: dict[str, Any] = {"cwd": "/", "env": {}, "user": nobody.pw_uid, "group": nobody.pw_gid,
                                     "extra_groups": []}
        master = self.cluster.processes()["master"]["address"]

        def assert_refused(*paths: str) -> None:
            done = subprocess.run([PICKET, "--master", master, "sync", "--delete", *paths],
                                  capture_output=True, text=True, timeout=180, **as_nobody)
            self.assertEqual(done.returncode, EXIT_PARTIAL, done)
            self.assertEqual((self.stored(), read_tree(self.source)), (tree, tree))
        (self.source / "d").chmod(0o300)
        (self.source / "e").chmod(0o600)
        assert_refused(str(self.source), self.uri)
        for name in "de":
            (self.source / name).chmod(0o700)
        self.cluster.ok("chmod", "300", f"{self.remote}/d")
        assert_refused(self.uri, str(self.source))

    def test_wrong_arguments_change_nothing(self) -> None:
        self.cluster.ok("put", str(write_tree(self.source, {"f": b"x"})), self.remote)
        source, missing = str(self.source), f"{self.local}/missing"
        for args, code, text in (([source, self.remote], EXIT_USAGE, "one path must be local"),
                                 ([self.uri, f"{self.uri}2"], EXIT_USAGE, "one path must be local"),
                                 (["./a", "./b"], EXIT_USAGE, "one path must be local"),
                                 (["./a", ""], EXIT_USAGE, "empty"),
                                 (["./a", "s3://bucket/a"], EXIT_USAGE, "s3"),
                                 ([self.uri], EXIT_USAGE, "too few"),
                                 ([missing, self.uri], EXIT_NOT_FOUND, "No such file"),
                                 ([f"{self.uri}/missing", source], EXIT_NOT_FOUND, "NOT_FOUND"),
                                 ([source, f"{self.uri}/no/parent"], EXIT_NOT_FOUND, "NOT_FOUND"),
                                 ([source, f"{self.uri}/f"], EXIT_CONFLICT, "it is a file"),
                                 ([self.uri, f"{source}/f"], EXIT_CONFLICT, "it is a file"),
                                 ([self.uri, f"{source}/f/below"], EXIT_FAILURE, "Not a directory")):
            self.one_line(self.cluster.run("sync", "--delete", *args, code=code), text)
        self.assertEqual((self.stored(), read_tree(self.source)), ({"f": b"x"}, {"f": b"x"}))

    def test_one_progress_bar_covers_the_tree(self) -> None:
        write_tree(self.source, small_files(30) | {"last": bytes(5 * MIB)})
        terminal, device = pty.openpty()
        self.addCleanup(os.close, terminal)
        process = subprocess.Popen([PICKET, "put", self.source, self.remote], stdin=subprocess.DEVNULL, stderr=device,
                                   env=self.with_rules("read */last delay:60000"))
        os.close(device)
        shown = b""
        with background(process):
            while b"left" not in shown.partition(b"30/31 files")[2]:
                self.assertTrue(select.select([terminal], [], [], 60)[0], shown)
                shown += os.read(terminal, 4096)
        self.assertRegex(shown.decode(), r"30/31 files .* / 5.0 MiB .*B/s .* left")


if __name__ == "__main__":
    main()

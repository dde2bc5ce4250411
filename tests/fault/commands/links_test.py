"""Links, special files and holes in the commands, and the options of sync that come from rsync."""

import json
import os
import pathlib
import re
import shutil
import signal
import stat
import subprocess
import time
import unittest
from typing import Any

from copy_fixture import IS_ROOT, ME, ORDINARY, CopyTest
from harness import (EXIT_CONFLICT, EXIT_FAILURE, EXIT_PARTIAL, EXIT_USAGE, KIB, MIB, PICKET, background, eventually,
                     freeze, main)
from tree_state import digests, hard_links, local_nodes, paths_below, versions, write_sparse

EXIT_PERMISSION, EXIT_DELETION_LIMIT = 4, 25


class LinksTest(CopyTest):
    def setUp(self) -> None:
        self.begin(self._testMethodName, ME)
        self.source, self.got = self.local / "source", self.local / "got"
        self.source.mkdir()
        self.stored = f"{self.remote}/tree"
        self.uri = f"picket:{self.stored}"

    def make_tree(self) -> None:
        (self.source / "file").write_text("content")
        os.link(self.source / "file", self.source / "hard")
        (self.source / "soft").symlink_to("file")

    def facts(self, name: str, top: str = "") -> Any:
        return self.cluster.ok("stat", "--json", f"{top or self.stored}/{name}").json["entries"][0]

    def copied_by_sync(self, *words: object) -> list[str]:
        changes = json.loads(self.picket("sync", "--json", *words))
        return [os.path.basename(copy["target"]) for copy in changes["copied"]]

    def names(self, top: str = "") -> list[str]:
        return [os.path.basename(path) for path in self.picket("ls", "-C", top or self.stored).splitlines()]


class Commands(LinksTest):
    def test_ln_and_what_shows_links(self) -> None:
        top, odd = self.remote, os.fsdecode(b"../a\n\x1b[2J\xff")
        self.cluster.ok("put", "-", f"{top}/file", stdin=b"content")
        self.picket("ln", f"{top}/file", f"{top}/hard")
        self.picket("ln", "-s", odd, f"{top}/soft")
        self.assertEqual(self.cluster.ok("readlink", f"{top}/soft").raw, os.fsencode(odd) + b"\n")
        line = self.picket("ls", f"{top}/soft")
        self.assertTrue(line.startswith("lrwxrwxrwx   - ") and line.endswith("soft -> ../a\\n\\x1b[2J\\xff\n"), line)
        self.assertEqual(self.picket("stat", "%F %h %b", f"{top}/soft", f"{top}/hard"),
                         "symbolic link 1 0\nregular file 2 7\n")
        self.assertEqual(self.facts("hard", top)["inode"], self.facts("file", top)["inode"])
        self.assertEqual(self.picket("find", "-L", top, "-name", "s*"), f"{top}/soft\n")
        self.assertEqual(self.picket("du", f"{top}/soft").split()[:2], ["0", "0"])
        self.assertEqual([self.cluster.run("test", flag, f"{top}/soft").code for flag in "-e -L -f -d -z".split()],
                         [0, 0, 1, 1, 1])
        self.picket("test", "-L", f"{top}/file", code=1)
        for verb in "cat", "head", "tail", "checksum":
            self.one_line(self.cluster.run(verb, f"{top}/soft", code=EXIT_FAILURE), "symbolic link")
        self.assertIn("not a symbolic link", self.picket("readlink", f"{top}/file", code=EXIT_FAILURE))
        for command in ("chmod", "-R", "go-r"), ("setrep", "1"), ("fsck",):
            self.picket(*command, top)

        self.picket("ln", "-s", "new", f"{top}/soft", code=EXIT_CONFLICT)
        self.picket("ln", "-sf", "new", f"{top}/soft")
        self.assertIn("'new'", self.picket("cat", f"{top}/soft", code=EXIT_FAILURE))
        for target in "", "x" * 4096:
            self.picket("ln", "-s", target, f"{top}/bad", code=EXIT_USAGE)
        self.assertNotEqual(self.cluster.run("ln", top, f"{top}/bad").code, 0, "a directory")
        self.picket("mkdir", f"{top}/d")
        self.picket("ln", "-s", "../file", f"{top}/d")
        self.assertEqual(self.facts("d/file", top)["target"], "../file")

    def test_put_and_sync_store_symbolic_links_on_request(self) -> None:
        self.make_tree()
        for verb in "put", "sync":
            top = f"{self.remote}/{verb}"
            self.assertIn("a symbolic link", self.picket(verb, self.source, f"picket:{top}", code=EXIT_PARTIAL))
            self.assertEqual(self.names(top), ["file", "hard"])
            self.picket(verb, "--links", self.source, f"picket:{top}2")
            self.assertEqual(self.facts("soft", f"{top}2")["target"], "file")
            self.assertNotEqual(*(self.facts(name, f"{top}2")["inode"] for name in ("file", "hard")))
        self.assertEqual(self.copied_by_sync("-l", self.source, f"picket:{self.remote}/sync2"), [])
        self.picket("put", "--links", "-L", self.source, self.stored, code=EXIT_USAGE)
        self.picket("put", "-f", self.source / "file", f"{self.remote}/put2/soft")
        self.assertEqual(self.picket("stat", "%F %a", f"{self.remote}/put2/soft"), "regular file 644\n")

    def test_copies_out_recreate_symbolic_links_and_separate_hard_links(self) -> None:
        self.make_tree()
        self.picket("sync", "-a", self.source, self.uri)
        self.picket("cp", "-p", self.stored, f"{self.remote}/copy")
        self.assertNotIn("link_count", self.facts("hard", f"{self.remote}/copy"))
        self.assertEqual(self.facts("soft", f"{self.remote}/copy")["mtime"], self.facts("soft")["mtime"])
        self.picket("get", "-p", f"{self.remote}/copy", self.local / "by-get")
        self.picket("sync", "-p", self.uri, self.local / "by-sync")
        for copy in "by-get", "by-sync":
            self.assertEqual(local_nodes(self.local / copy), local_nodes(self.source))
            self.assertEqual(hard_links(local_nodes(self.local / copy)), [])
        for expected in ["alone"], []:
            self.assertEqual(self.copied_by_sync(f"{self.uri}/soft", self.local / "alone"), expected)
        os.mkfifo(self.source / "pipe")
        self.picket("sync", "-a", self.source, self.uri)
        self.assertIn("a named pipe", self.picket("get", self.stored, self.got, code=EXIT_PARTIAL))

    def test_a_stored_link_with_a_slash_names_its_directory(self) -> None:
        top = f"{self.remote}/releases"
        self.picket("mkdir", "-p", f"{top}/v1")
        self.cluster.ok("put", "-", f"{top}/v1/file", stdin=b"one")
        for target, name in ("v1", "stable"), ("../releases/stable", "current"), ("loop", "loop"), ("/", "root"):
            self.picket("ln", "-s", target, f"{top}/{name}")
        self.picket("sync", "-a", f"picket:{top}/current/", self.got)
        self.assertEqual((self.got / "file").read_bytes(), b"one")
        for name in "loop", "root":
            refusal = self.picket("sync", "-a", f"picket:{top}/{name}/", self.local / name, code=EXIT_FAILURE)
            self.assertIn("name the directory itself", refusal)

    def test_a_download_never_writes_through_a_link(self) -> None:
        outside = self.local / "outside"
        outside.mkdir()
        (outside / "file").write_text("kept")
        self.picket("mkdir", "-p", f"{self.remote}/links", f"{self.stored}/directory")
        for name in "directory/file", "file":
            self.cluster.ok("put", "-", f"{self.stored}/{name}", stdin=b"evil")
        self.picket("ln", f"{self.stored}/directory/file", f"{self.stored}/hard")
        self.picket("ln", "-s", outside, f"{self.remote}/links/directory")
        self.picket("ln", "-s", outside / "file", f"{self.remote}/links/file")
        before = versions(local_nodes(outside))

        self.got.mkdir()
        self.picket("get", "-fp", f"{self.remote}/links/*", f"{self.stored}/*", self.got, code=EXIT_PARTIAL)
        for command, code in ((("get", "-fp", f"{self.stored}/*"), EXIT_PARTIAL),
                              (("sync", "-p", self.uri), EXIT_PARTIAL),
                              (("sync", "--delete", self.uri), 0), (("sync", "-a", self.uri), 0)):
            shutil.rmtree(self.got)
            self.picket("get", "-p", f"{self.remote}/links", self.got)
            self.picket(*command, self.got, code=code)
            self.assertEqual(versions(local_nodes(outside)), before, command)
        self.assertEqual((self.got / "directory/file").read_text(), "evil")

        (self.got / "file").unlink()
        os.link(outside / "file", self.got / "file")
        (outside / "file").write_text("evil")  # so that only the attributes differ
        before_link = local_nodes(outside)
        self.picket("sync", "-a", self.uri, self.got)
        self.assertEqual(local_nodes(outside), before_link)

    def test_snapshots_trash_and_watch(self) -> None:
        self.make_tree()
        cursor = self.picket("watch", "--print-cursor", "/").strip()
        self.picket("sync", "-a", self.source, self.uri)
        self.picket("snapshot", "create", self.stored, "s")

        def watched() -> set[str]:
            lines = self.picket("watch", "-r", "--json", "--no-follow", "--from", cursor, self.stored).splitlines()
            return {os.path.basename(json.loads(line)["path"]) for line in lines}
        self.assertLessEqual({"file", "hard", "soft"}, watched())
        cursor = self.picket("watch", "--print-cursor", "/").strip()
        self.cluster.ok("appendToFile", "-", f"{self.stored}/hard", stdin=b"more")
        self.assertEqual(watched(), {"file", "hard"})

        self.picket("rm", f"{self.stored}/file", f"{self.stored}/soft", f"{self.stored}/hard")
        trashed = self.cluster.ok("trash", "ls", "--json", self.stored).json["entries"]
        self.assertEqual(sorted(os.path.basename(entry["trashed_from"]) for entry in trashed), ["hard", "soft"])
        self.picket("trash", "restore", f"{self.stored}/soft")
        self.assertEqual(self.facts("soft")["target"], "file")
        self.picket("sync", "-a", f"{self.uri}/.snapshot/s", self.uri)
        self.picket("sync", "-a", self.uri, self.got)
        self.assertEqual(local_nodes(self.got), local_nodes(self.source))
        self.assertEqual(hard_links(local_nodes(self.got)), [["file", "hard"]])

    def test_a_file_in_a_snapshot_cannot_be_linked(self) -> None:
        self.make_tree()
        self.picket("sync", "-a", self.source, self.uri)
        self.picket("snapshot", "create", self.stored, "s")
        old, live = f"{self.stored}/.snapshot/s", self.stored
        self.assertIn("cannot get another name", self.picket("ln", f"{old}/file", f"{live}/new", code=EXIT_PERMISSION))
        self.assertIn("read-only", self.picket("ln", f"{live}/file", f"{old}/new", code=EXIT_PERMISSION))


class HiddenPaths(LinksTest):
    """Refusals that the master makes without knowing who asks."""

    def setUp(self) -> None:
        super().setUp()
        self.above, self.second = f"{self.remote}/top", f"{self.remote}/second"
        self.secret = f"{self.above}/secret"
        self.picket("mkdir", "-p", self.secret)
        self.cluster.ok("put", "-", f"{self.secret}/file", stdin=b"content")

    def test_a_quota_names_its_directory_only_if_everybody_may_list_the_way(self) -> None:
        self.picket("ln", f"{self.secret}/file", self.second)
        self.picket("quota", "set", "--bytes", "1B", self.secret)
        for change, named in (("chmod 755", True), ("chmod 751", False), ("chmod 715", False), ("chmod 755", True),
                              ("setfacl -m user:bob:--x", False)):
            self.picket(*change.split(), self.above)
            refusal = self.cluster.run("appendToFile", "-", self.second, stdin=b"more", code=EXIT_FAILURE).err
            self.assertEqual(("QUOTA_EXCEEDED" in refusal, "secret" in refusal), (True, named), refusal)

    def test_a_recovery_does_not_name_a_hidden_file(self) -> None:
        self.picket("ln", f"{self.secret}/file", self.second)
        self.picket("chmod", "700", self.above)
        server = self.cluster.pid("chunkserver-1")
        with background(self.cluster.start("appendToFile", "-", self.second, stdin=subprocess.PIPE)) as writer:
            writer.stdin.write(bytes(4 * MIB))
            eventually(lambda: not self.cluster.chunks(self.second)[-1]["sealed"], "the chunk is open")
            writer.kill()
        freeze(server)
        self.addCleanup(os.kill, server, signal.SIGCONT)
        with background(self.cluster.start("lease", "recover", "--wait", self.second)) as recovery:
            notice = next(line for line in recovery.stderr if b"being recovered" in line)
        self.assertNotIn(b"secret", notice)

    @unittest.skipUnless(IS_ROOT, "needs root")
    def test_an_overwrite_that_cannot_close_does_not_learn_where_its_directory_went(self) -> None:
        self.begin("overwriter", ORDINARY)
        os.mkfifo(self.local / "input")
        for mode, change in ("777", "touch {}/file"), ("1777", "chown root {}/file"):
            directory, moved = f"{self.remote}/{mode}", f"{self.secret}/{mode}"
            self.cluster.ok("mkdir", directory)
            self.cluster.ok("chmod", mode, directory)
            self.cluster.ok("chmod", "700", self.secret)
            self.picket("touch", f"{directory}/file")
            put = f"{PICKET} put --if-version {self.facts('file', directory)['mod_revision']} - {directory}/file"
            with background(self.start("sh", "-c", f"exec {put} < input")) as writer:
                with open(self.local / "input", "wb") as pipe:
                    pipe.write(bytes(4 * MIB))
                    eventually(lambda: self.cluster.ok("lease", "ls", "--json", "--path", directory).json["leases"],
                               "the overwrite has begun")
                    self.cluster.ok(*change.format(directory).split())
                    self.cluster.ok("mv", directory, moved)
                refusal = writer.communicate(timeout=180)[0]
            self.assertEqual(("was moved" in refusal, "secret" in refusal), (True, False), refusal)


class Archive(LinksTest):
    def test_holes_stay_holes(self) -> None:
        block, length = os.urandom(4 * KIB), 200 * MIB
        for name, offsets in {"none": [], "start": [0], "middle": [100 * MIB], "end": [length - 4 * KIB]}.items():
            write_sparse(self.source / name, length, dict.fromkeys(offsets, block))
        write_sparse(self.source / "huge", 1 << 40, {1 << 39: block})
        copy = f"{self.remote}/copy"
        for places in (self.source, self.uri), (self.uri, f"picket:{copy}"), (f"picket:{copy}", self.got):
            self.picket("sync", "-a", *places)
            self.assertEqual(self.copied_by_sync("-a", "--checksum", *places), [])
        for top in self.stored, copy:
            self.assertEqual([self.facts(name, top)["stored_bytes"] for name in ("none", "start", "middle", "end")],
                             [0, 4 * KIB, 4 * KIB, MIB])
        self.assertEqual(local_nodes(self.got), local_nodes(self.source))
        for name, node in local_nodes(self.source).items():
            self.assertLessEqual(local_nodes(self.got)[name].stored_bytes, node.stored_bytes, name)
        for name, offset in ("start", 0), ("middle", 100 * MIB), ("end", length - 4 * KIB), ("huge", 1 << 39):
            with open(self.got / name, "rb") as file:
                self.assertEqual(os.pread(file.fileno(), 4 * KIB, offset), block, name)

    def test_names_are_joined_and_parted_as_in_the_source(self) -> None:
        a, b = self.source / "a", self.source / "b"
        a.write_text("same")
        a.chmod(0o444)
        for linked in True, False, True:
            b.unlink(missing_ok=True)
            (os.link if linked else shutil.copy2)(a, b)
            self.picket("sync", "-a", self.source, self.uri)
            self.picket("sync", "-a", self.uri, self.got)
            self.assertEqual(local_nodes(self.got), local_nodes(self.source))
            self.assertEqual(hard_links(local_nodes(self.got)), [["a", "b"]] * linked)

    def test_the_names_of_a_file_with_many_can_be_renamed(self) -> None:
        (self.source / "a").write_text("content")
        (self.source / "old").mkdir()
        for number in range(1022):
            os.link(self.source / "a", self.source / f"old/{number}")

        def inode_after_sync() -> str:
            self.picket("sync", "-a", "--delete", self.source, self.uri)
            self.assertEqual(self.copied_by_sync("-a", "--delete", self.source, self.uri), [])
            entries = self.cluster.ok("ls", "-R", "--json", self.stored).json["entries"]
            self.assertEqual(sorted(os.path.relpath(entry["path"], self.stored) for entry in entries),
                             sorted(str(path.relative_to(self.source)) for path in self.source.rglob("*")))
            inode, = {entry["inode"] for entry in entries if entry["type"] == "file"}
            self.assertEqual(self.picket("cat", f"{self.stored}/a"), "content")
            return str(inode)
        first = inode_after_sync()
        os.rename(self.source / "old/0", self.source / "old/fits")
        self.assertEqual(inode_after_sync(), first)
        os.rename(self.source / "old", self.source / "new")
        self.assertNotEqual(inode_after_sync(), first)

    def test_the_versions_of_a_file_in_two_snapshots_are_not_linked(self) -> None:
        self.make_tree()
        self.picket("sync", "-a", self.source, self.uri)
        for name in "one", "two":
            self.cluster.ok("appendToFile", "-", f"{self.stored}/file", stdin=name.encode())
            self.picket("snapshot", "create", self.stored, name)
        self.picket("sync", "-a", f"{self.uri}/.snapshot", self.got)
        self.assertEqual([(self.got / name / "hard").read_text() for name in ("one", "two")],
                         ["contentone", "contentonetwo"])
        self.assertEqual(hard_links(local_nodes(self.got)), [["one/file", "one/hard"], ["two/file", "two/hard"]])

    def test_a_source_that_becomes_a_symbolic_link_is_not_followed(self) -> None:
        (self.local / "outside").write_text("secret")
        for verb in "sync", "put":
            (self.source / "b").unlink(missing_ok=True)
            for name in "a", "b":
                (self.source / name).write_text("public")
            top, hits = f"{self.remote}/{verb}", self.local / "rules.hits"
            rule = "open */source/a delay:2000 count=1"
            with background(self.start(PICKET, verb, self.source, f"picket:{top}", rule=rule)) as copy:
                eventually(lambda: hits.exists() and hits.stat().st_size, "the first file is being opened")
                (self.source / "b").unlink()
                (self.source / "b").symlink_to(self.local / "outside")
                output = copy.communicate(timeout=180)[0]
            self.assertIn(self.cluster.run("cat", f"{top}/b").out, ("", "public"), output)

    def test_the_deletion_limit_is_not_blamed_for_what_is_excluded_or_fails(self) -> None:
        self.picket("mkdir", self.stored)
        (self.got / "old").mkdir(parents=True)
        (self.got / "old/keep").touch()
        flags = ["-a", "--delete", "--max-delete=0", "--exclude=keep"]
        self.assertEqual(self.execute("rsync", *flags, f"{self.source}/", self.got)[0], 0)
        self.picket("sync", *flags, self.uri, self.got)
        (self.got / "obsolete").touch()
        self.picket("sync", *flags, self.uri, self.got, code=EXIT_DELETION_LIMIT)
        self.picket("touch", f"{self.stored}/new")
        self.picket("sync", *flags, self.uri, self.got, rule="fsync * eio", code=EXIT_PARTIAL)

    def test_a_killed_upload_is_repeated_at_once(self) -> None:
        (self.source / "large").write_bytes(os.urandom(3 * MIB))
        write_sparse(self.source / "sparse", 9 * MIB, {MIB: b"a", 5 * MIB: b"b"})
        (self.source / "type").mkdir()
        (self.source / "type/file").write_text("new")
        self.picket("mkdir", self.stored)
        self.picket("ln", "-s", "old", f"{self.stored}/type")
        for name in "large", "sparse":
            self.picket("sync", "-a", "-t1", self.source, self.uri, rule=f"read */source/{name} kill after=1", code=-9)
        self.picket("sync", "-a", self.source, self.uri)
        self.picket("sync", "-a", self.uri, self.got)
        self.assertEqual(local_nodes(self.got), local_nodes(self.source))
        self.assertEqual(digests(self.got), digests(self.source))

    @unittest.skipUnless(IS_ROOT, "needs root")
    def test_an_ordinary_user_gets_what_is_permitted(self) -> None:
        self.make_tree()
        names = ["file", "hard", "soft"]
        try:
            os.mknod(self.source / "null", stat.S_IFCHR | 0o666, os.makedev(1, 3))
        except PermissionError:
            pass
        code = EXIT_PARTIAL if (self.source / "null").exists() else 0
        self.picket("sync", "-a", self.source, self.uri)
        self.begin("ordinary", ORDINARY)
        for target in self.local / "got", f"picket:{self.remote}/copy":
            output = self.picket("sync", "-a", self.uri, target, code=code)
            self.assertEqual("a character device, which you may not create" in output, code != 0, output)
            self.assertNotIn("bytes", self.picket("sync", "-av", self.uri, target, code=code))
        self.assertEqual([path.name for path in paths_below(self.local / "got")], names)
        self.assertEqual(self.names(f"{self.remote}/copy"), names)

    def test_max_delete_and_stats_count_as_rsync_does(self) -> None:
        self.make_tree()
        expected = self.local / "expected"
        for limit in 0, 2, 4, 5:
            shutil.rmtree(expected, ignore_errors=True)
            (expected / "old/below").mkdir(parents=True)
            for name in "old/a", "old/below/b", "z":
                pathlib.Path(expected, name).write_text(name)
            self.picket("sync", "-a", "--delete", expected, self.uri)
            flags = ["--delete", "--stats", f"--max-delete={limit}"]
            dry = self.picket("sync", "-an", *flags, self.source, self.uri, code=EXIT_DELETION_LIMIT * (limit < 5))
            output = self.picket("sync", "-a", *flags, self.source, self.uri, code=EXIT_DELETION_LIMIT * (limit < 5))
            code, oracle = self.execute("rsync", "-aH", *flags, f"{self.source}/", expected)
            self.assertEqual(code, 25 * (limit < 5))
            lines = r"(?m)^(?:Number of deleted files: \d+|(?:Number of [fcr]|Total (?:file|transferred)).*)"
            self.assertEqual(re.findall(lines, output), re.findall(lines, oracle))
            self.assertEqual(re.findall(lines, dry), re.findall(lines, oracle))
            self.assertEqual(len(self.stored_state(self.stored)), len(local_nodes(expected)))
            self.assertEqual(f"{5 - limit} deletions beyond" in output, limit < 5, output)
        changes = json.loads(self.picket("sync", "-a", "--stats", "--json", self.uri, self.got))
        self.assertEqual([copy.get("type") for copy in changes["copied"]], [None, "symlink", "hard_link"])
        self.assertEqual((changes["stats"]["created"]["total"], changes["stats"]["literal_bytes"]), (4, 7))

    def test_bwlimit_holds_for_all_workers_together(self) -> None:
        for name, size in enumerate([300 * KIB] * 2 + [10 * KIB] * 40):
            (self.source / str(name)).write_bytes(os.urandom(size))
        for places in (self.source, self.uri), (self.uri, self.got):
            begun = time.monotonic()
            self.picket("sync", "--bwlimit=1000", *places)
            self.assertGreater(time.monotonic() - begun, 0.99)
        self.assertEqual(digests(self.got), digests(self.source))

    def test_mistakes(self) -> None:
        self.picket("mkdir", "-p", f"{self.stored}/below")
        for words in ((self.uri, f"{self.uri}/below"), (f"{self.uri}/below", self.uri), (self.uri, self.uri),
                      (self.stored, f"{self.remote}/other"), ("--bwlimit=fast", self.uri, self.got),
                      ("--max-delete=-2", self.uri, self.got)):
            code, output = self.execute(PICKET, "sync", "-a", "--delete", *words)
            self.assertEqual(code, EXIT_USAGE, output)
        self.assertEqual(self.names(), ["below"])


if __name__ == "__main__":
    main()

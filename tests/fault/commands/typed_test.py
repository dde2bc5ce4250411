"""A command does what was typed or refuses: URIs, patterns, hdfs flags, limits, and text that stays text."""

import json
import os
import pty
import pwd
import select
import shlex
import subprocess
import time
import unittest

from harness import (EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_USAGE, MIB, PICKET, Cluster,
                     ClusterTest, main)

EXIT_PERMISSION = 4
COMPLETION = os.environ["PICKET_SOURCE_DIR"] + "/deploy/completion/picket"
INVISIBLE = "\x1b\x7f\x9b\u061c\u200b\u202e\u2066\ufeff\U000e0041"


def read_until(terminal, end=None):
    """What the terminal shows until `end` appears, or until its other side is closed."""
    shown = b""
    deadline = time.monotonic() + 60
    while end is None or end not in shown:
        if not select.select([terminal], [], [], max(0, deadline - time.monotonic()))[0]:
            raise AssertionError(f"no {end!r} in {shown!r}")
        try:
            shown += os.read(terminal, 65536)
        except OSError:
            break
    return shown


class Typed(ClusterTest):
    chunkservers = 1
    settings = {"master_default_replication": "1"}

    def setUp(self):
        super().setUp()
        self.top = f"/{self._testMethodName}"
        self.cluster.ok("mkdir", self.top)
        self.master = self.cluster.processes()["master"]["address"]

    def put(self, name, content=b"content"):
        self.cluster.ok("put", "-", f"{self.top}/{name}", stdin=content)
        return f"{self.top}/{name}"

    def names(self):
        return [path.removeprefix(self.top + "/") for path in self.cluster.ok("ls", "-C", self.top).out.split()]

    def on_terminal(self, *args):
        ours, theirs = pty.openpty()
        process = self.cluster.start(*args, stdout=theirs, stderr=theirs)
        os.close(theirs)
        shown = read_until(ours)
        os.close(ours)
        process.wait()
        return shown.decode()

    def commands_with(self, path, other):
        """A command line for every argument that is a path in the store."""
        simple = ["cat", "tail", "ls", "mkdir -p", "rm -skipTrash", "stat", "chmod 600", "chown ann", "chgrp g", "du",
                  "setrep 1", "attr show", "getfattr -d", "setfattr -n user.a", "quota ls", "snapshot create", "df",
                  "test -e", "touch", "touchz", "count", "checksum", "chunk show", "fsck", "explain", "lease show",
                  "lease ls --path", "trash empty", "truncate 0", "put -f -", "appendToFile", "write", "get",
                  "records append", "records cat", f"trash restore {other} --to"]
        pairs = [[verb, *pair] for verb in ("mv", "cp", "concat") for pair in ((path, other), (other, path))]
        return [[*words.split(), path] for words in simple] + pairs + [["lock", path, "--", "true"]]

    def test_a_uri_of_another_cluster_is_refused(self):
        other = Cluster(f"{self.scratch}/other", 1)
        self.addCleanup(other.destroy)
        other.up()
        address = other.processes()["master"]["address"]
        path, second = self.put("f"), self.put("g")
        before = self.cluster.ok("ls", "--json", self.top).json
        for args in self.commands_with(f"picket://{address}{path}", second):
            if args[0] == "cp":  # it copies between clusters
                continue
            refused = self.cluster.run(*args, code=EXIT_USAGE, cwd=self.scratch)
            self.one_line(refused, self.master, f"--master {address}")
        self.cluster.run("rm", f"{{picket://{address}{path},x}}", code=EXIT_USAGE)
        self.cluster.run("rm", f"\\picket://{address}{path}", code=EXIT_NOT_FOUND)
        self.assertEqual(self.cluster.ok("ls", "--json", self.top).json, before)

    def test_a_uri_of_this_cluster_works(self):
        path = self.put("f")
        port = self.master.rpartition(":")[2]
        for uri in (f"picket://{self.master}", f"PICKET://localhost:{port}", "picket://", "picket:"):
            self.assertEqual(self.cluster.ok("cat", uri + path, uri + path + "*").out, "content" * 2)

    def test_other_uris_and_empty_paths_are_refused(self):
        for args in self.commands_with("hdfs://nn/x", "/y"):
            self.one_line(self.cluster.run(*args, code=EXIT_USAGE), "not a hdfs: URI")
        for args in self.commands_with("", "/y"):
            self.one_line(self.cluster.run(*args, code=EXIT_USAGE), "is empty")
        for uri in ("file:///x", "file:/x", "s3a://bucket/x"):
            self.cluster.run("mkdir", "-p", uri, code=EXIT_USAGE)
        uri = f"picket://{self.master}/x"
        for args in (["put", uri, "/y"], ["get", "/y", uri], ["appendToFile", uri, "/y"], ["write", uri, "/y"],
                     ["records", "append", "/y", uri], ["admin", "backup", uri], ["dev", "status", "--dir", uri]):
            self.one_line(self.cluster.run(*args, code=EXIT_USAGE, cwd=self.scratch), "a local path is expected")
        self.assertEqual(self.cluster.ok("stat", "picket://h%N", self.top).out, f"picket://h{self.top}\n")

    def test_patterns(self):
        self.put("a.txt", b"")
        self.put("b.txt")
        for flag, pattern, code in (("-e", "*.txt", 0), ("-f", "*.txt", 0), ("-z", "*.txt", 1), ("-z", "a*", 0),
                                    ("-s", "b*", 0), ("-s", "a*", 1), ("-d", "*", 1), ("-e", "*.csv", 1)):
            self.assertEqual(self.cluster.run("test", flag, f"{self.top}/{pattern}").code, code, (flag, pattern))
        self.cluster.ok("touch", f"{self.top}/*.txt")
        self.cluster.ok("truncate", "0", f"{self.top}/*.txt")
        self.cluster.ok("test", "-z", f"{self.top}/*.txt")
        self.cluster.ok("concat", f"{self.top}/a.txt", f"{self.top}/b*")
        self.assertEqual(self.names(), ["a.txt"])
        self.assertEqual(self.cluster.ok("attr", "show", "--json", self.top + "*").json["entries"][0]["path"], self.top)
        self.cluster.ok("quota", "ls", self.top + "*")

    def test_no_glob(self):
        for name in ("x1", "x[1]", "a\\b"):
            self.put(name, name.encode())
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/x[1]", f"{self.top}/a\\b").out, "x[1]a\\b")
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/x[12]", f"{self.top}/?[1]").out, "x1x1")
        self.assertEqual(self.cluster.ok("--no-glob", "cat", f"{self.top}/x[1]", f"{self.top}/a\\b").out, "x[1]a\\b")
        shown = self.cluster.ok("chunk", "show", "--no-glob", "--json", f"{self.top}/x[1]").json
        self.assertEqual(shown["chunks"][0]["path"], f"{self.top}/x[1]")
        self.cluster.run("test", "--no-glob", "-e", f"{self.top}/x*", code=EXIT_FAILURE)
        self.cluster.ok("rm", "--no-glob", f"{self.top}/x[1]")
        self.assertEqual(self.names(), ["a\\b", "x1"])

    def test_limits(self):
        self.put("a" * 255)
        for pattern in ("{a,b}" * 40, "{" * 2000 + "}" * 2000, "{a,b}" * 13):
            self.one_line(self.cluster.run("ls", "/" + pattern, code=EXIT_USAGE), "4096 alternatives", "--no-glob")
        self.cluster.run("ls", f"{self.top}/{'*a' * 100}b", code=EXIT_NOT_FOUND)
        for size in (10_000, 30_000, 120_000):
            huge = "x" * size
            for args in (["ls", "/" + huge], [huge], ["ls", "--" + huge], ["chmod", huge, "/"], ["put", huge, "/y"],
                         ["--master", huge + ":x", "ls"], ["--config", huge, "ls"], ["chown", huge, self.top],
                         ["put", "--writer-id", huge, "-", "/y"], ["put", "--chunk-size", huge, "-", "/y"]):
                result = self.cluster.run(*args)
                self.assertEqual(result.code, EXIT_USAGE, repr(result))
                self.assertLess(len(result.err), 2100, args[0][:20])

    def test_touchz(self):
        full = self.put("full")
        before = self.cluster.ok("stat", "--json", full).json
        self.one_line(self.cluster.run("-touchz", full, code=EXIT_CONFLICT), "not a zero-length file")
        self.assertEqual(self.cluster.ok("stat", "--json", full).json, before)
        self.cluster.run("touchz", self.top, code=EXIT_FAILURE)
        self.cluster.ok("touchz", f"{self.top}/new", f"{self.top}/new")
        self.cluster.ok("test", "-z", f"{self.top}/new")

    def test_headers_and_columns(self):
        path = self.put("f")
        self.cluster.ok("quota", "set", "--bytes=1.5G", self.top)
        counted = [line.split() for line in self.cluster.ok("count", "-q", "-v", "-h", self.top).out.splitlines()]
        self.assertEqual(counted[0], ["QUOTA", "REM_QUOTA", "SPACE_QUOTA", "REM_SPACE_QUOTA", "DIR_COUNT", "FILE_COUNT",
                                      "CONTENT_SIZE", "PATHNAME"])
        self.assertEqual(counted[1][:4], ["none", "inf", "1.5", "GiB"])
        self.assertEqual(self.cluster.ok("dfs", "-count", "-q", "-h", self.top).out.split()[:4],
                         ["none", "inf", "1.5", "G"])
        self.assertEqual(self.cluster.ok("du", "-v", path).out.split(),
                         ["SIZE", "DISK_SPACE_CONSUMED_WITH_ALL_REPLICAS", "FULL_PATH_NAME", "7", "7", path])
        self.assertTrue(self.cluster.ok("checksum", "-v", path).out.endswith(f"\tBlockSize={64 * MIB}\n"))
        self.assertEqual(self.cluster.ok("count", "-v", "--json", path).json["entries"][0]["bytes"], 7)
        self.cluster.run("df", "/absent", code=EXIT_NOT_FOUND)

    def test_a_small_size_needs_a_unit(self):
        for option, command in (("--bytes", ["quota", "set", self.top]), ("--bandwidth", ["balance", "--dry-run"]),
                                ("--size", ["volume", "create", "v"]), ("--chunk-size", ["put", "-", "/y"])):
            self.one_line(self.cluster.run(*command, option, "500", code=EXIT_USAGE), option, "500MiB", "500B")
        self.assertEqual(self.cluster.ok("quota", "ls", self.top).out, "No quota.\n")
        for size, shown in (("500B", "500 B"), ("2097152", "2.0 MiB"), ("10GB", "10 GiB")):
            self.assertIn(f" {shown}  {self.top}", self.cluster.ok("quota", "set", "--bytes", size, self.top).out)
        self.cluster.ok("dfsadmin", "-setSpaceQuota", "500", self.top)

    def test_sizes_and_times(self):
        for size, time_text, ms in (("64MB", "10 min", 600_000), ("64m", "1h30m", 5_400_000),
                                    ("0.0625G", "2w", 14 * 86_400_000)):
            self.cluster.ok("attr", "set", "--chunk-size", size, "--trash", time_text, self.top)
            shown, = self.cluster.ok("attr", "show", "--json", self.top).json["entries"]
            self.assertEqual((shown["chunk_size"]["value"], shown["trash_retention_ms"]["value"]), (64 * MIB, ms))
            self.cluster.ok("lock", "--wait", time_text, f"{self.top}/lock", "--", "true")

    def test_options_are_never_ignored(self):
        for line in ("admin report --force", "admin safemode enter --timeout=1m", "admin report --chunk=1",
                     "dev status --chunkservers=2", "dev status --set=master.lease=1s", "disk ls s --force",
                     "lease show /a --wait", "lease recover /a --path /b", "quarantine ls s --force",
                     "sequencer show x --server=127.0.0.1:1", "server decommission s --for=1h", "server show --wait",
                     "server decommission s --timeout=1s", "setfattr -x user.a -v 1 /a",
                     "records cat --raw --offsets /a"):
            self.assertRegex(self.cluster.run(*line.split(), code=EXIT_USAGE).err, "go(es)? with")

    def test_values_are_not_rewritten(self):
        path = self.put("f")
        for value, shown in (("-report", '"-report"'), ("-skipTrash", '"-skipTrash"'), ("\x01a", '"\x01a"'),
                             ("\x01[a]", '"\x01[a]"'), ("hdfs://nn/x", '"hdfs://nn/x"'), ("0xff", "0s/w==")):
            self.cluster.ok("setfattr", "-n", "user.a", "-v", value, path)
            entry, = self.cluster.ok("getfattr", "-d", "--json", path).json["entries"]
            self.assertEqual(entry["attributes"], {"user.a": shown})
        self.one_line(self.cluster.run("ls", "--master", "[::1]:x", code=EXIT_USAGE), '"[::1]:x"')

    def test_an_empty_configuration_file(self):
        empty = self.make_file("empty.toml", 0)
        self.one_line(self.cluster.run("--config", empty, "ls", "/", code=EXIT_USAGE), "does not name a master")
        environment = dict(self.cluster.environment, PICKET_MASTER=self.master)
        overridden = subprocess.run([PICKET, "--config", empty, "ls"], env=environment, capture_output=True, text=True)
        self.assertIn("does not name a master", overridden.stderr)

    def test_emptying_a_path_that_is_not_in_the_trash(self):
        self.one_line(self.cluster.ok("trash", "empty", self.top + "/*"), "nothing at or below this path")

    @unittest.skipIf(os.geteuid() != 0, "only root runs a command as somebody else")
    def test_a_forbidden_directory_is_exit_code_4(self):
        self.put("f")
        self.cluster.ok("chmod", "700", self.top)
        nobody = pwd.getpwnam("nobody")
        for words in ("ls", "ls -R", "du", "count", "get", "setrep 1", "chmod -R 777", "put -"):
            path = f"{self.top}/new" if words == "put -" else self.top
            result = self.cluster.run("--master", self.master, *words.split(), path, cwd="/", user=nobody.pw_uid,
                                      group=nobody.pw_gid, extra_groups=[])
            self.assertEqual(result.code, EXIT_PERMISSION, (words, result))
        self.cluster.run("ls", self.top, "/absent", code=EXIT_PARTIAL)

    def test_strings_that_are_not_utf8(self):
        path, bad = self.put("f"), os.fsdecode(b"b\xffd")
        for args in (["chown", bad, path], ["chgrp", bad, path], ["setfattr", "-n", "user." + bad, path],
                     ["put", "--writer-id", bad, "-", path + "2"], ["append", "--writer-id", bad, path],
                     ["write", "--writer-id", bad, path], ["truncate", "--writer-id", bad, "0", path],
                     ["records", "append", "--writer-id", bad, path], ["lock", "--writer-id", bad, path, "--", "true"],
                     ["sequencer", "check", bad], ["server", "show", bad], ["server", "forget", bad],
                     ["snapshot", "create", self.top, bad], ["trash", "ls", "--user", bad],
                     ["quarantine", "restore", self.cluster.report()["servers"][0]["id"], bad]):
            self.one_line(self.cluster.run(*args, code=EXIT_USAGE), "is not valid UTF-8")

    def test_a_terminal_gets_no_control_characters(self):
        path = self.put("n" + INVISIBLE)
        self.cluster.ok("chown", f"o{INVISIBLE}:g{INVISIBLE}", path)
        self.cluster.ok("records", "append", f"{self.top}/records", stdin=INVISIBLE.encode())
        for args in (["ls", self.top], ["stat", "%n %u", path], ["explain", path], ["fsck", "--files", self.top],
                     ["cat", path + "x"], ["records", "cat", "--json", f"{self.top}/records"], ["du", self.top]):
            for form in ([], ["--json"]):
                self.assertEqual(set(self.on_terminal(*form, *args)) & set(INVISIBLE), set(), args)
        self.assertEqual(json.loads(self.on_terminal("ls", "--json", self.top)),
                         self.cluster.ok("ls", "--json", self.top).json)
        self.assertEqual(self.on_terminal("cat", self.put("raw", INVISIBLE.encode())), INVISIBLE)

    def test_a_suggested_command_can_be_pasted(self):
        for name in ("a b;$(echo no)'", "c\n'\\\u202e"):
            said = self.cluster.run("put", "-", f"{self.top}/{name}/", code=EXIT_NOT_FOUND).err
            words = said.partition("make it first: picket mkdir -p ")[2]
            pasted = subprocess.check_output(["bash", "-c", "printf %s " + words]).decode()
            self.assertEqual(pasted, f"{self.top}/{name}")

    def test_a_command_that_the_master_suggests_can_be_pasted(self):
        directory = f"{self.top}/a b;$(echo no)'"
        self.cluster.ok("mkdir", directory)
        self.cluster.ok("touch", directory + "/f")
        step, = self.cluster.ok("explain", "--json", directory).json["steps"]
        self.assertEqual(shlex.split(step["command"]), ["picket", "fsck", directory])
        said = self.cluster.run("snapshot", "rm", directory, "absent", code=EXIT_NOT_FOUND).err
        self.assertEqual(shlex.split(said.partition("picket snapshot ls ")[2]), [directory])

    def test_completion_in_bash(self):
        names = ["a$(touch ran)", "b`touch ran`", "c d;touch ran", "d'\"!!&", "e\x1b[2J\n\u202e", "f:g=h i", "g\\h",
                 "x[1]"]
        self.cluster.ok("touch", "--no-glob", *(f"{self.top}/{name}" for name in [*names, "x1"]))
        ours, theirs = pty.openpty()
        path = f"{os.path.dirname(PICKET)}:{os.environ['PATH']}"
        environment = dict(self.cluster.environment, PATH=path, TERM="dumb")
        shell = subprocess.Popen(["bash", "--norc", "--noprofile", "-i"], stdin=theirs, stdout=theirs, stderr=theirs,
                                 env=environment, cwd=self.scratch, start_new_session=True)
        os.close(theirs)
        self.addCleanup(lambda: (shell.kill(), shell.wait(), os.close(ours)))

        def enter(line):
            os.write(ours, line.encode() + b"; echo END$((6*7))\n")
            return read_until(ours, b"END42")

        # The time limit of a completion is not under test.
        enter(f"source {COMPLETION}; timeout() {{ shift; \"$@\"; }}")
        cases = [(f"{self.top}/{name[0]}", name) for name in names[:-1]]
        cases += [(f"{quote}{self.top}/{name[0]}", name) for name in names[:4] for quote in "'\""]
        cases += [(f"{self.top}/c\\ ", names[2]), (f"{self.top}/f:g=", names[5]), (f"{self.top}/x\\[", "x[1]")]
        for typed, name in cases:
            shown = enter(f"picket stat --json {typed}\t >out")
            with open(f"{self.scratch}/out") as file:
                self.assertEqual([e["path"] for e in json.load(file)["entries"]], [f"{self.top}/{name}"], shown)
            self.assertNotIn("\u202e".encode(), shown)
        self.assertFalse(os.path.exists(f"{self.scratch}/ran"))


class NewCluster(ClusterTest):
    def test_relative_paths(self):
        self.assertEqual(self.cluster.ok("ls").out + self.cluster.ok("du").out + self.cluster.ok("ls", "/").out, "")
        local = self.make_file("local", 10)
        for args, name in ((["put", local, "name"], "name"), (["put", local, "."], "local"), (["mkdir", "d"], "d"),
                           (["touch", "t"], "t"), (["append", "a"], "a"), (["lock", "l", "--", "true"], "l")):
            self.cluster.ok(*args, umask=0o077)
            self.assertRegex(self.cluster.ok("ls", "-C").out, rf"^/user/[^/]+/{name}\n$")
            self.assertEqual(self.cluster.ok("stat", "%a", "/user", ".").out.split(), ["755", "700"])
            self.cluster.ok("rm", "-r", "-skipTrash", "/user")


if __name__ == "__main__":
    main()

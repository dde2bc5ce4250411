"""The `hdfs dfs` command lines of `picket`. shell_parity_test.py compares them with Hadoop; this test needs no Java."""

import bz2
import getpass
import gzip
import lzma
import os
import pathlib
import pwd
import re
import subprocess
import unittest
import unittest.mock
import zlib

from harness import (EXIT_CONFLICT, EXIT_CORRUPT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_USAGE, MIB, PICKET,
                     Cluster, ClusterTest, Result, background, eventually, main)

HOME = f"/user/{getpass.getuser()}"
EXIT_FENCED = 5


class DfsTest(ClusterTest):
    """Each test has a directory in the store, `top`, and a local working directory, `local`."""

    chunkservers = 2
    settings = {"master_default_replication": 2, "master_default_chunk_size": MIB}

    def setUp(self) -> None:
        self.top = f"/{self._testMethodName}"
        self.cluster.ok("mkdir", self.top)
        self.local = pathlib.Path(self.scratch, self._testMethodName)
        self.local.mkdir()

    def dfs(self, *args: str, code: int = 0) -> Result:
        """An @ in an argument stands for `top`."""
        return self.cluster.run("dfs", *(arg.replace("@", self.top) for arg in args), code=code, cwd=self.local)

    def put(self, name: str, content: bytes = b"content") -> None:
        self.cluster.ok("put", "-f", "-", f"{self.top}/{name}", stdin=content)

    def write(self, name: str, content: bytes = b"local") -> pathlib.Path:
        path = self.local / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(content)
        return path

    def tree(self) -> list[str]:
        return self.dfs("-ls", "-R", "-C", "@").out.replace(f"{self.top}/", "").splitlines()

    def stat(self, form: str, path: str) -> str:
        return self.dfs("-stat", form, path).out.strip()


class Verbs(DfsTest):
    def test_rmdir(self) -> None:
        self.dfs("-mkdir", "-p", "@/empty", "@/full/sub")
        self.put("file")
        self.dfs("-rmdir", "@/full", code=EXIT_CONFLICT)
        self.dfs("-rmdir", "@/file", code=EXIT_FAILURE)
        self.dfs("-rmdir", "@/missing", code=EXIT_NOT_FOUND)
        self.assertEqual(self.dfs("-rmdir", "--ignore-fail-on-non-empty", "@/{empty,full}").out, "")
        self.assertEqual(self.tree(), ["file", "full", "full/sub"])

    def test_getmerge(self) -> None:
        large = os.urandom(2 * MIB + 1)
        self.dfs("-mkdir", "@/sub")
        for name, content in (("b", large), ("a", b"1"), ("_SUCCESS", b""), ("sub/c", b"no")):
            self.put(name, content)
        self.one_line(self.dfs("-getmerge", "@", "new/out"), "/sub", "left out")
        merged = self.local / "new/out"
        self.assertEqual(merged.read_bytes(), b"1" + large)
        self.dfs("-getmerge", "-nl", "@/a", "@/_*", "@/a", merged.as_uri())
        self.assertEqual(merged.read_bytes(), b"1\n\n1\n")
        for target in ("-", "/dev/stdout"):
            self.assertEqual(self.dfs("-getmerge", "-nl", "-skip-empty-file", "@/_*", "@/a", target).out, "1\n")
        self.dfs("-getmerge", "@/a", "@/missing", "new/out", code=EXIT_NOT_FOUND)
        self.dfs("-getmerge", "@/a", "new", code=EXIT_FAILURE)
        self.assertEqual((merged.read_bytes(), os.listdir(merged.parent)), (b"1\n\n1\n", ["out"]))

    def test_head(self) -> None:
        for size in (0, 1023, 1025):
            content = os.urandom(size)
            self.put("f", content)
            self.assertEqual(self.dfs("-head", "@/f").raw, content[:1024])
        self.dfs("-head", "@", code=EXIT_FAILURE)

    def test_text_decodes(self) -> None:
        text = os.urandom(MIB).hex().encode() + bytes(3 * MIB)
        for name, stored, expected in (("two-members", gzip.compress(text, 1) + gzip.compress(b"!"), text + b"!"),
                                       ("f.deflate", zlib.compress(b"zlib"), b"zlib"), ("empty.gz", b"", b""),
                                       ("plain", b"SEQUENCE\n", b"SEQUENCE\n"), ("byte", b"\x1f", b"\x1f")):
            self.put(name, stored)
            self.assertTrue(self.dfs("-text", f"@/{name}").raw == expected, name)

    def test_text_prints_no_garbage(self) -> None:
        for name, stored, advice in (("a", bz2.compress(b"x"), "| bzip2 -dc"), ("b", lzma.compress(b"x"), "| xz -dc"),
                                     ("c.snappy", b"\0\0\0\1", "Snappy"), ("d", b"SEQ\6\x19org", "SequenceFile"),
                                     ("e", b"Obj\1\4", "Avro"), ("f", b"PAR1\x15\0", "Parquet")):
            self.put(name, stored)
            refused = self.dfs("-text", f"@/{name}", code=EXIT_FAILURE)
            self.one_line(refused, advice)
            self.assertEqual(refused.raw, b"")
        whole = gzip.compress(b"some text")
        for stored in (whole[:-1], whole[:-8] + bytes(8), whole + b"trailing", b"not gzip"):
            self.put("bad.gz", stored)
            self.one_line(self.dfs("-text", "@/bad.gz", code=EXIT_CORRUPT), "cannot be decompressed")

    def test_find(self) -> None:
        self.dfs("-mkdir", "@/d")
        self.dfs("-touchz", "@/.h.txt", "@/a.txt", "@/d/É.TXT", "@/e.csv")

        def found(*expression: str) -> str:
            return self.dfs("-find", "@", *expression).out.replace(self.top, "")
        self.assertEqual(found(), "\n/.h.txt\n/a.txt\n/d\n/d/É.TXT\n/e.csv\n")
        self.assertEqual(found("-name", "*.txt"), "/.h.txt\n/a.txt\n")
        self.assertEqual(found("-type", "d"), "\n/d\n")
        self.assertEqual(found("-type", "f", "-name", "[d-e]*"), "/e.csv\n")
        self.assertEqual(found("-iname", "é.{txt,csv}", "-a", "-print0"), "/d/É.TXT\0")
        self.assertEqual(found("-name", "[a-e]*", "-print0", "-name", "*v", "-print"), "/a.txt\0/d\0/e.csv\0/e.csv\n")
        entries = self.dfs("-find", "@", "-name", "d", "--json").json["entries"]
        self.assertEqual([entry["path"] for entry in entries], [f"{self.top}/d"])
        self.dfs("-mkdir", "-p", "found/below")
        self.assertEqual(self.dfs("-find", "./found", "../..@/e.csv").out,
                         f"found\nfound/below\n../..{self.top}/e.csv\n")
        for bad in (["-name"], ["-type", "x"], ["-size", "1"], ["-name", "a", "b"], ["-a"], ["-name", "{a,b}" * 40]):
            self.one_line(self.dfs("-find", "@", *bad, code=EXIT_USAGE))

    def test_move_from_local(self) -> None:
        self.write("tree/sub/a", b"a")
        self.write("tree/b", bytes(MIB + 1))
        self.dfs("-moveFromLocal", "-p", "-t", "2", "tree", self.write("c").as_uri(), "@")
        self.assertEqual(self.tree(), ["c", "tree", "tree/b", "tree/sub", "tree/sub/a"])
        self.assertEqual((os.listdir(self.local), self.dfs("-cat", "@/tree/sub/a").out), ([], "a"))

    def test_move_from_local_keeps_what_it_did_not_store(self) -> None:
        self.put("taken")
        self.dfs("-mkdir", "@/tree")
        kept = [self.write("taken"), self.write("tree/a")]
        self.dfs("-moveFromLocal", "taken", "tree", "@", code=EXIT_CONFLICT)
        self.write("mixed/file")
        (self.local / "mixed/link").symlink_to("../tree")
        for through_link in ("mixed/link/", "mixed/link/."):
            self.dfs("-moveFromLocal", through_link, "@/linked", code=EXIT_PARTIAL)
        self.dfs("-moveFromLocal", "mixed", "@", code=EXIT_PARTIAL)
        self.assertEqual(os.listdir(self.local / "mixed"), ["link"])
        self.assertEqual([path.read_bytes() for path in kept], [b"local"] * 2)
        self.assertEqual(self.tree(), ["mixed", "mixed/file", "taken", "tree"])
        self.dfs("-moveFromLocal", "-", "@/input", code=EXIT_USAGE)

    def test_snapshots(self) -> None:
        self.put("f", b"old")
        self.assertEqual(self.cluster.ok("dfsadmin", "-allowSnapshot", self.top).out,
                         f"Allowing snapshot on {self.top} succeeded\n")
        self.assertEqual(self.dfs("-createSnapshot", "@", "s").out, f"Created snapshot {self.top}/.snapshot/s\n")
        self.put("f", b"newer")
        self.assertEqual(self.dfs("-cat", "@/.snapshot/s/f").out, "old")
        self.assertEqual(self.dfs("-du", "-s", "-x", "@").out.split(), ["5", "10", self.top])
        self.assertEqual(self.dfs("-count", "-x", "@").out.split(), ["1", "1", "5", self.top])
        self.dfs("-createSnapshot", "@/f", code=EXIT_FAILURE)
        self.assertEqual(self.dfs("-deleteSnapshot", "@", "s").out, f"Deleted snapshot s under {self.top}\n")
        self.dfs("-deleteSnapshot", "@", "s", code=EXIT_NOT_FOUND)

    def test_getfacl(self) -> None:
        self.dfs("-chmod", "1750", "@")
        self.dfs("-chown", "ann:staff", "@")
        self.assertEqual(self.dfs("-getfacl", "@").out, f"# file: {self.top}\n# owner: ann\n# group: staff\n"
                                                        "# flags: --T\nuser::rwx\ngroup::r-x\nother::---\n\n")

    def test_what_is_not_supported_names_its_equivalent(self) -> None:
        for line, advice in (("-moveToLocal @ x", "picket get"),
                             ("-rm -r -safely @", "trash restore"),
                             ("-get -crc @ x", "picket checksum"), ("-count -q -t ssd @", "count -u"),
                             ("-count -s @", ".snapshot"),
                             ("-conf site.xml -ls @", "--config"), ("-D fs.trash.interval=0 -rm -r @", "-skipTrash"),
                             ("-D dfs.unknown=1 -ls @", "dfs.replication"), ("fsck @ -delete", "--delete-corrupt"),
                             ("dfsadmin -refreshNodes", "server decommission"), ("-help moveToLocal", "picket get")):
            self.one_line(self.dfs(*line.split(), code=EXIT_USAGE), "not supported", advice)
        self.dfs("-test", "-d", "@")


class Options(DfsTest):
    def test_a_superuser_may_read_and_write_and_the_test_changes_nothing(self) -> None:
        self.put("f")
        self.dfs("-chmod", "000", "@/f", "@")
        before = self.dfs("-stat", "--json", "@/f", "@").json
        for flag in ("-r", "-w"):
            self.dfs("-test", flag, "@/f")
            self.dfs("-test", flag, "@")
            self.dfs("-test", flag, "@/missing", code=EXIT_FAILURE)
        self.assertEqual(self.dfs("-stat", "--json", "@/f", "@").json, before)

    @unittest.skipIf(os.geteuid() != 0, "only root runs a command as somebody else")
    def test_another_user_may_read_and_write_as_the_mode_says(self) -> None:
        nobody = pwd.getpwnam("nobody")
        command = [PICKET, "--master", self.cluster.processes()["master"]["address"], "-test"]

        def rights() -> list[tuple[int, bytes]]:
            runs = [subprocess.run([*command, flag, f"{self.top}/f"], capture_output=True, cwd="/", env={}, timeout=60,
                                   user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[]) for flag in ("-r", "-w")]
            return [(run.returncode, run.stderr) for run in runs]
        self.put("f")
        for owner, mode, read, write in (("ann", "664", 0, 1), ("ann", "662", 1, 0), ("nobody", "466", 0, 1),
                                         ("nobody", "600", 0, 0)):
            self.dfs("-chown", owner, "@/f")
            self.dfs("-chmod", mode, "@/f")
            self.assertEqual(rights(), [(read, b""), (write, b"")], (owner, mode))
        self.dfs("-chmod", "700", "@")
        self.assertEqual(rights(), [(1, b""), (1, b"")])

    def test_ls(self) -> None:
        self.dfs("-touchz", "--no-glob", "@/a\n\u202eé\\")
        self.assertEqual(self.dfs("-ls", "-C", "-q", "@").out, f"{self.top}/a??é\\\n")
        self.assertEqual(self.dfs("-ls", "-u", "@").out, self.dfs("-ls", "@").out)
        self.assertEqual(self.dfs("-lsr", "@").out, self.dfs("-ls", "-R", "@").out)

    def test_put_of_one_path_goes_to_the_home_directory(self) -> None:
        self.write("alone")
        self.dfs("-put", "-d", "-q", "8", "alone")
        self.assertEqual(self.dfs("-cat", f"{HOME}/alone").out, "local")
        self.one_line(self.dfs("-put", "@/forgotten", code=EXIT_USAGE), "no such local file")

    def test_touch(self) -> None:
        self.dfs("-touch", "-m", "-t", "20200229:123456", "@/f")
        self.dfs("-touch", "-a", "@/f", "@/new")
        self.assertEqual((self.stat("%y", "@/f"), self.tree()), ("2020-02-29 12:34:56", ["f", "new"]))
        subprocess.run([PICKET, "-touch", "-t", "19700101:020000", f"{self.top}/f"], check=True, timeout=60,
                       env={**self.cluster.environment, "TZ": "EET-2"})
        self.assertEqual(self.stat("%Y", "@/f"), "0")
        for bad in ("", "20210229:000000", "2020229:123456", "20200229:123456x", "99991231:000000"):
            self.one_line(self.dfs("-touch", "-t", bad, "@/never", code=EXIT_USAGE))
        self.assertEqual(self.tree(), ["f", "new"])

    def test_chmod_with_a_leading_minus(self) -> None:
        self.put("f")
        for words, mode in ((["-w"], "555"), (["-R", "-wx,u+w"], "644"), (["--", "-w"], "555")):
            self.dfs("-chmod", "777", "@/f")
            self.dfs("-D", "fs.permissions.umask-mode=022", "-chmod", *words, "@/f")
            self.assertEqual(self.stat("%a", "@/f"), mode, words)
        self.dfs("-chmod", "700", "-w", "@/f", code=EXIT_USAGE)

    def test_cp_preserves_the_chosen_attributes(self) -> None:
        self.put("f")
        self.dfs("-setfattr", "-n", "user.a", "-v", "1", "@/f")
        self.dfs("-chmod", "607", "@/f")
        self.dfs("-chown", "ann", "@/f")
        self.dfs("-touch", "-t", "20200101:000000", "@/f")
        for option, kept in (("-ptopax", "topx"), ("-pt", "t"), ("-pox", "ox"), ("-pt 2", "top"), ("-d", "")):
            self.dfs("-cp", "-f", *option.split(), "@/f", f"@/copy-{kept}")
            shown = self.stat("%y %u %a", f"@/copy-{kept}") + self.dfs("-getfattr", "-d", f"@/copy-{kept}").out
            marks = {"t": "2020-01-01", "o": " ann ", "p": " 607", "x": "user.a"}
            self.assertEqual("".join(letter for letter, mark in marks.items() if mark in shown), kept, option)

    def test_definitions(self) -> None:
        self.write("f")
        self.put("source")
        for line in ("-put f @/put", "-cp @/source @/cp", "-appendToFile -n f @/append", "-touchz @/touchz",
                     "write --create f @/write", "records append @/records f", "-moveFromLocal f @/move"):
            self.dfs("-D", "dfs.replication=1", "-Ddfs.blocksize=3m", "-Dfs.permissions.umask-mode=077", *line.split())
        self.assertEqual(self.stat("%r %o %a", "@/{put,cp,append,touchz,write,records,move}").splitlines(),
                         [f"1 {4 * MIB} 600"] * 7)
        self.one_line(self.dfs("-D", "mapreduce.job.queuename=a", "-ls", "@"), "ignored")
        for bad in ("dfs.replication=0", "dfs.replication=x", "dfs.blocksize=big", "dfs.replication"):
            self.one_line(self.dfs("-D", bad, "-ls", "@", code=EXIT_USAGE), bad)
        self.one_line(self.dfs("-D", code=EXIT_USAGE), "needs a value")

    def test_file_uris(self) -> None:
        uri = self.write("a b%").as_uri()
        self.dfs("-put", uri, "@")
        self.dfs("-appendToFile", uri.replace("file://", "file://localhost"), "@/a b%")
        self.dfs("-cp", uri, "@/copied")
        self.dfs("-cp", "@/a b%", (self.local / "back").as_uri())
        self.assertEqual((self.local / "back").read_bytes(), b"locallocal")
        for bad in (["-put", "file://host/x", "@"], ["-put", "file:///a%", "@"], ["-put", "file:///a%00", "@"],
                    ["-cp", uri, "@/copied", "@"], ["-cp", uri, uri], ["-rm", uri], ["-fs", "file:///", "-rm", "@"]):
            self.one_line(self.dfs(*bad, code=EXIT_USAGE))
        self.assertEqual(self.tree(), ["a b%", "copied"])

    def test_fsck(self) -> None:
        self.put("f")
        shown = self.cluster.ok("fsck", self.top, "-files", "-blocks", "-locations").out
        self.assertEqual(shown, self.cluster.ok("fsck", "--files", "--chunks", "--locations", self.top).out)
        self.assertIn(self.cluster.report()["servers"][0]["address"], shown)

    def test_dfsadmin_report(self) -> None:
        report = self.cluster.ok("dfsadmin", "-report").out
        servers = self.cluster.report()["servers"]
        # The servers share one disk.
        self.assertTrue(report.startswith(f"Configured Capacity: {servers[0]['total_bytes']} ("), report)
        self.assertEqual(re.findall(r"^Name: (.*)", report, re.M), [server["address"] for server in servers])
        self.assertEqual(re.findall(r"^.* datanodes .*", report, re.M), ["Live datanodes (2):"])
        self.assertIn("\tMissing blocks: 0\n", report)
        self.assertTrue(self.cluster.ok("dfsadmin", "-report", "-dead").out.endswith("-\nDead datanodes (0):\n\n"))

    def test_dfsadmin_safemode(self) -> None:
        self.addCleanup(self.cluster.ok, "admin", "safemode", "leave")
        self.assertEqual(self.cluster.ok("dfsadmin", "-safemode", "enter").out, "Safe mode is ON\n")
        with background(self.cluster.start("dfsadmin", "-safemode", "wait")) as waiter:
            self.assertTrue(self.cluster.ok("dfsadmin", "-report").out.startswith("Safe mode is ON\n"))
            self.assertEqual(self.cluster.ok("dfsadmin", "-safemode", "get").out, "Safe mode is ON\n")
            self.assertIsNone(waiter.poll())
            self.assertEqual(self.cluster.ok("dfsadmin", "-safemode", "leave").out, "Safe mode is OFF\n")
            self.assertEqual(waiter.communicate(timeout=60)[0], b"Safe mode is OFF\n")

    def test_quotas(self) -> None:
        self.put("f", b"12345")
        self.cluster.ok("dfsadmin", "-setQuota", "10", self.top)
        self.cluster.ok("dfsadmin", "-setSpaceQuota", "1m", self.top)
        self.assertEqual(self.dfs("-count", "-u", "-v", "@").out,
                         "       QUOTA       REM_QUOTA     SPACE_QUOTA REM_SPACE_QUOTA PATHNAME\n"
                         f"          10               8         1048576         1048566 {self.top}\n")
        self.cluster.ok("dfsadmin", "-clrQuota", self.top)
        self.assertEqual(self.dfs("-count", "-u", "@").out.split()[:3], ["none", "inf", "1048576"])
        self.cluster.ok("dfsadmin", "-clrSpaceQuota", self.top)
        self.assertEqual(self.dfs("-count", "-u", "@").out.split()[2:4], ["none", "inf"])


class AsHadoop(DfsTest):
    """Where the word dfs changes what a command does."""

    def with_variables(self, *args: str, code: int = 0, **variables: str) -> Result:
        with unittest.mock.patch.dict(os.environ, variables):
            return self.dfs(*args, code=code)

    def test_wildcards_match_a_leading_dot_but_not_the_trash(self) -> None:
        self.dfs("-mkdir", "-p", "@/table/.hoodie", "@/backup")
        self.dfs("-cp", "@/table/*", "@/backup")
        self.cluster.run("ls", f"{self.top}/table/*", code=EXIT_NOT_FOUND)
        self.dfs("-rm", "-r", "@/table/*")
        self.assertEqual(self.tree(), ["backup", "backup/.hoodie", "table"])
        self.dfs("-test", "-d", "/.Trash")
        self.assertNotIn("/.Trash", self.dfs("-ls", "-C", "-d", "/*").out)

    def test_a_pattern_is_never_a_name(self) -> None:
        self.dfs("-mkdir", "@/day-1", "@/day-2")
        self.write("f")
        self.dfs("-put", "f", r"@/a\[1\]")
        self.dfs("-put", "f", "@/*-1")
        self.dfs("-rm", "-f", "@/a[1]")
        self.dfs("-test", "-e", "@/a[1]", code=EXIT_FAILURE)
        self.one_line(self.dfs("-put", "f", "@/day-*", code=EXIT_USAGE), "2 matches")
        for line in ("-put f", "-appendToFile f", "-cp @/day-1/f", "-mv @/day-1/f", "-mkdir", "-touchz"):
            self.dfs(*line.split(), "@/new[1]", code=EXIT_NOT_FOUND)
        self.assertEqual(self.tree(), ["a[1]", "day-1", "day-1/f", "day-2"])

    def test_an_option_after_a_path_is_refused(self) -> None:
        self.put("f")
        for line in ("-rm @/f -skipTrash", "-rm @ -r", "-chmod 777 -R @"):
            self.one_line(self.dfs(*line.split(), code=EXIT_USAGE), "put options first")
        self.assertEqual(self.tree(), ["f"])

    def test_the_variables_choose_the_user(self) -> None:
        self.dfs("-mkdir", "-p", "/user/etl/output", f"{HOME}/output")
        self.dfs("-chown", "-R", "etl", "/user/etl")
        self.with_variables("-rm", "-r", "-skipTrash", "output", HADOOP_USER_NAME="etl")
        self.dfs("-test", "-e", "/user/etl/output", code=EXIT_FAILURE)
        self.dfs("-test", "-e", f"{HOME}/output")
        self.with_variables("-touchz", "new", HADOOP_USER_NAME="oozie", HADOOP_PROXY_USER="etl")
        self.assertEqual(self.stat("%u", "/user/etl/new"), "etl")
        self.with_variables("-test", "-w", "@", code=EXIT_FAILURE, HADOOP_USER_NAME="etl")
        self.one_line(self.with_variables("-ls", "@", code=EXIT_USAGE, HADOOP_TOKEN_FILE_LOCATION="token"), "unset it")

    def test_a_lock_in_the_user_name_fences(self) -> None:
        user = getpass.getuser()
        script = f'HADOOP_USER_NAME="{user}+$PICKET_SEQUENCER" "$0" dfs -touchz {self.top}/held; echo $PICKET_SEQUENCER'
        ended = self.cluster.ok("lock", f"{self.top}/lock", "--", "sh", "-c", script, PICKET).out.strip()
        self.with_variables("-touchz", "@/late", code=EXIT_FENCED, HADOOP_USER_NAME=f"{user}+{ended}")
        self.with_variables("-touchz", "@/late", code=EXIT_USAGE, HADOOP_USER_NAME=f"{user}+")
        self.assertEqual(self.tree(), ["held", "lock"])

    def test_new_files_are_no_more_public_than_hadoops(self) -> None:
        site = "<configuration><property><name>fs.permissions.umask-mode</name><value>{}</value></property>" \
               "</configuration>"
        self.addCleanup(os.umask, os.umask(0))
        for number, (own, of_site, mode) in enumerate((
                (0, "", "644"), (0o077, "", "600"), (0o022, "027", "640"), (0, "u=rwx,g=rwx,o=", "660"))):
            os.umask(own)
            self.write("core-site.xml", (site.format(of_site) if of_site else "<configuration/>").encode())
            self.with_variables("-touchz", f"@/{number}", HADOOP_CONF_DIR=str(self.local))
            self.assertEqual(self.stat("%a", f"@/{number}"), mode)

    def test_standard_input_gets_its_name_when_it_is_complete(self) -> None:
        for name, options, is_shown in (("hidden", [], False), ("direct", ["-d"], True)):
            path = f"{self.top}/{name}"
            with background(self.cluster.start("dfs", "-put", *options, "-", path, stdin=subprocess.PIPE)) as put:
                assert put.stdin
                put.stdin.write(b"begun")
                put.stdin.flush()
                eventually(lambda: path in self.cluster.ok("lease", "ls").out, "the file is open")
                self.assertEqual(name in self.tree(), is_shown)
                put.communicate(b", ended", timeout=60)
            self.assertEqual(self.dfs("-cat", path).out, "begun, ended")

    def test_a_copy_gets_the_replication_of_a_new_file(self) -> None:
        self.dfs("-D", "dfs.replication=1", "-put", str(self.write("f")), "@")
        self.dfs("-mkdir", "@/single")
        self.cluster.ok("attr", "set", "--replication", "1", f"{self.top}/single")
        self.dfs("-cp", "@/f", "@/copy")
        self.dfs("-cp", "@/copy", "@/single")
        self.assertEqual(self.stat("%r", "@/{copy,single/copy}").split(), ["2", "1"])


class GatewayUris(DfsTest):
    chunkservers = 1
    settings = {"master_default_replication": 1, "gateways": 1}

    def test_a_gateway_of_this_cluster_is_accepted(self) -> None:
        self.put("f")
        status = self.cluster.status()
        master = self.cluster.processes()["master"]["address"]
        for uri in (status["hdfs"], status["hdfs"].replace("127.0.0.1", "localhost"), "hdfs://", f"picket://{master}",
                    status["webhdfs"].replace("http:", "webhdfs:")):
            self.assertEqual(self.dfs("-cat", f"{uri}@/f", f"{uri}@/*").out, "content" * 2)
            self.assertEqual(self.dfs("-fs", f"{uri}/", "-cat", "@/f").out, "content")
        self.assertEqual(self.dfs("-find", status["hdfs"] + "@", "-name", "f").out, f"{status['hdfs']}{self.top}/f\n")
        self.cluster.ok("dfsadmin", "-fs", status["hdfs"], "-safemode", "get")

    def test_a_nameservice_is_looked_up_in_the_hadoop_configuration(self) -> None:
        self.put("f")
        self.cluster.ok("gateway", "config", "--dir", str(self.local))
        site = self.local / "hdfs-site.xml"
        with unittest.mock.patch.dict(os.environ, HADOOP_CONF_DIR=str(self.local)):
            self.assertEqual(self.dfs("-cat", "hdfs://picket@/f", "webhdfs://picket@/f").out, "content" * 2)
            site.write_text(site.read_text().replace("127.0.0.1", "127.0.0.2"))
            self.one_line(self.dfs("-cat", "hdfs://picket@/f", code=EXIT_USAGE), "none of its running gateways")
            site.write_text("<configuration><property>")
            self.one_line(self.dfs("-cat", "hdfs://picket@/f", code=EXIT_USAGE), f"{site} cannot be parsed")

    def test_any_other_address_is_refused(self) -> None:
        other = Cluster(f"{self.scratch}/other", 1, gateways=1)
        self.addCleanup(other.destroy)
        other.up()
        self.put("f")
        status = self.cluster.status()
        for uri in (other.status()["hdfs"], status["hdfs"].replace("127.0.0.1", "127.0.0.2"),
                    status["hdfs"].replace("hdfs:", "webhdfs:"), status["webhdfs"].replace("http:", "hdfs:")):
            for line in (f"-rm {uri}@/f", f"-fs {uri} -rm @/f", f"-Dfs.defaultFS={uri} -rm @/f", f"-rmdir {uri}@",
                         f"-expunge -immediate -fs {uri}", f"dfsadmin -fs {uri} -safemode enter",
                         f"dfsadmin -setQuota 9 {uri}@", f"-cp {uri}@/f {self.local.as_uri()}"):
                self.one_line(self.dfs(*line.split(), code=EXIT_USAGE), uri, "none of its running gateways")
        self.assertEqual(self.tree(), ["f"])
        # A picket: URI chooses the cluster.
        self.dfs("-fs", "picket://" + other.processes()["master"]["address"], "-ls", "@", code=EXIT_NOT_FOUND)


if __name__ == "__main__":
    main()

"""Runs each command line through Hadoop's FsShell, against a gateway, and through `picket dfs`.

Both start from the same files. Their exit codes, their standard output, and the resulting files in the store and in a
local directory are compared. The differences that are asserted here are those of docs/hdfs.md.

In a line, $T is the user's home directory in the store, $L the local directory and $G the gateway's hdfs:// URI.
"""

import bz2
import dataclasses
import getpass
import gzip
import os
import pathlib
import re
import shlex
import shutil
import string
import zlib

import conda_env
import hadoop
from gateway_cluster import http_get
from harness import (EXIT_CONFLICT, EXIT_CORRUPT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_USAGE, MIB,
                     ClusterTest, main)

TOP = f"/user/{getpass.getuser()}"
HADOOP_FAILURE, HADOOP_USAGE = 1, 255
OLD = 1_500_000_000  # the modification times of the initial files begin here
NEW = 1_735_689_600  # times from 2025 on count as equal
STDIN = b"from standard input\n"
LINES = b"".join(b"line %d\n" % number for number in range(500))
REMOTE_FILES = {"a.txt": b"alpha\n", "B.TXT": b"beta", "empty": b"", "lines": LINES, "kib": bytes(1024),
                "odd/tab\there": b"",
                "odd/.hidden": b"h", "parts/_SUCCESS": b"", "parts/part-0": b"zero\n", "parts/part-1": b"one",
                "parts/sub/deep": b"deep\n", "z/two.gz": gzip.compress(LINES, mtime=0) + gzip.compress(b"end", mtime=0),
                "z/gzip": gzip.compress(b"no suffix", mtime=0), "z/a.deflate": zlib.compress(LINES),
                "z/cut.gz": gzip.compress(LINES, mtime=0)[:10], "z/a.bz2": bz2.compress(b"bzip2")}
LOCAL_FILES = {"f": b"local\n", "with space": b"space", "tree/one": b"1", "tree/sub/two": b"2"}

# Both succeed, with the same output, byte for byte.
SAME = """
-ls $T
-ls -d $T $T/a.txt
-ls -C $T/parts
-ls -C -t $T/parts
-ls -C -S -r $T/z
-ls -R $T/parts
-ls -u $T/z
-ls -q $T/odd/tab*
-ls -h $T/lines
-ls $T/{a,B}.*
-ls $T/hollow
-ls -C $T/odd/*en
-ls -C -d /*
-lsr $T/parts
-cat $T/a.txt $T/parts/part-*
-cat -ignoreCrc a.txt
-cat $G$T/a.txt hdfs://$T/a.txt
-head $T/lines
-head $T/a.txt
-head $T/empty
-tail $T/lines
-tail -s 100 $T/a.txt
-text $T/z/two.gz $T/z/gzip $T/z/a.deflate
-text $T/a.txt $T/empty
-find $T/parts
-find $T -name '*.txt'
-find $T -iname '*.txt' -print0
-find $T/odd -name '*en'
-find $T -name 'part-[0-9]' -a -name '*1' -print
-find $T/parts -print -name '{sub,deep}' -print
-find -L $T/parts/* -name deep
-find . -name 'part*'
-find ./parts/sub
-find $G$T/parts/sub
-stat $T/a.txt
-stat '%a %A %b %F %g %n %o %r %u %y %Y' $T/a.txt
-stat '%b %F %n' $T/parts
-test -e $T/a.txt
-test -d $T/parts
-test -f $T/a.txt
-test -s $T/a.txt
-test -z $T/empty
-test -z $T/parts
-test -r $T/a.txt
-test -w $T/a.txt
-du $T/parts
-du -s -x $T/parts $T/a.txt
-du -v -h $T/lines
-dus $T/parts
-count $T/parts $T/a.txt
-count -v -h -x $T
-count -u -v $T/parts
-getfacl $T/a.txt
-getfacl -R $T/parts
-getfattr -d $T/a.txt
-getfattr -n user.colour -e hex $T/a.txt
-get $T/a.txt $L/got
-get $T/parts $T/lines $L
-get -f -p -ignoreCrc -t 2 -q 4 $T/a.txt $L/f
-copyToLocal $T/a.txt file://$L/got
-getmerge $T/parts $L/merged
-getmerge $T/* $L/merged
-getmerge $T/hollow $L/merged
-getmerge -nl $T/parts $T/a.txt $L/f
-getmerge -nl -skip-empty-file $T/parts/{_,part}* $L/new/merged
-put $L/f $T/new
-put $L/f
-put -d $L/f $L/tree $T/hollow
-put -f $L/f $T/a.txt
-put -p $L/tree $T
-put -t 2 -q 4 $L/tree $T
-put -l $L/f $T/new
-put - $T/new
-put -d - $T/new
-put $L/f $T/holl*
-put $L/f '$T/new\\[1\\]'
-put file://$L/with%20space $G$T
-copyFromLocal $L/f relative
-D dfs.replication=2 -Ddfs.blocksize=2m -put $L/f $T/new
-D dfs.blocksize=3145728 -D fs.permissions.umask-mode=027 -touchz $T/new
-D dfs.replication=1 -cp $T/a.txt $T/new
-D dfs.replication=1 -appendToFile $L/f $T/new
-moveFromLocal $L/f
-moveFromLocal -d $L/tree $T
-moveFromLocal -f $L/f $T/a.txt
-appendToFile $L/f $L/tree/one $T/a.txt
-appendToFile -n - $T/a.txt
-appendToFile $L/f $T/a.t?t
-cp $T/a.txt $T/parts $T/hollow
-cp $T/odd/* $T/hollow
-cp -f -d $T/a.txt $T/lines
-cp -p $T/a.txt $T/new
-cp -ptopx $T/a.txt $T/new
-cp -px $T/a.txt $T/new
-cp file://$L/f $T/new
-cp $T/a.txt file://$L/got
-mv $T/a.txt $T/new
-mv $T/odd/* $T/holl?w
-mv $T/*.txt $T/parts $T/hollow
-mkdir $T/new
-mkdir -p $T/parts $T/new/below
-rm -skipTrash $T/a.txt
-rm -r -skipTrash $T/parts
-rm -f $T/missing
-rmr -skipTrash $T/parts
-rmdir $T/hollow
-rmdir --ignore-fail-on-non-empty $T/parts $T/hollow
-touch $T/a.txt $T/new
-touch $T/parts
-touch -c $T/new
-touch -m -t 20200229:123456 $T/a.txt $T/new
-touch -a -t 20200229:123456 $T/a.txt
-touchz $T/new
-chmod 640 $T/a.txt
-chmod -R g+w,o-rx $T/parts
-chmod -w $T/B.TXT
-chmod +w $T/a.txt
-chmod -R -x $T/parts/sub
-chmod +t $T/parts
-chown ann:staff $T/a.txt
-chgrp -R staff $T/parts
-setrep 2 $T/parts
-setfattr -n user.size -v 0x00ff $T/a.txt
-setfattr -x user.colour $T/a.txt
-truncate 3 $T/a.txt
-createSnapshot $T/par* first
-ls $T/z/.snapshot
-cat $T/z/.snapshot/kept/gzip
"""

# Both fail, and print and change the same. The exit codes of FsShell and of picket come first.
FAILING = [
    (1, 1, "-test -e $T/missing"), (1, 1, "-test -d $T/a.txt"), (1, 1, "-test -s $T/empty"),
    (1, 1, "-test -z $T/a.txt"), (1, 1, "-test -r $T/missing"), (1, 1, "-test -w $T/missing"),
    *((HADOOP_FAILURE, EXIT_NOT_FOUND, line) for line in (
        "-ls $T/missing", "-cat $T/no*", "-head $T/missing", "-text $T/missing", "-find $T/missing", "-rm $T/missing",
        "-rmdir $T/missing", "-getmerge $T/a.txt $T/missing $L/f", "-put $L/missing $T", "-put $L/f $T/missing/f",
        "-mkdir $T/missing/new", "-moveFromLocal $L/f $T/missing/f", "-deleteSnapshot $T/z missing",
        "-put $L/f $T/new*", "-mv $T/a.txt $T/new[1]", "-mkdir $T/{c,d}", "-touchz $T/new[1]")),
    *((HADOOP_FAILURE, EXIT_CONFLICT, line) for line in (
        "-put $L/f $T/a.txt", "-get $T/a.txt $L/f", "-mv $T/a.txt $T/lines", "-mkdir $T/parts", "-rmdir $T/parts",
        "-moveFromLocal $L/f $T/a.txt", "-touchz $T/a.txt", "-createSnapshot $T/z kept")),
    *((HADOOP_FAILURE, EXIT_FAILURE, line) for line in (
        "-cat $T/parts", "-head $T/parts", "-rm $T/parts", "-rmdir $T/a.txt", "-getmerge $T/parts $L/tree",
        "-createSnapshot $T/a.txt first")),
    (HADOOP_FAILURE, EXIT_CORRUPT, "-text $T/z/cut.gz"),
    (HADOOP_FAILURE, EXIT_PARTIAL, "-cat $T/missing $T/a.txt"),
    (HADOOP_FAILURE, EXIT_USAGE, "-moveToLocal $T/a.txt $L/got"),
    (HADOOP_FAILURE, EXIT_USAGE, "-find $T -size 1"),
    (HADOOP_FAILURE, EXIT_USAGE, "-rm $T/parts -r"),
    *((HADOOP_USAGE, EXIT_USAGE, line) for line in (
        "-nonsense", "-ls -Z", "-test -e -d $T", "-head $T/a.txt $T/lines", "-touch -t yesterday $T/a.txt")),
]

# The same files result. The exit code and a regular expression for the output: of FsShell, then of picket.
DIFFERENT = [
    ("-ls -C a.txt", 0, "a.txt\n", 0, "$T/a.txt\n"),
    ("-ls -C $G$T/a.txt", 0, "$G$T/a.txt\n", 0, "$T/a.txt\n"),
    ("-ls -C file://$L/f", 0, "file://$L/f\n", EXIT_USAGE, ""),
    ("-rm $T/a.txt", 0, "Deleted $T/a.txt\n", 0, "Moved: '$T/a.txt' to trash at: /.Trash/.*\n"),
    ("-renameSnapshot $T/z kept other", 0, "Renamed snapshot kept to other under $G$T/z\n",
     0, "Renamed snapshot kept to other under $T/z\n"),
    ("-deleteSnapshot $T/z kept", 0, "Deleted snapshot kept under $G$T/z\n", 0, "Deleted snapshot kept under $T/z\n"),
    ("-ls -d -u $T/parts", 0, ".* 1970-01-01 .*\n", 0, ".* 2017-07-14 .*\n"),
    ("-ls -h $T/kib", 0, ".* 1 K .*\n", 0, ".* 1.0 K .*\n"),
    ("-ls -R -r -C $T/parts", 0, "$T/parts/_SUCCESS\n(.*\n)*", 0, "$T/parts/sub\n(.*\n)*"),
    ("-ls -C -q $T/odd/tab*", 0, "$T/odd/tab\there\n", 0, "$T/odd/tab[?]here\n"),
    ("-text $T/z/a.bz2", 0, "bzip2", EXIT_FAILURE, ""),
    ("-checksum $T/a.txt", 0, "$T/a.txt\tMD5-of-0MD5-of-512CRC32C\t\\w+\n", 0, "$T/a.txt\tCRC32C-of-\\S+\t\\w+\n"),
    ("-df $T", 0, "Filesystem .*\n$G .*\n", 0, "Filesystem .*\npicket://.*\n"),
    ("-count -q $T/parts", 0, " {8}none {13}inf {12}none .*\n", 0, " {8}none {13}inf {9}none .*\n"),
]

# Other files result. The exit codes of FsShell and of picket, and what only FsShell changes.
DIFFERENT_FILES = [
    ("-appendToFile $L/f $T/missing/new", 0, EXIT_NOT_FOUND, f"{TOP}/missing/new"),
    ("-put - $T/hollow", 0, EXIT_USAGE, f"{TOP}/hollow/-"),
]


@dataclasses.dataclass
class Outcome:
    code: int
    out: str
    err: str
    files: dict[str, object]


def write_tree(top: pathlib.Path, files: dict[str, bytes]) -> None:
    shutil.rmtree(top, ignore_errors=True)
    for name, content in files.items():
        (top / name).parent.mkdir(parents=True, exist_ok=True)
        (top / name).write_bytes(content)
    for number, path in enumerate(sorted(top.rglob("*"))):
        os.utime(path, (OLD + 60 * number,) * 2)
    os.utime(top, (OLD, OLD))


class ShellParity(ClusterTest):
    settings = {"gateways": 1, "master_default_chunk_size": MIB}
    maxDiff = None

    @classmethod
    def setUpClass(cls) -> None:
        os.umask(0o022)  # Hadoop's default
        super().setUpClass()
        cls.jvm = cls.enterClassContext(hadoop.Jvm())
        cls.local = pathlib.Path(cls.scratch, "local")
        cls.variables = {"T": TOP, "L": str(cls.local), "G": cls.cluster.status()["hdfs"]}
        template = pathlib.Path(cls.scratch, "template")
        write_tree(template, REMOTE_FILES)
        (template / "hollow").mkdir()
        for path in (template / "hollow", template):
            os.utime(path, (OLD - 60,) * 2)
        (template / "B.TXT").chmod(0o666)
        cls.cluster.ok("mkdir", "/user")
        cls.cluster.ok("put", "-p", str(template), "/template")
        cls.cluster.ok("setfattr", "-n", "user.colour", "-v", "blue", "/template/a.txt")
        cls.metrics = f"http://{cls.cluster.processes()['master']['http']}/metrics"
        cls.restore()
        cls.initial_store = cls.stored_files()
        cls.initial_revision = cls.revision()
        cls.initial = cls.files()

    @classmethod
    def restore(cls) -> None:
        for snapshot in cls.cluster.ok("snapshot", "ls", "--json", "/user").json["snapshots"]:
            cls.cluster.ok("snapshot", "rm", snapshot["path"], snapshot["name"])
        cls.cluster.ok("rm", "-r", "-f", "-skipTrash", TOP)
        cls.cluster.ok("cp", "-ptopx", "-t", "8", "/template", TOP)
        cls.cluster.ok("snapshot", "create", f"{TOP}/z", "kept")
        write_tree(cls.local, LOCAL_FILES)

    @classmethod
    def revision(cls) -> float:
        value, = re.findall(rb"^picket_metadata_revision (.*)$", http_get(cls.metrics), re.M)
        return float(value)

    @classmethod
    def stored_files(cls) -> dict[str, object]:
        def entries(*command: str) -> list[dict]:
            return cls.cluster.ok("--json", *command).json["entries"]
        stored = entries("ls", "-R", "/user")
        sums = entries("checksum", "--no-glob", *(entry["path"] for entry in stored if entry["type"] == "file"))
        files: dict[str, object] = {f"checksum {entry['path']}": entry["checksum"] for entry in sums}
        files |= {f"xattrs {entry['path']}": entry["attributes"] for entry in entries("getfattr", "-R", "-d", TOP)}
        for entry in stored:
            keys = ("type", "length", "mode", "owner", "group", "replication", "chunk_size", "open")
            files[entry["path"]] = [*(entry[key] for key in keys), min(entry["mtime"], "2025")]
        snapshots = cls.cluster.ok("snapshot", "ls", "--json", "/user").json["snapshots"]
        files["snapshots"] = [(snapshot["path"], snapshot["name"]) for snapshot in snapshots]
        return files

    @classmethod
    def files(cls) -> dict[str, object]:
        """Everything that a line can change, by name. The store cannot change without a commit of its master."""
        revision = cls.revision()
        files = dict(cls.initial_store) if revision == cls.initial_revision else cls.stored_files()
        if files == cls.initial_store:
            cls.initial_revision = revision
        for path in cls.local.rglob("*"):
            if path.suffix != ".crc":  # Hadoop's checksum of a local file
                status = path.stat()
                mtime = path.is_file() and min(status.st_mtime, NEW)
                files[str(path)] = (status.st_mode, mtime, path.is_file() and path.read_bytes())
        return files

    def outcome(self, result) -> Outcome:
        files = self.files()
        if files != self.initial:
            self.restore()
            type(self).initial_revision = self.revision()
        changed = {name: files.get(name) for name in files | self.initial if files.get(name) != self.initial.get(name)}
        return Outcome(result.code, result.raw.decode("latin-1"), result.err, changed)

    def run_both(self, line: str) -> tuple[Outcome, Outcome]:
        words = [string.Template(word).substitute(self.variables) for word in shlex.split(line)]
        generic = ["-fs", self.variables["G"], "-D", f"dfs.blocksize={MIB}"]
        theirs = self.outcome(self.jvm.shell(*generic, *words, stdin=STDIN))
        ours = self.outcome(self.cluster.run("dfs", *generic, *words, stdin=STDIN))
        return theirs, ours

    def check(self, line: str, their_code: int, our_code: int) -> tuple[Outcome, Outcome]:
        theirs, ours = self.run_both(line)
        self.assertEqual((theirs.code, ours.code), (their_code, our_code), f"\n{theirs.err[:500]}\n{ours.err}")
        self.assertEqual(theirs.files, ours.files)
        return theirs, ours

    def test_lines_that_do_the_same(self) -> None:
        for line in SAME.strip().splitlines():
            with self.subTest(line):
                theirs, ours = self.check(line, 0, 0)
                self.assertEqual(theirs.out, ours.out)

    def test_lines_that_fail(self) -> None:
        for their_code, our_code, line in FAILING:
            with self.subTest(line):
                theirs, ours = self.check(line, their_code, our_code)
                self.assertEqual(theirs.out, ours.out)
                self.assertEqual(bool(theirs.err), bool(ours.err), (theirs.err, ours.err))

    def test_the_documented_differences(self) -> None:
        escaped = {name: re.escape(value) for name, value in self.variables.items()}
        for line, their_code, their_out, our_code, our_out in DIFFERENT:
            with self.subTest(line):
                for outcome, pattern in zip(self.check(line, their_code, our_code), (their_out, our_out)):
                    self.assertRegex(outcome.out, rf"\A{string.Template(pattern).substitute(escaped)}\Z")
        for line, their_code, our_code, path in DIFFERENT_FILES:
            with self.subTest(line):
                theirs, ours = self.run_both(line)
                self.assertEqual((theirs.code, ours.code, ours.files), (their_code, our_code, {}))
                self.assertIn(path, theirs.files)

    def test_every_command_of_fsshell_works_or_names_its_equivalent(self) -> None:
        commands = re.findall(r"^\t\[-(\w+)", self.jvm.shell("-usage").out, re.M)
        self.assertGreater(len(commands), 40)
        for command in commands:
            result = self.cluster.run("dfs", "-help", command)
            if result.code != 0:
                self.assertRegex(result.err, "is not supported: .*picket ", command)


if __name__ == "__main__":
    conda_env.require()
    main()

"""Runs each cell of the table "Defaults of each interface" in docs/limits.md."""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import signal
from collections.abc import Callable
from typing import Any

import interface_writers as writers
import native_jar
from gateway_cluster import SUPERUSER, GatewayTest
from harness import EXIT_NOT_FOUND, MIB, eventually, freeze
from interface_writers import UMASK, Refused, Writer
from mount.mount_case import main

PAGE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/limits.md")
COLUMNS: dict[str, type[Writer]] = {
    "CLI": writers.Cli, "C++": writers.Cpp, "Python": writers.Python, "Mount": writers.Mounted,
    "`hdfs://`": writers.Hdfs, "`picket://`": writers.NativeHadoop, "WebHDFS": writers.WebHdfs, "S3": writers.S3}
SOURCE_MODE = 0o754
MODES = {"Source's less umask": SOURCE_MODE & ~UMASK, "0666 less umask": 0o666 & ~UMASK,
         "0777 less umask": 0o777 & ~UMASK, "0644": 0o644, "0755": 0o755}
YES_OR_NO = {"Yes": True, "No": False}
LARGE = 6 * MIB  # too much for one request, so the file has a write session
NUMBERS = itertools.count()


def table() -> dict[str, dict[str, str]]:
    """The cells by their column and row."""
    section = PAGE.read_text().partition("## Defaults of each interface\n")[2].partition("\n## ")[0]
    head, _, *rows = ([cell.strip() for cell in line.split("|")[1:-1]]
                      for line in section.splitlines() if line.startswith("|"))
    return {column: {row[0]: row[index] for row in rows if row[0] != "Imitates"}
            for index, column in enumerate(head) if column}


class Defaults(GatewayTest):
    settings = {"gateways": 1, "master_archive_copies": 0}  # the archive would cause syncs too

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster.ok("mkdir", "/bucket", "/daemon")
        cls.cluster.ok("chown", "daemon", "/daemon")

    def setUp(self) -> None:
        super().setUp()
        self.cleanups = self.enterContext(contextlib.ExitStack())
        self.small = pathlib.Path(self.make_file("small", 1000))
        self.small.chmod(SOURCE_MODE)

    def new_path(self) -> str:
        return f"/bucket/name-{next(NUMBERS)}"

    def old_file(self, mode: str, acl: str = "") -> str:
        """In its owner's bucket, because rclone asks that the bucket's owner gets access."""
        path = f"/daemon/name-{next(NUMBERS)}"
        self.cluster.ok("put", "-", path, stdin=b"old")
        self.cluster.ok("chown", "daemon:daemon", path)
        self.cluster.ok("chmod", mode, path)
        if acl:
            self.cluster.ok("setfacl", "-m", acl, path)
        return path

    def stat(self, path: str, form: str) -> str:
        """Empty if it does not exist."""
        done = self.cluster.run("stat", form, path)
        self.assertIn(done.code, (0, EXIT_NOT_FOUND), done)
        return str(done.out.strip())

    def mode(self, path: str) -> int:
        return int(self.stat(path, "%a"), 8)

    def uploaded(self, writer: Writer) -> str:
        path = self.new_path()
        writer.upload(path, self.small)
        return path

    def new_file_mode(self, writer: Writer, cell: str) -> None:
        self.assertEqual(oct(self.mode(self.uploaded(writer))), oct(MODES[cell]))

    def new_directory_mode(self, writer: Writer, cell: str) -> None:
        path = self.new_path()
        writer.mkdir(path)
        self.assertEqual(oct(self.mode(path)), oct(MODES[cell]))

    def owner(self, writer: Writer, cell: str) -> None:
        self.assertEqual(self.stat(self.uploaded(writer), "%u"), {"Writer": SUPERUSER}[cell])

    def overwrite(self, writer: Writer, cell: str) -> None:
        private, public = {"Yes": (True, True), "If private": (True, False), "No": (False, False)}[cell]
        for path, kept in (self.old_file("600", "user:bin:rw-"), private), (self.old_file("775"), public):
            for write in (lambda: writer.upload(path, self.small), lambda: writer.stream(path, b"streamed")):
                before = self.cluster.ok("getfacl", path).out, self.cluster.ok("cat", path).raw
                write()
                self.assertNotEqual(self.cluster.ok("cat", path).raw, before[1])
                if kept:
                    self.assertEqual(self.cluster.ok("getfacl", path).out, before[0])
                else:
                    self.assertEqual(self.stat(path, "%a %u"), f"644 {SUPERUSER}")

    def fenced(self, writer: Writer, cell: str) -> None:
        """all_clients_guards_native_test.py gives the lock to those that need that."""
        ended = self.cluster.ok("lock", self.new_path(), "--", "printenv", "PICKET_FENCE").out.strip()
        stale, path = type(writer)(self.cleanups, self.cluster, self.scratch, ended), self.new_path()
        if {"Yes": True, "If given the lock": False}[cell]:
            self.assertRaisesRegex(Refused, "STALE_LOCK|no longer held", stale.upload, path, self.small)
            self.assertEqual(self.stat(path, "%b"), "")
        else:
            stale.upload(path, self.small)
            self.assert_content(path, self.small.read_bytes())

    def syncs(self, writer: Writer, cell: str) -> None:
        def count() -> float:
            return self.metric("chunkserver-1", "picket_file_sync_seconds_count")
        for write in (lambda: self.uploaded(writer), lambda: writer.stream(self.new_path(), b"streamed")):
            before = count()
            write()
            self.assertEqual(count() > before, YES_OR_NO[cell])

    def check_unfinished(self, path: str, write: Callable[[], Any], changes: bool) -> None:
        """Whether others see a change at the path while the write waits for the chunkservers."""
        def sessions() -> float:
            return self.metric("master", "picket_write_sessions")

        def await_step(is_taken: Callable[[], Any], what: str) -> None:
            # A master that hears no chunkserver for 6 s takes no changes, and a client may need longer to start.
            eventually(lambda: self.cluster.ok("admin", "safemode", "force-exit") and is_taken(), what)
        eventually(lambda: sessions() == 0, "the earlier files are closed")
        before = self.stat(path, "%b %u")
        with concurrent.futures.ThreadPoolExecutor() as threads:
            with contextlib.ExitStack() as frozen:
                for number in range(1, self.chunkservers + 1):
                    pid = self.cluster.pid(f"chunkserver-{number}")
                    frozen.callback(os.kill, pid, signal.SIGCONT)
                    freeze(pid)
                writing = threads.submit(write)
                if changes:
                    await_step(lambda: self.stat(path, "%b %u") != before, "the unfinished file is visible")
                else:
                    await_step(sessions, "the write begins")
                    self.assertEqual(self.stat(path, "%b %u"), before)
                self.assertFalse(writing.done())
            writing.result()
        self.assertEqual(self.stat(path, "%b"), str(LARGE))

    def unfinished_upload(self, writer: Writer, cell: str) -> None:
        path, local = self.new_path(), pathlib.Path(self.make_file("large", LARGE))
        self.check_unfinished(path, lambda: writer.upload(path, local), YES_OR_NO[cell])

    def unfinished_stream(self, writer: Writer, cell: str) -> None:
        path = self.new_path()
        self.check_unfinished(path, lambda: writer.stream(path, os.urandom(LARGE)), YES_OR_NO[cell])

    def unfinished_replacement(self, writer: Writer, cell: str) -> None:
        path = self.old_file("644")
        self.check_unfinished(path, lambda: writer.stream(path, os.urandom(LARGE)), not YES_OR_NO[cell])

    def test_each_cell(self) -> None:
        rows = {"Mode of a new file": self.new_file_mode,
                "Mode of a new directory": self.new_directory_mode,
                "Owner of a new file": self.owner,
                "An overwrite keeps mode, owner, group and ACL": self.overwrite,
                "Fenced inside `picket lock`": self.fenced,
                "A close syncs": self.syncs,
                "An unfinished upload is visible": self.unfinished_upload,
                "An unfinished stream is visible": self.unfinished_stream,
                "An unfinished stream leaves the old file": self.unfinished_replacement}
        self.assertEqual(list(table()), list(COLUMNS))
        for column, cells in table().items():
            self.assertEqual(list(cells), list(rows))
            with contextlib.ExitStack() as self.cleanups:
                writer = COLUMNS[column](self.cleanups, self.cluster, self.scratch, "")
                for row, cell in cells.items():
                    with self.subTest(column=column, row=row):
                        rows[row](writer, cell)

    def test_what_a_library_creates_on_the_way_is_no_more_open(self) -> None:
        for kind in writers.Cpp, writers.Python:
            with self.subTest(kind.__name__):
                library, top = kind(self.cleanups, self.cluster, self.scratch, ""), self.new_path()
                library.upload(f"{top}/file", self.small)
                library.step("lock", f"{top}/lock")
                library.step("copy", self.old_file("600"), f"{top}/copy")
                library.step("copy", self.old_file("600", "user:bin:rw-"), f"{top}/without-acl")
                self.assertEqual(self.cluster.ok("stat", "%a", top, f"{top}/lock", f"{top}/copy",
                                                 f"{top}/without-acl").out.split(), ["750", "640", "600", "600"])

    def test_a_python_copy_that_moves_data_is_no_more_open(self) -> None:
        library, source = writers.Python(self.cleanups, self.cluster, self.scratch, ""), self.new_path()
        self.cluster.ok("put", "--no-sync", "-", source, stdin=b"unsynced chunks cannot be shared")
        for change, mode in ((("chmod", "644"), 0o640), (("chmod", "600"), 0o600),
                             (("setfacl", "-m", "user:bin:rw-"), 0o600)):
            self.cluster.ok(*change, source)
            target = self.new_path()
            library.step("copy", source, target)
            self.assertEqual(oct(self.mode(target)), oct(mode))
            self.assertNotEqual(self.cluster.chunks(target)[0]["id"], self.cluster.chunks(source)[0]["id"])


if __name__ == "__main__":
    native_jar.require()
    main()

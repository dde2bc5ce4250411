"""A transfer that exits with 0 has stored exactly its source."""

import fcntl
import os
import pwd
import signal
import subprocess
import unittest

from harness import (EXIT_CONFLICT, EXIT_FAILURE, EXIT_OK, EXIT_PARTIAL, KIB, MIB, PICKET, ClusterTest, background,
                     eventually, freeze, main)

FAILING_CLOSE = r"""
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
int close(int fd) {
  struct stat st;
  const int written = fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && (fcntl(fd, F_GETFL) & O_ACCMODE) != O_RDONLY;
  const int result = syscall(SYS_close, fd);
  if (!written) return result;
  errno = EDQUOT;
  return -1;
}
"""


def content_of(path):
    with open(path, "rb") as file:
        return file.read()


class ExactCopy(ClusterTest):
    chunkservers = 2
    settings = {"master_default_replication": "2"}

    def setUp(self):
        super().setUp()
        self.top = f"/{self._testMethodName}"
        self.local = f"{self.scratch}/{self._testMethodName}"
        os.mkdir(self.local)
        self.cluster.ok("mkdir", self.top)

    def write(self, name, content):
        os.makedirs(os.path.dirname(f"{self.local}/{name}"), exist_ok=True)
        with open(f"{self.local}/{name}", "wb") as file:
            file.write(content)
        return f"{self.local}/{name}"

    def with_rules(self, rules):
        return dict(self.cluster.environment, LD_PRELOAD=os.environ["PICKET_FAILPOINTS_LIBRARY"],
                    PICKET_FAILPOINTS=self.write("control/rules", rules.encode() + b"\n"),
                    ASAN_OPTIONS="verify_asan_link_order=0")

    def run_in(self, environment, *args, stdout=subprocess.PIPE):
        return subprocess.run([PICKET, *args], env=environment, stdout=stdout, stderr=subprocess.PIPE, text=True)

    def while_paused(self, rule, args, change, code=EXIT_CONFLICT):
        """Runs `change` while the command is stopped in a file operation that matches `rule`."""
        hits = self.write("control/rules.hits", b"")
        process = subprocess.Popen([PICKET, *args], env=self.with_rules(f"{rule} delay:4000 count=1"),
                                   stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
        with background(process):
            eventually(lambda: os.path.getsize(hits), "the command reaches the fail point")
            freeze(process.pid)
            change()
            process.send_signal(signal.SIGCONT)
            err = process.communicate(timeout=120)[1]
        self.assertEqual(process.returncode, code, err)
        self.assertEqual("SOURCE_CHANGED" in err, code == EXIT_CONFLICT, err)

    def assert_get_keeps_the_old_file(self, environment, cause):
        self.cluster.ok("put", "-", f"{self.top}/f", stdin=b"new")
        old = self.write("into/f", b"old")
        result = self.run_in(environment, "get", "-f", f"{self.top}/f", old)
        self.assertEqual(result.returncode, EXIT_FAILURE, result)
        self.assertIn(cause, result.stderr)
        self.assertEqual((content_of(old), os.listdir(f"{self.local}/into")), (b"old", ["f"]))

    def test_a_failed_sync(self):
        self.assert_get_keeps_the_old_file(self.with_rules("fsync */.picket-get-* eio"), "Input/output error")

    def test_a_failed_close(self):
        shim = f"{self.local}/close.so"
        source = self.write("close.c", FAILING_CLOSE.encode())
        subprocess.run(["cc", "-shared", "-fPIC", "-o", shim, source], check=True)
        environment = dict(self.cluster.environment, LD_PRELOAD=shim, ASAN_OPTIONS="verify_asan_link_order=0")
        self.assert_get_keeps_the_old_file(environment, "Disk quota exceeded")
        with open(f"{self.local}/out", "wb") as out:
            self.assertEqual(self.run_in(environment, "cat", f"{self.top}/f", stdout=out).returncode, EXIT_FAILURE)

    def test_a_local_source_that_changes(self):
        path = f"{self.top}/f"
        self.cluster.ok("put", "-", path, stdin=b"old")
        source = f"{self.local}/source"
        for size, change in ((2 * MIB, lambda: os.truncate(source, MIB)), (KIB, lambda: os.truncate(source, 2 * KIB)),
                             (2 * MIB, lambda: self.write("source", b"y" * 2 * MIB))):
            self.write("source", b"x" * size)
            self.while_paused("read */source", ["put", "-f", source, path], change)
            self.assertEqual(self.cluster.ok("cat", path).out, "old")
        self.while_paused("read */source", ["append", source, path], lambda: os.truncate(source, KIB))

    def test_a_file_that_is_truncated_under_a_reader_is_no_outage(self):
        path = f"{self.top}/f"
        self.cluster.ok("put", "--chunk-size", "64M", "-", path, stdin=bytes(40 * MIB))
        reader = subprocess.Popen([PICKET, "cat", path], env=self.cluster.environment, stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE)
        with background(reader):
            reader.stdout.read(1)
            self.cluster.ok("truncate", "1M", path)
            err = reader.communicate(timeout=120)[1].decode()
        self.assertEqual(reader.returncode, EXIT_CONFLICT, err)
        self.assertIn("was truncated while it was read", err)

    def test_a_remote_source_that_changes(self):
        path = f"{self.top}/f"
        self.cluster.ok("put", self.write("source", b"x" * 3 * MIB), path)
        self.while_paused("write */.picket-get-*", ["get", path, f"{self.local}/copy"],
                          lambda: self.cluster.ok("write", "-o", "2M", path, stdin=b"y"))
        self.assertEqual(sorted(os.listdir(self.local)), ["control", "source"])

    def test_a_lock_does_not_change_a_remote_source(self):
        path = f"{self.top}/f"
        self.cluster.ok("put", self.write("source", b"x" * 3 * MIB), path)
        self.while_paused("write */.picket-get-*", ["get", path, f"{self.local}/copy"],
                          lambda: self.cluster.ok("lock", path, "--", "true"), EXIT_OK)
        self.assertEqual(content_of(f"{self.local}/copy"), b"x" * 3 * MIB)

    @unittest.skipIf(os.geteuid() != 0, "only root runs a command as somebody else")
    def test_a_known_size_must_fit_a_quota_that_the_user_cannot_read(self):
        drop = f"{self.top}/drop"
        self.cluster.ok("mkdir", drop)
        self.cluster.ok("chmod", "733", drop)
        self.cluster.ok("quota", "set", "--bytes=1M", drop)
        nobody = pwd.getpwnam("nobody")
        with open(self.write("large", b"x" * 5 * MIB), "rb") as large:
            done = subprocess.run([PICKET, "--master", self.cluster.processes()["master"]["address"], "put", "-",
                                   f"{drop}/f"], stdin=large, capture_output=True, text=True, cwd="/", env={},
                                  user=nobody.pw_uid, group=nobody.pw_gid, extra_groups=[])
        self.assertEqual(done.returncode, EXIT_FAILURE, done)
        self.assertIn("QUOTA_EXCEEDED", done.stderr)
        self.assertEqual(self.cluster.ok("ls", drop).out, "")

    def test_sources_that_cannot_be_read(self):
        source = self.write("source", b"x" * 2 * MIB)
        result = self.run_in(self.with_rules("read */source eio after=1"), "put", source, self.top)
        self.assertEqual(result.returncode, EXIT_FAILURE, result)
        self.cluster.run("append", self.local, f"{self.top}/directory", code=EXIT_FAILURE)
        self.cluster.run("put", "-", f"{self.top}/closed", preexec_fn=lambda: os.close(0), code=EXIT_FAILURE)
        self.assertEqual(self.cluster.ok("ls", self.top).out, "")

    def test_a_file_whose_size_is_not_its_length(self):
        self.cluster.ok("put", "/proc/version", self.top)
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/version").raw, content_of("/proc/version"))

    def test_standard_output(self):
        content = os.urandom(MIB)
        path = f"{self.top}/f"
        self.cluster.ok("put", "-", path, stdin=content)
        with open("/dev/full", "wb") as full:
            self.one_line(self.cluster.run("cat", path, stdout=full, code=EXIT_FAILURE), "No space left")
        self.cluster.run("cat", path, preexec_fn=lambda: os.closerange(0, 2), code=EXIT_FAILURE)
        non_blocking = self.cluster.ok("cat", path, preexec_fn=lambda: fcntl.fcntl(1, fcntl.F_SETFL, os.O_NONBLOCK))
        self.assertEqual(non_blocking.raw, content)

    def test_two_sources_with_one_destination(self):
        local = [self.write(f"{name}/f", name.encode()) for name in "ab"]
        self.cluster.ok("put", f"{self.local}/a", f"{self.local}/b", self.top)
        remote = [f"{self.top}/{name}/f" for name in "ab"]
        for verb, sources in (("put", local), ("cp", remote)):
            self.one_line(self.cluster.run(verb, "-f", *sources, self.top, code=EXIT_PARTIAL), "also the destination")
            self.assertEqual(self.cluster.ok("cat", f"{self.top}/f").out, "a")
        self.cluster.run("get", "-f", *remote, self.local, code=EXIT_PARTIAL)
        self.assertEqual(content_of(f"{self.local}/f"), b"a")
        self.cluster.run("mv", "-f", *remote, self.top, code=EXIT_PARTIAL)
        self.assertEqual(self.cluster.ok("cat", f"{self.top}/f", remote[1]).out, "ab")

    def test_a_known_size_must_fit_the_quota(self):
        inside = f"{self.top}/q/below"
        self.cluster.ok("mkdir", "-p", inside)
        self.cluster.ok("quota", "set", "--bytes=1M", f"{self.top}/q")
        large = self.write("large", b"x" * 600 * KIB)  # fits once, but not twice
        parts = [self.write(f"tree/{name}", b"x" * 300 * KIB) for name in "ab"]
        self.cluster.ok("put", large, f"{self.top}/outside")
        for args in (["put", large, inside], ["put", f"{self.local}/tree", inside], ["append", *parts, f"{inside}/f"],
                     ["cp", f"{self.top}/outside", inside], ["write", "--create", large, f"{inside}/f"],
                     ["records", "append", f"{inside}/f", large]):
            self.one_line(self.cluster.run(*args, code=EXIT_FAILURE), "QUOTA_EXCEEDED", f"{self.top}/q", "1.2 MiB")
        self.assertEqual(self.cluster.ok("ls", inside).out, "")
        self.cluster.ok("attr", "set", "--replication=1", f"{self.top}/q")
        self.cluster.ok("put", large, inside)
        self.cluster.ok("write", large, f"{inside}/large")
        self.cluster.run("put", large, inside, code=EXIT_CONFLICT)
        self.cluster.ok("put", "-f", large, inside)

    @unittest.skipIf(os.geteuid() != 0, "only root gives files away")
    def test_preserve_keeps_owner_and_group(self):
        nobody = pwd.getpwnam("nobody")
        file = self.write("d/f", b"x")
        for path in (file, f"{self.local}/d"):
            os.chown(path, nobody.pw_uid, 54321)
            os.utime(path, (0, 0))
        self.cluster.ok("put", "-p", f"{self.local}/d", f"{self.top}/p")
        self.cluster.ok("cp", "-p", f"{self.top}/p", f"{self.top}/q")
        self.assertEqual(self.cluster.ok("stat", "%u:%g:%Y", f"{self.top}/?", f"{self.top}/?/f").out.split(),
                         ["nobody:54321:0"] * 4)
        self.cluster.ok("get", "-p", f"{self.top}/q", self.local)
        for status in (os.stat(f"{self.local}/q"), os.stat(f"{self.local}/q/f")):
            self.assertEqual((status.st_uid, status.st_gid, status.st_mtime), (nobody.pw_uid, 54321, 0))

        self.cluster.ok("chown", "no-such-user", f"{self.top}/q/f")
        unknown = self.cluster.run("get", "-p", f"{self.top}/q/f", self.local, code=EXIT_PARTIAL)
        self.one_line(unknown, "copied, but", "no user 'no-such-user'")
        self.assertEqual(content_of(f"{self.local}/f"), b"x")
        as_nobody = {"cwd": "/", "user": nobody.pw_uid, "group": nobody.pw_gid, "extra_groups": []}
        master = self.cluster.processes()["master"]["address"]
        for flags, code in ((["-p"], EXIT_PARTIAL), (["-f"], EXIT_OK)):
            self.cluster.run("--master", master, "cp", *flags, f"{self.top}/q/f", f"{self.top}/p/g",
                             code=code, **as_nobody)


if __name__ == "__main__":
    main()

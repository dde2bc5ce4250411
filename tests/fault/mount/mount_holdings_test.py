"""All that a holder has in a guarded tree ends with its lock: its file locks, and the rights of its processes."""

import os
import signal
import subprocess
import sys
from typing import Any

from guarded_job import holding
from harness import PICKET, background, freeze
from mount.mount_case import INTERPRETER, MOUNT_PROGRAM, QUICK, MountTest, Program, main
from torture import overrides

OPEN = "(db := __import__('sqlite3').connect('db', isolation_level=None, timeout=0)) and 0"
# Two runs, each of which begins under a lock of its own. The first wakes when the second has written.
SCHEDULER = """
import fcntl, subprocess
def run(script):
    lock = open("lock", "r+")
    fcntl.flock(lock, fcntl.LOCK_EX)
    job = subprocess.Popen(["sh", "-c", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    assert job.stdout.readline() == "written\\n"
    return lock, job
lock, one = run("echo one >out/result && echo written; read wake; echo late >out/result; mkdir out/late")
lock.close()
lock, two = run("echo two >out/result && echo written; read wake; mkdir out/current")
one.communicate("\\n", 60)
two.communicate("\\n", 60)
"""


class Holdings(MountTest):
    chunkservers = 1
    settings: dict[str, Any] = QUICK | overrides.ONE_SERVER.settings

    def setUp(self) -> None:
        super().setUp()
        self.lock, self.out = f"{self.root}/lock", f"{self.root}/out"
        self.cluster.ok("mkdir", self.out)
        self.cluster.ok("guard", "set", "--lock", self.lock, self.out)

    def job(self, token: int) -> tuple[Program, int]:
        """It works in the guarded directory. Also returns the process of its mount."""
        mount = self.mount_point()
        job = Program(self.enterContext(background(subprocess.Popen(
            [PICKET, "lock", "--mount", mount.path, "--token", str(token), self.lock, "--", sys.executable, "-Ic",
             INTERPRETER], env=self.cluster.environment, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            start_new_session=True))))
        job(f"os.chdir('{mount.path}{self.out}')")
        return job, mount.adopt().pid

    def begin_transaction(self, program: Program) -> None:
        program(OPEN)
        for statement in ("create table t (who)", "insert into t values ('old')", "begin immediate",
                          "insert into t values ('unfinished')"):
            program(f"db.execute({statement!r})")

    def assert_a_successor_writes(self) -> None:
        successor, _ = self.job(token=2)
        successor(OPEN)
        successor("db.execute(\"insert into t values ('new')\")")
        self.assertEqual(successor("db.execute('select who from t').fetchall()"), [["old"], ["new"]])

    def test_the_file_locks_of_a_paused_job_end(self) -> None:
        old, mount = self.job(token=1)
        self.begin_transaction(old)
        os.killpg(old.process.pid, signal.SIGSTOP)
        self.addCleanup(os.killpg, old.process.pid, signal.SIGKILL)
        freeze(mount)
        self.assert_a_successor_writes()

    def test_the_file_locks_of_a_mount_end_with_its_sequencer(self) -> None:
        with holding(self.cluster, self.lock, "--token", "1") as sequencer:
            old = self.program(self.mount("-o", f"sequencer={sequencer}") / "out")
            self.begin_transaction(old)
            self.assert_a_successor_writes()
            self.assertEqual(old.errno("os.mkdir('late')"), "ESTALE")

    def test_a_process_keeps_the_flock_under_which_it_began(self) -> None:
        mount = self.mount_point()  # not by `picket mount`, so that tests/mutants can choose the program
        source = f"{self.cluster.status()['master']}:{self.root}"
        self.command(MOUNT_PROGRAM, source, mount.path, "-o", f"log={mount.log}")
        self.command(sys.executable, "-Ic", SCHEDULER, cwd=mount.adopt().path)
        self.assertEqual(self.cluster.ok("cat", f"{self.out}/result").out, "two\n")
        self.assertEqual(sorted(os.listdir(mount / "out")), ["current", "result"])


if __name__ == "__main__":
    main()

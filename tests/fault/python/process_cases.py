"""The cases of python_api_test.py about pauses, signals, fork() and exit."""

import contextlib
import os
import pathlib
import re
import signal
import threading
from unittest import mock

from harness import MIB, eventually, freeze
from python_case import HERE, picket

PRELUDE = "import hashlib, os, picket, sys, threading\nclient, path = picket.Client(), sys.argv[1]\n"

FORK = PRELUDE + """
client.write_bytes(path, data := os.urandom(300_000))
client.write_bytes(path + ".replaced", b"old")
replaced = client.open(path + ".replaced")
client.write_bytes(path + ".replaced", b"new")
with client.lock(path + ".lock") as held, held.open(path + ".out", "w") as writer, held.open(path, "rb") as reader:
    writer.write("parent")
    reader.read(10)
    if not (child := os.fork()):
        held.write_bytes(path + ".child", reader.read())
        for refused in (lambda: writer.write("child"), replaced.read):
            try:
                refused()
            except (ValueError, OSError) as error:
                print(error)
        sys.exit()  # leaves the `with` block
    assert os.waitpid(child, 0)[1] == 0
    assert reader.read() == client.read_bytes(path + ".child") == data[10:]
"""

FORK_WHILE_CONNECTING = PRELUDE + """
import signal
def connect():
    for _ in range(100_000):
        picket.Client().stat("/")
threading.Thread(target=connect, daemon=True).start()
for _ in range(20):
    if not (child := os.fork()):
        signal.alarm(100)
        os._exit(not client.exists("/"))
    assert os.waitpid(child, 0)[1] == 0
"""

EXIT = PRELUDE + """
client.write_bytes(path, bytes(2 << 20))
unclosed = client.open(path + ".unclosed", "w")
def repeat(step, started):
    for _ in range(100_000):
        step()
        started.set()
for step in (lambda: client.stat(path), lambda: client.read_bytes(path), lambda: client.update(path, lambda _: None),
             picket.Client):
    threading.Thread(target=repeat, args=(step, started := threading.Event()), daemon=True).start()
    started.wait(60)
threading.Thread(target=next, args=(client.watch("/nothing"),), daemon=True).start()
sys.exit(7)
"""


@contextlib.contextmanager
def paused(*pids):
    try:
        for pid in pids:
            freeze(pid)
        yield
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGCONT)


def other_threads_sleep():
    with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # of a thread that has just ended
        return all((thread / "stat").read_text().rpartition(")")[2].split()[0] == "S"
                   for thread in pathlib.Path("/proc/self/task").iterdir()
                   if int(thread.name) != threading.get_native_id())
    return False


def interrupt_when_blocked(returned):
    """A signal after a fixed time could cancel a call that has not yet sent its request."""
    asleep = 0
    for _ in range(1000):
        asleep += other_threads_sleep()
        if returned.wait(0.03):
            return
        if asleep == 10:
            break
    os.kill(os.getpid(), signal.SIGINT)


class ProcessCases:
    def servers_paused(self):
        return paused(*(process["pid"] for process in self.cluster.processes().values()))

    def leases(self):
        return re.findall(rf"{self.dir}/[\w.-]+", self.cluster.ok("lease", "ls").raw.decode())

    def interrupt(self, function, *arguments):
        """The signal comes from a Python thread, which runs only if the call has released the GIL."""
        returned = threading.Event()
        with self.assertRaises(KeyboardInterrupt):
            try:
                threading.Thread(target=interrupt_when_blocked, args=(returned,)).start()
                function(*arguments)
            finally:
                returned.set()

    def test_the_manuals_job_is_refused_after_a_pause(self):
        example = re.search(r"```python\n(.*?)```", (HERE.parents[2] / "docs/python.md").read_text(), re.S)[1]
        self.assertLessEqual(len(example.splitlines()), 10)
        first = self.start_python(example)
        self.assertEqual(first.stdout.read(7), "Holding")
        with paused(first.pid):
            # On a busy machine the second copy can lose its short lock too.
            eventually(lambda: "published" in self.finish(self.start_python(example), "second\n")[0], "it publishes")
        self.assertRegex(self.finish(first, "first\n")[0], "refused: .*STALE_")
        self.assertEqual(self.client.read_bytes("/report"), b"second")

    def test_ctrl_c_interrupts_calls_and_leaves_the_client_usable(self):
        data = os.urandom(3 * MIB)
        self.client.write_bytes(self.path, data)
        stream, dropped, ranged = (self.enterContext(self.client.open(self.path, "rb")) for _ in range(3))
        ranged.seek(MIB)
        writer, into = self.client.open(self.path, "wb"), bytearray(MIB)
        with self.servers_paused():
            self.interrupt(self.client.stat, self.path)
            self.interrupt(self.client.update, self.path, lambda _: b"late")
            self.interrupt(writer.write, bytes(128 * MIB))
            for reader in (stream, stream, dropped, ranged):
                self.interrupt(reader.readinto, into)
            dropped.close()
        self.assertRaisesRegex(picket.PicketError, "interrupted", writer.close)
        self.assertTrue(stream.read() == self.client.read_bytes(self.path) == data)
        self.assertTrue(ranged.read() == data[MIB:])
        self.assertFalse(any(into), "an interrupted read has written to the caller's buffer")

    def test_an_interrupted_write_is_cancelled(self):
        self.client.write_bytes(self.path, b"old")
        with self.servers_paused():
            self.interrupt(self.client.write_bytes, self.path, b"late")
        self.client.write_bytes(self.path + ".later", b"takes the same steps")
        self.assertEqual(self.client.read_bytes(self.path), b"old")

    def test_an_interrupted_wait_does_not_keep_the_lock(self):
        self.interrupt(next, self.client.watch(self.dir))
        with self.servers_paused():
            self.interrupt(lambda: self.client.lock(self.path, ttl=600))
        eventually(lambda: self.client.exists(self.path), "the abandoned call takes the lock")
        self.client.lock(self.path, timeout=60).release()

    def test_ctrl_c_ends_a_program_whose_cluster_hangs(self):
        program = self.start_python(PRELUDE + "input('ready')\nprint('calls')\nclient.stat('/')")
        self.assertEqual(program.stdout.read(5), "ready")
        with self.servers_paused():
            print(file=program.stdin, flush=True)
            program.stdout.readline()
            program.send_signal(signal.SIGINT)
            self.assertIn("KeyboardInterrupt", self.finish(program, code=-signal.SIGINT)[1])

    def test_a_forked_child_leaves_the_parents_lock_and_writer_alone(self):
        out, _ = self.finish(self.start_python("import os; os.umask(0o027)\n" + FORK))
        self.assertEqual(self.client.stat(self.path + ".out").mode, 0o640)
        self.assertRegex(out, "belongs to the parent.*\n.*was replaced")
        self.assertEqual(self.client.read_bytes(self.path + ".out"), b"parent")

    def test_forks_while_another_thread_connects(self):
        self.finish(self.start_python(FORK_WHILE_CONNECTING))

    def test_exit_with_busy_threads_and_an_open_file(self):
        for _ in range(3):
            self.finish(self.start_python(EXIT), code=7)
            self.client.remove(self.path + ".unclosed")  # which has been published

    def test_earlier_exit_handlers_run_although_clients_are_busy(self):
        handler = "import ctypes; libc = ctypes.CDLL(None); libc['__cxa_atexit'](libc['_exit'], 9, None)\n"
        self.finish(self.start_python(handler + EXIT), code=9)
        self.finish(self.start_python(handler + PRELUDE + "client.write_bytes(path, b'')"), code=9)

    def test_exit_ends_locks_and_appenders(self):
        _, err = self.finish(self.start_python(
            PRELUDE + "held = client.lock(path + '.lock', ttl=600)\nlog = held.append_records(path)\nlog.append(b'x')"))
        self.assertRegex(err, "(?s)never closed.*never released")
        self.client.lock(self.path + ".lock", timeout=60).release()
        self.assertFalse(self.client.stat(self.path).is_open)

    def test_a_killed_writer_leaves_nothing(self):
        program = self.start_python(
            PRELUDE + "file = client.open(path, 'wb')\nfile.write(bytes(3 << 20))\nfile.sync()\ninput('ready')")
        self.assertEqual(program.stdout.read(5), "ready")
        program.kill()
        self.finish(program, code=-signal.SIGKILL)
        self.assertEqual(self.client.listdir(self.dir), [])
        lease, = self.leases()
        self.cluster.ok("lease", "recover", lease)  # as the master does when the lease expires
        eventually(lambda: not self.leases(), "the recovery ends")
        self.assertEqual((self.client.listdir(self.dir), self.leases()), ([], []))

    def test_an_interrupted_close_publishes_no_new_file(self):
        writer = self.client.open(self.path, "wb")
        writer.write(b"x")
        writer.sync()
        writer.write(b"y")
        with paused(*(each["pid"] for each in self.cluster.processes().values() if each["role"] == "chunkserver")):
            with mock.patch("picket._calls.CLEAN_UP_SECONDS", 0.1):
                self.interrupt(writer.close)
        eventually(lambda: not self.leases(), "the file is abandoned")
        self.holds_only()

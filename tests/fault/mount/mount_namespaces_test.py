"""Callers and mounts in other namespaces, as in a pod: their signals during an outage, and what they have mounted."""

import contextlib
import ctypes
import errno
import os
import pathlib
import platform
import signal
import stat
import struct
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from harness import PICKET, background, eventually, freeze
from mount.mount_case import Mount, Program, free_port, main, metrics
from mount.volume_case import VolumeTest
from own_mounts import CLONE_NEWNS, LIBC

LONG_OUTAGE_SECONDS = 34
SECONDS_TO_INTERRUPT = 3  # a call that may be interrupted ends after two
APART = ("unshare", "--pid", "--fork", "--kill-child")
PTRACE_DETACH, PTRACE_SEIZE = 17, 0x4206

# Each has a directory of its own, with the file `cold` that the mount has not seen. `f` and `m` are of the file `open`.
WAITS = {
    "fsync": "os.write(f, b'x'), os.fsync(f)",
    "close": "os.write(f, b'x'), os.close(f)",
    "truncate": "os.ftruncate(f, 1)",
    "create": "os.open('new', os.O_CREAT | os.O_WRONLY)",
    "rename": "os.rename('cold', 'new')",
    "stat": "os.stat('cold')",
    "fault": "m[0]",
}
SERVICE_SIGNALS = (signal.SIGALRM, signal.SIGUSR1, signal.SIGHUP, signal.SIGTERM)


def refuse_pruning() -> None:
    """Makes this process's FUSE_NOTIFY_PRUNE fail, as before Linux 6.18. It is the mount's only write of 40 bytes."""
    load, jump_if_equal, give = 0x20, 0x15, 0x06
    number, third_argument = 0, 32  # in struct seccomp_data
    write = {"x86_64": 1, "aarch64": 64}[platform.machine()]
    steps = [(load, 0, 0, number), (jump_if_equal, 0, 3, write), (load, 0, 0, third_argument),
             (jump_if_equal, 0, 1, 40), (give, 0, 0, 0x50000 | errno.EINVAL), (give, 0, 0, 0x7FFF0000)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    set_seccomp, mode_filter = 22, 2
    assert LIBC.prctl(set_seccomp, mode_filter, struct.pack("HP", len(steps), ctypes.addressof(code))) == 0


class NamespaceTest(VolumeTest):
    def setUp(self) -> None:
        super().setUp()
        self.ports: dict[Mount, int] = {}

    def serve(self, *, volume: bool, hidden: bool, content: pathlib.Path | None = None, options: str = "",
              **popen: Any) -> Mount:
        """A new directory or volume. With `hidden`, the mount cannot see its callers."""
        mount = self.mount_point()
        self.ports[mount] = free_port()
        name = f"{self.name[:50]}{len(self.ports)}"
        if volume:
            self.cluster.ok("volume", "create", name, "--size", "1GiB")
            if content:
                self.cluster.ok("volume", "run", name, "--", "sh", "-c", f'cp -r {content}/. "$PICKET_VOLUME"')
            self.cluster.ok("volume", "grant", name, "--to", "node", "--id", "pod")
            words = ["volume", "mount", name, "--id", "pod"]
        else:
            self.cluster.ok(*(("put", str(content)) if content else ("mkdir",)), f"{self.root}/{name}")
            words = ["mount", "--root", f"{self.root}/{name}"]
        options = f"log={mount.log},metrics=127.0.0.1:{self.ports[mount]}{options}"
        self.enterContext(background(subprocess.Popen(
            [*(APART if hidden else ()), PICKET, *words, "--foreground", "-o", options, mount.path],
            env=self.cluster.environment, **popen)))
        eventually(lambda: os.path.ismount(mount.path), "the mount is there")
        return mount.adopt()

    def tree(self, *files: str) -> pathlib.Path:
        top = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for name in files:
            (top / name).parent.mkdir(exist_ok=True)
            (top / name).touch()
        return top


class Signals(NamespaceTest):
    def serve_waits(self, *, volume: bool, hidden: bool) -> Mount:
        top = self.tree(*(f"{wait}/cold" for wait in WAITS))
        for wait in WAITS:
            (top / wait / "open").write_bytes(bytes(8192))
        return self.serve(volume=volume, hidden=hidden, content=top)

    def caller(self, mount: Mount, wait: str, *handled: int, **popen: Any) -> Program:
        program = self.program(mount / wait, **popen)
        program(f"[signal.signal(number, lambda *_: None) for number in {list(map(int, handled))}]")
        program("(f := os.open('open', os.O_RDWR))")
        if wait == "fault":  # without reading ahead, the process itself waits for the request
            program("(m := mmap.mmap(f, 0)).madvise(mmap.MADV_RANDOM)")
        return program

    @contextlib.contextmanager
    def outage(self) -> Iterator[None]:
        with contextlib.ExitStack() as thaws:
            for process in self.cluster.processes().values():
                thaws.callback(os.kill, process["pid"], signal.SIGCONT)
                freeze(process["pid"])
            yield

    def begin(self, program: Program, call: str) -> None:
        program.start(call)
        place = pathlib.Path(f"/proc/{program.process.pid}/stack")
        eventually(lambda: "fuse_" in place.read_text(), f"{call} waits for the mount")

    def interruptions(self, mount: Mount) -> float:
        """Python repeats some calls after EINTR, so their results do not tell."""
        page = metrics(self.ports[mount])
        return float(sum(page.get(f'picket_mount_errors_total{{errno="{name}"}}', 0) for name in ("EINTR", "EIO")))

    def test_handled_signals_leave_a_long_outage_a_pause(self) -> None:
        callers: dict[tuple[str, bool, bool], Program] = {}
        for volume in (False, True):
            for hidden in (False, True):
                mount = self.serve_waits(volume=volume, hidden=hidden)
                for wait in WAITS:
                    callers[wait, volume, hidden] = self.caller(mount, wait, *SERVICE_SIGNALS, signal.SIGINT,
                                                                start_new_session=True)
        with self.outage():
            for (wait, volume, hidden), program in callers.items():
                self.begin(program, WAITS[wait])
                for number in (*SERVICE_SIGNALS, *([signal.SIGINT] if volume or hidden else [])):
                    program.process.send_signal(number)
            time.sleep(LONG_OUTAGE_SECONDS)
            self.assertEqual([self.interruptions(mount) for mount in self.ports], [0] * len(self.ports))
        for case, program in callers.items():
            with self.subTest(case):
                self.assertIn("value", program.outcome())

    def test_any_fatal_signal_ends_a_process_that_the_mount_sees(self) -> None:
        """After a first signal, the kernel does not turn the fatal one into SIGKILL."""
        mount = self.serve_waits(volume=True, hidden=False)
        fatal = {"fsync": signal.SIGUSR1, "truncate": signal.SIGKILL, "create": signal.SIGINT,
                 "rename": signal.SIGRTMAX, "stat": signal.SIGVTALRM}
        callers = {wait: self.caller(mount, wait, signal.SIGALRM) for wait in fatal}
        callers["create"]("signal.signal(signal.SIGINT, signal.SIG_DFL)")
        with self.outage():
            for wait, program in callers.items():
                self.begin(program, WAITS[wait])
                program.process.send_signal(signal.SIGALRM)
                program.process.send_signal(fatal[wait])
            self.assertEqual({wait: -program.process.wait(20) for wait, program in callers.items()}, fatal)

    def test_a_killed_process_that_it_cannot_see_ends_with_the_outage_or_the_mount(self) -> None:
        mounts = [self.serve_waits(volume=True, hidden=True) for _ in range(2)]
        stopped, resumed = (self.caller(mount, "fsync") for mount in mounts)
        with self.outage():
            for program in (stopped, resumed):
                self.begin(program, WAITS["fsync"])
                program.process.kill()
            os.kill(mounts[0].pid, signal.SIGTERM)
            self.assertEqual(stopped.process.wait(20), -signal.SIGKILL)
        self.assertEqual(resumed.process.wait(60), -signal.SIGKILL)

    def test_ctrl_c_with_a_handler_ends_a_lookup_but_no_sync(self) -> None:
        mount = self.serve_waits(volume=True, hidden=False)
        callers, keyboards = {}, {}
        for wait in ("stat", "fsync"):
            keyboards[wait], terminal = os.openpty()
            for descriptor in (keyboards[wait], terminal):
                self.addCleanup(os.close, descriptor)
            callers[wait] = self.caller(mount, wait, signal.SIGINT, start_new_session=True)
            callers[wait](f"os.open({os.ttyname(terminal)!r}, os.O_RDWR)")  # it becomes the controlling terminal
        with self.outage():
            for wait, program in callers.items():
                self.begin(program, WAITS[wait])
                os.write(keyboards[wait], b"\x03")
            eventually(lambda: self.interruptions(mount), "the lookup ends", 20)
            self.assertEqual(callers["stat"].outcome(), {"errno": "EINTR"})
            time.sleep(SECONDS_TO_INTERRUPT)
        self.assertIn("value", callers["fsync"].outcome())
        self.assertEqual(self.interruptions(mount), 1)

    def test_a_signal_that_a_debugger_discards_fails_no_sync(self) -> None:
        program = self.caller(self.serve_waits(volume=False, hidden=False), "fsync")
        self.assertEqual(LIBC.ptrace(PTRACE_SEIZE, program.process.pid, None, None), 0)
        with self.outage():
            self.begin(program, WAITS["fsync"])
            program.process.terminate()
            time.sleep(SECONDS_TO_INTERRUPT)
        self.assertEqual(os.WSTOPSIG(os.waitpid(program.process.pid, 0)[1]), signal.SIGTERM)
        self.assertEqual(LIBC.ptrace(PTRACE_DETACH, program.process.pid, None, None), 0)
        self.assertIn("value", program.outcome())

    def test_any_signal_ends_a_hidden_wait_for_a_lock(self) -> None:
        mount = self.serve_waits(volume=False, hidden=True)
        holder, waiter = (self.caller(mount, "stat") for _ in range(2))
        holder("fcntl.flock(f, fcntl.LOCK_EX)")
        waiter("signal.signal(signal.SIGALRM, lambda *_: os.close(-1))")  # or Python would repeat the call
        self.begin(waiter, "fcntl.flock(f, fcntl.LOCK_EX)")
        waiter.process.send_signal(signal.SIGALRM)
        self.assertEqual(waiter.outcome(), {"errno": "EBADF"})


class Groups(NamespaceTest):
    def test_an_acl_of_a_hidden_member_leaves_a_directory_its_set_group_id_bit(self) -> None:
        owner, own_group, fs_group = 61001, 61002, 61003
        user_obj, group_obj, other = 0x01, 0x04, 0x20
        acl = struct.pack("<I", 2) + b"".join(struct.pack("<HHi", tag, 0o7, -1) for tag in (user_obj, group_obj, other))
        mount = self.serve(volume=True, hidden=True)
        (mount / "shared").mkdir()
        os.chown(mount / "shared", owner, fs_group)
        (mount / "shared").chmod(0o2770)
        member = self.program(mount.path, user=owner, group=own_group, extra_groups=[fs_group])
        member(f"os.setxattr('shared', 'system.posix_acl_access', {acl!r})")
        self.assertEqual(oct(stat.S_IMODE((mount / "shared").stat().st_mode)), oct(0o2777))


class MountsInside(NamespaceTest):
    def test_a_mounted_file_stays_when_an_older_kernel_forgets_names(self) -> None:
        content = self.tree("etc/config", *(f"{number % 10}/{number}" for number in range(2200)))
        source = pathlib.Path(self.scratch, "config-map")
        source.write_text("mounted")
        for volume in (True, False):
            with self.subTest(volume=volume):
                mount = self.serve(volume=volume, hidden=True, content=content, options=",max_nodes=1000",
                                   preexec_fn=refuse_pruning)
                pod = self.program(mount / "etc")
                script = f"mount --make-rprivate / && mount --no-mtab --bind {source} config"
                self.assertEqual(pod(f"__import__('ctypes').CDLL(None).unshare({CLONE_NEWNS})"), 0)
                self.assertEqual(pod(f"os.system({script!r})"), 0)
                for _ in range(2):
                    self.assertEqual(self.command("find", mount.path, "-type", "f", "-printf", "%s"), "0" * 2201)
                eventually(lambda: metrics(self.ports[mount])["picket_mount_nodes"] <= 1000, "the kernel forgets")
                self.assertEqual(pod("os.getcwd(), open('config').read()"), [str(mount / "etc"), "mounted"])
                pod.process.communicate()
                self.command("find", mount.path, "-type", "f", "-printf", "%s")
                mount.umount()


if __name__ == "__main__":
    main()

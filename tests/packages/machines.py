"""Debian machines that run their own systemd: containers on copies of one debootstrap tree, on a private network."""

import contextlib
import ctypes
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator

USER = "tester"
BRIDGE = "picket0"
BASE_PACKAGES = ("systemd-sysv", "dbus", "sudo", "curl", "openssh-server", "iproute2")
SECONDS = 600
CLONE_NEWNS, CLONE_NEWNET = 0x20000, 0x40000000
# Nothing of the caller's environment may help the commands under test.
ENVIRONMENT = {"PATH": "/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL": "C.UTF-8", "DEBIAN_FRONTEND": "noninteractive"}


class Failure(Exception):
    pass


def run(*command: object, env: dict[str, str] | None = None, code: int = 0, seconds: int = SECONDS,
        stdin: str = "") -> str:
    """Standard output. Raises Failure unless the command exits with `code`."""
    words = list(map(str, command))
    done = subprocess.run(words, input=stdin, capture_output=True, text=True, errors="replace", env=env,
                          timeout=seconds)
    if done.returncode != code:
        raise Failure(f"{shlex.join(words)}\nexit code {done.returncode}, expected {code}\n"
                      f"{done.stdout[-3000:]}{done.stderr[-3000:]}")
    return done.stdout.strip()


def eventually(condition: Callable[[], object], what: str) -> None:
    """A Failure of the condition counts as not yet."""
    deadline, last = time.monotonic() + 180, ""
    while time.monotonic() < deadline:
        try:
            if condition():
                return
        except Failure as failure:
            last = f"\n{failure}"
        time.sleep(0.5)
    raise Failure(f"timed out waiting until {what}{last}")


def prepare(tree: pathlib.Path, downloads: list[str]) -> None:
    """Adds an ordinary user to a system with BASE_PACKAGES, and puts what `downloads` need into apt's cache."""
    (tree / "etc/apt/apt.conf.d/no-recommends").write_text('APT::Install-Recommends "false";\n')
    (tree / f"etc/sudoers.d/{USER}").write_text(f"{USER} ALL=(ALL) NOPASSWD: ALL\n")
    (tree / "etc/ssh/ssh_config.d/test.conf").write_text("StrictHostKeyChecking accept-new\n")
    (tree / "etc/machine-id").write_text("")
    run("chroot", tree, "useradd", "--create-home", "--shell=/bin/bash", USER, env=ENVIRONMENT)
    run("chroot", tree, "runuser", "-l", USER, "-c",
        "ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cp .ssh/id_ed25519.pub .ssh/authorized_keys",
        env=ENVIRONMENT)
    names = [f"/home/{USER}/{os.path.basename(name)}" if name.endswith(".deb") else name for name in downloads]
    for name in downloads:
        if name.endswith(".deb"):
            shutil.copy(name, tree / "home" / USER)
    proxies = {key: value for key, value in os.environ.items() if key.endswith("_proxy")}
    for command in (["update"], ["install", "-y", "--download-only", *names]):
        run("chroot", tree, "apt-get", *command, env=ENVIRONMENT | proxies, seconds=3600)


def isolate() -> None:
    """Moves this process into mount and network namespaces of its own. They have no route to any other machine."""
    if ctypes.CDLL(None, use_errno=True).unshare(CLONE_NEWNS | CLONE_NEWNET) != 0:
        raise Failure(f"cannot create namespaces: {os.strerror(ctypes.get_errno())}")
    run("mount", "--make-rprivate", "/")
    # systemd-nspawn keeps state there under each machine's name.
    run("mount", "-t", "tmpfs", "tmpfs", "/run")
    run("ip", "link", "add", BRIDGE, "up", "type", "bridge")


@contextlib.contextmanager
def own_cgroups(name: str) -> Iterator[list[pathlib.Path]]:
    """A new child of this process's cgroup, in each hierarchy in which systemd tracks its services."""
    root = pathlib.Path("/sys/fs/cgroup")
    mounts = {"": root if (root / "cgroup.procs").exists() else root / "unified", "name=systemd": root / "systemd"}
    rows = [line.split(":", 2) for line in pathlib.Path("/proc/self/cgroup").read_text().splitlines()]
    groups = [mounts[kind] / path.lstrip("/") / name for _, kind, path in rows
              if kind in mounts and mounts[kind].exists()]
    for group in groups:
        group.mkdir()
    try:
        yield groups
    finally:
        for group in groups:
            for directory, _, _ in os.walk(group, topdown=False):
                os.rmdir(directory)


class Machine:
    """Runs from its construction until `stack` is closed."""

    def __init__(self, stack: contextlib.ExitStack, tree: pathlib.Path, name: str, address: str) -> None:
        self.name, self.address = name, address
        self.root = tree.with_name(name)
        run("cp", "-a", "--reflink=auto", tree, self.root)
        (self.root / "etc/hostname").write_text(f"{name}\n")
        (self.root / "etc/hosts").write_text(f"127.0.0.1 localhost\n{address} {name}\n")
        (self.root / "etc/systemd/network/10-test.network").write_text(
            f"[Match]\nName=host0\n[Network]\nAddress={address}/24\nLinkLocalAddressing=no\nIPv6AcceptRA=no\n")
        run("chroot", self.root, "systemctl", "enable", "systemd-networkd", env=ENVIRONMENT)
        self.home = self.root / "home" / USER
        self._cgroups = stack.enter_context(own_cgroups(f"picket-{os.getpid()}-{name}"))
        self._init = 0
        self._boot()
        stack.callback(self.destroy)

    def _boot(self) -> None:
        def join_cgroups() -> None:
            for group in self._cgroups:
                (group / "cgroup.procs").write_text("0")

        with self.root.with_suffix(".console").open("w") as console:
            self._nspawn = subprocess.Popen(
                ["systemd-nspawn", "--boot", f"--directory={self.root}", f"--network-bridge={BRIDGE}", "--register=no",
                 "--keep-unit", "--resolv-conf=off", "--link-journal=no", "--console=read-only"],
                stdin=subprocess.DEVNULL, stdout=console, stderr=console, preexec_fn=join_cgroups,
                start_new_session=True)

    def await_boot(self) -> None:
        def booted() -> bool:
            pid = self._nspawn.pid
            if self._nspawn.poll() is not None:
                raise RuntimeError(f"{self.name} does not boot:\n{self.root.with_suffix('.console').read_text()}")
            for child in pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split():
                with contextlib.suppress(OSError):
                    # Entering any other process could run a command on the host.
                    if pathlib.Path(f"/proc/{child}/comm").read_text() == "systemd\n":
                        self._init = int(child)
            return bool(self._init) and self.sh("systemctl is-system-running || true") in ("running", "degraded")
        eventually(booted, f"{self.name} has booted")

    def _shut_down(self) -> None:
        self._nspawn.terminate()
        try:
            self._nspawn.wait(120)
        except subprocess.TimeoutExpired:
            self._nspawn.terminate()  # the second signal kills the container
            self._nspawn.wait()
        self._init = 0

    def destroy(self) -> None:
        """Without a shutdown, and without closing its connections."""
        if self._init and self._nspawn.poll() is None:
            run("ip", "link", "delete", f"vb-{self.name}")
            os.kill(self._init, signal.SIGKILL)
        self._shut_down()
        shutil.rmtree(self.root, ignore_errors=True)

    def reboot(self) -> None:
        self._shut_down()
        self._boot()
        self.await_boot()

    def sh(self, script: str, code: int = 0, stdin: str = "") -> str:
        """Runs the script as the ordinary user, in a login shell that stops at the first error."""
        return run("nsenter", f"--target={self._init}", "--mount", "--uts", "--ipc", "--net", "--pid", "--root", "--wd",
                   "runuser", "-l", USER, "-c", f"set -exo pipefail\n{script}", env=ENVIRONMENT, code=code, stdin=stdin)

    def show(self, unit: str, key: str) -> str:
        return self.sh(f"systemctl show --value --property={key} {unit}")

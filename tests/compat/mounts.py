"""A mount of a LocalCluster.

Only child processes touch it. If the test held one of its files, every fork would wait for the mount, and so for a
master that the test has yet to start.
"""

import pathlib
import subprocess
import sys

from local_cluster import COMMAND_SECONDS_MAX, LocalCluster, Programs, eventually

sys.path.append(str(pathlib.Path(__file__).parents[1] / "fault"))

from own_mounts import LIBC, device_of, prepare_fuse  # noqa: E402

MNT_DETACH = 2


def require_fuse() -> None:
    if reason := prepare_fuse():
        raise RuntimeError(f"{reason}; run as root, and give a container /dev/fuse and CAP_SYS_ADMIN")


class Mount:
    """Mounts the whole store on DIRECTORY/NAME, and logs to DIRECTORY/NAME.log. Leaving the context kills it."""

    def __init__(self, cluster: LocalCluster, programs: Programs, name: str = "mount") -> None:
        self.path = cluster.directory.resolve() / name
        self._cluster, self._programs = cluster, programs
        self._processes: list[subprocess.Popen[bytes]] = []

    def __enter__(self) -> "Mount":
        self.path.mkdir()
        log = self.path.with_suffix(".log")
        with open(log, "ab") as output:
            self._processes.append(subprocess.Popen(
                [self._programs.picket, "mount", "--foreground", self.path], env=self._cluster.environment,
                stdin=subprocess.DEVNULL, stdout=output, stderr=output))

        def ready() -> bool:
            if self._processes[0].poll() is not None:
                raise RuntimeError(f"the mount on {self.path} exited: {log.read_text()[-1000:]}")
            return device_of(self.path) is not None
        try:
            eventually(ready, f"{self.path} is mounted")
        except RuntimeError:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_: object) -> None:
        while self._processes:  # the mount first, so that the programs cannot close their files
            with self._processes.pop(0) as process:
                process.kill()
        if device_of(self.path) and LIBC.umount2(bytes(self.path), MNT_DETACH) != 0:
            subprocess.run(["fusermount3", "-uz", self.path], check=True)

    def _command(self, script: str) -> list[str]:
        return ["sh", "-ec", f'cd "$0"; {script}', str(self.path)]

    def attempt(self, script: str, stdin: bytes = b"") -> subprocess.CompletedProcess[bytes]:
        return subprocess.run(self._command(script), input=stdin, capture_output=True, env=self._cluster.environment,
                              timeout=COMMAND_SECONDS_MAX)

    def run(self, script: str, stdin: bytes = b"") -> bytes:
        """Runs a shell script in the mount's root. It must succeed. Returns its standard output."""
        done = self.attempt(script, stdin)
        if done.returncode != 0:
            raise RuntimeError(f"in {self.path}: {script}: exit code {done.returncode}: {done.stderr.decode()}")
        return done.stdout

    def spawn(self, script: str) -> subprocess.Popen[bytes]:
        """Starts a script with unbuffered pipes to its standard input and output."""
        self._processes.append(subprocess.Popen(self._command(script), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                                bufsize=0, env=self._cluster.environment))
        return self._processes[-1]

    def unmount(self, client: Programs | None = None) -> None:
        """Fails if writes were lost."""
        self._cluster.run("umount", str(self.path), client=client or self._programs)

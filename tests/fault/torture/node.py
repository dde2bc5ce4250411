"""One process of the cluster: started, stopped, killed, paused, and watched."""

import contextlib
import os
import signal
import subprocess

from .sandbox import die_with_parent

STOP_SECONDS = 30


class Node:
    """`expected` says whether it should be running; the run takes an end that nobody expected for a fault of the
    product's."""

    def __init__(self, name, role, argv, log, network, events, environment=None):
        self.name = name
        self.role = role  # "master", "etcd", "chunkserver", "worker", "gateway", "hdfs-client", "mount", "mount-client",
        # "coding-client", "s3-client", "interfaces-client"
        self.listen = ""
        self.address = ""
        self.argv = list(argv)
        self.log = log
        self.environment = dict(environment or {})
        self.extra_environment = {}  # a fault's, for the next start
        self.expected = False
        self.paused = False
        self.starts = 0
        self._network = network
        self._events = events
        self._process = None

    @property
    def pid(self):
        return self._process.pid if self._process else 0

    @property
    def running(self):
        return self._process is not None and self._process.poll() is None

    @property
    def exit_code(self):
        return self._process.poll() if self._process else None

    def start(self, *more_arguments):
        assert not self.running, self.name
        environment = {"PATH": os.environ.get("PATH", ""), "TZ": "UTC", "LC_ALL": "C.UTF-8",
                       "PICKET_SOCKET_DIR": "none",  # a local socket would bypass the network's faults
                       **self.environment, **self.extra_environment}
        with open(self.log, "ab") as log:
            self._process = subprocess.Popen(self._network.wrap(self.name, [*self.argv, *more_arguments]),
                                             stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=environment,
                                             preexec_fn=die_with_parent)
        self.starts += 1
        self.expected = True
        self.paused = False
        self._network.started(self.name, self.pid)
        self._tell("started")

    def kill(self):
        """Returns when it has ended."""
        self.expected = False
        if self.running:
            self._process.kill()
            self._process.wait()
            self._tell("killed")

    def stop(self, seconds=STOP_SECONDS):
        """In order; False if it had to be killed."""
        self.expected = False
        self.resume()
        if not self.running:
            return True
        self._process.terminate()
        try:
            self._process.wait(timeout=seconds)
        except subprocess.TimeoutExpired:
            self.kill()
            return False
        self._tell("ended", code=self.exit_code)
        return True

    def wait(self, seconds):
        """True if it ended by itself within so long."""
        with contextlib.suppress(subprocess.TimeoutExpired):
            self._process.wait(timeout=seconds)
        return not self.running

    def pause(self):
        if self.running:
            os.kill(self.pid, signal.SIGSTOP)
            self.paused = True

    def resume(self):
        if self.running and self.paused:
            os.kill(self.pid, signal.SIGCONT)
        self.paused = False

    def last_words(self, lines=3):
        with contextlib.suppress(OSError), open(self.log, "rb") as file:
            file.seek(max(0, os.path.getsize(self.log) - 4000))
            return [line.decode(errors="replace") for line in file.read().splitlines()[-lines:]]
        return []

    def _tell(self, state, **more):
        self._events.write("node", targets=[self.name], state=state, pid=self.pid, **more)

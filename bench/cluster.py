"""A cluster of its own on loopback, in a directory of its own that is gone afterwards."""

import json
import os
import pathlib
import shutil
import subprocess
import tempfile

from programs import USER
from scratch import uninterrupted

TCP_ONLY = {"PICKET_SOCKET_DIR": "none"}  # as between machines


class Cluster:
    def __init__(self, picket, parent, chunkservers, gateways=0, user=USER, **settings):
        """settings: master_lease="5s" is the master's setting `lease`. picket-load runs as `user`.
        The commands of `run` and `ask` act as the superuser."""
        self.user = user
        self._picket = picket
        self.load_environment = self.environment = dict(os.environ)
        self._settings = [f"--set={key.replace('_', '.', 1)}={value}" for key, value in settings.items()]
        if gateways:
            self._settings.append(f"--gateways={gateways}")
        self.directory = pathlib.Path(tempfile.mkdtemp(prefix="picket-bench-", dir=parent))
        try:
            self.start(chunkservers)
            self.admit(user)
        except BaseException:
            self.__exit__()
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        with uninterrupted():
            self._dev("down")
            shutil.rmtree(self.directory, ignore_errors=True)

    def _dev(self, *words):
        command = [self._picket, "dev", *words, "--dir", str(self.directory / "cluster"), "--json"]
        with uninterrupted():  # a `dev up` that is killed may have started a server that `dev down` does not know
            return subprocess.run(command, capture_output=True, text=True, env=self.environment, start_new_session=True)

    def start(self, chunkservers):
        """Also to add chunkservers to those that run."""
        up = self._dev("up", "--chunkservers", str(chunkservers), *self._settings)
        if up.returncode != 0:
            raise RuntimeError(f"the cluster does not start: {up.stderr.strip()}")
        status = json.loads(up.stdout)
        self.master = status["master"]
        self.hdfs = status.get("hdfs")
        self.webhdfs = status.get("webhdfs")
        self.processes = status["processes"]
        self.pids = [process["pid"] for process in self.processes]

    def run(self, *words, environment=None):
        environment = (environment or self.environment) | {"PICKET_MASTER": self.master}
        return subprocess.run([self._picket, *words], check=True, capture_output=True, env=environment).stdout

    def admit(self, user):
        self.run("chown", user, "/")

    def mkdir(self, path):
        """With its parents. It belongs to the user of the load."""
        self.run("mkdir", "-p", path)
        self.run("chown", self.user, path)

    def ask(self, *words):
        """What a command says, of --json."""
        environment = self.environment | {"PICKET_MASTER": self.master}
        done = subprocess.run([self._picket, *words, "--json"], capture_output=True, text=True, env=environment)
        if done.returncode != 0:
            raise RuntimeError(f"picket {' '.join(words)}: {done.stderr.strip()}")
        return json.loads(done.stdout)

    def write_back(self):
        """What earlier work left in the page cache is on the disk: later syncs do not wait for it."""
        subprocess.run(["sync", "--file-system", self.directory], check=True)

    def fetch_pages(self, *paths):
        """Every replica of these files is in the page cache: each client picks its own."""
        for chunk in (chunk for path in paths for chunk in self.ask("chunk", "show", path)["chunks"]):
            replicas = self.directory.rglob(f"replicas/{chunk['id']}.data")
            subprocess.run(["cat", "/dev/null", *replicas], stdout=subprocess.DEVNULL, check=True)

    def forget_pages(self):
        """The replicas leave the page cache; nothing else of the machine does."""
        for path in self.directory.rglob("*.data"):
            try:
                file = os.open(path, os.O_RDONLY)
            except FileNotFoundError:  # of a chunk that was deleted meanwhile
                continue
            try:
                os.fdatasync(file)  # what is dirty stays
                os.posix_fadvise(file, 0, 0, os.POSIX_FADV_DONTNEED)
            finally:
                os.close(file)

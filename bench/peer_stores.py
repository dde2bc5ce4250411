"""MooseFS, GlusterFS and Ceph, as Debian packs them: each started in a directory of its own, and mounted.

They run inside of the namespaces that bench/peers makes: a private loopback, mounts nobody else sees, and processes
that end with it. So nothing of the machine is changed, and their usual places can be covered.
"""

import os
import pathlib
import shutil
import socket
import subprocess
import time
import uuid

ADDRESS = "10.99.0.1"  # of the private loopback: MooseFS and GlusterFS refuse 127.0.0.1
START_SECONDS = 90
COMMAND_SECONDS = 120


class Unavailable(Exception):
    """Why a store can't be measured here."""


class Store:
    """A store with three places for replicas. `path(n)` is a directory whose files have n of them."""

    name = ""
    packages = ()
    programs = ()
    # Whether what close has returned for is on the servers: else only synced writes mean anything.
    written_at_close = True

    def __init__(self, directory):
        self.directory = pathlib.Path(directory)
        self.mount_point = self.directory / "mnt"
        self.mount_point.mkdir(parents=True)
        self.spawned = []

    @classmethod
    def missing(cls):
        return [program for program in cls.programs if shutil.which(program) is None]

    @classmethod
    def how_to_install(cls):
        return f"apt-get install {' '.join(cls.packages)}"

    @classmethod
    def version(cls):
        shown = subprocess.run(["dpkg-query", "-W", "-f", "${Version}", cls.packages[0]], capture_output=True, text=True)
        return shown.stdout or "of unknown version"

    def make(self, name, text=None):
        """A directory below the store's, or a file with that text."""
        path = self.directory / name
        if text is None:
            path.mkdir(parents=True, exist_ok=True)
        else:
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
        return path

    def spawn(self, name, *command):
        """A server in the foreground; the namespace's end ends it."""
        with open(self.make("log") / name, "wb") as log:
            process = subprocess.Popen(list(map(str, command)), stdout=log, stderr=log, stdin=subprocess.DEVNULL)
        self.spawned.append(process)
        time.sleep(0.3)
        if process.poll() is not None:
            raise Unavailable(f"{command[0]} ended at once: {self.last_words(name)}")
        return process

    def stop(self):
        for process in self.spawned:
            process.kill()
            process.wait()

    def last_words(self, name):
        lines = (self.directory / "log" / name).read_text(errors="replace").strip().splitlines()
        return lines[-1] if lines else "it said nothing"

    @staticmethod
    def run(*command):
        try:
            done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=COMMAND_SECONDS)
        except subprocess.TimeoutExpired:
            raise Unavailable(f"{' '.join(map(str, command))}: no end within {COMMAND_SECONDS} s") from None
        if done.returncode != 0:
            said = (done.stderr or done.stdout).strip().splitlines()
            raise Unavailable(f"{' '.join(map(str, command))}: {said[-1] if said else f'exit code {done.returncode}'}")
        return done.stdout

    def eventually(self, what, condition):
        deadline = time.monotonic() + START_SECONDS
        while not condition():
            if time.monotonic() > deadline:
                raise Unavailable(f"not within {START_SECONDS} s: {what}")
            time.sleep(0.2)

    @staticmethod
    def listens(port):
        with socket.socket() as caller:
            return caller.connect_ex((ADDRESS, port)) == 0

    def is_mounted(self, point):
        return os.path.ismount(point)

    def remount(self):
        """Drops what the client remembers, not what the servers do."""
        self.unmount()
        self.mount()

    def path(self, replication):
        return self.mount_point / f"r{replication}"


class MooseFs(Store):
    name = "MooseFS"
    packages = ("moosefs-master", "moosefs-chunkserver", "moosefs-client")
    programs = ("mfsmaster", "mfschunkserver", "mfsmount", "mfssetgoal")
    master_host = listen_host = ADDRESS

    def start(self):
        common = "WORKING_USER = root\nWORKING_GROUP = root\nNICE_LEVEL = 0\n"
        data = self.make("master")
        (data / "metadata.mfs").write_bytes(b"MFSM NEW")
        self.make("master/exports", "* / rw,alldirs,admin,maproot=0:0\n")
        self.make("master/topology", "")
        config = self.make("master.cfg", common + f"DATA_PATH = {data}\nEXPORTS_FILENAME = {data}/exports\n"
                                                  f"TOPOLOGY_FILENAME = {data}/topology\n")
        self.spawn("master", "mfsmaster", "-f", "-c", config, "start")
        self.eventually("the master listens", lambda: self.listens(9421))
        for i in range(3):
            data = self.make(f"chunkserver{i}")
            self.make(f"chunkserver{i}/hdd", f"{self.make(f'disk{i}')}\n")
            config = self.make(f"chunkserver{i}.cfg", common + f"DATA_PATH = {data}\nHDD_CONF_FILENAME = {data}/hdd\n"
                               f"MASTER_HOST = {self.master_host}\nCSSERV_LISTEN_HOST = {self.listen_host}\n"
                               f"CSSERV_LISTEN_PORT = {9500 + i}\n")
            self.spawn(f"chunkserver{i}", "mfschunkserver", "-f", "-c", config, "start")
        self.mount()
        for replication in (1, 3):
            self.path(replication).mkdir()
            self.run("mfssetgoal", "-r", replication, self.path(replication))
        self.eventually("all chunkservers have a replica", self.replicates)

    def replicates(self):
        try:
            (self.path(3) / "probe").write_bytes(b"x" * 4096)
        except OSError:
            return False
        return all(any(self.directory.glob(f"disk{i}/*/chunk_*")) for i in range(3))

    def mount(self):
        self.client = self.spawn("mount", "mfsmount", "-f", self.mount_point, "-H", self.master_host)
        self.eventually("the mount is there", lambda: self.is_mounted(self.mount_point))

    def unmount(self):
        self.run("umount", self.mount_point)
        self.client.wait(COMMAND_SECONDS)


class GlusterFs(Store):
    name = "GlusterFS"
    packages = ("glusterfs-server",)
    programs = ("glusterd", "gluster", "glusterfs")

    def start(self):
        # Places that are built in.
        for place in ("/var/lib/glusterd", "/var/log/glusterfs", "/run"):
            os.makedirs(place, exist_ok=True)
            self.run("mount", "--bind", self.make("state" + place), place)
        self.spawn("glusterd", "glusterd", "--no-daemon")
        self.eventually("glusterd answers", self.answers)
        for replication in (1, 3):
            bricks = [f"{ADDRESS}:{self.make(f'brick{replication}-{i}')}" for i in range(replication)]
            kind = ["replica", "3"] if replication == 3 else []
            self.run("gluster", "--mode=script", "volume", "create", f"r{replication}", *kind, *bricks, "force")
            self.run("gluster", "--mode=script", "volume", "start", f"r{replication}")
            self.path(replication).mkdir()
        self.mount()

    def answers(self):
        return subprocess.run(["gluster", "--mode=script", "volume", "list"], capture_output=True).returncode == 0

    def mount(self):
        for replication in (1, 3):
            point = self.path(replication)
            self.run("glusterfs", f"--volfile-server={ADDRESS}", f"--volfile-id=r{replication}", point)
            self.eventually("the mount is there", lambda point=point: self.is_mounted(point))

    def unmount(self):
        for replication in (1, 3):
            self.run("umount", self.path(replication))


class Ceph(Store):
    name = "Ceph"
    packages = ("ceph-osd", "ceph-mon", "ceph-mgr", "ceph-mds", "ceph-fuse", "ceph-common")
    programs = ("ceph", "ceph-mon", "ceph-mgr", "ceph-osd", "ceph-mds", "ceph-fuse", "monmaptool")
    written_at_close = False

    def start(self):
        cluster = uuid.uuid4()
        self.make("run")
        self.config = self.make("ceph.conf", f"""[global]
fsid = {cluster}
mon host = [v2:{ADDRESS}:3300,v1:{ADDRESS}:6789]
public addr = {ADDRESS}
auth cluster required = none
auth service required = none
auth client required = none
run dir = {self.directory}/run
admin socket = {self.directory}/run/$name.asok
log file = {self.directory}/log/$name.log
mon data = {self.directory}/mon.$id
mgr data = {self.directory}/mgr.$id
osd data = {self.directory}/osd.$id
mds data = {self.directory}/mds.$id
osd crush chooseleaf type = 0
osd memory target = 1073741824
bluestore block size = 21474836480
mon allow pool size one = true
mon warn on pool no redundancy = false
""")
        self.make("log")
        monmap = self.directory / "monmap"
        self.run("monmaptool", "--create", "--fsid", cluster, "--addv", "a", f"[v2:{ADDRESS}:3300,v1:{ADDRESS}:6789]", monmap)
        self.run("ceph-mon", "-c", self.config, "--mkfs", "-i", "a", "--monmap", monmap)
        self.serve("mon", "a")
        self.ceph("-s")
        self.make("mgr.x")
        self.serve("mgr", "x")
        for i in range(3):
            osd = uuid.uuid4()
            self.ceph("osd", "new", osd)
            self.make(f"osd.{i}")
            self.run("ceph-osd", "-c", self.config, "-i", i, "--mkfs", "--osd-uuid", osd)
            self.serve("osd", i)
        for pool, replication in (("meta", 3), ("r3", 3), ("r1", 1)):
            self.ceph("osd", "pool", "create", pool, "8")
            self.ceph("osd", "pool", "set", pool, "size", replication, *(["--yes-i-really-mean-it"] if replication == 1 else []))
        self.ceph("fs", "new", "bench", "meta", "r3")
        self.ceph("fs", "add_data_pool", "bench", "r1")
        self.make("mds.a")
        self.serve("mds", "a")
        self.eventually("the file system is active", lambda: "up:active" in self.ceph("mds", "stat"))
        self.mount()
        for replication in (1, 3):
            self.path(replication).mkdir()
            os.setxattr(self.path(replication), "ceph.dir.layout.pool", f"r{replication}".encode())

    def serve(self, role, name):
        self.spawn(f"{role}.{name}", f"ceph-{role}", "-c", self.config, "-i", name, "-f")

    def ceph(self, *words):
        return self.run("ceph", "-c", self.config, "--connect-timeout", "30", *words)

    def mount(self):
        self.client = self.spawn("fuse", "ceph-fuse", "-c", self.config, "-f", self.mount_point)
        self.eventually("the mount is there", lambda: self.is_mounted(self.mount_point))

    def unmount(self):
        self.run("umount", self.mount_point)
        self.client.wait(COMMAND_SECONDS)


PEERS = (MooseFs, GlusterFs, Ceph)

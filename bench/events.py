"""What happens once, and is measured as it happens: a server's death, a master's start with many files."""

import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import time
import urllib.request

import report
from cluster import Cluster
from programs import BUILD, PICKET, load
from scratch import uninterrupted

GIB = 1 << 30
REPAIR_BYTES = 1 << 30
REPAIR_SECONDS_MAX = 300
START_SECONDS_MAX = 120
MILLION = 1_000_000
IDLE_SECONDS = 10
SMALL_CACHE_MIB = 32  # of a master: far less than the rows of a million files
VERSION_BUMP_RUNS = 7
# As short as the settings allow: what is measured is the copying, not the patience before it.
IMPATIENT = {"master_heartbeat": "200ms", "master_suspect_after": "1s", "master_dead_after": "2s", "master_repair_grace": "0s",
             "master_safemode_extension": "0s", "master_repair_bandwidth": "0B", "chunkserver_clone_bandwidth": "0B"}


def cpu_seconds(pid):
    """The CPU clock of another process, as clock_getcpuclockid(3) makes it."""
    return time.clock_gettime((~pid << 3) | 2)


def resident_bytes(pid, kind="VmRSS"):
    """RssAnon: without pages of files, which are the page cache's."""
    return int(re.search(rf"{kind}:\s+(\d+) kB", pathlib.Path(f"/proc/{pid}/status").read_text())[1]) << 10


def wait_until(condition, what, seconds):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"not within {seconds} s: {what}")
        time.sleep(0.02)


def idle(parent):
    """A cluster that nobody uses."""
    with Cluster(PICKET, parent, chunkservers=5) as cluster:
        before, begun = sum(map(cpu_seconds, cluster.pids)), time.monotonic()
        time.sleep(IDLE_SECONDS)
        return report.summarize_idle((sum(map(cpu_seconds, cluster.pids)) - before) / (time.monotonic() - begun) * 100)


def re_replication(parent):
    """Kills one of four chunkservers; the others bring its chunks back to three replicas."""
    with Cluster(PICKET, parent, chunkservers=4, **IMPATIENT) as cluster:
        load(cluster, "write", "--path", "/repaired", "--bytes", str(REPAIR_BYTES), "--no-sync")
        wait_until(lambda: cluster.ask("admin", "repair", "status")["state"] == "running", "repair runs", REPAIR_SECONDS_MAX)
        victim = next(process["pid"] for process in cluster.processes if process["role"] == "chunkserver")
        others = [pid for pid in cluster.pids if pid != victim]
        os.kill(victim, 9)

        def copied():
            return cluster.ask("admin", "repair", "status")["bytes_copied"]

        def healed():
            return copied() > 0 and cluster.ask("admin", "report")["chunks_under_goal"] == 0
        wait_until(lambda: cluster.ask("admin", "report")["chunks_under_goal"] > 0, "its replicas are missed", REPAIR_SECONDS_MAX)
        cpu, begun = sum(map(cpu_seconds, others)), time.monotonic()
        wait_until(healed, "every chunk is at its goal", REPAIR_SECONDS_MAX)
        seconds, cpu = time.monotonic() - begun, sum(map(cpu_seconds, others)) - cpu
        moved = copied()
    return report.summarize_event("re_replication", "copied, verified and on the disk of another server",
                                  {"mb_per_s": moved / seconds / 1e6, "cpu_s_per_gib": cpu / moved * GIB})


def lost_chunk(parent):
    """Reads a file of which all chunkservers have just been killed."""
    with Cluster(PICKET, parent, chunkservers=3) as cluster:
        load(cluster, "write", "--path", "/lost", "--bytes", "4096")
        chunk = cluster.ask("chunk", "show", "/lost")["chunks"][0]["id"]
        for process in cluster.processes:
            if process["role"] == "chunkserver":
                os.kill(process["pid"], 9)
        begun, said = time.monotonic(), ""
        try:
            cluster.run("cat", "/lost")
        except subprocess.CalledProcessError as refused:
            said = refused.stderr.decode()
        seconds = time.monotonic() - begun
    if chunk not in said:
        raise RuntimeError(f"a read of chunk {chunk}, which no server has, does not end with an error that names it: {said}")
    return report.summarize_event("lost_chunk", "a read of a chunk that no server has ends with an error that names it",
                                  {"error_after_s": seconds})


class FilledMaster:
    """A master alone, with so many files that have a chunk each."""

    def __init__(self, parent, files, *fill_options):
        self._program = str(BUILD / "master" / "picket-master")
        self._scratch = pathlib.Path(tempfile.mkdtemp(prefix="picket-bench-", dir=parent))
        self._process = None
        self.files = files
        self.directory = self._scratch / "master"
        try:
            for command in ([self._program, "init", "--dir", str(self.directory)],
                            [str(BUILD / "bench" / "picket-fill"), str(self.directory), str(files), *fill_options]):
                done = subprocess.run(command, capture_output=True, text=True)
                if done.returncode != 0:
                    raise RuntimeError(f"{command[0]}: {done.stderr.strip()}")
        except RuntimeError:
            shutil.rmtree(self._scratch, ignore_errors=True)
            raise

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.stop()
        shutil.rmtree(self._scratch, ignore_errors=True)

    def start(self, *settings):
        """Returns how long it took until clients could connect: it listens when all is loaded."""
        with socket.socket() as probe:
            probe.bind(("127.0.0.1", 0))
            port = probe.getsockname()[1]
        self.master = f"127.0.0.1:{port}"
        begun = time.monotonic()
        with open(self._scratch / "log", "ab") as log, uninterrupted():
            self._process = subprocess.Popen([self._program, "--dir", str(self.directory), "--listen", self.master, *settings],
                                             stdout=log, stderr=log)
        self.pids = [self._process.pid]

        def serves():
            if self._process.poll() is not None:
                raise RuntimeError("the master ended: " + (self._scratch / "log").read_text()[-500:])
            with socket.socket() as caller:
                return caller.connect_ex(("127.0.0.1", port)) == 0
        wait_until(serves, "the master serves", START_SECONDS_MAX)
        return time.monotonic() - begun

    def restart(self):
        self.stop()
        return self.start()

    def settle(self):
        """Until it has counted its chunks, checked and merged its tables: that would be charged to what is measured."""
        def quiet():
            before = cpu_seconds(self.pids[0])
            time.sleep(0.2)
            return cpu_seconds(self.pids[0]) - before < 0.01
        wait_until(quiet, "the master is quiet", START_SECONDS_MAX)

    def stop(self):
        if self._process is None:
            return
        self._process.terminate()
        self._process.wait()
        self._process = None


def master_start(parent):
    with FilledMaster(parent, MILLION) as master:
        master.start()  # once for the page cache and LevelDB's log
        start = master.restart()
        cpu = cpu_seconds(master.pids[0])
        memory = resident_bytes(master.pids[0]) / 1e6
        master.stop()
        master.start("--cache", f"{SMALL_CACHE_MIB}MiB")
        load(master, "list", "--path", "/filled")
        own = resident_bytes(master.pids[0], "RssAnon") / 1e6
    return report.summarize_event(
        "master_1m_files", f"1,000,000 files of a chunk each, until it serves; own: with a cache of {SMALL_CACHE_MIB} MiB, all listed",
        {"start_s": start, "cpu_s": cpu, "memory_mb": memory, "own_memory_mb": own})


def memory_of_what_is_open(parent):
    """On servers that have just started: later they use their memory again."""
    def grown(workload, count):
        with Cluster(PICKET, parent, chunkservers=3) as cluster:
            return load(cluster, workload, "--path", "/open", "--operations", str(count))["bytes"] / count / 1e3
    return report.summarize_event("memory", "by how much the servers grow, all together",
                                  {"idle_connection_kb": grown("hold-connections", 2000),
                                   "open_chunk_of_3_replicas_kb": grown("hold-chunks", 300)})


def version_bump(parent):
    """What a chunkserver takes to raise a replica's version durably, from the order's arrival to its answer: with the disk
    to itself, and while two others sync the same disk."""
    def mean(cluster, replication):
        cluster.write_back()
        before = _time_in(cluster, "ADVANCE_VERSION")
        load(cluster, "grant", "--path", "/bench/grants", "--operations", "200", "--replication", replication)
        seconds, count = (now - then for now, then in zip(_time_in(cluster, "ADVANCE_VERSION"), before))
        return seconds / count * 1e6
    with Cluster(PICKET, parent, chunkservers=3) as cluster:
        rounds = [(mean(cluster, 1), mean(cluster, 3)) for _ in range(VERSION_BUMP_RUNS)]
    alone, together = map(list, zip(*rounds))
    return report.summarize_event("version_bump", f"on the replica's disk before it is answered, without the call; {len(rounds)} runs",
                                  {"alone_us": alone, "three_on_a_disk_us": together})


def _time_in(cluster, method):
    """Seconds and calls of all chunkservers so far."""
    sums = {"sum": 0.0, "count": 0.0}
    for process in cluster.processes:
        if process["role"] != "chunkserver":
            continue
        with urllib.request.urlopen(f"http://{process['http']}/metrics", timeout=10) as page:
            for line in page.read().decode().splitlines():
                found = re.match(rf'picket_rpc_seconds_(sum|count){{method="{method}"}} (\S+)', line)
                if found:
                    sums[found[1]] += float(found[2])
    return sums["sum"], sums["count"]


# By the name of its row; each runs on servers of its own, in a directory below the one that it is given.
EVENTS = {"idle": idle, "re_replication": re_replication, "lost_chunk": lost_chunk, "master_1m_files": master_start,
          "memory": memory_of_what_is_open, "version_bump": version_bump}

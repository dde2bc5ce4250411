"""Runs the manual's recipes for an outside leader against real etcd, ZooKeeper and Kubernetes, and pauses it."""

import contextlib
import os
import pathlib
import shlex
import shutil
import signal
import socket
import subprocess
import tempfile

from harness import EXIT_OK, EXIT_USAGE, MASTER_PROGRAM, PICKET, ClusterTest, background, eventually, main
from kubernetes import api_server

EXIT_FENCED = 5
MANUAL = pathlib.Path(__file__).resolve().parents[3] / "docs/fencing-jobs.md"
ZOOKEEPER_JAR = "/usr/share/java/zookeeper.jar"
KAZOO = "/usr/lib/python3/dist-packages/kazoo"

# A leader's directory has these programs. They record their process ID and wait at a FIFO, if it exists.
PAUSE = 'pause() { if [ -p "$1" ]; then echo $$ >pid; read _ <"$1"; fi; }'
JOB = f"""#!/bin/sh
{PAUSE}
basename "$PWD" | picket put -f - /data/out/result || exit
pause in-job
basename "$PWD" | picket put -f - /data/out/result
echo $? >in-job.status
"""
WRAPPER = f"""#!/bin/sh
{PAUSE}
[ "$1" = lock ] || exec {shlex.quote(PICKET)} "$@"
pause before-lock
{shlex.quote(PICKET)} "$@"
echo $? >before-lock.status
"""


def recipe(language: str) -> str:
    section = MANUAL.read_text().split("## A leader from etcd, ZooKeeper or Kubernetes\n")[1].split("\n## ")[0]
    return section.split(f"```{language}\n")[1].split("```")[0]


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def number_in(path: pathlib.Path) -> int:
    return int(eventually(lambda: path.exists() and path.read_text(), f"{path} is written", 180))


def end_group(leader: "subprocess.Popen[bytes]") -> None:
    if leader.poll() is None:
        os.killpg(leader.pid, signal.SIGKILL)
    leader.wait()


class OutsideLeader(ClusterTest):
    each = True
    chunkservers = 1
    # Only the token can let a successor in.
    settings = {"master_default_replication": 1, "master_soft_limit": "20m", "master_lock_delay": "20m"}

    def setUp(self) -> None:
        self.local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        self.settings["master_audit_log"] = str(self.local / "audit.log")
        super().setUp()
        self.variables = {name: value for name, value in self.cluster.environment.items()
                          if not name.startswith("ETCD") and not name.lower().endswith("_proxy")}
        self.cluster.ok("mkdir", "-p", "/data/out")
        self.cluster.ok("guard", "set", "--lock", "/locks/etl", "/data/out")

    def serve(self, *command: str) -> None:
        with open(self.local / "grantor.log", "wb") as log:
            self.enterContext(background(subprocess.Popen(command, env=self.variables, stdout=log, stderr=log)))

    def await_success(self, *command: str) -> None:
        eventually(lambda: subprocess.run(command, env=self.variables, capture_output=True).returncode == 0,
                   "the grantor serves", 180)

    def start_leader(self, command: list[str], home: pathlib.Path, pause: str = "") -> "subprocess.Popen[bytes]":
        home.mkdir()
        for name, text in (("job", JOB), ("picket", WRAPPER)):
            (home / name).write_text(text)
            (home / name).chmod(0o755)
        if pause:
            os.mkfifo(home / pause)
        leader = subprocess.Popen(command, cwd=home, env=self.variables | {"PATH": f"{home}:{os.environ['PATH']}"},
                                  stdin=subprocess.DEVNULL, start_new_session=True)
        self.addCleanup(end_group, leader)
        return leader

    def check_paused_leaders(self, *command: str) -> None:
        for pause in ("in-job", "before-lock"):
            old_home, new_home = self.local / f"old-{pause}", self.local / f"new-{pause}"
            old = self.start_leader(list(command), old_home, pause)
            script = number_in(old_home / "pid")
            os.killpg(old.pid, signal.SIGSTOP)
            self.assertEqual(self.start_leader(list(command), new_home).wait(180), EXIT_OK)
            self.assertEqual(number_in(new_home / "before-lock.status"), EXIT_OK)
            # Only the script wakes up, so nothing but the master can stop it.
            os.kill(script, signal.SIGCONT)
            (old_home / pause).write_text("\n")
            self.assertEqual(number_in(old_home / f"{pause}.status"), EXIT_FENCED)
            self.assertEqual(self.cluster.ok("cat", "/data/out/result").out.strip(), new_home.name)
        self.lock(EXIT_FENCED)

    def lock(self, code: int, *options: str) -> str:
        return str(self.cluster.run("lock", *options, "/locks/etl", "--", "true", code=code).err)

    def test_etcd(self) -> None:
        if not (shutil.which("etcd") and shutil.which("etcdctl")):
            self.skipTest("etcd or etcdctl is not installed")
        client, peer = (f"http://127.0.0.1:{port}" for port in free_ports(2))
        self.serve("etcd", f"--data-dir={self.local}/etcd", "--name=grantor", f"--initial-cluster=grantor={peer}",
                   f"--listen-client-urls={client}", f"--advertise-client-urls={client}",
                   f"--listen-peer-urls={peer}", f"--initial-advertise-peer-urls={peer}")
        self.variables.update(ETCDCTL_ENDPOINTS=client, ETCDCTL_DIAL_TIMEOUT="60s", ETCDCTL_COMMAND_TIMEOUT="60s")
        self.await_success("etcdctl", "put", "ready", "yes")
        self.check_paused_leaders("sh", "-c", recipe("sh"))

    def test_zookeeper(self) -> None:
        if not (os.path.exists(ZOOKEEPER_JAR) and os.path.exists(KAZOO)):
            self.skipTest("ZooKeeper or kazoo is not installed")
        port, = free_ports(1)
        config = self.local / "zoo.cfg"
        config.write_text(f"tickTime=1000\ndataDir={self.local}/zookeeper\nclientPortAddress=127.0.0.1\n"
                          f"clientPort={port}\nadmin.enableServer=false\nminSessionTimeout=20000\n")
        self.serve("java", "-Xmx128m", "-XX:TieredStopAtLevel=1", "-Djdk.net.hosts.file=/etc/hosts", "-cp",
                   ZOOKEEPER_JAR, "org.apache.zookeeper.server.ZooKeeperServerMain", str(config))
        address = self.variables["ZOOKEEPER"] = f"127.0.0.1:{port}"
        self.await_success("/usr/bin/python3", "-c", f"import kazoo.client as k; k.KazooClient('{address}').start()")
        self.check_paused_leaders("/usr/bin/python3", "-c", recipe("python"))

    def test_kubernetes(self) -> None:
        if reason := api_server.skip_reason():
            self.skipTest(reason)
        api = api_server.ApiServer(self.local / "kubernetes")
        self.addCleanup(api.stop)
        api.start()
        kubectl = f"kubectl() {{ HOME={api.directory} {api_server.program('kubectl')} \"$@\"; }}\n"
        self.variables["KUBECONFIG"] = str(api.kubeconfig)
        # Each leader also makes the Lease anew, which must not lower the token.
        elect = """IDENTITY=${PWD##*/}
            kubectl delete lease etl --ignore-not-found
            kubectl create -f - <<<'{"apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
                "metadata": {"name": "etl"}, "spec": {"holderIdentity": "'$IDENTITY'"}}'
        """
        self.check_paused_leaders("bash", "-c", kubectl + elect + recipe("bash"))
        # This one was paused before it read the Lease, whose version is now higher than the mark.
        api.request("PATCH", "/apis/coordination.k8s.io/v1/namespaces/default/leases/etl",
                    {"spec": {"leaseDurationSeconds": 15}})
        late = self.start_leader(["bash", "-c", f"{kubectl}IDENTITY=late\n{recipe('bash')}"], self.local / "late")
        self.assertNotEqual(late.wait(180), EXIT_OK)
        self.assertEqual(self.cluster.ok("cat", "/data/out/result").out.strip(), "new-before-lock")

    def test_wrong_tokens_and_their_reset(self) -> None:
        for token in ("", "-1", "0x10", "1.5", str(1 << 64)):  # the recipe gives "" if its key has expired
            self.lock(EXIT_USAGE, "--token", token)
        self.lock(EXIT_USAGE, "--shared", "--token=1")
        self.lock(EXIT_OK, f"--token={(1 << 64) - 1}")
        self.assertIn("picket guard reset /locks/etl", self.lock(EXIT_FENCED, "--token=7"))
        self.cluster.ok("guard", "reset", "/locks/etl")
        self.lock(EXIT_OK, "--token=7")
        audit = self.local / "audit.log"
        eventually(lambda: f'"former_mark":{(1 << 64) - 1}' in audit.read_text(), "the reset is audited")
        eventually(lambda: '"outside_token":7' in audit.read_text(), "the token is audited")

    def test_a_restore_suspends_the_mark(self) -> None:
        self.lock(EXIT_OK, "--token=5")
        self.cluster.ok("admin", "backup", f"{self.local}/backup")
        directory, server = self.cluster.data_dir("master"), self.cluster.data_dir("chunkserver-1")
        self.cluster.kill("chunkserver-1")  # it must not notice the loss, or an adoption would be needed
        self.lock(EXIT_OK, "--token=9")
        self.cluster.kill("master")
        shutil.rmtree(directory)
        subprocess.run([MASTER_PROGRAM, "restore", "--from", f"{self.local}/backup", "--dir", directory,
                        "--secret", f"{server}/cluster-secret.toml"], check=True, stdout=subprocess.DEVNULL)
        self.cluster.up()
        self.assertIn("suspended", self.lock(EXIT_FENCED, "--token=7"))
        self.lock(EXIT_FENCED)
        self.assertRegex(self.cluster.ok("guard", "marks").out, r"/locks/etl +5 +yes")
        self.assertIn("suspended the marks of locks, 1 in all", self.cluster.run("cluster", "status").out)
        self.cluster.ok("guard", "reset", "--token=9", "/locks/etl")
        self.lock(EXIT_FENCED, "--token=7")
        self.lock(EXIT_OK, "--token=9")
        self.assertIn("since a restore", self.cluster.run("cluster", "status").out)
        self.cluster.ok("guard", "resume")
        self.assertNotIn("guard resume", self.cluster.run("cluster", "status").out)


if __name__ == "__main__":
    main()

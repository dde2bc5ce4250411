"""picket-master group create, join and dissolve, by hand as docs/operations/failover.md says."""

import contextlib
import os
import pathlib
import signal
import subprocess
import tempfile
import time
import unittest
from typing import Any

from group.group_case import ETCD, etcd_call, require_etcd
from harness import EXIT_OK, EXIT_USAGE, MASTER_PROGRAM, Cluster, background, eventually, freeze, main
from torture.links.loopback import free_port


def free_address() -> str:
    return f"127.0.0.1:{free_port()}"


class Tools(unittest.TestCase):
    """Begins with etcd, and with a stopped single master `a` that has the directory /single."""

    def setUp(self) -> None:
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))
        self.client = Cluster(str(self.scratch / "no-cluster"))
        self.address = {name: free_address() for name in "ab"}
        self.etcd, peer = free_address(), f"http://{free_address()}"
        self.etcd_process = self.spawn(
            "etcd", ETCD, f"--data-dir={self.scratch}/etcd", f"--listen-client-urls=http://{self.etcd}",
            f"--advertise-client-urls=http://{self.etcd}", f"--listen-peer-urls={peer}",
            f"--initial-advertise-peer-urls={peer}", f"--initial-cluster=default={peer}")
        self.ok("init", "--dir", "a")
        single = self.start("a", member=False)
        self.picket("a", "mkdir", "/single")
        self.assertIn("in use", self.refused(*self.create()))
        single.terminate()
        single.wait()
        eventually(self.etcd_responds, "etcd responds")

    def etcd_responds(self) -> bool:
        with contextlib.suppress(OSError):
            return bool(etcd_call(self.etcd, "kv/range", key="AA=="))
        return False

    def spawn(self, log: str, *command: str) -> "subprocess.Popen[bytes]":
        environment = {key: value for key, value in os.environ.items() if not key.startswith("ETCD_")}
        with open(self.scratch / f"{log}.log", "ab") as file:
            process = subprocess.Popen(command, cwd=self.scratch, env=environment, stdout=file, stderr=file)
        self.enterContext(background(process))
        return process

    def serve(self, name: str, member: bool = True) -> list[str]:
        return ["--dir", name, "--listen", self.address[name], "--disk-reserve", "0",
                *(["--etcd", self.etcd] if member else [])]

    def start(self, name: str, member: bool = True) -> "subprocess.Popen[bytes]":
        return self.spawn(name, MASTER_PROGRAM, *self.serve(name, member))

    def tool(self, *args: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([MASTER_PROGRAM, *args], cwd=self.scratch, capture_output=True, text=True, timeout=120)

    def ok(self, *args: str) -> None:
        done = self.tool(*args)
        self.assertEqual(done.returncode, EXIT_OK, done.stderr)

    def refused(self, *args: str) -> str:
        done = self.tool(*args)
        self.assertIn(done.returncode, (1, EXIT_USAGE), done)
        return done.stderr

    def interrupt(self, *args: str) -> None:
        """Kills the command at several moments. Whichever they are, the next attempt must succeed."""
        for seconds in (0.005, 0.01, 0.02, 0.04):
            process = self.spawn("interrupted", MASTER_PROGRAM, *args)
            time.sleep(seconds)
            process.kill()
            if process.wait() == EXIT_OK:
                return

    def picket(self, name: str, *args: str) -> Any:
        """Returns when the command has succeeded, which it does once that master serves."""
        def attempt() -> Any:
            result = self.client.run("--master", self.address[name], *args)
            return result if result.code == EXIT_OK else None
        return eventually(attempt, f"picket {' '.join(args)} at {name}")

    def create(self) -> list[str]:
        return ["group", "create", "--dir", "a", "--etcd", self.etcd]

    def join(self, directory: str = "b", secret: str = "a/cluster.secret") -> list[str]:
        return ["group", "join", "--dir", directory, "--secret", secret, "--master", self.address["a"]]

    def names(self, name: str) -> list[str]:
        return [entry["path"] for entry in self.picket(name, "ls", "/", "--json").json["entries"]]

    def test_single_to_group_and_back(self) -> None:
        self.interrupt(*self.create())
        self.ok(*self.create())
        self.assertIn("etcd", self.refused(*self.serve("a", member=False)))
        first = self.start("a")
        self.picket("a", "mkdir", "-p", "/before-join")
        self.interrupt(*self.join())
        self.ok(*self.join())
        self.picket("a", "mkdir", "-p", "/while-b-is-down")

        dissolve = ["group", "dissolve", "--dir", "b", "--etcd", self.etcd]
        self.assertIn(self.address["a"], self.refused(*dissolve))
        self.assertIn(self.address["a"], self.refused(*dissolve, "--accept-loss"))
        first.kill()
        first.wait()
        self.interrupt(*dissolve)
        self.ok(*dissolve)
        self.assertIn("etcd", self.refused(*self.serve("b")))
        self.start("b", member=False)
        self.assertEqual(self.names("b"), ["/before-join", "/single", "/while-b-is-down"])
        self.assertIn("dissolved", self.refused(*self.serve("a")))

    def test_wrong_input_changes_nothing(self) -> None:
        for args in (["group"], ["group", "merge"], ["group", "create", "--dir", "a"], ["group", "join", "--dir", "b"],
                     ["group", "create", "--dir", "a", "--etcd", "a:b:c"]):
            self.assertEqual(self.tool(*args).returncode, EXIT_USAGE, args)
        self.assertIn("absent", self.refused("group", "create", "--dir", "absent", "--etcd", self.etcd))
        freeze(self.etcd_process.pid)
        self.assertIn(self.etcd, self.refused(*self.create()))
        self.etcd_process.send_signal(signal.SIGCONT)

        single = self.start("a", member=False)
        self.assertEqual(self.names("a"), ["/single"])
        self.assertIn("group create", self.refused(*self.join()))
        single.terminate()
        single.wait()

        self.ok(*self.create())
        self.start("a")
        self.assertEqual(self.names("a"), ["/single"])
        self.ok("init", "--dir", "other")
        self.assertRegex(self.refused(*self.join(secret="other/cluster.secret")), "secret|cluster")
        self.assertIn("other", self.refused(*self.join(directory="other")))
        self.ok(*self.join())


if __name__ == "__main__":
    require_etcd()
    main()

"""What systemd relies on: valid units and the readiness protocol. tests/packages/run tests under systemd itself."""

import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import unittest

from harness import CHUNKSERVER_PROGRAM, GATEWAY_PROGRAM, MASTER_PROGRAM, PICKET, background, eventually, main

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])
BUILD = pathlib.Path(MASTER_PROGRAM).parent.parent
SERVERS = {"master": MASTER_PROGRAM, "chunkserver": CHUNKSERVER_PROGRAM, "gateway": GATEWAY_PROGRAM}
ANY_PORT = "127.0.0.1:0"
SECONDS = 120


def output(*command: object) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True).stdout


class Installed(unittest.TestCase):
    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd is not installed")
    def test_the_units_are_valid_for_the_prefix_of_the_installation(self) -> None:
        prefix = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        output("cmake", "--install", BUILD / "deploy", "--prefix", prefix)
        (prefix / "bin").mkdir()
        for program in (PICKET, *SERVERS.values()):
            (prefix / "bin" / os.path.basename(program)).symlink_to(program)
        units = sorted((prefix / "lib/systemd/system").iterdir())
        etcd = units.pop(units.index(prefix / "lib/systemd/system/picket-etcd.service"))
        self.assertEqual(len(units), len(SERVERS) + 1)  # and the mirror
        for unit in units:
            self.assertIn(f"\nExecStart={prefix}/bin/picket", unit.read_text())
        if shutil.which("etcd", path="/usr/local/bin:/usr/bin"):
            units.append(etcd)
        done = subprocess.run(["systemd-analyze", "verify", "--man=no", *units], capture_output=True, text=True)
        # An unknown key is only a warning. The machine's own units may have warnings too.
        self.assertEqual((done.returncode, re.findall(r".*picket.*", done.stderr)), (0, []), done.stderr)

    @unittest.skipUnless(shutil.which("systemd-analyze"), "systemd is not installed")
    def test_the_example_for_a_volume_is_valid(self) -> None:
        """mount/volume_databases_test.py runs its command."""
        unit = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()), "postgresql-on-volume.service")
        unit.write_text((SOURCE / "deploy/systemd" / unit.name).read_text().replace("/usr/bin/picket", PICKET))
        done = subprocess.run(["systemd-analyze", "verify", "--man=no", unit], capture_output=True, text=True)
        self.assertEqual((done.returncode, re.findall(r".*on-volume.*", done.stderr)), (0, []), done.stderr)

    def test_every_program_and_manual_page_has_the_projects_version(self) -> None:
        version, = re.findall(r"project\(picket VERSION (\S+)", (SOURCE / "CMakeLists.txt").read_text())
        for program in (PICKET, *SERVERS.values(), os.environ["PICKET_TORTURE_WORKER"],
                        SOURCE / "tests/fault/torture/picket-torture"):
            self.assertEqual(output(program, "--version"), f"{os.path.basename(program)} {version}\n")
        self.assertRegex(output(PICKET, "version", "--json"), rf'"library": ?"{version}"')
        for page in (SOURCE / "deploy/man").iterdir():
            self.assertIn(f'"Picket {version}"', page.read_text().partition("\n")[0], page)

    def test_standard_input_is_read_even_if_it_cannot_be_opened_by_name(self) -> None:
        """As under sudo, where the pipe belongs to another user. A socket has the same effect without root."""
        ours, theirs = socket.socketpair()
        with ours:
            ours.sendall(b'dir = "/x"\n')
        with theirs:
            subprocess.run([CHUNKSERVER_PROGRAM, "--config=/dev/stdin", "--check-config"], stdin=theirs, check=True)


class Readiness(unittest.TestCase):
    def setUp(self) -> None:
        self.scratch = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-")))
        self.log = self.scratch / "log"
        self.listen(str(self.scratch / "notify"))
        output(MASTER_PROGRAM, "init", "--dir", self.scratch / "master")
        output(CHUNKSERVER_PROGRAM, "init", "--dir", self.scratch / "chunkserver",
               "--secret", self.scratch / "master/cluster.secret")
        # Nothing listens there: no server may need the master in order to be ready.
        self.master = f"127.0.0.1:{self.reserve_port()}"

    def reserve_port(self) -> int:
        """The kernel gives it to nobody else, but a server of this test can listen on it."""
        holder = self.enterContext(socket.socket())
        holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        holder.bind(("127.0.0.1", 0))
        return holder.getsockname()[1]

    def listen(self, name: str) -> None:
        self.name = name
        self.manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        self.manager.bind(re.sub("^@", "\0", name))
        self.manager.settimeout(SECONDS)

    def start(self, role: str, **changes: str) -> "subprocess.Popen[bytes]":
        settings = {"listen": ANY_PORT, "http": ANY_PORT}
        settings |= {"data": ANY_PORT} if role == "gateway" else {"dir": str(self.scratch / role)}
        settings |= {} if role == "master" else {"master": self.master}
        flags = [f"--{key.replace('_', '-')}={value}" for key, value in (settings | changes).items()]
        with self.log.open("w") as log:
            return self.enterContext(background(subprocess.Popen(
                [SERVERS[role], *flags], env={**os.environ, "NOTIFY_SOCKET": self.name}, stderr=log)))

    def refused(self, code: int, role: str, **changes: str) -> None:
        self.assertEqual(self.start(role, **changes).wait(SECONDS), code, self.log.read_text())
        self.manager.setblocking(False)
        self.assertRaises(BlockingIOError, self.manager.recv, 100)
        self.manager.settimeout(SECONDS)

    def test_a_ready_server_listens_and_holds_its_directory(self) -> None:
        for role in SERVERS:
            with self.subTest(role):
                ports = {key: self.reserve_port() for key in ["listen", "http"] + ["data"] * (role == "gateway")}
                server = self.start(role, **{key: f"127.0.0.1:{port}" for key, port in ports.items()})
                self.assertEqual(self.manager.recv(100), b"READY=1")
                for port in ports.values():
                    socket.create_connection(("127.0.0.1", port)).close()
                if role != "gateway":
                    self.refused(1, role)
                server.terminate()
                self.assertEqual(self.manager.recv(100), b"STOPPING=1")
                self.assertEqual(server.wait(SECONDS), 0)

    def test_a_server_that_cannot_start_is_never_ready(self) -> None:
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        for role in SERVERS:
            with self.subTest(role):
                self.refused(1, role, listen=f"127.0.0.1:{taken.getsockname()[1]}")
                if role != "gateway":
                    self.refused(1, role, dir=str(self.scratch / "unmounted"))

    def test_a_wrong_configuration_has_the_code_that_ends_restarts(self) -> None:
        for role in SERVERS:
            with self.subTest(role):
                unit, = (SOURCE / "deploy/systemd").glob(f"picket-{role}*")
                code, = re.findall(r"^RestartPreventExitStatus=(\d+)$", unit.read_text(), re.M)
                # That setting applies only to the main process.
                self.assertNotIn("ExecStartPre", unit.read_text())
                self.refused(int(code), role, listen="127.0.0.1:port")
                self.refused(int(code), role, config=str(self.scratch / "absent.toml"))

    def test_an_abstract_socket_works_and_children_do_not_inherit_it(self) -> None:
        self.listen(f"@{self.scratch}")
        self.start("chunkserver", rack_script='test -z "$NOTIFY_SOCKET" && echo r1')
        self.assertEqual(self.manager.recv(100), b"READY=1")

    def test_an_unusable_socket_is_only_a_warning(self) -> None:
        for self.name in (f"{self.scratch}/absent", f"{self.scratch}/{'x' * 200}", "relative"):
            server = self.start("master")
            eventually(lambda: "cannot send READY=1 to NOTIFY_SOCKET" in self.log.read_text(), "a warning", SECONDS)
            server.terminate()
            self.assertEqual(server.wait(SECONDS), 0)


if __name__ == "__main__":
    main()

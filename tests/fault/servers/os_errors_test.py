"""What the operating system does to sockets, names, users, clocks and logs is taken for what its manual says."""

import contextlib
import errno
import json
import os
import pathlib
import re
import signal
import socket
import time

from frames import PREFACE, Peer, frame, request
from harness import MASTER_PROGRAM, PICKET, eventually, freeze, main
from lone_server import LoneServerTest


def connect(address: str) -> socket.socket:
    host, port = address.rsplit(":", 1)
    return socket.create_connection((host, int(port)), timeout=60)


def listens(address: str) -> bool:
    try:
        connect(address).close()
    except ConnectionError:
        return False
    return True


def http(address: str, text: str) -> bytes:
    """Everything that the server sends up to the end of the connection."""
    with connect(address) as connection:
        try:
            connection.sendall(text.encode())
            return connection.makefile("rb").read()
        except ConnectionError:
            return b""


def healthy(address: str) -> bool:
    return b" 200 " in http(address, "GET /healthz HTTP/1.0\r\n\r\n")


def answers(peer: Peer) -> bool:
    return peer.send(frame(request(100, b""))) and peer.answer() is not None


class Connections(LoneServerTest):
    def test_idle_connections_leave_descriptors_for_the_disks(self) -> None:
        master = self.master().address
        server = self.chunkserver(master, "--http=127.0.0.1:0", descriptors=100)
        eventually(lambda: healthy(server.http), "the chunkserver is registered")
        for kind, says in (("silent", b""), ("preface", PREFACE), ("used", PREFACE + frame(request(100, b""))),
                           ("expired", PREFACE + frame(request(100, b"", timeout_ms=0)))):
            held = [connect(server.address) for _ in range(110)] + [connect(server.http) for _ in range(50)]
            for connection in held:
                self.addCleanup(connection.close)
            for connection in held[:110]:
                connection.sendall(says)
            with Peer(server.address) as behind_them:
                self.assertTrue(answers(behind_them), kind)
            self.assertLess(len(os.listdir(f"/proc/{server.process.pid}/fd")), 70, kind)
            self.picket(master, "put", "-", f"/{kind}", input=kind)
            self.assertEqual(self.picket(master, "cat", f"/{kind}").stdout, kind)
            eventually(lambda: healthy(server.http), "HTTP is answered")
            for connection in held:
                connection.close()
        log = server.log.read_text()
        self.assertIn("the limit of 100 open files", log)
        self.assertNotIn("Too many open files", log)

    def test_connections_that_never_speak_are_dropped(self) -> None:
        server = self.master("--http=127.0.0.1:0")
        with Peer(server.address) as used:
            self.assertTrue(answers(used))
            with connect(server.address) as rpc, Peer(server.address) as preface_only, connect(server.http) as web:
                self.assertEqual((rpc.recv(1), preface_only.answer(), web.recv(1)), (b"", None, b""))
            self.assertTrue(answers(used))

    def test_accept_errors_neither_spin_nor_end_the_listener(self) -> None:
        server = self.master(env=self.shimmed)
        address, control, count = server.address, self.dir / "accept_errno", self.dir / "failed_accepts"
        for error in (errno.ECONNABORTED, errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.EPERM):
            with self.subTest(errno.errorcode[error]):
                count.write_text("")
                control.write_text(str(error))
                begun = time.monotonic()
                with Peer(address) as peer:
                    eventually(lambda: count.stat().st_size >= 3, "accept fails")
                    control.unlink()
                    self.assertTrue(answers(peer))
                # One attempt for each pause of 100 ms, after a first burst.
                self.assertLess(count.stat().st_size, 20 + 10 * (time.monotonic() - begun))
        self.assertEqual(server.log.read_text().count("cannot accept on"), 1)

    def test_head_is_get_without_the_body(self) -> None:
        address = self.master("--http=127.0.0.1:0").http
        eventually(lambda: healthy(address), "the master is healthy")
        for path, status in (("/healthz", 200), ("/metrics", 200), ("/other", 404)):
            answer = http(address, f"HEAD {path} HTTP/1.1\r\n\r\nGET /healthz HTTP/1.1\r\nConnection: close\r\n\r\n")
            head, following = answer.decode().split("\r\n\r\n", 1)
            self.assertRegex(head, rf"(?s)^HTTP/1.1 {status} .*Content-Length: [1-9]")
            self.assertTrue(following.startswith("HTTP/1.1 200 "), following)
        self.assertIn(b"Allow: GET, HEAD", http(address, "DELETE / HTTP/1.1\r\n\r\n"))


class Names(LoneServerTest):
    def test_a_name_is_listened_on_at_all_its_addresses(self) -> None:
        server = self.master("--http=two.test:0", listen="two.test:0", env=self.shimmed)
        for host in ("127.0.0.2", "127.0.0.3", "127.0.0.2"):
            with Peer(server.address.replace("two.test", host)) as peer:
                self.assertTrue(answers(peer))
            eventually(lambda: healthy(server.http.replace("two.test", host)), f"HTTP at {host}")

    def test_connecting_tries_every_address(self) -> None:
        address = self.master(listen="127.0.0.3:0").address
        self.picket(address.replace("127.0.0.3", "two.test"), "ls", "/", env=self.shimmed)

    def test_a_lookup_that_hangs_does_not_delay_the_exit(self) -> None:
        server = self.chunkserver("slow.test:1", env=self.shimmed)
        eventually((self.dir / "slow_lookups").exists, "the look-up has begun")
        server.process.terminate()
        self.assertEqual(server.process.wait(timeout=60), 0)

    def test_a_lookup_that_hangs_is_named_as_the_cause(self) -> None:
        failed = self.picket("slow.test:1", "ls", "/", env=self.shimmed, code=6)
        self.assertIn("check the name service", failed.stderr)

    def test_large_user_and_group_entries_keep_their_names(self) -> None:
        master = self.master(env=self.shimmed).address
        self.picket(master, "mkdir", "/d", env=self.shimmed)
        shown = self.picket(master, "stat", "%u:%g", "/d", env=self.shimmed)
        self.assertEqual(shown.stdout, "large-user:large-group\n")


class Suspend(LoneServerTest):
    def test_timers_count_on_the_boot_clock(self) -> None:
        server = self.master()
        server.logged(" serves ")

        def timers() -> str:
            text = ""
            for name in pathlib.Path(f"/proc/{server.process.pid}/fd").iterdir():
                with contextlib.suppress(FileNotFoundError):  # closed meanwhile
                    if "timerfd" in os.readlink(name):
                        text += (name.parent.parent / "fdinfo" / name.name).read_text()
            return text
        # A timer that has expired shows no time until the server has set it again.
        eventually(lambda: re.search(rf"clockid: {time.CLOCK_BOOTTIME}\n.*\n.*\nit_value: \((?!0, 0\))", timers()),
                   "a timer is set on the boot clock")

    def test_a_lock_is_lost_after_a_suspend(self) -> None:
        master = self.master()
        self.picket(master.address, "chmod", "777", "/")  # the shim renames the user
        running = self.dir / "running"
        lock = self.spawn("lock", PICKET, "--master", master.address, "lock", "--ttl=10m", "/lock", "--",
                          "sh", "-c", 'touch "$0"; exec sleep 100', running, env=self.shimmed)
        eventually(lambda: running.exists() or lock.process.poll() is not None, "the command runs")
        self.assertIsNone(lock.process.poll(), lock.log.read_text())
        freeze(master.process.pid)  # so that no renewal can tell
        (self.dir / "suspended_s").write_text("3600")
        self.assertEqual(lock.process.wait(timeout=60), 5, lock.log.read_text())


class Logs(LoneServerTest):
    def test_a_log_that_cannot_be_written_stops_nothing(self) -> None:
        reader, broken_pipe = os.pipe()
        os.close(reader)
        self.addCleanup(os.close, broken_pipe)
        with open("/dev/full", "wb") as full:
            for options in ({"stderr": full}, {"stderr": broken_pipe}, {"preexec_fn": lambda: os.close(2)}):
                with socket.create_server(("127.0.0.1", 0)) as free:
                    address = f"127.0.0.1:{free.getsockname()[1]}"
                server = self.master(listen=address, **options)
                eventually(lambda: listens(address), "the master listens")
                self.picket(address, "ls", "/")
                if "preexec_fn" in options:
                    self.assertEqual(os.readlink(f"/proc/{server.process.pid}/fd/2"), "/dev/null")
                server.process.send_signal(signal.SIGTERM)
                self.assertEqual(server.process.wait(timeout=60), 0)

    def test_controls_never_reach_the_log(self) -> None:
        name = "a\x1b\x9b\u202e\nb"
        for log_format in ("text", "json"):
            server = self.spawn(log_format, MASTER_PROGRAM, "--dir", self.dir / name, "--listen=127.0.0.1:0",
                                "--log-format", log_format)
            self.assertEqual(server.process.wait(timeout=60), 1)
            log = server.log.read_text()
            self.assertIsNone(re.search("[\x1b\x9b\u202e]|\nb", log), log)
            if log_format == "json":
                self.assertTrue(any(name in json.loads(line)["message"] for line in log.splitlines()))
            else:
                self.assertIn(r"a\x1b\xc2\x9b\xe2\x80\xae\nb", log)


class RackScript(LoneServerTest):
    def test_later_lines_may_be_long(self) -> None:
        master = self.master()
        self.chunkserver(master.address, "--rack-script", "echo cellar; seq 100000")
        master.logged("cellar")

    def test_failures_are_named(self) -> None:
        for script, cause in (("echo r; exit 3", "exit code 3"), (r"printf '\377'", "not UTF-8"),
                              ("echo r; kill -PIPE $$", "signal 13"), ("echo r; exec sleep 100 >&-", "did not end")):
            server = self.chunkserver("127.0.0.1:1", "--rack-script", script,
                                      preexec_fn=lambda: signal.signal(signal.SIGCHLD, signal.SIG_IGN))
            self.assertEqual(server.process.wait(timeout=60), 1, script)
            self.assertIn(cause, server.log.read_text())


if __name__ == "__main__":
    main()

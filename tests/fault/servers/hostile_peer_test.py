"""Whoever connects may send anything: it is answered or dropped, takes bounded memory, and ends nobody."""

import contextlib
import itertools
import os
import pathlib
import random
import re
import socket

from frames import MAGIC, PREFACE, Peer, crc32c, field, frame, nested, request
from harness import KIB, MIB, ClusterTest, eventually, main

RSS_GROWTH_MAX = 192 * MIB  # of a process, however much is sent


def methods():
    """Every one there is, its neighbours, and one that will never be."""
    text = (pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "proto" / "rpc.proto").read_text()
    known = {int(number) for number in re.findall(r"^  [A-Z_]+ = (\d+);", text, re.MULTILINE)}
    return sorted(known | {number + 1 for number in known} | {2**31 - 1})


class HostilePeer(ClusterTest):
    settings = {"master_heartbeat": "200ms"}
    NAMES = ("master", "chunkserver-1")

    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        processes = cls.cluster.processes()
        cls.addresses = {name: processes[name]["address"] for name in cls.NAMES}
        cls.pids = {name: p["pid"] for name, p in processes.items()}

    def setUp(self):
        self.rng = random.Random(self.id())
        self.before = {name: self.rss(name) for name in self.NAMES}

    def tearDown(self):
        for name, pid in self.pids.items():
            self.assertEqual(self.cluster.pid(name), pid, f"{name} did not live through it: {self.cluster.log(name)[-2000:]}")
        for name in self.NAMES:
            # Everybody else is served, and what was sent is gone from memory.
            with Peer(self.addresses[name]) as peer:
                peer.send(frame(request(100, b"")))
                self.assertIsNotNone(peer.answer())
            eventually(lambda: self.rss(name) < self.before[name] + RSS_GROWTH_MAX, f"{name} gives memory back")
        local = self.make_file("local", MIB)
        self.cluster.ok("put", "-f", local, "/after")
        self.same_content(local, "/after")

    def rss(self, name):
        with open(f"/proc/{self.pids[name]}/status") as file:
            return int(re.search(r"VmRSS:\s+(\d+) kB", file.read()).group(1)) * KIB

    def peers(self):
        for name in self.NAMES:
            yield name, self.addresses[name]

    def closes(self, address, data, preface=PREFACE):
        with Peer(address, preface) as peer:
            peer.send(data)
            with contextlib.suppress(OSError):
                peer.socket.shutdown(socket.SHUT_WR)
            self.assertIsNone(peer.answer(), data[:64])

    def test_frames_that_are_none(self):
        good = request(100, b"")
        wrong = {
            "magic": frame(good, magic=MAGIC ^ 1),
            "checksum": frame(good, crc=crc32c(good) ^ 1),
            "no header": frame(b""),
            "header of 4 GiB": frame(good, header_size=2**32 - 1),
            "header just too long": frame(good, header_size=(4 << 20) + 1),
            "payload of 4 GiB": frame(good, payload_size=2**32 - 1),
            "payload just too long": frame(good, payload_size=(4 << 20) + 1),
            "a payload that only a put may have": frame(good, b"x" * ((1 << 20) + 1)),
            "no message": frame(b"\xff" * 40),
            "a response nobody waits for": frame(good + field(2, 1)),
            "cut in the head": frame(good)[:9],
            "cut in the header": frame(good)[:-1],
            "cut in the payload": frame(good, b"x" * 100)[:-1],
            "noise": self.rng.randbytes(4096),
        }
        for name, address in self.peers():
            for what, data in wrong.items():
                with self.subTest(peer=name, what=what):
                    self.closes(address, data)
            for preface in (b"GET / HT", b"PICKET\xff\xff", b"\0" * 8, b"PICK"):
                with self.subTest(peer=name, preface=preface):
                    self.closes(address, frame(good), preface)

    def bodies(self):
        rng = self.rng
        yield b""
        yield b"\xff" * 64
        yield rng.randbytes(200)
        yield nested(90)
        yield nested(5000)
        yield field(1, b"\xff\xfe/not utf-8") + field(2, b"/" * 20000)
        for _ in range(6):  # fields that some message has, with values that none would have
            yield b"".join(field(rng.randrange(1, 20), rng.choice(
                [0, 1, 2**31, 2**32, 2**63, 2**64 - 1, ("fixed64", 2**64 - 1), ("fixed64", rng.randrange(2**33)), b"",
                 b"/a", b"x" * 70000, rng.randbytes(24), nested(3), field(1, ("fixed64", 2**63))]))
                for _ in range(rng.randrange(1, 12)))
        yield field(1, b"a") * 50000

    def test_every_method_with_bodies_that_nobody_means(self):
        for name, address in self.peers():
            for method in methods():
                peer = None
                for body in self.bodies():
                    payload = self.rng.choice([b"", b"", b"p", b"p" * 65536])
                    peer = peer or Peer(address)
                    peer.send(frame(request(method, body), payload))
                    try:
                        if peer.answer() is None:
                            peer = None
                    except TimeoutError:
                        self.fail(f"{name} leaves method {method} without an answer: {body[:80]!r}")
                if peer:
                    peer.socket.close()

    def test_requests_without_end_whose_answers_nobody_reads(self):
        for name, address in self.peers():
            with Peer(address) as peer:
                peer.socket.settimeout(2)
                sent = 0
                try:
                    data = b"".join(frame(request(100, b"x" * 60000, id=i)) for i in range(4))
                    while sent < 400 * MIB and peer.send(data):
                        sent += len(data)
                        self.assertLess(self.rss(name), self.before[name] + RSS_GROWTH_MAX, name)
                except TimeoutError:
                    pass  # it has stopped reading: that is the bound

    def test_many_connections_that_say_nothing(self):
        for name, address in self.peers():
            with contextlib.ExitStack() as stack:
                for i in range(300):
                    peer = stack.enter_context(Peer(address, PREFACE[:i % 9]))
                    peer.send(frame(request(100, b"x" * 5000))[:i] if i % 9 == 8 else b"")
                with Peer(address) as other:
                    other.send(frame(request(100, b"")))
                    self.assertIsNotNone(other.answer())

    def test_large_headers_at_once(self):
        for name, address in self.peers():
            with contextlib.ExitStack() as stack:
                for _ in range(24):  # each promises 4 MiB and sends next to nothing
                    stack.enter_context(Peer(address)).send(frame(b"h" * 1000, header_size=4 << 20, crc=1))
                self.assertLess(self.rss(name), self.before[name] + RSS_GROWTH_MAX, name)

    def test_a_byte_at_a_time(self):
        for _, address in self.peers():
            with Peer(address, b"") as peer:
                peer.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                for byte in itertools.chain(PREFACE, frame(request(100, b""), b"payload")):
                    peer.send(bytes([byte]))
                self.assertIsNotNone(peer.answer())


if __name__ == "__main__":
    main()

"""Whoever is slower than the others makes them wait, not remember: what a process holds for it is bounded.

Bytes are counted, not time: how much is taken from a client while the next one in line does not move, and by how much
a server grows meanwhile. How many requests a server takes on is in tests/unit/rpc/bounds_test.cc.
"""

import os
import re
import select
import signal
import subprocess

from frames import Peer, field, frame, request
from harness import KIB, MIB, ClusterTest, background, eventually, freeze, main

MKDIR, READ, HELLO = 1, 82, 100
TURNS = 500
# A connection's requests and answers (common/rpc/server.h), and what an allocator keeps.
GROWTH_MAX = 192 * MIB
FLOOD = 1000 * MIB  # what would be held without a bound
# A writer's queue of eight packets, what is in its hands, and the pipe.
TAKEN_MAX = 16 * MIB
STALLED_SECONDS = 2  # without a byte taken; the packets are given up after 15


class Backpressure(ClusterTest):
    def setUp(self):
        self.processes = self.cluster.processes()

    def rss(self, name):
        with open(f"/proc/{self.processes[name]['pid']}/status") as file:
            return int(re.search(r"VmRSS:\s+(\d+) kB", file.read()).group(1)) * KIB

    def pause(self, name):
        pid = self.processes[name]["pid"]
        freeze(pid)
        self.addCleanup(os.kill, pid, signal.SIGCONT)

    def flood(self, name, data, answer_bytes):
        """Sends the same requests until nobody takes them any more, and reads no answer."""
        before = self.rss(name)
        with Peer(self.processes[name]["address"]) as peer:
            peer.socket.settimeout(STALLED_SECONDS)
            asked = 0
            try:
                while asked < FLOOD and peer.send(data):
                    asked += answer_bytes
            except TimeoutError:
                pass  # it has stopped reading
            with Peer(self.processes[name]["address"]) as other:
                # Each answer is a turn of the server's loop, in which it could have taken on more.
                for _ in range(TURNS):
                    other.send(frame(request(HELLO, b"")))
                    self.assertIsNotNone(other.answer())
                    self.assertLess(self.rss(name), before + GROWTH_MAX, f"{name}, after requests for {asked >> 20} MiB")

    def feed(self, process):
        """Gives a command all that it takes; returns how much that was when it stopped taking."""
        fd = process.stdin.fileno()
        os.set_blocking(fd, False)
        taken = 0
        while taken < FLOOD and select.select([], [fd], [], STALLED_SECONDS)[1]:
            taken += os.write(fd, b"x" * 64 * KIB)
        return taken

    def test_a_reader_that_asks_and_does_not_read(self):
        writer = self.enterContext(background(self.cluster.start("appendToFile", "/open", stdin=subprocess.PIPE)))
        writer.stdin.write(bytes(2 * MIB))
        writer.stdin.flush()
        eventually(lambda: len(self.cluster.run("cat", "/open").raw) >= MIB, "/open has bytes")
        chunk = self.cluster.chunks("/open")[0]
        body = field(1, ("fixed64", int(chunk["id"], 16))) + field(2, ("fixed64", chunk["version"])) + field(4, MIB)
        # The bytes of an open chunk are copied into memory for each answer.
        name = self.cluster.server_name(chunk["replicas"][0]["server"])
        self.flood(name, b"".join(frame(request(READ, body, id=i, timeout_ms=60000)) for i in range(100)), 100 * MIB)
        writer.stdin.close()
        self.assertEqual(writer.wait(60), 0)

    def test_a_writer_whose_replica_does_not_move(self):
        writer = self.enterContext(background(self.cluster.start("put", "-", "/slow", stdin=subprocess.PIPE)))
        writer.stdin.write(bytes(4 * MIB))
        writer.stdin.flush()
        chunk = eventually(lambda: self.cluster.run("chunk", "show", "/slow", "--json").code == 0 and
                           [c for c in self.cluster.chunks("/slow") if c["primary"]], "/slow has a primary")[0]
        last = next(r["server"] for r in reversed(chunk["replicas"]) if r["server"] != chunk["primary"])
        before = {name: self.rss(name) for name in self.processes}
        self.pause(self.cluster.server_name(last))
        self.assertLess(self.feed(writer), TAKEN_MAX)
        for name, rss in before.items():
            self.assertLess(self.rss(name), rss + GROWTH_MAX, name)

    def test_a_writer_whose_reader_does_not_read(self):
        local = self.make_file("local", 128 * MIB)
        self.cluster.ok("put", local, "/large")
        before = {name: self.rss(name) for name in self.processes}
        reader = self.enterContext(background(self.cluster.start("cat", "/large")))
        self.assertTrue(reader.stdout.read(MIB))
        held = []
        for _ in range(3):  # whatever it reads ahead, it stops
            select.select([], [], [], 0.3)
            with open(f"/proc/{reader.pid}/status") as file:
                held.append(int(re.search(r"VmRSS:\s+(\d+) kB", file.read()).group(1)) * KIB)
        self.assertLess(max(held), 96 * MIB, "the client holds what nobody reads")
        for name, rss in before.items():
            self.assertLess(self.rss(name), rss + GROWTH_MAX, name)

    def test_a_master_that_is_asked_more_than_it_can_commit(self):
        def mkdir(i):
            mutation = field(1, ("fixed64", 77)) + field(2, i + 1) + field(3, i + 1)
            return frame(request(MKDIR, field(1, mutation) + field(2, b"/flood/%d" % i) + field(3, 1) + field(6, b"g" * 4000),
                                 id=i, timeout_ms=60000))
        self.flood("master", b"".join(map(mkdir, range(500))), 2 * MIB)


if __name__ == "__main__":
    main()

"""A TCP proxy before servers: a process of its own that keeps the network's rules. Orders come as JSON lines on
standard input; when that ends, so does the proxy.

    {"listen": {"name": "cs1", "host": "127.0.0.1", "outer": 4001, "inner": 4002}}    answered by `listening`
    {"pids": {"cs1": 123}}                                 who connects is told from its process
    {"rules": [["Cut", "cs1", "master"], ["Rate", "cs2", 1000000]]}
"""

import asyncio
import contextlib
import json
import os
import random
import socket
import struct
import sys

CHUNK = 64 << 10
QUEUED_CHUNKS = 64
LOST_PACKET_S = 0.2  # a lost packet is sent again after so long
TICK_S = 0.05


class Rules:
    def __init__(self):
        self._cuts = set()
        self._losses = {}
        self._rates = {}
        self._send_rates = {}
        self._delays = {}

    def load(self, rules):
        self.__init__()
        for kind, *rest in rules:
            if kind == "Cut":
                self._cuts.add(tuple(rest))
            elif kind == "Loss":
                self._losses[rest[0], rest[1]] = rest[2]
            elif kind == "Rate":
                self._rates[rest[0]] = rest[1]
            elif kind == "SendRate":
                self._send_rates[rest[0]] = rest[1]
            else:
                self._delays[rest[0]] = rest[1]

    def is_cut(self, source, target):
        return (source, target) in self._cuts

    def delay(self, source, target):
        lost = random.random() < self._losses.get((source, target), 0)
        return self._delays.get(target, 0) / 1000 + (LOST_PACKET_S if lost else 0)

    def transfer_time(self, target, size, source=""):
        return max(size * 8 / rate if rate else 0 for rate in (self._rates.get(target), self._send_rates.get(source)))


class Proxy:
    def __init__(self):
        self.rules = Rules()
        self.pids = {}
        self._owners = {}  # node by socket inode; one look at the processes serves all connections that wait
        self._tasks = set()  # the loop itself refers to tasks weakly

    async def listen(self, name, host, outer, inner):
        """The asyncio server."""
        async def accepted(reader, writer):
            task = asyncio.current_task()
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)
            with contextlib.suppress(asyncio.CancelledError):  # the proxy ends
                await self._connection(name, (host, inner), reader, writer)
        return await asyncio.start_server(accepted, host, outer)

    def _who(self, port, to_port):
        """The node whose process has that connection; "" for the tool itself."""
        inode = socket_inode(port, to_port)
        if inode and inode != "0" and inode not in self._owners:  # 0: its process has closed it
            self._owners = {owned: name for name, pid in self.pids.items() for owned in process_sockets(pid)}
        return self._owners.get(inode, "")

    async def _connection(self, name, server, reader, writer):
        peer = self._who(writer.get_extra_info("peername")[1], writer.get_extra_info("sockname")[1])
        await self._until_open(peer, name)
        try:
            to_reader, to_writer = await asyncio.open_connection(*server)
        except OSError:
            writer.transport.abort()
            return
        pumps = [asyncio.ensure_future(self._pump(reader, to_writer, peer, name)),
                 asyncio.ensure_future(self._pump(to_reader, writer, name, peer))]
        await asyncio.wait(pumps, return_when=asyncio.FIRST_EXCEPTION)
        for pump in pumps:
            pump.cancel()
        writer.transport.abort()
        to_writer.transport.abort()

    async def _until_open(self, source, target):
        while self.rules.is_cut(source, target):
            await asyncio.sleep(TICK_S)

    async def _pump(self, reader, writer, source, target):
        """Ends at the end of the stream, with an error when the connection broke."""
        clock = asyncio.get_running_loop().time
        queue = asyncio.Queue(QUEUED_CHUNKS)

        async def receive():
            while True:
                data = await reader.read(CHUNK)
                await queue.put((clock() + self.rules.delay(source, target), data))
                if not data:
                    return

        receiver = get = asyncio.ensure_future(receive())
        try:
            while True:
                get = asyncio.ensure_future(queue.get())
                await asyncio.wait({get, receiver}, return_when=asyncio.FIRST_COMPLETED)
                if receiver.done() and receiver.exception():
                    raise receiver.exception()
                due, data = await get
                await asyncio.sleep(max(0, due - clock()) + self.rules.transfer_time(target, len(data), source))
                await self._until_open(source, target)
                if not data:
                    writer.write_eof()
                    return
                writer.write(data)
                await writer.drain()
        finally:
            receiver.cancel()
            get.cancel()


def loopback_socket_inode(port, to_port):
    """Asks sock_diag(7) for one socket; None if it does not say. Reading /proc/net/tcp takes so long that clients time
    out and reconnect faster than their connections are accepted."""
    sock_diag, by_family, request, every = 4, 20, 1, 0xFFFFFFFF
    host = socket.inet_aton("127.0.0.1").ljust(16, b"\0")
    body = (struct.pack("=BBxxI", socket.AF_INET, socket.IPPROTO_TCP, every) + struct.pack("!HH", port, to_port)
            + host + host + struct.pack("=III", 0, every, every))
    with contextlib.suppress(OSError), socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, sock_diag) as kernel:
        kernel.send(struct.pack("=IHHII", 16 + len(body), by_family, request, 0, 0) + body)
        reply = kernel.recv(4096)
        if struct.unpack_from("=H", reply, 4)[0] == by_family:
            return str(struct.unpack_from("=I", reply, 84)[0])  # inet_diag_msg.idiag_inode
    return None


def socket_inode(port, to_port):
    """Connections to different ports may share their own, with those that have ended too."""
    if (inode := loopback_socket_inode(port, to_port)) is not None:
        return inode
    with contextlib.suppress(OSError), open("/proc/net/tcp") as table:
        for line in list(table)[1:]:
            fields = line.split()
            if fields[1].endswith(f":{port:04X}") and fields[2].endswith(f":{to_port:04X}"):
                return fields[9]
    return None


def process_sockets(pid):
    directory = f"/proc/{pid}/fd"
    inodes = set()
    with contextlib.suppress(OSError):
        for name in os.listdir(directory):
            with contextlib.suppress(OSError):
                link = os.readlink(f"{directory}/{name}")
                if link.startswith("socket:["):
                    inodes.add(link[8:-1])
    return inodes


async def serve():
    proxy = Proxy()
    orders = asyncio.StreamReader()
    await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(orders), sys.stdin)
    while line := await orders.readline():
        order = json.loads(line)
        if "listen" in order:
            await proxy.listen(**order["listen"])
            print("listening", flush=True)
        if "pids" in order:
            proxy.pids = order["pids"]
        if "rules" in order:
            proxy.rules.load(order["rules"])


if __name__ == "__main__":
    with contextlib.suppress(KeyboardInterrupt):
        asyncio.run(serve())

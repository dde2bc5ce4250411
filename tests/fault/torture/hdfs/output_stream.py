"""Writing a file with the calls and packets of Java's DFSOutputStream, including its pipeline recovery.

It differs from Java in three ways: it runs on the caller's thread, it sends CRC32 checksums, and it repairs a pipeline
until the client's patience ends, where Java stops after a few attempts.
"""

from __future__ import annotations

import collections
import contextlib
import time
from collections.abc import Callable
from typing import NamedTuple

from . import transfer, wire
from .rpc import RETRY_PAUSE_S, Client
from .transfer import Block, Node

PACKET_BYTES = 126 * wire.CRC_UNIT  # with checksums and header, just under 64 KiB
WINDOW = 80                         # unacknowledged packets
PIPELINE_NODES = 3


class Packet(NamedTuple):
    offset: int  # in the block
    sequence: int
    data: bytes
    last: bool
    sync: bool


class OutputStream:
    """After an exception the stream can only be aborted."""

    def __init__(self, client: Client, path: str, status: wire.Message) -> None:
        self.client = client
        self.path = path
        self.end = self.acknowledged = status.number(3)  # offsets in the file
        self.recoveries = 0
        self.on_pipeline: Callable[[Node], None] = lambda first: None
        self._file_id = status.number(13)
        self._block_size = status.number(11)
        self._previous: Block | None = None
        self._block: Block | None = None  # its length is what has been acknowledged
        self._nodes: list[Node] = []
        self._connection: wire.Connection | None = None
        self._sequence = 0
        self._sent = 0     # bytes of the block
        self._offset = 0   # of _buffer in the block; always at the start of a checksum unit
        self._buffer = b""
        self._persisted = True
        self._unacknowledged: collections.deque[Packet] = collections.deque()

    @classmethod
    def create(cls, client: Client, path: str, block_size: int, overwrite: bool = False) -> OutputStream:
        request = {1: path, 2: {1: 0o644}, 3: client.name, 4: 3 if overwrite else 1, 5: True, 6: 3, 7: block_size}
        return cls(client, path, client.call("create", request).message(1))

    @classmethod
    def append(cls, client: Client, path: str) -> OutputStream:
        return cls(client, path, client.call("append", {1: path, 2: client.name}).message(2))

    def write(self, data: bytes) -> None:
        while data:
            room = min(PACKET_BYTES, self._block_size - self._offset) - len(self._buffer)
            self._buffer += data[:room]
            self.end += len(data[:room])
            if len(data) >= room:
                self._send_buffer()
            if self._offset == self._block_size:
                self._end_block()
            data = data[room:]

    def flush(self, sync: bool = False) -> None:
        """hflush, or hsync."""
        if self._offset + len(self._buffer) > self._sent or (sync and self._block is not None):
            self._send_buffer(sync)
        self._await_acks(0)
        if not self._persisted:
            self.client.call("fsync", {1: self.path, 2: self.client.name, 4: self._file_id})
            self._persisted = True

    def close(self) -> None:
        if self._offset + len(self._buffer) > self._sent:
            self._send_buffer()
        if self._block is not None:
            self._end_block()
        last = self._previous.fields() if self._previous else None
        if not self.client.call("complete", {1: self.path, 2: self.client.name, 3: last, 4: self._file_id}).number(1):
            raise wire.HdfsError("complete answered false")

    def abort(self) -> None:
        """Drops the connection, and leaves the file open."""
        if self._connection is not None:
            self._connection.close()
            self._connection = None

    # Packets.

    def _send_buffer(self, sync: bool = False) -> None:
        """A partial checksum unit stays in the buffer, and is sent again with the next packet."""
        self._send(self._offset, self._buffer, False, sync)
        whole = len(self._buffer) - len(self._buffer) % wire.CRC_UNIT
        self._offset += whole
        self._buffer = self._buffer[whole:]

    def _end_block(self) -> None:
        self._await_acks(0)
        self._send(self._sent, b"", True, False)
        self._await_acks(0)
        self.abort()
        self._previous, self._block = self._block, None
        self._sent, self._offset, self._buffer = 0, 0, b""

    def _send(self, offset: int, data: bytes, last: bool, sync: bool) -> None:
        if self._block is None:
            self._add_block()
        self._await_acks(WINDOW - 1)
        packet = Packet(offset, self._sequence, data, last, sync)
        self._sequence += 1
        self._sent = offset + len(data)
        self._unacknowledged.append(packet)
        assert self._connection is not None
        try:
            self._connection.send(wire.packet(*packet))
        except OSError:
            self._recover(time.monotonic() + self.client.settings.patience)

    def _await_acks(self, most_left: int) -> None:
        deadline = time.monotonic() + self.client.settings.patience
        while len(self._unacknowledged) > most_left:
            assert self._connection is not None and self._block is not None
            try:
                ack = self._connection.read_delimited()
            except OSError:
                ack = None
            if ack is None or any(ack.numbers(2)) or time.monotonic() > deadline:
                self._recover(deadline)
            elif ack.signed(1) != wire.HEARTBEAT:
                packet = self._unacknowledged.popleft()
                assert (ack.signed(1), len(ack.numbers(2))) == (packet.sequence, len(self._nodes)), ack.data
                self._block = self._block._replace(length=packet.offset + len(packet.data))
                self.acknowledged = self._block.id + self._block.length

    # Pipelines.

    def _connect(self, block: Block, stage: int, new_stamp: int = 0) -> wire.Connection:
        self.on_pipeline(self._nodes[0])
        body = transfer.write_request(self.client.name, block, self._nodes, stage, self._sent, new_stamp)
        self._connection = transfer.begin(self._nodes[0].data, self.client.settings.timeout, transfer.WRITE_BLOCK, body)
        return self._connection

    def _add_block(self) -> None:
        client, excluded = self.client, list[bytes]()
        deadline = time.monotonic() + client.settings.patience
        previous = self._previous.fields() if self._previous else None
        while self._block is None:
            request = {1: self.path, 2: client.name, 3: previous, 4: excluded, 5: self._file_id}
            block, self._nodes = transfer.located(client.call("addBlock", request).message(1))
            try:
                self._connect(block, transfer.CREATE)
                self._block, self._persisted = block, False
            except OSError:
                if time.monotonic() > deadline:
                    raise
                client.call("abandonBlock", {1: block.fields(), 2: self.path, 3: client.name, 4: self._file_id})
                excluded = [*excluded, self._nodes[0].encoded][-PIPELINE_NODES:]
                time.sleep(RETRY_PAUSE_S)

    def _recover(self, deadline: float) -> None:
        """Replaces the first node, gets a new generation stamp, and sends what is unacknowledged again."""
        assert self._block is not None
        client, failed = self.client, list[bytes]()
        closing = self._unacknowledged[0].last
        while True:
            self.abort()
            if time.monotonic() > deadline:
                raise TimeoutError(f"no pipeline worked for {client.settings.patience:g} s")
            self.recoveries += 1
            failed.append(self._nodes.pop(0).encoded)
            block = self._block
            if not closing or not self._nodes:
                self._add_node(block, failed[-PIPELINE_NODES:])
            renewed, _ = transfer.located(
                client.call("updateBlockForPipeline", {1: block.fields(), 2: client.name}).message(1))
            with contextlib.suppress(OSError):
                stage = transfer.CLOSE_RECOVERY if closing else transfer.STREAMING_RECOVERY
                connection = self._connect(block._replace(token=renewed.token), stage, renewed.stamp)
                break
            time.sleep(RETRY_PAUSE_S)
        self._block = block._replace(stamp=renewed.stamp, token=renewed.token)
        client.call("updatePipeline", {1: client.name, 2: block.fields(), 3: self._block.fields()})
        if closing:
            self._unacknowledged.clear()
        with contextlib.suppress(OSError):  # a failure shows again when the acknowledgements are read
            for packet in self._unacknowledged:
                connection.send(wire.packet(*packet))

    def _add_node(self, block: Block, failed: list[bytes]) -> None:
        sources = self._nodes
        request = {1: self.path, 2: block.fields(), 3: [node.encoded for node in sources], 4: failed, 5: 1,
                   6: self.client.name}
        _, self._nodes = transfer.located(self.client.call("getAdditionalDatanode", request).message(1))
        body = {1: block.header(self.client.name), 2: [self._nodes[-1].encoded]}
        for source in sources:
            with contextlib.suppress(OSError):
                transfer.begin(source.data, self.client.settings.timeout, transfer.TRANSFER_BLOCK, body).close()
                return

"""Clients of the services' protocols, on the loopback interface.

Each has ask(), which returns rows of text. It raises Refused if the server reports an error, and OSError if the
connection breaks. In both cases a change may have been made.
"""

import http.client
import json
import socket
import struct
from typing import Any

HOST = "127.0.0.1"
SECONDS = 180
Rows = list[list[str]]


class Refused(Exception):
    pass


class Connection:
    def __init__(self, port: int) -> None:
        self._socket = socket.create_connection((HOST, port), timeout=SECONDS)
        self._input = self._socket.makefile("rb")
        try:
            self._greet()
        except (OSError, Refused):
            self.close()
            raise

    def ask(self, *words: str) -> Rows:
        raise NotImplementedError

    def close(self) -> None:
        self._input.close()
        self._socket.close()

    def _greet(self) -> None:
        pass

    def _read(self, size: int) -> bytes:
        data = self._input.read(size)
        if len(data) < size:
            raise ConnectionError("the server has closed the connection")
        return data

    def _line(self) -> str:
        line = self._input.readline()
        if not line.endswith(b"\n"):
            raise ConnectionError("the server has closed the connection")
        return line.decode().rstrip()


class Postgres(Connection):
    def ask(self, *words: str) -> Rows:
        self._send(b"Q", words[0].encode() + b"\0")
        return self._answer()

    def _greet(self) -> None:
        self._send(b"", struct.pack("!I", 3 << 16) + b"user\0postgres\0\0")
        self._answer()

    def _send(self, kind: bytes, body: bytes) -> None:
        self._socket.sendall(kind + struct.pack("!I", len(body) + 4) + body)

    def _answer(self) -> Rows:
        """Of each row, only the first column."""
        rows = []
        while True:
            kind, size = struct.unpack("!cI", self._read(5))
            body = self._read(size - 4)
            if kind == b"E":
                raise Refused(next(field[1:] for field in body.decode().split("\0") if field.startswith("M")))
            if kind == b"D":
                rows.append([body[6:6 + struct.unpack_from("!i", body, 2)[0]].decode()])
            if kind == b"Z":
                return rows


class MariaDb(Connection):
    PROTOCOL_41_AND_SECURE_CONNECTION = 0x8200
    UTF8 = 33

    def ask(self, *words: str) -> Rows:
        """No value may be NULL, or longer than 250 bytes."""
        self._send(0, b"\3" + words[0].encode())
        if self._packet()[0] == 0:
            return []
        self._until_end()  # the descriptions of the columns
        rows: Rows = []
        for packet in self._until_end():
            rows.append([])
            while packet:
                rows[-1].append(packet[1:1 + packet[0]].decode())
                packet = packet[1 + packet[0]:]
        return rows

    def _greet(self) -> None:
        self._packet()
        self._send(1, struct.pack("<IIB23x", self.PROTOCOL_41_AND_SECURE_CONNECTION, 1 << 24, self.UTF8) + b"root\0\0")
        self._packet()

    def _send(self, number: int, body: bytes) -> None:
        self._socket.sendall(struct.pack("<I", number << 24 | len(body)) + body)

    def _packet(self) -> bytes:
        packet = self._read(int.from_bytes(self._read(4)[:3], "little"))
        if packet[0] == 0xFF:
            raise Refused(packet[3:].decode(errors="replace"))
        return packet

    def _until_end(self) -> list[bytes]:
        packets = []
        while (packet := self._packet())[0] != 0xFE:
            packets.append(packet)
        return packets


class Sqlite(Connection):
    """The client of sqlite_server.py and file_server.py."""

    def ask(self, *words: str) -> Rows:
        self._socket.sendall(words[0].encode() + b"\n")
        answer: Rows | str = json.loads(self._line())
        if isinstance(answer, str):
            raise Refused(answer)
        return answer


class Redis(Connection):
    def ask(self, *words: str) -> Rows:
        self._socket.sendall(" ".join(words).encode() + b"\r\n")
        return self._answer()

    def _answer(self) -> Rows:
        line = self._line()
        if line[0] == "-":
            raise Refused(line[1:])
        if line[0] == "*":
            return [row for _ in range(int(line[1:])) for row in self._answer()]
        return [[self._line() if line[0] == "$" else line[1:]]]


class Etcd(Connection):
    def ask(self, *words: str) -> Rows:
        """The method of its JSON gateway, and the request. Returns the values, in base64."""
        method, request = words
        self._socket.sendall(f"POST /v3/kv/{method} HTTP/1.1\r\nHost: {HOST}\r\n"
                             f"Content-Length: {len(request)}\r\n\r\n{request}".encode())
        with http.client.HTTPResponse(self._socket) as response:
            try:
                response.begin()
                body = response.read()
            except http.client.HTTPException as problem:
                raise ConnectionError(repr(problem)) from problem
            if response.status != 200:
                raise Refused(body.decode(errors="replace"))
        answer: dict[str, Any] = json.loads(body)
        return [[pair["value"]] for pair in answer.get("kvs", [])]

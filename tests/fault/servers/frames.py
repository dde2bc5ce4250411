"""Frames and calls made by hand (docs/protocol/README.md, "Frames and RPCs"): as nobody sends them who means well."""

import ctypes
import socket
import struct

PREFACE = b"PICKET\x01\x00"
MAGIC = 0x46544B50
SECONDS = 60  # within which whatever is sent is answered, or its connection closed

_crc32_iscsi = ctypes.CDLL("libisal.so.2").crc32_iscsi
_crc32_iscsi.argtypes = (ctypes.c_char_p, ctypes.c_int, ctypes.c_uint)
_crc32_iscsi.restype = ctypes.c_uint


def crc32c(data):
    return _crc32_iscsi(bytes(data), len(data), 0xFFFFFFFF) ^ 0xFFFFFFFF


assert crc32c(b"123456789") == 0xE3069283  # the standard check value


def varint(n):
    out = bytearray()
    while n > 0x7F:
        out.append(n & 0x7F | 0x80)
        n >>= 7
    out.append(n)
    return bytes(out)


def field(number, value):
    """A field of a message: bytes as they are, a number as a varint, ("fixed64", n) as eight bytes."""
    if isinstance(value, bytes):
        return varint(number << 3 | 2) + varint(len(value)) + value
    if isinstance(value, tuple):
        return varint(number << 3 | 1) + struct.pack("<Q", value[1])
    return varint(number << 3) + varint(value)


def frame(header, payload=b"", crc=None, header_size=None, payload_size=None, magic=MAGIC):
    return struct.pack("<IIII", magic, len(header) if header_size is None else header_size,
                       len(payload) if payload_size is None else payload_size,
                       crc32c(header) if crc is None else crc) + header + payload


def request(method, body, id=1, timeout_ms=5000, release=7):
    return field(1, ("fixed64", id)) + field(3, method) + field(4, timeout_ms) + field(13, release) + field(6, body)


def nested(depth):
    body = b""
    for _ in range(depth):
        body = field(1, body)
    return body


class Peer:
    """A connection below everything the programs use."""

    def __init__(self, address, preface=PREFACE):
        host, port = address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=SECONDS)
        self.socket.sendall(preface)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def send(self, data):
        """False: the other side has had enough."""
        try:
            self.socket.sendall(data)
            return True
        except (BrokenPipeError, ConnectionResetError):
            return False

    def _read(self, size):
        data = b""
        while len(data) < size:
            try:
                more = self.socket.recv(size - len(data))
            except ConnectionResetError:
                return None
            if not more:
                return None
            data += more
        return data

    def answer(self):
        """The header of one frame, or None: closed. Silence raises TimeoutError."""
        head = self._read(16)
        if head is None:
            return None
        magic, header, payload, crc = struct.unpack("<IIII", head)
        assert magic == MAGIC
        data = self._read(header)
        assert data is None or crc32c(data) == crc
        return data if data is None or payload == 0 or self._read(payload) is not None else None

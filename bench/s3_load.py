"""Loads for an S3 server. Each prepares its requests, and returns the function that is to be measured.

Small requests are signed and encoded beforehand, so that the client costs much less than either server.
"""

import contextlib
import os
import re
import selectors
import socket
import ssl
import sys
from collections.abc import Callable, Iterable
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree

from programs import ROOT

sys.path.append(str(ROOT / "tests/fault"))

from torture.s3.client import Client as Client  # noqa: E402

Work = Callable[[], object]

CONNECTIONS = 16
SMALL_BYTES = 4096
PARTS_IN_FLIGHT = 10  # as in the AWS CLI


def _connect(client: Client) -> socket.socket:
    connection = client.connect()
    connection.connect()
    opened: socket.socket = connection.sock
    return opened


def _receive(connection: socket.socket) -> bytes | None:
    """None if only a session ticket or a part of a TLS record has arrived."""
    try:
        return connection.recv(1 << 16)
    except ssl.SSLWantReadError:
        return None


def _exchange_all(client: Client, connections: list[socket.socket], requests: list[bytes], body_bytes: int) -> None:
    """Each response must have status 200 and a body of that size. Closes the connections."""
    waiting = iter(requests)
    with contextlib.ExitStack() as stack, selectors.DefaultSelector() as selector:
        for connection, first in zip(connections, waiting):
            stack.enter_context(connection).setblocking(False)  # one request always fits into the send buffer
            selector.register(connection, selectors.EVENT_READ, (connection, bytearray()))
            connection.sendall(first)
        while selector.get_map():
            if not (ready := selector.select(client.timeout_s)):
                raise TimeoutError(f"{client.address} does not answer")
            for key, _ in ready:
                connection, received = key.data
                if (more := _receive(connection)) is None:
                    continue
                received += more
                head, separator, body = received.partition(b"\r\n\r\n")
                if not more or (separator and not head.startswith(b"HTTP/1.1 200")) or len(body) > body_bytes:
                    raise RuntimeError(f"unexpected response from {client.address}: {bytes(received[:1000])!r}")
                if not separator or len(body) < body_bytes:
                    continue
                received.clear()
                if request := next(waiting, None):
                    connection.sendall(request)
                else:
                    selector.unregister(connection)


def small(client: Client, method: str, paths: Iterable[str], size: int = SMALL_BYTES) -> Work:
    body = os.urandom(size) if method == "PUT" else b""
    requests = []
    for path in paths:
        target, headers = client.sign(method, path)
        lines = [f"{method} {target} HTTP/1.1", *map(": ".join, headers.items()), f"content-length: {len(body)}"]
        requests.append("\r\n".join([*lines, "", ""]).encode() + body)
    connections = [_connect(client) for _ in requests[:CONNECTIONS]]
    return lambda: _exchange_all(client, connections, requests, size if method == "GET" else 0)


def download(client: Client, path: str, size: int) -> Work:
    target, headers = client.sign("GET", path)
    buffer = bytearray(1 << 20)

    def work() -> None:
        with contextlib.closing(client.connect()) as connection:
            connection.request("GET", target, headers=headers)
            response = connection.getresponse()
            received = 0
            while count := response.readinto(buffer):
                received += count
        if (response.status, received) != (200, size):
            raise RuntimeError(f"GET {path}: status {response.status} with {received} of {size} bytes")
    return work


def _field(document: bytes, name: str) -> str:
    """Copies and completions can report an error with status 200."""
    if not (text := ElementTree.fromstring(document.strip()).findtext("{*}" + name)):
        raise RuntimeError(f"no {name} in {document[:500]!r}")
    return text


def copy(client: Client, source: str, path: str) -> Work:
    return lambda: _field(client.request("PUT", path, headers={"x-amz-copy-source": source}).body, "ETag")


def completion(client: Client, path: str, part: bytes, count: int) -> Work:
    """The preparation uploads `part` that many times."""
    upload = {"uploadId": _field(client.request("POST", path, query={"uploads": ""}).body, "UploadId")}

    def send(number: int) -> str:
        etag = client.request("PUT", path, part, query={**upload, "partNumber": str(number)}).etag
        return f"<Part><PartNumber>{number}</PartNumber><ETag>{etag}</ETag></Part>"

    with ThreadPoolExecutor(PARTS_IN_FLIGHT) as pool:
        parts = f"<CompleteMultipartUpload>{''.join(pool.map(send, range(1, count + 1)))}</CompleteMultipartUpload>"
    return lambda: _field(client.request("POST", path, parts.encode(), query=upload).body, "ETag")


def listing(client: Client, bucket: str, count: int) -> Work:
    def work() -> None:
        query, found = {"list-type": "2"}, 0
        for _ in range(count):
            page = client.request("GET", bucket, query=query).body
            found += page.count(b"<Key>")
            if not (token := re.search(rb"<NextContinuationToken>([^<]+)", page)):
                break
            query["continuation-token"] = token[1].decode()
        if found != count:
            raise RuntimeError(f"the listing of {bucket} has {found} of {count} keys")
    return work

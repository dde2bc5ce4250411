"""Attempts through the gateways: S3, WebHDFS and Hadoop RPC."""

from __future__ import annotations

import collections
import contextlib
import http.client
import os
import socket
import ssl
import time
import urllib.parse
from collections.abc import Iterator

from ..hdfs import rpc, transfer, wire
from ..hdfs.output_stream import OutputStream
from ..s3.client import Client
from .steps import Step

HIDDEN_MAX = 32
METHODS = {"read": "GET", "get_acl": "GET", "delete": "DELETE", "delete_directory": "DELETE"}

_hidden: collections.deque[socket.socket] = collections.deque()


def keep_open(connection: socket.socket) -> None:
    """Hides from the gateway that the client has left, as a proxy may."""
    _hidden.append(connection.dup())
    if len(_hidden) > HIDDEN_MAX:
        _hidden.popleft().close()


def _exchange(connection: http.client.HTTPConnection, step: Step, target: str, headers: dict[str, str]) -> bytes:
    content = step.content if step.action == "put" else b""

    def body() -> Iterator[bytes]:
        yield content[:-1]
        time.sleep(step.stall_ms / 1000)
        yield content[-1:]

    with contextlib.closing(connection):
        connection.request(METHODS.get(step.action, "PUT"), target, body(),
                           {**headers, "content-length": str(len(content))})
        with socket.socket(fileno=os.dup(connection.sock.fileno())) as below_tls:
            try:
                response = connection.getresponse()
                answer = response.read()
            except http.client.HTTPException as error:
                raise ConnectionError(repr(error)) from error
            except TimeoutError:
                if step.hides_disconnection:
                    keep_open(below_tls)
                raise
    if response.status == 404 or answer.startswith(b'{"boolean":false}'):
        raise FileNotFoundError(answer)
    if response.status >= 300:
        kind = FileExistsError if b"FileAlreadyExistsException" in answer else OSError
        raise kind(f"{response.status} {answer[:500]!r}")
    return answer


def call_s3(addresses: list[str], key: dict[str, str], tls: ssl.SSLContext | None, step: Step) -> bytes:
    client = Client(addresses[step.route % len(addresses)], key["access_key_id"], key["secret_access_key"],
                    step.timeout_s, tls)
    return _exchange(client.connect(), step, *client.sign(METHODS.get(step.action, "PUT"), step.path))


def call_webhdfs(addresses: list[str], user: str, tls: ssl.SSLContext | None, step: Step) -> bytes:
    operation = {"put": "CREATE&overwrite=true&data=true", "read": "OPEN&data=true",
                 "delete": "DELETE", "delete_directory": "DELETE&recursive=true",
                 "rename": f"RENAME&renameoptions=OVERWRITE&destination={step.to}",
                 "rename_directory": f"RENAME&renameoptions=NONE&destination={step.to}",
                 "set_acl": f"SETACL&aclspec={step.acl}", "get_acl": "GETACLSTATUS"}[step.action]
    address = addresses[step.route % len(addresses)]
    connection = (http.client.HTTPSConnection(address, timeout=step.timeout_s, context=tls) if tls
                  else http.client.HTTPConnection(address, timeout=step.timeout_s))
    target = f"/webhdfs/v1{step.path}?user.name={urllib.parse.quote(user)}&op={operation}"
    return _exchange(connection, step, target, {})


class _ProxiedClient(rpc.Client):
    def close(self) -> None:
        if self._connection is not None:
            keep_open(self._connection.socket)
        super().close()


def call_hdfs(addresses: list[str], user: str, step: Step) -> bytes:
    """Each RPC is repeated at the next gateway with the same call ID."""
    gateways = [(host, int(port)) for host, port in (address.split(":") for address in addresses)]
    kind = _ProxiedClient if step.hides_disconnection else rpc.Client
    client = kind(rpc.Settings(gateways, user, step.timeout_s, 4 * step.timeout_s),
                  f"DFSClient_{os.urandom(8).hex()}", step.route)
    try:
        return _call_hdfs(client, step)
    except rpc.RemoteError as error:
        refusals = {"FileNotFoundException": FileNotFoundError, "FileAlreadyExistsException": FileExistsError}
        raise refusals.get(error.name, OSError)(str(error)) from error
    finally:
        rpc.Client.close(client)


def _call_hdfs(client: rpc.Client, step: Step) -> bytes:
    if step.action == "read":
        return transfer.read_file(client, step.path)[0]
    if step.action == "get_acl":
        entries = client.call("getAclStatus", {1: step.path}).message(1).messages(4)
        return ",".join(f"user:{entry.text(4)}" for entry in entries).encode()
    if step.action == "set_acl":
        client.call("setAcl", {1: step.path, 2: [_acl_entry(text) for text in step.acl.split(",")]})
    elif step.action.startswith("rename"):
        client.call("rename2", {1: step.path, 2: step.to, 3: step.action == "rename"})
    elif step.action.startswith("delete"):
        if not client.call("delete", {1: step.path, 2: step.action != "delete"}).number(1):
            raise FileNotFoundError("delete returned false")
    else:
        stream = OutputStream.create(client, step.path, 1 << 20, overwrite=True)
        try:
            stream.write(step.content)
            time.sleep(step.stall_ms / 1000)
            stream.close()
        finally:
            stream.abort()
    return b""


def _acl_entry(text: str) -> wire.Fields:
    kind, name, rights = text.split(":")
    return {1: ("user", "group", "mask", "other").index(kind), 2: False, 3: 6 if "w" in rights else 4, 4: name or None}

"""Attempts through the interfaces that need no gateway: the library, picket://, Python, the CLI and the mount."""

from __future__ import annotations

import contextlib
import errno
import functools
import importlib
import os
import struct
import subprocess
import threading
import time
from typing import Any

from .steps import BUCKET, SMALL_BYTES, Step

EXIT_NOT_FOUND, EXIT_CONFLICT = 3, 9


class StepServer:
    """A program that reads "ACTION PATH ARGUMENT STALL_MS TIMEOUT_MS", and answers "OUTCOME TEXT". The argument is the
    content, the ACL or the target. The program ends when its input does."""

    def __init__(self, command: list[str]) -> None:
        self._process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self._turn = threading.Lock()

    def __call__(self, step: Step) -> bytes:
        assert self._process.stdin and self._process.stdout
        content = step.content.decode()
        argument = {"put": content, "create": content, "set_acl": step.acl, "symlink": step.target}.get(step.action)
        line = f"{step.action} {step.path} {argument or step.to} {step.stall_ms} {int(step.timeout_s * 1000)}\n"
        with self._turn:
            with contextlib.suppress(BrokenPipeError):
                self._process.stdin.write(line.encode())
                self._process.stdin.flush()
            outcome, _, text = self._process.stdout.readline().rstrip(b"\n").partition(b" ")
        if not outcome:
            raise RuntimeError(f"the program for the interface {step.interface} ended with {self._process.wait()}")
        if outcome != b"ok":
            raise {b"missing": FileNotFoundError, b"exists": FileExistsError}.get(outcome, OSError)(text)
        return text


@functools.cache
def _python_client(timeout_s: float) -> Any:
    return importlib.import_module("picket").Client(connect_timeout=timeout_s, timeout=timeout_s)


def call_python(step: Step) -> bytes:
    client = _python_client(step.timeout_s)
    if step.action == "read":
        return bytes(client.read_bytes(step.path))
    if step.action.startswith("rename"):
        client.rename(step.path, step.to, overwrite=step.action == "rename")
    elif step.action.startswith("delete"):
        client.remove(step.path, recursive=step.action != "delete")
    elif step.stall_ms or step.route % 2:
        with client.open(step.path, "wb", parents=True) as file:
            file.write(step.content)
            time.sleep(step.stall_ms / 1000)
    else:
        client.write_bytes(step.path, step.content, parents=True)
    return b""


def call_cli(program: str, step: Step) -> bytes:
    arguments = {"put": ["put", "-f", "-", step.path], "read": ["cat", step.path],
                 "delete": ["rm", step.path], "delete_directory": ["rm", "-r", step.path],
                 "rename": ["mv", "-f", step.path, step.to], "link": ["ln", step.path, step.to],
                 "set_acl": ["setfacl", "--set", step.acl, step.path], "get_acl": ["getfacl", step.path]}[step.action]
    if step.action == "put":
        subprocess.run([program, "mkdir", "-p", os.path.dirname(step.path)], capture_output=True, check=False)
    with subprocess.Popen([program, *arguments], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as process:
        assert process.stdin
        if step.action == "put":
            with contextlib.suppress(BrokenPipeError):
                process.stdin.write(step.content)
            time.sleep(step.stall_ms / 1000)
        output, complaint = process.communicate()
    if process.returncode == EXIT_NOT_FOUND:
        raise FileNotFoundError(complaint)
    if process.returncode != 0:
        raise (FileExistsError if process.returncode == EXIT_CONFLICT and step.action == "link" else OSError)(complaint)
    return output


def call_mount(mount_points: list[str], step: Step) -> bytes:
    top = mount_points[step.route % len(mount_points)]
    # A mount that is being restarted leaves an empty directory, whose ENOENT says nothing about the cluster.
    try:
        bucket = os.open(top + BUCKET, os.O_PATH)
    except FileNotFoundError as error:
        raise ConnectionError(f"{top} is not mounted") from error
    try:
        return _call_mount(top + step.path, top + step.to, step)
    except OSError as error:
        os.fstatvfs(bucket)  # fails if that mount has died
        if error.errno == errno.ENOTEMPTY:
            raise FileExistsError(str(error)) from error
        raise
    finally:
        os.close(bucket)


def _call_mount(path: str, to: str, step: Step) -> bytes:
    if step.action == "read":
        with open(path, "rb") as file:
            return file.read()
    if step.action == "write":
        _write_in_place(path, step)
    elif step.action == "set_acl":
        os.setxattr(path, "system.posix_acl_access", _acl_xattr(step))
    elif step.action == "delete":
        os.unlink(path)
    elif step.action == "link":
        os.link(path, to)
    else:
        os.rename(path, to)
    return b""


def _write_in_place(path: str, step: Step) -> None:
    try:
        file = open(path, "wb")
    except FileNotFoundError:
        if step.source.startswith("link/"):
            raise
        with contextlib.suppress(FileExistsError):
            os.mkdir(os.path.dirname(path))
        file = open(path, "wb")
    try:
        with file:
            # Concurrent writers must have the same length, or the longer one's end would stay.
            file.write(step.content[:SMALL_BYTES])
            time.sleep(step.stall_ms / 1000)
    except OSError as error:
        raise OSError(f"after the open: {error}") from error


def _acl_xattr(step: Step) -> bytes:
    """In the format of linux/posix_acl_xattr.h."""
    owner, user, group, mask, other = 0x01, 0x02, 0x04, 0x10, 0x20
    tags = (owner, user, group, mask, other) if step.value else (owner, group, other)
    return struct.pack("<I", 2) + b"".join(
        struct.pack("<HHi", tag, 6 if tag == owner else 4, step.acl_user if tag == user else -1) for tag in tags)

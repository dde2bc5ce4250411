"""A secure cluster that uses every feature, on the machines of cluster_setup_test.py.

Three machines each have a master, etcd and a chunkserver, and the first also has a gateway. A fourth has a chunkserver.
Each disk is a small tmpfs. The operator has the same home directory on all of them.
"""

import contextlib
import errno
import json
import os
import pathlib
import re
import ssl
import subprocess
from collections.abc import Mapping, Sequence
from typing import Any

from cluster_setup_test import Commands, Machine
from harness import KIB, MIB, eventually
from torture.s3.client import Client

MARKS = {"/data/locks/out": 7, "/data/locks/leader": 3, "/volumes/db/lock": 5}
BUCKET_SETTINGS = {
    "cors": "<CORSConfiguration><CORSRule><AllowedOrigin>*</AllowedOrigin><AllowedMethod>GET</AllowedMethod>"
            "</CORSRule></CORSConfiguration>",
    "lifecycle": "<LifecycleConfiguration><Rule><ID>old</ID><Filter><Prefix>pub/tmp/</Prefix></Filter><Status>Enabled"
                 "</Status><Expiration><Days>30</Days></Expiration></Rule></LifecycleConfiguration>",
    "policy": json.dumps({"Statement": [{"Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
                                         "Resource": "arn:aws:s3:::data/pub/by-policy"}]}),
}


def as_leader(lock: str, token: int) -> list[str]:
    """The arguments that precede a command which is to run under the lock."""
    return ["lock", f"--token={token}", "--writer-id=leader", lock, "--"]


class WholeSite:
    def __init__(self, scratch: pathlib.Path, settings: Mapping[str, Sequence[str]], cleanup: contextlib.ExitStack):
        """`settings` are the options for each role's configuration."""
        self.scratch, self.settings, self.cleanup = scratch, settings, cleanup
        self.picket = Commands(str(scratch / "operator"))
        self.disks: list[pathlib.Path] = []
        self.masters = [self.machine(number) for number in (1, 2, 3)]
        self.chunkservers = [*self.masters, self.machine(4)]
        self.gateway = self.masters[0]
        self.key: dict[str, Any] = {}

    # Machines.

    def machine(self, number: int) -> Machine:
        machine = Machine(self.scratch, number)
        machine.picket = self.picket
        self.cleanup.callback(machine.power_off)
        return machine

    def mount_disk(self, machine: Machine, name: str = "disk1") -> str:
        """Covers a disk that is there. Returns the option for it."""
        path = machine.root / "srv" / name
        path.mkdir(parents=True, exist_ok=True)
        subprocess.run(["mount", "-t", "tmpfs", "-o", "size=300m", "tmpfs", path], check=True)
        self.cleanup.callback(subprocess.run, ["umount", "--lazy", path], check=True)
        self.disks.append(path)
        return f"--disk={path}"

    def options(self, *roles: str) -> list[str]:
        return [option for role in roles for option in self.settings[role]]

    def invite(self, *args: str) -> bytes:
        return self.picket.ok("cluster", "invite", *args).raw

    def start(self) -> None:
        first, both = self.masters[0], self.options("master", "chunkserver")
        first.run("create", self.mount_disk(first), "--gateway", *both)
        invitation = self.invite("master", "chunkserver", "--count=3")
        for machine in self.masters[1:]:
            machine.run("join", self.mount_disk(machine), *both, stdin=invitation)
        last = self.chunkservers[-1]
        last.run("join", "--role=chunkserver", self.mount_disk(last), *self.options("chunkserver"), stdin=invitation)

    def fill_disks(self) -> None:
        """Other software takes the last byte of each. They first shrink from the least size that a setup accepts."""
        for disk in self.disks:
            subprocess.run(["mount", "-o", "remount,size=48m", disk], check=True)
            with open(disk / "other", "ab", buffering=0) as file:
                try:
                    for _ in range(64):
                        file.write(bytes(MIB))
                except OSError as error:
                    assert error.errno == errno.ENOSPC, error

    def empty_disks(self) -> None:
        for disk in self.disks:
            (disk / "other").unlink(missing_ok=True)
        eventually(lambda: all(one["free_bytes"] for one in self.picket.report()["servers"] if one["state"] == "live"),
                   "the master knows of the room")

    def point_client_at(self, machine: Machine) -> None:
        file = pathlib.Path(self.picket.home, ".config/picket/client.toml")
        file.write_text(re.sub(r"(?m)^master = .*$", f'master = "{machine.address}"', file.read_text()))

    # Content.

    def put(self, path: str, size: int = 100) -> None:
        self.picket.ok("put", "-f", "-", path, stdin=os.urandom(size))

    def s3(self) -> Client:
        trusted = next(pathlib.Path(self.picket.home).rglob("ca.pem"))
        tls = ssl.create_default_context(cafile=trusted)
        for other in pathlib.Path(self.picket.home).rglob("ca.pem"):
            tls.load_verify_locations(other)
        return Client(f"{self.gateway.address}:9878", self.key["access_key_id"], self.key["secret_access_key"], 30, tls)

    def add_users(self) -> None:
        ok = self.picket.ok
        ok("user", "add", "ann", "--groups=staff,lab")
        ok("user", "add", "oozie", "--acts-for=ann", "--from=*")
        ok("user", "add", "host1", "--role=host", "--mount-only", "--acts-for=*")
        ok("user", "add", "former")
        ok("user", "revoke", "former")
        ok("user", "limit", "ann", "--weight=2")

    def add_files(self) -> None:
        ok = self.picket.ok
        ok("s3", "bucket", "create", "data", "--owner=ann")
        ok("mkdir", "/data/reports", "/data/reports/cold", "/data/out", "/data/locks", "/data/home", "/spare")
        ok("attr", "set", "--coding=rs-2-1", "--coding-after=0s", "/data/reports/cold")
        ok(*"attr set --replication=2 --chunk-size=2MiB --trash=2d /data/home".split())
        for path, size in {"reports/cold/coded": 2 * MIB, "reports/small": 100,
                           "notes": 100, "home/own": 300 * KIB, "out/result": 100}.items():
            self.put(f"/data/{path}", size)
        ok("appendToFile", "-", "/data/reports/large", stdin=os.urandom(MIB + KIB))  # so it has files of its own
        ok("ln", "/data/reports/small", "/data/reports/linked")
        ok("ln", "-s", "small", "/data/reports/symbolic")
        ok("setfattr", "-n", "user.colour", "-v", "red", "/data/reports", "/data/reports/large")
        ok("setfacl", "-m", "user:ann:r-x,default:user:ann:r--", "/data/reports")
        ok("chown", "ann:lab", "/data/home", "/data/reports/large")
        ok("chmod", "640", "/data/reports/large")
        ok("dfsadmin", "-allowSnapshot", "/data/home")

    def add_bucket_settings(self) -> None:
        self.picket.ok("s3", "key", "create", "--user=ann", "--bucket=data/pub", "--lifetime=30d", "--comment=app")
        self.key = self.picket.ok("s3", "key", "create", "--user=ann", "--json").json
        s3 = self.s3()
        s3.request("PUT", "/data/pub/by-acl", b"x", headers={"x-amz-acl": "public-read", "x-amz-meta-a": "b"})
        s3.request("PUT", "/data/pub/by-policy", b"y")
        s3.request("PUT", "/data", query={"acl": ""}, headers={"x-amz-acl": "public-read"})
        for name, document in BUCKET_SETTINGS.items():
            s3.request("PUT", "/data", document.encode(), query={name: ""}, expected=(200, 204))

    def add_guards(self) -> None:
        ok = self.picket.ok
        ok("guard", "set", "--lock=/data/locks/out", "/data/out")
        ok("volume", "create", "db", "--size=4MiB")
        ok("volume", "create", "common", "--size=1MiB", "--shared")
        ok("volume", "grant", "common", "--to=host1", "--id=pod1")
        for lock, token in MARKS.items():
            if lock.startswith("/data"):
                ok(*as_leader(lock, token), "true")
        self.in_volume('echo rows >"$PICKET_VOLUME/table" && touch -a -d 2026-01-01 "$PICKET_VOLUME/table"')

    def in_volume(self, script: str) -> str:
        return self.picket.ok("volume", "run", "db", f"--token={MARKS['/volumes/db/lock']}", "--wait=60s",
                              "--id=leader", "--", "sh", "-c", script).out

    def add_quotas(self) -> None:
        """Each leaves room for a few small files."""
        for path in ("/data/home", "/data"):
            self.picket.ok("quota", "set", "--names=1000", path)
            used = next(one for one in self.picket.ok("quota", "ls", "--json", path).json["quotas"]
                        if one["path"] == path)
            self.picket.ok("quota", "set", f"--names={used['names'] + 4}", f"--bytes={used['bytes'] + 64 * KIB}B",
                           path)

    def add_everything(self) -> None:
        self.add_users()
        self.add_files()
        self.add_bucket_settings()
        self.add_guards()
        self.put("/spare/large", 12 * MIB)
        self.picket.ok("attr", "wait", "/data/reports/cold")
        self.picket.ok("snapshot", "create", "/data/notes", "one-file")
        self.add_quotas()

    def ends_of_logs(self) -> str:
        return "\n".join(f"--- {log.relative_to(self.scratch)}\n" + "".join(log.read_text().splitlines(True)[-8:])
                         for log in sorted(self.scratch.glob("*/var/log/picket/*.log")) if "etcd" not in log.name)

    def failing(self) -> dict[str, list[str]]:
        checks = self.picket.run("cluster", "status", "--json").json["checks"]
        return {check["name"]: check["findings"] for check in checks if check["failures"]}

    def await_passing(self, *names: str) -> None:
        try:
            eventually(lambda: not self.failing().keys() & {"active_master", *names}, f"these pass: {names}")
        except AssertionError as error:
            raise AssertionError(self.failing()) from error

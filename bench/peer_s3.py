"""S3 for bench/peers: the same requests to Picket's gateway and to MinIO, with one replica and synced writes.

Both serve TLS, verify each request's signature and compute the MD5 of its unsigned payload. Picket's gateway reaches
its chunkserver through the local socket, as it does by default. CPU time is that of the servers alone.
"""

import dataclasses
import functools
import mmap
import os
import pathlib
import re
import secrets
import shutil
import ssl
import subprocess
import time
from collections.abc import Sequence

import events
import s3_load
from cluster import Cluster
from peer_stores import Store
from programs import RUN_SECONDS_MAX, USER
from s3_load import Client, Work
from seaweed import Run
from tls import LevelCluster

MINIO_ADDRESS = "127.0.0.1:9000"
MIB = 1 << 20
PART_BYTES = 8 * MIB
SMALLEST_PART_BYTES = 5 * MIB
KEYS_PER_DIRECTORY = 100
KEYS_SIGNED_AT_ONCE = 5000  # a signature expires
TINY_DIVISOR = 128
OBJECTS, LISTED = "/objects", "/listed"  # buckets


@dataclasses.dataclass(frozen=True)
class Row:
    name: str
    place: str
    count: int  # of objects or parts; for the place "large", of PART_BYTES
    time_ratio_min: float
    cpu_ratio_min: float = 0
    synced: bool = True


ROWS = (
    Row("s3_put_4k", "small", 4000, 2),
    Row("s3_get_4k", "small", 4000, 1.5),
    Row("s3_head_4k", "small", 4000, 1.5),
    Row("s3_put_1g", "large", 128, 1.2),
    Row("s3_get_1g", "large", 128, 1.1),
    Row("s3_copy_1g", "large", 128, 20),
    Row("s3_multipart_1g", "large", 128, 1),
    Row("s3_complete_1000", "parts", 1000, 1),
    Row("s3_list_100k", "listed", 100_000, 3),
)
LAST_OF_PLACE = {row.place: row for row in ROWS}


@functools.cache
def _content(parts: int) -> bytes:
    return os.urandom(PART_BYTES) * parts


def _touch_free_memory(size: int) -> None:
    """A virtual machine's host takes it back within seconds. The first touch can then cost more than a store's work."""
    mmap.mmap(-1, size, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE).close()


class S3Runs:
    def __init__(self, client: Client, servers: Sequence[int], divisor: int) -> None:
        self.client, self.servers, self.divisor = client, servers, divisor
        self.listed = False
        self.large: list[str] = []  # the objects of this round
        for bucket in (OBJECTS, LISTED):
            client.request("PUT", bucket)

    def _listing(self, count: int) -> Work:
        if not self.listed:
            for first in range(0, count, KEYS_SIGNED_AT_ONCE):
                numbers = range(first, min(first + KEYS_SIGNED_AT_ONCE, count))
                s3_load.small(self.client, "PUT", (f"{LISTED}/{n // KEYS_PER_DIRECTORY}/{n}" for n in numbers), 0)()
            self.listed = True
        return s3_load.listing(self.client, LISTED, count)

    def _prepare(self, row: Row, path: str, count: int) -> Work:
        client, verb = self.client, row.name.split("_")[1]
        if row.place == "small":
            return s3_load.small(client, verb.upper(), (f"{path}/{n}" for n in range(count)))
        if verb == "list":
            return self._listing(count)
        if verb == "get":
            return s3_load.download(client, f"{path}/put", count * PART_BYTES)
        target, part = f"{path}/{verb}", os.urandom(PART_BYTES)
        self.large.append(target)
        if verb == "copy":
            return s3_load.copy(client, f"{path}/put", target)
        if verb == "complete":
            return s3_load.completion(client, target, part[:SMALLEST_PART_BYTES], count)
        if verb == "multipart":
            return lambda: s3_load.completion(client, target, part, count)()
        content = _content(count)
        return lambda: client.request("PUT", target, content)

    def _cpu_seconds(self) -> float:
        return float(sum(map(events.cpu_seconds, self.servers)))

    def run(self, row: Row, place: str) -> Run:
        count = row.count // self.divisor
        work = self._prepare(row, f"{OBJECTS}/{place}", count)
        if row.name in ("s3_put_1g", "s3_multipart_1g"):
            _touch_free_memory(3 * count * PART_BYTES // 2)
        used, begun = self._cpu_seconds(), time.monotonic()
        work()
        run: Run = {"seconds": time.monotonic() - begun, "cpu_s": self._cpu_seconds() - used}
        while row is LAST_OF_PLACE[row.place] and self.large:  # up to 5 GiB
            self.client.request("DELETE", self.large.pop(), expected=(204,))
        return run | ({"operations": 0, "bytes": count * PART_BYTES} if row.place == "large" else {"operations": count})


def runs_of_picket(cluster: Cluster, divisor: int) -> S3Runs:
    key = cluster.ask("s3", "key", "create", "--user", cluster.user)
    client = Client(key["endpoint"].removeprefix("https://"), key["access_key_id"], key["secret_access_key"],
                    RUN_SECONDS_MAX, ssl.create_default_context(cafile=key["ca_file"]))
    return S3Runs(client, cluster.pids, divisor)


class MinIo(Store):
    name = "MinIO"

    @classmethod
    def missing(cls) -> list[str]:
        return [program for program in ("minio", "openssl") if not shutil.which(program)]

    @classmethod
    def how_to_install(cls) -> str:
        return "apt-get install openssl, and put `minio` of conda-forge's package minio-server on the PATH"

    @classmethod
    def version(cls) -> str:
        shown = subprocess.run(["env", "MINIO_UPDATE=off", "minio", "--version"], capture_output=True, text=True)
        date = re.search(r"\d{4}-\d\d-\d\d", shown.stdout)
        return date[0] if date else "of unknown version"

    def start(self) -> None:
        certificates = self.make("home/.minio/certs")
        self.run("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                 "-subj", "/CN=minio", "-addext", "subjectAltName=IP:127.0.0.1",
                 "-keyout", certificates / "private.key", "-out", certificates / "public.crt")
        self.client = Client(MINIO_ADDRESS, "bench", secrets.token_hex(20), RUN_SECONDS_MAX,
                             ssl.create_default_context(cafile=certificates / "public.crt"))
        self.server = self.spawn("minio", "env", "MINIO_UPDATE=off", "MINIO_BROWSER=off", f"HOME={self.make('home')}",
                                 "MINIO_ROOT_USER=bench", f"MINIO_ROOT_PASSWORD={self.client.secret}",
                                 "minio", "server", "--address", MINIO_ADDRESS, self.make("data"))
        self.eventually("MinIO answers", self._answers)

    def _answers(self) -> bool:
        try:
            self.client.request("GET", "/")
        except OSError:
            return False
        return True

    @staticmethod
    def picket_cluster(directory: pathlib.Path) -> Cluster:
        return LevelCluster(directory, USER, "encrypt", chunkservers=1,
                            settings={"gateways": 1, "master_default_replication": 1, "gateway_trash": "false"})

    def runners(self, cluster: Cluster, tiny: bool) -> list[S3Runs]:
        """Picket's and its own."""
        divisor = TINY_DIVISOR if tiny else 1
        return [runs_of_picket(cluster, divisor), S3Runs(self.client, [self.server.pid], divisor)]

"""Two clusters: a secure one with a single master and an S3 gateway, and a small one that holds its mirror."""

import contextlib
import pathlib
import subprocess
from collections.abc import Iterator

from gateways import running_gateway
from local_cluster import COMMAND_SECONDS_MAX, MASTER, LocalCluster, Programs, eventually, expect
from s3_client import S3Client
from secure_group import SUPERUSER

CHUNKSERVERS = ("chunkserver-1", "chunkserver-2")
GATEWAY_HOST = "gateway-host"
OFFSITE = "offsite"
KEYS = "keys"  # the directory with the copies that a restore needs


class Sites(LocalCluster):
    """This object is the secure cluster, whose commands run as SUPERUSER. `offsite` is the other one."""

    def __init__(self, directory: pathlib.Path, client: Programs, *master_flags: str) -> None:
        super().__init__(directory, client, f"--default-replication={len(CHUNKSERVERS)}", *master_flags)
        self.act_as(SUPERUSER)
        self.offsite = LocalCluster(directory / OFFSITE, client, "--default-replication=1")

    def __enter__(self) -> "Sites":
        return self

    def __exit__(self, *_: object) -> None:
        with self.offsite:
            super().__exit__()

    def found(self, programs: Programs) -> None:
        master = self.directory / MASTER
        self.tool(programs.master, "init", "--dir", master, "--secure", "--superuser", SUPERUSER,
                  "--credentials", self.directory / SUPERUSER, "--address", self.addresses[MASTER])
        self.start(MASTER, programs)
        self.wait_until_serving()
        for name in CHUNKSERVERS:
            self.tool(programs.chunkserver, "init", "--dir", self.directory / name, "--master", self.addresses[MASTER],
                      "--join", "-", stdin=self.run("server", "invite").decode())
            self.start(name, programs)
        self.wait_until_serving()
        self.add_user(GATEWAY_HOST, "--role=host", "--acts-for=*", "--names=127.0.0.1")
        (self.directory / KEYS).mkdir()
        self.tool("cp", master / "cluster.secret", master / "security/authority.pem", self.directory / KEYS)
        self.offsite.directory.mkdir()
        self.offsite.create(programs, [CHUNKSERVERS[0]])

    def servers(self) -> list[tuple[LocalCluster, str]]:
        """In the order of an upgrade. The secure cluster's master is the last."""
        return [(self.offsite, CHUNKSERVERS[0]), (self.offsite, MASTER),
                *((self, name) for name in (*CHUNKSERVERS, MASTER))]

    @contextlib.contextmanager
    def acting_as(self, user: str) -> Iterator[None]:
        self.act_as(user)
        try:
            yield
        finally:
            self.act_as(SUPERUSER)

    def create_key(self, user: str, *options: str) -> str:
        key = self.json("s3", "key", "create", f"--user={user}", f"--endpoint={self.s3('').url}", *options)
        return f"{key['access_key_id']}:{key['secret_access_key']}"

    def s3(self, key: str) -> S3Client:
        return S3Client(self, f"https://{self.address('gateway-s3')}", key,
                        ("--cacert", str(self.directory / SUPERUSER / "ca.pem")))

    @contextlib.contextmanager
    def gateway(self, programs: Programs) -> Iterator[None]:
        with running_gateway(self, programs, f"--credentials={self.directory / GATEWAY_HOST}",
                             f"--s3={self.address('gateway-s3')}"):
            eventually(lambda: self.s3("unknown:key").attempt("GET", "/").status == 403, f"{programs.gateway} serves")
            yield

    def archive_bases(self) -> set[pathlib.Path]:
        return set(self.directory.glob("chunkserver-*/archive/*.base"))

    def wait_for_new_bases(self, old: set[pathlib.Path]) -> None:
        eventually(lambda: len(bases := self.archive_bases()) == len(CHUNKSERVERS) and not bases & old,
                   "each chunkserver has a new base of the archive")

    def restore(self, programs: Programs) -> subprocess.CompletedProcess[str]:
        """Tries to write the master's directory from the archive."""
        return subprocess.run(
            [programs.master, "restore-cluster", f"--dir={self.directory / MASTER}",
             f"--secret={self.directory / KEYS}/cluster.secret", f"--ca={self.directory / KEYS}/authority.pem",
             f"--chunkserver={','.join(map(self.address, CHUNKSERVERS))}"],
            env=self.environment, capture_output=True, text=True, timeout=COMMAND_SECONDS_MAX)

    def start_from_archive(self, programs: Programs) -> None:
        """Needs running chunkservers, and no master's directory."""
        for name in CHUNKSERVERS:
            eventually(lambda: self.is_listening(name), f"{name} listens")
        if (done := self.restore(programs)).returncode != 0:
            raise RuntimeError(f"{programs.master} restore-cluster: {done.stderr}")
        self.start(MASTER, programs)
        self.wait_until_serving()
        eventually(lambda: self.attempt("cluster", "restore-report").returncode == 0, "the restore has finished")
        report = self.json("cluster", "restore-report")
        expect((report["missing_chunks"], report["damaged_files"]), (0, []), "what the restore has lost")

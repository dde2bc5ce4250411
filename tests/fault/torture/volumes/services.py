"""The services that run on a volume: how each starts, commits an entry, lists them, and checks itself.

Their scripts run under the service's account, with DATA (its directory on the volume), PORT and SCRATCH (a local
directory). Root may also write the file HISTORY, as worker number MACHINE. An entry is a line of letters, digits and
dashes.
"""

import base64
import contextlib
import glob
import json
import os
import pathlib
import shlex
import shutil
import signal
import subprocess
import sys

from . import connections
from .connections import HOST, Connection, Refused

CHECK_SECONDS = 300


def search_path() -> str:
    """Debian keeps PostgreSQL's programs out of the PATH."""
    postgres = sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True)
    return os.pathsep.join([*postgres, "/usr/sbin", "/usr/bin", os.environ.get("PATH", "")])


def complaint_of(*command: str) -> str:
    """What a checker prints if it fails; otherwise ""."""
    done = subprocess.run(command, env={"PATH": search_path(), "ETCDCTL_API": "3"}, stdin=subprocess.DEVNULL, text=True,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=CHECK_SECONDS)
    return f"{command[0]} exits with {done.returncode}: {done.stdout[-1000:]}" if done.returncode else ""


class Service:
    programs: tuple[str, ...]
    package: str  # of Debian
    account = "nobody"
    stop_signal: signal.Signals = signal.SIGTERM
    connect: type[Connection]
    create = "true"
    serve: str
    schema: tuple[str, ...] = ()
    ballast = ""  # a statement that stores about 1 MiB

    def missing(self) -> list[str]:
        return [name for name in self.programs if not shutil.which(name, path=search_path())]

    def commit(self, connection: Connection, entry: str) -> None:
        connection.ask(f"insert into ledger values ('{entry}')")

    def entries(self, connection: Connection) -> list[str]:
        return [row[0] for row in connection.ask("select entry from ledger")]

    def damage(self, port: int, data: str, scratch: str) -> str:
        """What the service's own check finds, or "". Nothing is committed meanwhile."""
        raise NotImplementedError

    def ask(self, port: int, statement: str) -> connections.Rows:
        with contextlib.closing(self.connect(port)) as connection:
            return connection.ask(statement)


class Postgres(Service):
    programs = ("postgres", "initdb", "pg_amcheck")
    package = "postgresql"
    account = "postgres"
    stop_signal = signal.SIGINT  # after SIGTERM it waits for its clients
    connect = connections.Postgres
    create = 'initdb --data-checksums --auth=trust --no-locale --wal-segsize=4 -D "$DATA"'
    serve = (f'postgres -D "$DATA" -h {HOST} -p "$PORT" -k "" -c shared_buffers=16MB -c checkpoint_timeout=30s '
             "-c min_wal_size=8MB -c max_wal_size=32MB -c dynamic_shared_memory_type=sysv")
    schema = ("create extension amcheck", "create table ledger (entry text primary key)",
              "create table tally as select 0 as entries", "create table ballast (n serial primary key, filler text)")
    ballast = "insert into ballast (filler) select repeat(md5(n::text), 32) from generate_series(1, 1000) n"

    def commit(self, connection: Connection, entry: str) -> None:
        connection.ask(f"insert into ledger values ('{entry}'); update tally set entries = entries + 1")

    def damage(self, port: int, data: str, scratch: str) -> str:
        (excess,), = self.ask(port, "select entries - (select count(*) from ledger) from tally")
        if excess != "0":
            return f"transactions are torn: the tally and the ledger differ by {excess}"
        return complaint_of("pg_amcheck", "-h", HOST, "-p", str(port), "-U", "postgres", "--heapallindexed",
                            "--parent-check", "postgres")


class MariaDb(Service):
    programs = ("mariadbd", "mariadb-install-db")
    package = "mariadb-server"
    account = "mysql"
    connect = connections.MariaDb
    _OPTIONS = '--no-defaults --datadir="$DATA" --innodb-log-file-size=8M --innodb-buffer-pool-size=16M'
    create = f"mariadb-install-db {_OPTIONS} --skip-test-db --skip-name-resolve"
    serve = (f'mariadbd {_OPTIONS} --bind-address={HOST} --port="$PORT" --socket="$SCRATCH/socket" '
             '--pid-file="$SCRATCH/pid" --skip-grant-tables --skip-name-resolve')
    schema = ("create database d", "create table d.ledger (entry varchar(250) primary key) engine=InnoDB")

    def commit(self, connection: Connection, entry: str) -> None:
        connection.ask(f"insert into d.ledger values ('{entry}')")

    def entries(self, connection: Connection) -> list[str]:
        return [row[0] for row in connection.ask("select entry from d.ledger")]

    def damage(self, port: int, data: str, scratch: str) -> str:
        rows = self.ask(port, "check table d.ledger extended")
        return "" if [row[2:] for row in rows] == [["status", "OK"]] else str(rows)


class Sqlite(Service):
    programs = ("python3",)
    package = "python3"
    connect = connections.Sqlite
    # The account may be unable to reach this folder.
    _SERVER = shlex.quote(pathlib.Path(__file__).with_name("sqlite_server.py").read_text())
    serve = f'python3 -Ic {_SERVER} "$DATA/db" "$PORT"'
    schema = ("create table ledger (entry text primary key)",)

    def damage(self, port: int, data: str, scratch: str) -> str:
        rows = self.ask(port, "pragma integrity_check")
        return "" if rows == [["ok"]] else str(rows)


class Redis(Service):
    programs = ("redis-server", "redis-check-aof")
    package = "redis-server"
    connect = connections.Redis
    serve = (f'redis-server --bind {HOST} --port "$PORT" --dir "$DATA" --save "" --appendonly yes --appendfsync always '
             "--auto-aof-rewrite-percentage 0")

    def commit(self, connection: Connection, entry: str) -> None:
        connection.ask("RPUSH", "ledger", entry)

    def entries(self, connection: Connection) -> list[str]:
        return [row[0] for row in connection.ask("LRANGE", "ledger", "0", "-1")]

    def damage(self, port: int, data: str, scratch: str) -> str:
        return complaint_of("redis-check-aof", f"{data}/appendonlydir/appendonly.aof.manifest")


class Etcd(Service):
    programs = ("etcd", "etcdctl")
    package = "etcd-server etcd-client"
    connect = connections.Etcd
    serve = (f'etcd --data-dir "$DATA" --listen-client-urls "http://{HOST}:$PORT" '
             f'--advertise-client-urls "http://{HOST}:$PORT" --listen-peer-urls "http://{HOST}:$((PORT + 1))" '
             f"--initial-advertise-peer-urls http://{HOST}:2380 --initial-cluster default=http://{HOST}:2380")

    def commit(self, connection: Connection, entry: str) -> None:
        text = base64.b64encode(entry.encode()).decode()
        connection.ask("put", json.dumps({"key": text, "value": text}))

    def entries(self, connection: Connection) -> list[str]:
        everything = json.dumps({"key": "AA==", "range_end": "AA=="})
        return [base64.b64decode(row[0]).decode() for row in connection.ask("range", everything)]

    def damage(self, port: int, data: str, scratch: str) -> str:
        """`snapshot status` checks the pages of the database."""
        etcdctl = ("etcdctl", f"--endpoints=http://{HOST}:{port}", "snapshot")
        return complaint_of(*etcdctl, "save", f"{scratch}/db") or complaint_of(*etcdctl, "status", f"{scratch}/db")


class Files(Service):
    programs = ("python3",)
    package = "python3"
    account = "root"  # for chown
    connect = connections.Sqlite
    _PACKAGE_PARENT = shlex.quote(str(pathlib.Path(__file__).resolve().parents[2]))
    serve = f"env PYTHONPATH={_PACKAGE_PARENT} {shlex.quote(sys.executable)} -B -m torture.volumes.file_server"

    def commit(self, connection: Connection, entry: str) -> None:
        connection.ask(entry)

    def entries(self, connection: Connection) -> list[str]:
        return [row[0] for row in connection.ask("")]

    def damage(self, port: int, data: str, scratch: str) -> str:
        """It has no check of its own. FileAudit judges its files."""
        return ""


ALL: dict[str, Service] = {"postgres": Postgres(), "mariadb": MariaDb(), "sqlite": Sqlite(), "redis": Redis(),
                           "etcd": Etcd(), "files": Files()}
NO_ANSWER = (OSError, Refused)

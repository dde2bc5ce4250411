"""Real databases on a volume: their requests to the master, and the systemd unit of PostgreSQL."""

import os
import pathlib
import re
import shlex
import shutil
import signal
import subprocess
import tempfile
import time
import unittest
from collections import Counter
from collections.abc import Callable
from unittest import mock

from harness import PICKET, background, eventually
from mount.mount_case import Mount, as_user, main, metrics
from mount.volume_case import Holder, VolumeTest
from torture.volumes.services import search_path

UNIT = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "deploy/systemd/postgresql-on-volume.service")
POSTGRES = shutil.which("postgres", path=search_path())
PROGRAMS = pathlib.Path(POSTGRES or "").resolve().parent
TIMES = 200
ROUNDS = 5
QUIET_S = 6  # the mount ends a session 5 s after its last write
TIMER_REQUESTS = 10
SESSION_REQUESTS = 4  # to open an existing file for writing, and to store it at its close
MEMORY = "/dev/shm"


def setting(name: str) -> str:
    value, = re.findall(rf"^{name}=(.*)$", UNIT.read_text().replace("\\\n", " "), re.M)
    return str(value)


class CountingTest(VolumeTest):
    def requests(self) -> Counter[str]:
        """What the master has answered, by method, without what only keeps connections and leases alive."""
        figures = metrics(int(self.cluster.processes()["master"]["http"].rpartition(":")[2]))
        methods = {name.split('"')[1]: int(count) for name, count in figures.items()
                   if name.startswith("picket_rpc_seconds_count{method=")}
        self.assertGreater(methods["VOLUME"], 0)
        return Counter({name: count for name, count in methods.items()
                        if not re.match("HEARTBEAT|.*REPORT|RENEW|HELLO|REGISTER|PING", name)})

    def assert_requests(self, limit: float, name: str, work: Callable[[], object], rounds: int = ROUNDS) -> int:
        """One round must keep the limit, since timers add requests to only some. Returns how many ran."""
        for done in range(1, rounds + 1):
            before = self.requests()
            work()
            made = self.requests() - before
            print(f"{name}: {made.total()} requests of at most {limit:g}: {dict(made)}", flush=True)
            if made.total() <= limit:
                return done
        with self.subTest(name):
            self.fail(f"{made.total()} requests instead of {limit:g}: {dict(made)}")
        return rounds

    def await_quiet(self) -> None:
        """Waits until the mount's timers have made the requests that earlier writes cause."""
        counted, since = self.requests(), time.monotonic()
        for _ in range(120):
            time.sleep(0.5)
            if (now := self.requests()) != counted:
                counted, since = now, time.monotonic()
            elif time.monotonic() - since >= QUIET_S:
                return
        self.fail(f"the mount of an idle database still makes requests after a minute: {dict(counted)}")


class Sqlite(CountingTest):
    @classmethod
    def setUpClass(cls) -> None:
        """The cluster is kept in memory. Some requests are sent by timers, so a busy disk would add to the counts."""
        roomy = os.access(MEMORY, os.W_OK) and shutil.disk_usage(MEMORY).free > 2 << 30
        with mock.patch.object(tempfile, "tempdir", MEMORY if roomy else None):
            super().setUpClass()

    def database(self, journal_mode: str) -> Holder:
        self.create()
        holder = self.hold()
        holder("(db := __import__('sqlite3').connect('db', isolation_level=None)) and 0")
        holder(f"db.executescript('pragma journal_mode={journal_mode}; pragma synchronous=full; create table t (n)')")
        return holder

    def insert(self, holder: Holder, times: int) -> None:
        holder(f"[db.execute('insert into t values (?)', [n]) for n in range({times})]")

    def test_in_wal_mode(self) -> None:
        holder = self.database("wal")
        rounds = self.assert_requests(0.1 * TIMES, "inserts", lambda: self.insert(holder, TIMES))
        reads = f"[db.execute('select count(*) from t').fetchone()[0] for _ in range({TIMES})]"
        self.assert_requests(0, "reads", lambda: self.assertEqual(holder(reads), [rounds * TIMES] * TIMES))

    def test_with_a_journal(self) -> None:
        holder = self.database("delete")
        # Each creates the journal, syncs it twice, closes it and deletes it. The mount also renews its room by a timer.
        rounds = self.assert_requests(5 * 50 + TIMER_REQUESTS, "inserts", lambda: self.insert(holder, 50))
        self.assertEqual(holder("db.execute('select count(*) from t').fetchone()"), [rounds * 50])


@unittest.skipUnless(POSTGRES, "PostgreSQL is not installed")
class Postgres(CountingTest):
    """Its only socket is in a directory of the test."""

    def unit_command(self, mount: Mount) -> list[str]:
        line = setting("ExecStart").replace("/usr/bin/picket volume run pg ", f"{PICKET} volume run {self.name} ")
        line = re.sub(r"/usr/lib/postgresql/\d+/bin", str(PROGRAMS), line)
        return shlex.split(line.replace("/srv/pg", str(mount.path)))

    def start_unit(self) -> tuple["subprocess.Popen[bytes]", Mount]:
        mount = self.mount_point()
        with mount.log.open("w") as log:
            unit = subprocess.Popen(self.unit_command(mount), env=self.cluster.environment, cwd="/", stderr=log)
        return self.enterContext(background(unit)), mount

    def await_ready(self, mount: Mount) -> None:
        eventually(lambda: "ready to accept connections" in mount.log.read_text(), "PostgreSQL starts")
        mount.adopt()

    def stop_unit(self, unit: "subprocess.Popen[bytes]") -> int:
        self.assertEqual(setting("KillMode"), "mixed")  # only the main process gets the signal
        unit.send_signal(signal.Signals[setting("KillSignal")])
        return unit.wait(120)

    def client(self, program: str, *words: str) -> str:
        return self.command(PROGRAMS / program, "-h", self.sockets, *words, "postgres", cwd="/",
                            env={"LC_ALL": "C"}, **as_user("postgres"))

    def test_requests_and_a_takeover_between_two_units(self) -> None:
        self.create()
        self.sockets = self.mount_point().path
        shutil.chown(self.sockets, "postgres")
        mount = self.mount_point()
        *prefix, _, _, _ = self.unit_command(mount)  # without `sh -c SCRIPT`
        data = mount / "data"
        self.assert_requests(4500, "initdb", rounds=1, work=lambda: self.command(
            *prefix, PROGRAMS / "initdb", "-D", data, "--auth=trust", env=self.cluster.environment, cwd="/"))
        settings = f"listen_addresses = ''\nunix_socket_directories = '{self.sockets}'\nautovacuum = off\n"
        self.command(*prefix, "tee", "-a", f"{data}/postgresql.conf", input=settings, cwd="/",
                     env=self.cluster.environment)

        first, mount = self.start_unit()
        self.await_ready(mount)
        self.client("pgbench", "--initialize", "--quiet")
        # The connection's process is the only writer of the log and of the history, and closes both at its end.
        rounds = self.assert_requests(0.05 * TIMES + 2 * SESSION_REQUESTS, "transactions",
                                      lambda: self.client("pgbench", "--no-vacuum", f"--transactions={TIMES}"))
        # Otherwise the readers would write, as they clean up old rows and evict dirty pages.
        self.client("psql", "-Xq", "-c", "vacuum freeze", "-c", "checkpoint")
        self.client("psql", "-Xqc", "select")  # the first connection after that stores the catalogue's cache
        self.await_quiet()
        self.assert_requests(0, "new connections", lambda: self.client(
            "pgbench", "--no-vacuum", "--select-only", "--connect", "--transactions=10"))

        standbys = self.start_unit(), self.start_unit()
        for _, mount in standbys:
            eventually(lambda: "is held by" in mount.log.read_text(), "a standby waits")
        self.assertEqual(self.stop_unit(standbys[0][0]), int(setting("SuccessExitStatus")))
        self.assertEqual(self.stop_unit(first), 0)
        self.await_ready(mount)
        self.assertIn("database system was shut down", mount.log.read_text())
        self.assertEqual(self.client("psql", "-XAtc", "select count(*) from pgbench_history"), f"{rounds * TIMES}\n")
        self.assertEqual(self.stop_unit(standbys[1][0]), 0)


if __name__ == "__main__":
    main()

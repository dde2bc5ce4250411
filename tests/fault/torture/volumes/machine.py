"""One `picket volume run`, in process, mount and IPC namespaces of its own, and the client that commits to it.

Without the namespaces, PostgreSQL would see the processes of a paused predecessor and refuse to start. That would hide
a second writer.
"""

import contextlib
import os
import pathlib
import pwd
import signal
import subprocess
import threading
import time

from .cluster import Cluster
from .connections import Connection
from .ledger import Ledger, now
from .services import NO_ANSWER, Service

FIRST_PORT = 3000  # `picket dev` takes higher ones
PORTS = 6000
PAUSE_S = 0.1  # between two commits
# Root prepares the directory, and drops to the service's account.
COMMAND = """read -r uptime _ </proc/uptime; echo "$uptime" >"$SCRATCH/started"
[ -d "$DATA" ] || install -d -m 700 -o "$1" -g "$2" "$DATA"
exec setpriv --reuid="$1" --regid="$2" --clear-groups sh -c "exec $3" """


class Machine:
    def __init__(self, number: int, directory: str, cluster: Cluster, service: Service, volume: str,
                 script: str) -> None:
        self.number = number
        self.port = FIRST_PORT + 2 * number % PORTS
        self.scratch = pathlib.Path(directory, "machines", str(number))
        self.scratch.mkdir(parents=True)
        self.log = self.scratch / "log"
        self.acknowledged = 0
        self.turn = threading.Lock()  # whoever holds it keeps the client waiting
        self._service = service
        self._started: float | None = None
        self._data = self.scratch / "volume/data"
        account = pwd.getpwnam(service.account)
        os.chown(self.scratch, account.pw_uid, account.pw_gid)
        variables = {"DATA": str(self._data), "PORT": str(self.port), "SCRATCH": str(self.scratch),
                     "MACHINE": str(number), "HISTORY": f"{directory}/history/{number}.jsonl"}
        with self.log.open("wb") as log:
            self.process = subprocess.Popen(
                ["unshare", "--pid", "--fork", "--ipc", "--mount-proc", "sh", "-c", '"$@"; exit $?', "init",
                 cluster.picket, "volume", "run", volume, "--at", str(self._data.parent), "--",
                 "sh", "-ec", COMMAND, "sh", str(account.pw_uid), str(account.pw_gid), script],
                env=cluster.environment | variables, cwd="/", stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def __str__(self) -> str:
        return f"machine {self.number}"

    @property
    def started(self) -> float | None:
        """When its command began."""
        if self._started is None:
            with contextlib.suppress(FileNotFoundError, ValueError):
                self._started = float((self.scratch / "started").read_text())
        return self._started

    @property
    def ended(self) -> bool:
        return self.process.poll() is not None

    @property
    def data(self) -> str:
        """The service's directory, as other machines reach it."""
        return f"/proc/{self.process.pid}/root{self._data}"

    def last_words(self) -> str:
        return " / ".join(self.log.read_text(errors="replace").splitlines()[-5:])

    def processes(self) -> dict[str, list[int]]:
        """By role: init, picket, supervisor, mount, command, and the command's children."""
        children: dict[int, list[int]] = {}
        for entry in filter(str.isdigit, os.listdir("/proc")):
            with contextlib.suppress(OSError):
                parent = pathlib.Path(f"/proc/{entry}/stat").read_text().rpartition(")")[2].split()[1]
                children.setdefault(int(parent), []).append(int(entry))

        def below(pids: list[int]) -> list[int]:
            return [child for pid in pids for child in children.get(pid, [])]
        init = below([self.process.pid])
        helpers = below(below(init))
        mount = [pid for pid in helpers if os.path.realpath(f"/proc/{pid}/exe").endswith("picket-mount")]
        supervisor = [pid for pid in helpers if pid not in mount]
        return {"init": init, "picket": below(init), "supervisor": supervisor, "mount": mount,
                "command": below(supervisor), "children": below(below(supervisor))}

    def signal(self, number: signal.Signals, *roles: str) -> None:
        processes = self.processes()
        for pid in (pid for role in roles for pid in processes[role]):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, number)

    def commit(self, connection: Connection, ledger: Ledger) -> None:
        commit = ledger.begin(self.number)
        self._service.commit(connection, commit.entry)
        commit.acknowledged = now()
        self.acknowledged += 1

    def start_client(self, ledger: Ledger) -> None:
        """It commits for as long as the machine runs, whoever has the volume."""
        def work() -> None:
            while self.process.returncode is None:
                with contextlib.suppress(*NO_ANSWER), contextlib.closing(self._service.connect(self.port)) as client:
                    while True:
                        with self.turn:
                            self.commit(client, ledger)
                        time.sleep(PAUSE_S)
                time.sleep(5 * PAUSE_S)
        threading.Thread(target=work, daemon=True).start()

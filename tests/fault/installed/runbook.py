"""The commands of the manual's sections, as a test's machines run them."""

import json
import os
import pathlib
import re
import shlex
import signal
import subprocess
from collections.abc import Mapping

from cluster_setup_test import Machine
from group.group_case import ETCD
from harness import CHUNKSERVER_PROGRAM, GATEWAY_PROGRAM, MASTER_PROGRAM, PICKET, Result, eventually

PAGES = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/operations")
PROGRAMS = ("picket ", "picket-master ", "sudo ", "systemctl ", "runuser ", "curl ", "install ", "picket-chunkserver ",
            "etcdctl ")
UNITS = {"picket-master": (MASTER_PROGRAM, "master"), "picket-gateway": (GATEWAY_PROGRAM, "gateway"),
         "picket-chunkserver@disk1": (CHUNKSERVER_PROGRAM, "chunkserver-disk1")}
COMMAND_SECONDS = 90


def sections(page: str) -> dict[str, str]:
    parts = re.split(r"^#{2,} (.*)\n", (PAGES / page).read_text(), flags=re.M)
    return dict(zip(parts[1::2], parts[2::2]))


def commands_in(text: str) -> list[str]:
    """Those in code blocks and those in sentences, in order."""
    found = []
    for block, inline in re.findall(r"```\w*\n(.*?)```|`([^`\n]+)`", text, re.S):
        for line in re.sub(r"\\\n *", "", block or inline).splitlines():
            command = re.sub(r" +#.*", "", line.strip().removeprefix("$ "))
            if command.startswith(PROGRAMS):
                found.append(command)
    return found


def start_unit(machine: Machine, unit: str) -> None:
    """As systemd would, and so that `picket cluster` finds it."""
    if unit in machine.pids():
        return
    environment = machine.picket.environment
    if unit == "picket-etcd":
        settings = (machine.root / "var/lib/picket/master/etcd/etcd.env").read_text()
        command, environment = [ETCD], dict(re.findall(r"^(\w+)=(.*)$", settings, re.M))
    else:
        command = [UNITS[unit][0], "--config", f"{machine.root}/etc/picket/{UNITS[unit][1]}.toml"]
    spawn(machine, unit, command, environment)


def spawn(machine: Machine, unit: str, command: list[str], environment: Mapping[str, str]) -> None:
    for directory in ("var/log/picket", "run/picket"):
        (machine.root / directory).mkdir(parents=True, exist_ok=True)
    log = shlex.quote(f"{machine.root}/var/log/picket/{unit}.log")
    pid = int(subprocess.check_output(["sh", "-c", f'"$@" </dev/null >>{log} 2>&1 & echo $!', "sh", *command],
                                      env=environment, timeout=COMMAND_SECONDS))
    started = int(pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19])
    boot = pathlib.Path("/proc/sys/kernel/random/boot_id").read_text().strip()
    (machine.root / f"run/picket/{unit}.pid").write_text(
        json.dumps({"pid": pid, "start_ticks": started, "boot_id": boot}))


def systemctl(machine: Machine, words: list[str]) -> None:
    verb, *units = (word for word in words if word != "--now")
    assert verb in ("start", "stop", "restart", "disable"), verb
    for unit in units if verb != "start" else ():
        if pid := machine.pids().get(unit):
            os.kill(pid, signal.SIGTERM)
            eventually(lambda: pid not in machine.pids().values(), f"{unit} ends")  # noqa: B023
    for unit in units if verb in ("start", "restart") else ():
        start_unit(machine, unit)


class Section:
    """Leaving the `with` fails if the section has a command that was neither run nor passed over with a reason."""

    def __init__(self, page: str, heading: str, words: Mapping[str, str]) -> None:
        """`words` replace the manual's examples and placeholders."""
        self.name = f"{page}: {heading}"
        self.text = sections(page)[heading]
        self.commands = commands_in(self.text)
        self.words = dict(words)
        self.environment: dict[str, str] = {}
        self.left = set(self.commands)

    def __enter__(self) -> "Section":
        return self

    def __exit__(self, error: object, *_: object) -> None:
        assert error or not self.left, f"{self.name} has commands that the test does not run: {sorted(self.left)}"

    def find(self, start: str) -> str:
        """The first command that is `start`, or else begins with it."""
        matches = [start] if start in self.commands else [one for one in self.commands if one.startswith(start)]
        assert matches, f"{self.name} has no command that begins with: {start}"
        self.left.discard(matches[0])
        return matches[0]

    def pass_over(self, reason: str, *starts: str) -> None:
        assert reason
        for start in starts:
            self.find(start)

    def run(self, machine: Machine, start: str, more: str = "", *, words: Mapping[str, str] | None = None,
            stdin: bytes = b"", code: int | None = 0) -> Result:
        """`more` is what the text around the command says to add."""
        return self.run_text(machine, f"{self.find(start)} {more}", words=words, stdin=stdin, code=code)

    def blocks(self) -> list[str]:
        return re.findall(r"```\w*\n(.*?)```", self.text, re.S)

    def run_text(self, machine: Machine, text: str, *, words: Mapping[str, str] | None = None, stdin: bytes = b"",
                 code: int | None = 0) -> Result:
        """For a whole block, or a command that the section gives in pieces."""
        line = self.translate(machine, text, {**self.words, **(words or {})})
        if line.startswith("systemctl "):
            systemctl(machine, line.split()[1:])
            line = "true"
        path = os.pathsep.join([os.path.dirname(PICKET), os.path.dirname(MASTER_PROGRAM), os.environ["PATH"]])
        with subprocess.Popen(["bash", "-euo", "pipefail", "-c", line], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              stderr=subprocess.PIPE, cwd=machine.root,
                              env={**machine.picket.environment, **self.environment, "PATH": path}) as process:
            try:
                result = Result(process, *process.communicate(stdin, timeout=COMMAND_SECONDS))
            except subprocess.TimeoutExpired as late:
                process.kill()
                raise AssertionError(f"{self.name}: {line} does not end: {late.output!r} {late.stderr!r}") from None
        assert code in (None, result.code), f"{self.name}: {line}: {result!r}"
        return result

    @staticmethod
    def translate(machine: Machine, line: str, words: Mapping[str, str]) -> str:
        line = re.sub(r"ssh \S+ |sudo |runuser -u picket -- |-o (picket|etcd) |-g picket ", "", line)
        line = re.sub(r"(?<= )/(var/lib|etc|srv)/", rf"{machine.root}/\1/", line)
        if words:
            names = "|".join(map(re.escape, sorted(words, key=len, reverse=True)))
            line = re.sub(rf"(?<![\w.-])({names})(?![\w-]|\.\d)", lambda word: words[word[0]], line)
        line = line.replace("cluster replace-disk", f"cluster replace-disk {machine.options[0]}")
        return re.sub(r"(picket cluster (create|join|restore|change-address))(?![\w-])",
                      rf"\1 {shlex.join(machine.options)}", line)

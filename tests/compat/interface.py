"""Compares the command line of a build with that of the last release. Additions are allowed, removals are not."""

import json
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from local_cluster import LocalCluster, Programs
from secure_group import SecureGroup

HERE = pathlib.Path(__file__).resolve().parent
SCRIPT, RECORD = HERE / "released-cli.sh", HERE / "released-interface.json"
SCRIPT_SECONDS_MAX = 400


def key_types(value: Any, path: str = "") -> set[str]:
    """Describes a JSON document as entries like ".servers[].id:string". A null may stand for any type."""
    if isinstance(value, dict):
        return {entry for key, item in value.items() for entry in key_types(item, f"{path}.{key}")}
    if isinstance(value, list):
        return {f"{path}:array"}.union(*(key_types(item, f"{path}[]") for item in value))
    kinds = {str: "string", bool: "boolean", int: "number", float: "number", type(None): "null"}
    return {f"{path}:{kinds[type(value)]}"}


def missing_keys(recorded: list[str], found: set[str]) -> Iterator[str]:
    paths = {entry.rpartition(":")[0] for entry in found}
    for entry in recorded:
        path, _, kind = entry.rpartition(":")
        if entry not in found and not (kind == "null" and path in paths):
            yield entry


def run_script(client: Programs, servers: Programs, secure: bool = True) -> dict[str, set[str]]:
    """Runs the script on a new cluster, and returns the keys of each JSON document that it saved.

    Without `secure`, the cluster has a single master, and the script ends early.
    """
    # The script expects no fail-over but its own, even on a busy machine.
    flags = ["--lease-duration=30s", "--renew-deadline=20s", "--coding-interval=200ms"] if secure else []
    cluster_class = SecureGroup if secure else LocalCluster
    with tempfile.TemporaryDirectory(prefix="picket-compat-") as name:
        scratch = pathlib.Path(name)
        (scratch / "work").mkdir()
        with cluster_class(scratch, client, *flags) as cluster:
            cluster.create(servers, [f"chunkserver-{i}" for i in (1, 2, 3)])
            done = subprocess.run(
                [str(SCRIPT), str(client.picket), cluster.addresses["chunkserver-1"]],
                cwd=scratch / "work", env=cluster.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, text=True, timeout=SCRIPT_SECONDS_MAX)
        if done.returncode != 0:
            raise RuntimeError(f"{SCRIPT.name} failed:\n{done.stdout}")
        return {path.stem: key_types(json.loads(path.read_text())) for path in sorted(scratch.glob("work/*.json"))}


def _output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def _options(text: str) -> list[str]:
    """The options that a help text defines."""
    return sorted({option for names in re.findall(r"^  (-\S+(?:, -\S+)*)", text, re.M)
                   for option in re.findall(r"-[-\w]+", names)})


def _server_options(program: pathlib.Path, *words: str) -> dict[str, list[str]]:
    text = _output(program, *words, "--help")
    found = {" ".join((program.name, *words)): _options(text)}
    for subcommand in re.findall(r"^  ([a-z][-a-z]+)", text.partition("Subcommands:")[2], re.M):
        found |= _server_options(program, *words, subcommand)
    return found


def _command_help(picket: pathlib.Path, *words: str) -> str:
    """With that of all subcommands."""
    text = _output(picket, "help", *words)
    names = re.findall(r"^  ([a-z]\S+)", text.partition("Subcommands:")[2].partition("\n\n")[0], re.M)
    return text + "".join(_command_help(picket, *words, name) for name in names)


def options(programs: Programs) -> dict[str, list[str]]:
    """The options of each command and server, the servers' configuration keys and the mount's options."""
    commands = re.findall(r"^  ([a-z]\w+)", _output(programs.picket, "help"), re.M)
    found = {f"picket {command}": _options(_command_help(programs.picket, command)) for command in commands}
    for program in filter(pathlib.Path.exists, (programs.master, programs.chunkserver, programs.gateway)):
        found |= _server_options(program)
        found[f"{program.name} configuration"] = re.findall(
            r"^(?:# )?([a-z0-9_]+) = ", _output(program, "--sample-config"), re.M)
    if programs.mount.exists():
        listed = _output(programs.mount, "--help").partition("Options of -o:")[2].partition("\n\n")[0]
        found["picket-mount -o"] = re.findall(r"\b[a-z_]+\b", listed)
    return found


def record(programs: Programs) -> None:
    sections: dict[str, Mapping[str, Iterable[str]]] = {
        "options": options(programs), "json": run_script(programs, programs)}
    recorded = {section: {name: " ".join(sorted(entries)) for name, entries in items.items()}
                for section, items in sections.items()}
    RECORD.write_text(json.dumps(recorded, indent=1) + "\n")


def _recorded(section: str) -> Any:
    return json.loads(RECORD.read_text())[section].items()


def lost_options(programs: Programs) -> list[str]:
    found = options(programs)
    return [f"{command}: {option}" for command, recorded in _recorded("options")
            for option in recorded.split() if option not in found.get(command, [])]


def lost_json_keys(client: Programs, servers: Programs) -> list[str]:
    found = run_script(client, servers)
    return [f"{name}: {entry}" for name, recorded in _recorded("json")
            for entry in missing_keys(recorded.split(), found[name])]

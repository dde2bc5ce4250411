"""Compares the command line of a build with the one recorded from ff9bc61. Additions are allowed, removals are not."""

import json
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from local_cluster import LocalCluster, Programs

HERE = pathlib.Path(__file__).resolve().parent
RECORDED = HERE / "ff9bc61-interface.json"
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


def run_script(client: Programs, servers: Programs) -> dict[str, set[str]]:
    """Runs released-cli.sh on a new cluster. Returns the keys of each JSON document that it saved."""
    with tempfile.TemporaryDirectory(prefix="picket-compat-") as name:
        scratch = pathlib.Path(name)
        (scratch / "work").mkdir()
        with LocalCluster(scratch, client) as cluster:
            cluster.create(servers, [f"chunkserver-{i}" for i in (1, 2, 3)])
            done = subprocess.run(
                [str(HERE / "released-cli.sh"), str(client.picket), cluster.addresses["chunkserver-1"]],
                cwd=scratch / "work", env=cluster.environment, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT, text=True, timeout=SCRIPT_SECONDS_MAX)
        if done.returncode != 0:
            raise RuntimeError(f"released-cli.sh failed:\n{done.stdout}")
        return {path.stem: key_types(json.loads(path.read_text())) for path in sorted(scratch.glob("work/*.json"))}


def _output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


def _options(text: str) -> list[str]:
    """The options that a help text defines."""
    return sorted({option for names in re.findall(r"^  (-\S+(?:, -\S+)*)", text, re.M)
                   for option in re.findall(r"-[-\w]+", names)})


def options(programs: Programs) -> dict[str, list[str]]:
    """The options of each command and server, and the servers' configuration keys."""
    commands = re.findall(r"^  ([a-z]\w+)", _output(programs.picket, "help"), re.M)
    found = {f"picket {command}": _options(_output(programs.picket, "help", command)) for command in commands}
    for program, subcommands in ((programs.master, ["init", "restore"]), (programs.chunkserver, ["init"])):
        found[program.name] = _options(_output(program, "--help"))
        for subcommand in subcommands:
            found[f"{program.name} {subcommand}"] = _options(_output(program, subcommand, "--help"))
        found[f"{program.name} configuration"] = re.findall(
            r"^(?:# )?([a-z_]+) = ", _output(program, "--sample-config"), re.M)
    return found


def record(programs: Programs) -> None:
    sections: dict[str, Mapping[str, Iterable[str]]] = {
        "options": options(programs), "json": run_script(programs, programs)}
    RECORDED.write_text(json.dumps({section: {name: " ".join(sorted(entries)) for name, entries in items.items()}
                                    for section, items in sections.items()}, indent=1) + "\n")


def lost_options(programs: Programs) -> list[str]:
    found = options(programs)
    return [f"{command}: {option}" for command, recorded in json.loads(RECORDED.read_text())["options"].items()
            for option in recorded.split() if option not in found.get(command, [])]


def lost_json_keys(client: Programs, servers: Programs) -> list[str]:
    found = run_script(client, servers)
    return [f"{name}: {entry}" for name, recorded in json.loads(RECORDED.read_text())["json"].items()
            for entry in missing_keys(recorded.split(), found[name])]

"""Where the programs of the product are, and what they say about themselves."""

import os
import re
import shutil
import subprocess

# name: (environment variable, place in a build tree)
PLACES = {
    "picket": ("PICKET", "client/cli/picket"),
    "picket-master": ("PICKET_MASTER_PROGRAM", "master/picket-master"),
    "picket-chunkserver": ("PICKET_CHUNKSERVER_PROGRAM", "chunkserver/picket-chunkserver"),
    "picket-gateway": ("PICKET_GATEWAY_PROGRAM", "client/gateway/picket-gateway"),
    "picket-mount": ("PICKET_MOUNT_PROGRAM", "client/mount/picket-mount"),  # picket runs the one beside it
    "picket-torture-worker": ("PICKET_TORTURE_WORKER", "tests/fault/torture/worker/picket-torture-worker"),
    "libpicket-failpoints.so": ("PICKET_FAILPOINTS_LIBRARY", "tests/fault/failpoints/libpicket-failpoints.so"),
}
OPTIONAL = {"libpicket-failpoints.so", "picket-gateway", "picket-mount"}


class MissingProgram(Exception):
    pass


def find(name, environment=os.environ):
    """The absolute path of a program or library of the product, or None."""
    variable, place = PLACES[name]
    here = os.path.dirname(os.path.realpath(__file__))
    candidates = [environment.get(variable)]
    # Installed: PREFIX/lib/picket/torture is here.
    prefix = os.path.dirname(os.path.dirname(os.path.dirname(here)))
    candidates += [os.path.join(prefix, "bin", name), os.path.join(prefix, "lib", "picket", name)]
    if environment.get("PICKET_BUILD_DIR"):
        candidates.append(os.path.join(environment["PICKET_BUILD_DIR"], place))
    else:
        # In a checkout, the prefix is its root.
        candidates.append(os.path.join(prefix, "build", "release", place))
    candidates.append(shutil.which(name))
    for candidate in candidates:
        if candidate and os.path.isfile(candidate):
            return os.path.realpath(candidate)
    return None


def find_all(environment=os.environ):
    """{name: path or None}; MissingProgram if one is missing that a run cannot do without."""
    found = {name: find(name, environment) for name in PLACES}
    missing = [name for name, path in found.items() if path is None and name not in OPTIONAL]
    if missing:
        raise MissingProgram(f"not found: {', '.join(missing)}; in a checkout, run tests/torture, which builds them; "
                             "or name the build tree in PICKET_BUILD_DIR, or each by "
                             + ", ".join(PLACES[name][0] for name in missing))
    return found


def find_etcd(environment=os.environ):
    """The absolute path of etcd, or None."""
    found = shutil.which(environment.get("PICKET_ETCD_PROGRAM") or "etcd")
    return found and os.path.realpath(found)


def output(*command, seconds=20):
    """What a command prints, or "" when it fails."""
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=seconds)
    except (OSError, subprocess.TimeoutExpired):
        return ""
    return done.stdout if done.returncode == 0 else ""


def setting_names(server_program):
    """The keys that a server's configuration knows."""
    return set(re.findall(r"^(?:# )?([a-z0-9_]+) = ", output(server_program, "--sample-config"), re.MULTILINE))


def workloads(worker_program):
    """{name: description}, in the worker's order."""
    lines = (line.split(None, 1) for line in output(worker_program, "--list").splitlines() if line.strip())
    return {words[0]: (words[1] if len(words) > 1 else "") for words in lines}


def version(picket):
    return output(picket, "version").strip().splitlines()[0] if output(picket, "version").strip() else "unknown"

"""The programs that are measured, and the one that measures: where they are, their building, one run."""

import functools
import json
import os
import pathlib
import shutil
import subprocess

ROOT = pathlib.Path(__file__).resolve().parent.parent
BUILT = os.environ.get("PICKET_BUILD_DIR")  # they are there already
BUILD = pathlib.Path(BUILT or ROOT / "build" / "dist").resolve()
PICKET = str(BUILD / "client" / "cli" / "picket")
TARGETS = ("picket", "picket-master", "picket-chunkserver", "picket-load", "picket-fill")
USER = "nobody"  # no superuser, so the master checks its permissions
RUN_SECONDS_MAX = 300
FAILURES = (RuntimeError, OSError, subprocess.SubprocessError)  # how measuring fails


def say(text):
    print(text, flush=True)


def build(targets=TARGETS):
    if not BUILT:
        build_preset("dist", targets)


def build_preset(preset, targets=TARGETS):
    for command in (["deploy/install-deps"], ["cmake", "--preset", preset],
                    ["cmake", "--build", "--preset", preset, "--parallel", str(os.cpu_count()), "--target", *targets]):
        say(f"==> {' '.join(command)}")
        done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
        if done.returncode != 0:
            say(done.stdout)
            raise RuntimeError(f"{command[0]} failed with exit code {done.returncode}; the reason is above")


@functools.cache
def as_user():
    """The prefix that makes a program see itself as USER. It keeps its access to the caller's own local files."""
    prefix = ("unshare", f"--map-user={USER}", "--map-group=65534")
    if shutil.which("unshare") and subprocess.run([*prefix, "true"], capture_output=True).returncode == 0:
        return prefix
    say("warning: no user namespaces here, so the picket command is measured as the superuser")
    return ()


def load(servers, workload, *arguments):
    """One run of picket-load: what it says of it. `servers` have a master, a directory, and pids whose CPU counts.
    They may have a user and an environment for it."""
    environment = getattr(servers, "load_environment", None)
    user = ("--user", servers.user) if getattr(servers, "user", None) else ()
    command = [BUILD / "bench" / "picket-load", workload, "--master", servers.master, "--directory", servers.directory,
               *(word for pid in servers.pids for word in ("--server-pid", pid)), *user, *arguments]
    try:
        done = subprocess.run(list(map(str, command)), capture_output=True, text=True, timeout=RUN_SECONDS_MAX, env=environment)
    except subprocess.TimeoutExpired:
        raise RuntimeError(f"{workload}: no end within {RUN_SECONDS_MAX} s") from None
    if done.returncode != 0:
        raise RuntimeError(done.stderr.strip())
    return json.loads(done.stdout)

"""Private mounts, processes and loopback for a benchmark. Whatever it starts ends with it."""

import os
import subprocess
import sys

from peer_stores import ADDRESS
from programs import build

INSIDE = "PICKET_BENCH_INSIDE"


def enter(targets: tuple[str, ...]) -> None:
    """Builds the targets while there is a network, and restarts this program in new namespaces. Returns only there."""
    if INSIDE not in os.environ:
        if os.geteuid() != 0:
            name = os.path.basename(sys.argv[0])
            sys.exit(f"bench/{name}: it must be root, to give the servers namespaces of their own")
        build(targets)
        os.environ[INSIDE] = "1"
        os.execvp("unshare", ["unshare", "--mount", "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                              sys.executable, os.path.abspath(sys.argv[0]), *sys.argv[1:]])
    subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
    subprocess.run(["ip", "address", "add", f"{ADDRESS}/32", "dev", "lo"], check=True)

"""One step of a job through the Python package, with default options. The arguments are those of library_client.cc."""

import os
import shutil
import sys

import picket

step, path, *target = sys.argv[1:]
with picket.Client() as client:
    if "LATER_UMASK" in os.environ:
        os.umask(int(os.environ["LATER_UMASK"], 8))
    if step in ("write", "replace"):
        with client.open(path, "wb") as file:
            shutil.copyfileobj(sys.stdin.buffer, file)
    elif step == "upload":
        client.write_bytes(path, sys.stdin.buffer.read(), parents=True)
    elif step == "mkdir":
        client.mkdir(path)
    elif step == "lock":
        with client.lock(path):
            pass
    elif step == "copy":
        client.copy(path, *target)
    elif step == "rename":
        client.rename(path, *target)
    elif step == "list":
        print(*client.listdir(path), sep="\n")
    elif step == "read":
        sys.stdout.buffer.write(client.read_bytes(path))
    else:
        client.remove(path)

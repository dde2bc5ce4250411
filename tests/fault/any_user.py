"""Lets a test that runs as root start the build's programs as another user.

That user often cannot reach the checkout, because it is in a home directory, or was made with a strict umask.
"""

import atexit
import functools
import os
import pathlib
import shutil
import stat
import tempfile


@functools.cache
def reachable(program: str) -> str:
    """The path of a program or library, or of a copy that every user may run. It lasts until this process ends."""
    path = pathlib.Path(program).resolve()
    if os.geteuid() != 0 or all(part.stat().st_mode & stat.S_IXOTH for part in (path, *path.parents)):
        return program
    top = pathlib.Path(tempfile.mkdtemp(prefix="picket-programs-"))
    atexit.register(shutil.rmtree, top)
    copy = top.joinpath(*path.parts[-3:])
    copy.parent.mkdir(parents=True)
    shutil.copyfile(path, copy)
    for part in (copy, *copy.parents[:3]):
        part.chmod(0o755)
    # `picket` looks for the servers in the folders around its own.
    for original, folder in zip(path.parents[1:3], copy.parents[1:3]):
        for entry in original.iterdir():
            if not (folder / entry.name).exists():
                (folder / entry.name).symlink_to(entry)
    return str(copy)

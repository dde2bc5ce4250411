"""Gives a test a mount namespace of its own, so that a killed test leaves no mount behind."""

import ctypes
import os
import pathlib
import shutil

LIBC = ctypes.CDLL(None, use_errno=True)
CLONE_NEWNS = 0x20000
MS_REC_PRIVATE = 0x44000


def prepare_fuse() -> str:
    """Returns why nothing can be mounted, or "". Only root gets the namespace."""
    try:
        os.close(os.open("/dev/fuse", os.O_RDWR))
    except OSError as error:
        return f"FUSE is not available: /dev/fuse: {error.strerror}"
    if os.geteuid() != 0:
        return "" if shutil.which("fusermount3") else "FUSE is not available: fusermount3 is not installed"
    if LIBC.unshare(CLONE_NEWNS) != 0 or LIBC.mount(None, b"/", None, ctypes.c_ulong(MS_REC_PRIVATE), None) != 0:
        return f"FUSE is not available: no mount namespace: {os.strerror(ctypes.get_errno())}"
    return ""


def device_of(path: pathlib.Path) -> str | None:
    """MAJOR:MINOR of what is mounted there. It sends the mount no request."""
    rows = map(str.split, pathlib.Path("/proc/self/mountinfo").read_text().splitlines())
    return next((row[2] for row in rows if row[4] == str(path).replace(" ", r"\040")), None)

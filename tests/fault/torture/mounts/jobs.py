"""A ledger that jobs replace as a whole, with `picket` commands under `picket lock`.

Some jobs lose their lock between reading and writing, and write all the same. Unless the master refuses that, it
erases the entries of the jobs that came in between.
"""

from __future__ import annotations

import os
import random
import subprocess
import time

EXIT_NOT_FOUND = 3
TTL_SECONDS = 2
COMMAND_SECONDS_MAX = 20
LOST_SHARE = 0.2


class JobFailed(OSError):
    pass


class JobLostItsLock(OSError):
    """By its own doing, so it needs no fault."""


def run(picket: str, fence: str, *arguments: str, stdin: bytes = b"") -> bytes:
    """A file that does not exist is empty."""
    try:
        done = subprocess.run([picket, *arguments], input=stdin, capture_output=True, timeout=COMMAND_SECONDS_MAX,
                              env=os.environ | {"PICKET_FENCE": fence}, check=False)
    except subprocess.TimeoutExpired as timeout:
        raise JobFailed(str(timeout)) from None
    if done.returncode != 0 and (arguments[0], done.returncode) != ("cat", EXIT_NOT_FOUND):
        raise JobFailed(done.stderr.decode(errors="replace").strip())
    return done.stdout


def extend(picket: str, path: str, entry: bytes, rng: random.Random) -> bytes:
    """Returns the ledger as it was before."""
    command = [picket, "lock", f"--ttl={TTL_SECONDS}s", "--lock-delay=1ms", f"--wait={COMMAND_SECONDS_MAX}s",
               f"{path}.lock", "--", "sh", "-c", 'echo "$PICKET_FENCE"; read _ || true']
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as holder:
        assert holder.stdout
        fence = holder.stdout.readline().decode().strip()
        if not fence:
            raise JobFailed(f"picket lock ended with exit code {holder.wait()}")
        before = run(picket, fence, "cat", path)
        if loses := rng.random() < LOST_SHARE:
            holder.kill()
            time.sleep(rng.uniform(1, 2) * TTL_SECONDS)
        try:
            run(picket, fence, "put", "-f", "-", path, stdin=before + entry)
        except JobFailed as failure:
            if loses and "STALE_" in str(failure):
                raise JobLostItsLock(str(failure)) from None
            raise
    return before

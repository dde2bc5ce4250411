"""Clean-up that a signal cannot cut short."""

import contextlib
import pathlib
import signal
import subprocess
import tempfile
from collections.abc import Iterator

STOP_SIGNALS = (signal.SIGINT, signal.SIGTERM)


@contextlib.contextmanager
def uninterrupted() -> Iterator[None]:
    """Delays SIGINT and SIGTERM until the end. A child needs its own session to be safe from Ctrl-C too."""
    # Not a signal mask: the servers would inherit it.
    received: list[int] = []
    handlers = {number: signal.signal(number, lambda got, _: received.append(got)) for number in STOP_SIGNALS}
    try:
        yield
    finally:
        for number, handler in handlers.items():
            signal.signal(number, handler)
        if received:
            signal.raise_signal(received[0])


@contextlib.contextmanager
def directory(parent: pathlib.Path | None, prefix: str) -> Iterator[pathlib.Path]:
    """A temporary directory. Its removal has no time limit."""
    path = pathlib.Path(tempfile.mkdtemp(prefix=prefix, dir=parent))
    try:
        yield path
    finally:
        # GNU rm unlinks a large directory in the order of its inodes, which shutil.rmtree does not.
        with uninterrupted():
            subprocess.run(["/bin/rm", "-rf", "--", path], start_new_session=True, check=True)

"""What bench/run, bench/scaling and bench/peers share as commands: options, checked before anything is measured, and an end."""

import argparse
import os
import pathlib
import signal
import sys
import tempfile

from programs import FAILURES
from scratch import STOP_SIGNALS


def count(text):
    if not text.isdecimal() or int(text) < 1:
        raise argparse.ArgumentTypeError(f"{text}: a number, at least 1")
    return int(text)


def directory(text):
    if not os.path.isdir(text):
        raise argparse.ArgumentTypeError(f"{text}: there is no such directory")
    return pathlib.Path(text).resolve()


def output_file(text):
    path = pathlib.Path(text)
    if path.is_dir() or not os.access(path if path.exists() else directory(path.parent), os.W_OK):
        raise argparse.ArgumentTypeError(f"{text}: no file can be written there")
    return path


def parser(description, rounds):
    made = argparse.ArgumentParser(description=description, formatter_class=argparse.RawDescriptionHelpFormatter)
    made.add_argument("--check", action="store_true", help="exit code 1 when a target is missed")
    made.add_argument("--json", metavar="FILE", type=output_file, help="write all figures there")
    made.add_argument("--rounds", type=count, default=rounds, help=f"of which the median counts ({rounds})")
    made.add_argument("--dir", type=directory, default=tempfile.gettempdir(),
                      help="where the servers' directories are made: its disk is what is measured")
    return made


def _stop(*_):
    for number in STOP_SIGNALS:
        signal.signal(number, lambda *_: None)  # a second one would interrupt the clean-up
    sys.exit(130)


def run(main):
    """Ends with main's exit code, or with one line about its failure. A signal leaves no servers behind."""
    for number in STOP_SIGNALS:
        signal.signal(number, _stop)
    try:
        sys.exit(main())
    except FAILURES as error:
        sys.exit(f"bench/{os.path.basename(sys.argv[0])}: {error}")

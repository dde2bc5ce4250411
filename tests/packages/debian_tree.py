"""Minimal Debian systems, made with debootstrap."""

import argparse
import pathlib
import platform
import shutil

from machines import Failure, run

# The releases on which Picket is tested.
SUITES = ("bookworm", "trixie")
LOCAL_AUTHORITIES = pathlib.Path("/usr/local/share/ca-certificates")


def add_options(parser: argparse.ArgumentParser) -> None:
    own = platform.freedesktop_os_release().get("VERSION_CODENAME")
    parser.add_argument("--suite", choices=SUITES, default=own, required=own not in SUITES,
                        help="the Debian release; default: this machine's")
    parser.add_argument("--mirror", metavar="URL", help="default: the one in apt's configuration")


def configured_mirror() -> str:
    mirrors: list[str] = run("apt-get", "indextargets", "--format", "$(REPO_URI)", "Label: Debian",
                             "Component: main").split()
    if not mirrors:
        raise Failure("apt knows no mirror of Debian; run apt-get update, or name one with --mirror")
    return mirrors[0]


def debootstrap(tree: pathlib.Path, options: argparse.Namespace, *packages: str) -> None:
    include = [f"--include={','.join(packages)}"] if packages else []
    run("debootstrap", "--variant=minbase", *include, options.suite, tree, options.mirror or configured_mirror(),
        seconds=3600)


def copy_micromamba(folder: pathlib.Path) -> None:
    """Debian's CMake is too old, so deploy/install-tools needs this program."""
    program = shutil.which("micromamba")
    if not program:
        raise Failure("micromamba is not on the PATH; the new system needs a copy, to install CMake")
    folder.mkdir(parents=True, exist_ok=True)
    shutil.copy(program, folder)


def copy_local_authorities(tree: pathlib.Path) -> None:
    """A package cache may have a CA of its own. The tree trusts it too, once ca-certificates is installed there."""
    if LOCAL_AUTHORITIES.is_dir():
        shutil.copytree(LOCAL_AUTHORITIES, tree / LOCAL_AUTHORITIES.relative_to("/"), dirs_exist_ok=True)

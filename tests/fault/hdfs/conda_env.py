"""The conda-forge environments that provide Hadoop's jars, Spark, a JDK, S3 clients and Python's data tools.

Run as a program, this module installs those that are missing in build/hdfs-clients/. It exits with 1 if that fails,
and with 77 without micromamba. Tests only look the environments up; they download nothing.
PICKET_CONDA_ENV names an existing environment to use instead of CLIENTS.
"""

import contextlib
import dataclasses
import fcntl
import functools
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator

CACHE = pathlib.Path(__file__).resolve().parents[3] / "build/hdfs-clients"
INSTALL_COMMAND = "python3 -B tests/fault/hdfs/conda_env.py"
ATTEMPT_SECONDS_MAX = 900
PAUSES_SECONDS = (5, 15, 45, 120)  # between attempts; micromamba keeps the packages that it already has
ERROR_LINES_MAX = 20
EXIT_SKIPPED = 77  # SKIP_RETURN_CODE in tests/fault/CMakeLists.txt


class NotInstalled(RuntimeError):
    """The message has the environment, the cause and the next step."""


@dataclasses.dataclass(frozen=True)
class Environment:
    name: str
    content: str
    arguments: tuple[str, ...]  # the packages, and options of `micromamba create`

    @property
    def directory(self) -> pathlib.Path:
        return CACHE / self.name

    @property
    def stamp(self) -> pathlib.Path:
        """Written last, so an interrupted installation is repeated."""
        return self.directory / "picket-packages.txt"

    def is_installed(self) -> bool:
        return self.stamp.exists() and tuple(self.stamp.read_text().split()) == self.arguments

    def find(self) -> pathlib.Path:
        if not self.is_installed():
            raise NotInstalled(f"{self.directory} does not have the pinned versions of {self.content}; "
                               f"install them with `{INSTALL_COMMAND}`")
        return self.directory

    def install(self) -> None:
        attempts = len(PAUSES_SECONDS) + 1
        print(f"installing {self.content} from conda-forge in {self.directory}", flush=True)
        for attempt, pause in enumerate((*PAUSES_SECONDS, None), 1):
            if not (error := self._create()):
                self.stamp.write_text("\n".join(self.arguments) + "\n")
                return
            if pause is not None:
                print(f"attempt {attempt} of {attempts} failed: {error}\ntrying again in {pause} s", flush=True)
                time.sleep(pause)
        raise NotInstalled(f"cannot install {self.content} in {self.directory}. The last of {attempts} attempts "
                           f"failed: {error}\nCheck the connection to conda-forge and the free disk space, and run "
                           f"`{INSTALL_COMMAND}` again. Without micromamba on the PATH, the tests of these clients "
                           "are skipped.")

    def _create(self) -> str:
        """One attempt. Returns why it failed, or "" if it did not."""
        shutil.rmtree(self.directory, ignore_errors=True)
        # Without --quiet, which also hides why a download failed.
        command = ["micromamba", "create", "--yes", "--prefix", str(self.directory), "--override-channels",
                   "--channel", "conda-forge", *self.arguments]
        with tempfile.TemporaryFile("w+", errors="replace") as output:
            try:
                code = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
                                      timeout=ATTEMPT_SECONDS_MAX).returncode
                if code == 0:
                    return ""
                cause = f"exited with code {code}" if code > 0 else f"was killed by signal {-code}"
            except subprocess.TimeoutExpired:
                cause = f"did not end within {ATTEMPT_SECONDS_MAX} s"
            except OSError as error:
                cause = f"could not be started: {error.strerror}"
            output.seek(0)
            lines = [f"    {line}" for line in output.read().splitlines() if line.strip()]
        return "\n".join([f"micromamba {cause}", *lines[-ERROR_LINES_MAX:]])


CLIENTS = Environment("conda", "Hadoop, Spark and the other clients", (
    "pyspark=4.1.2", "rclone=1.73.3", "fsspec=2026.9.0", "python-hdfs=2.7.3", "openjdk=17", "requests"))
# For the jars of Hadoop 3.3.4.
OLD_HADOOP = Environment("conda-hadoop-3.3", "Hadoop 3.3", ("--no-deps", "--no-pyc", "python=3.11", "pyspark=3.5.5"))
DELTA = Environment("conda-delta", "delta-rs", ("--no-pyc", "python=3.12", "deltalake=1.5.0"))
# Newer builds of awscli and pyarrow need different versions of aws-c-auth.
DATA_TOOLS = Environment("conda-data", "the S3 clients and Python's data tools", (
    "--no-pyc", "python=3.12", "boto3=1.43.107", "awscli=2.34.24", "pyarrow=24.0.0", "python-duckdb=1.5.1",
    "deltalake=1.5.0", "fsspec=2026.9.0", "pandas=3.0.6", "polars=1.44.2",
    "dask-core=2026.8.0", "pytest", "requests"))
S3_TOOLS = Environment("conda-s3", "MinIO, nginx and DuckDB's S3 client", (
    "--no-pyc", "minio-server=2025.01.20.14.49.07", "minio-client=2025.08.13.08.35.41", "nginx=1.31.1",
    "duckdb-extension-httpfs=1.5.1"))
ACTIONLINT = Environment("conda-actionlint", "actionlint", ("actionlint=1.7.12",))
KUBERNETES = Environment("conda-kubernetes", "Kubernetes and Helm", (
    "kubernetes-server=1.34.3", "kubernetes-client=1.34.3", "kubernetes-helm=4.2.0", "coredns=1.8.4"))


def skip_reason() -> str:
    """Why there can be no environment, or "" if there can."""
    if os.environ.get("PICKET_BUILT_WITHOUT_CLIENTS") and shutil.which("micromamba"):  # see tests/CMakeLists.txt
        return f"this build lacks the conda-forge clients; run `{INSTALL_COMMAND}`, then configure and build again"
    if os.environ.get("PICKET_CONDA_ENV") or shutil.which("micromamba"):
        return ""
    return "micromamba is not on the PATH, so the conda-forge clients (Hadoop, Spark and others) cannot be installed"


def unavailable() -> str:
    """Why the clients cannot be used now, or "" if they can."""
    try:
        if not skip_reason():
            prefix()
    except NotInstalled as error:
        return str(error)
    return skip_reason()


def require() -> None:
    """Exits unless the clients can be used: as skipped if they cannot be installed, and otherwise as failed."""
    if reason := skip_reason():
        print(f"SKIPPED: {reason}")
        sys.exit(EXIT_SKIPPED)
    if reason := unavailable():
        sys.exit(f"ERROR: {reason}")


@contextlib.contextmanager
def cache_lock() -> Iterator[None]:
    """Excludes other processes while CACHE is changed."""
    CACHE.mkdir(parents=True, exist_ok=True)
    with open(CACHE / "lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield


@functools.cache
def prefix() -> pathlib.Path:
    """The directory of CLIENTS, or of the environment that stands in for it."""
    if given := os.environ.get("PICKET_CONDA_ENV"):
        if not os.path.isdir(f"{given}/conda-meta"):
            raise NotInstalled(f"PICKET_CONDA_ENV={given} is not a conda environment; unset it and run "
                               f"`{INSTALL_COMMAND}`")
        return pathlib.Path(given).resolve()
    return CLIENTS.find()


def old_hadoop_jars() -> list[str]:
    """The client of Hadoop 3.3, for which PICKET_CONDA_ENV does not stand in."""
    jars = OLD_HADOOP.find().glob("lib/python3.11/site-packages/pyspark/jars/hadoop-client-*.jar")
    return sorted(map(str, jars))


def program(name: str) -> str:
    """A program of the environment, or of the PATH if PICKET_CONDA_ENV names an environment without it."""
    found = shutil.which(name, path=prefix() / "bin") or shutil.which(name)
    if not found:
        raise RuntimeError(f"{name} is neither in {prefix()}/bin nor on the PATH")
    return found


def spark_home() -> pathlib.Path:
    for directory in prefix().glob("lib/python3*/site-packages/pyspark"):
        return directory.resolve()
    raise RuntimeError(f"pyspark is not installed in {prefix()}")


def main() -> None:
    if shutil.which("micromamba"):
        wanted = [] if os.environ.get("PICKET_CONDA_ENV") else [CLIENTS]
        wanted += [OLD_HADOOP, DELTA, DATA_TOOLS, S3_TOOLS, ACTIONLINT, KUBERNETES]
        try:
            with cache_lock():
                for environment in wanted:
                    if not environment.is_installed():
                        environment.install()
        except (NotInstalled, OSError) as error:
            sys.exit(f"ERROR: {error}")
    require()
    print(prefix())


if __name__ == "__main__":
    main()

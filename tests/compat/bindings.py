"""Runs the Python and Java programs of the last release with the package and the jar of any build."""

import contextlib
import pathlib
import sys
import tempfile
from collections.abc import Iterator

from fixtures import HERE
from local_cluster import MASTER, LocalCluster, Programs, expect

sys.path.append(str(HERE.parent / "fault/hdfs"))

import conda_env  # noqa: E402
import hadoop  # noqa: E402


def java_skip_reason() -> str:
    return conda_env.skip_reason()


@contextlib.contextmanager
def _new_cluster(servers: Programs) -> Iterator[LocalCluster]:
    with (tempfile.TemporaryDirectory(prefix="picket-compat-") as scratch,
          LocalCluster(pathlib.Path(scratch), servers, "--default-replication=1") as cluster):
        cluster.create(servers, ["chunkserver-1"])
        yield cluster


def _built(path: pathlib.Path, target: str) -> pathlib.Path:
    if not path.exists():
        raise RuntimeError(f"{path} does not exist; build the target {target}")
    return path


def run_python(client: Programs, servers: Programs) -> None:
    package = _built(client.python_package, "picket-python")
    with _new_cluster(servers) as cluster:
        cluster.environment["PYTHONPATH"] = str(package)
        program = HERE / "released_program.py"
        expect(cluster.tool(package.with_name("interpreter").read_text(), "-B", program), "passed\n", program.name)


def run_java(client: Programs, servers: Programs) -> None:
    jar = _built(client.jar, "picket-hadoop")
    with _new_cluster(servers) as cluster:
        program = HERE / "ReleasedProgram.java"
        ended = cluster.run("lock", "/ended", "--", "printenv", "PICKET_SEQUENCER").decode().strip()
        cluster.run("mkdir", "-p", "/guarded", "/times/12:30")
        cluster.run("guard", "set", "--lock=/held", "/guarded")
        command = hadoop.java_command(program, cluster.directory, more=(jar,))
        expect(cluster.run("lock", "/held", "--", *command, cluster.addresses[MASTER], ended), b"passed\n",
               program.name)

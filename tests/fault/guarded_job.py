"""Jobs under the lock that docs/fencing-jobs.md uses."""

import contextlib
import pathlib
import subprocess
from collections.abc import Iterator

from harness import COMMAND_SECONDS_MAX, Cluster, background

PAGE = pathlib.Path(__file__).resolve().parents[2] / "docs/fencing-jobs.md"
LOCK = "/locks/etl"
GUARDED = "/data/out"


@contextlib.contextmanager
def holding(who: Cluster, lock: str = LOCK, *options: str) -> Iterator[str]:
    """Yields the sequencer. The lock has ended when the block is left."""
    with background(who.start("lock", *options, lock, "--", "sh", "-c", "echo $PICKET_SEQUENCER; read line",
                              stdin=subprocess.PIPE)) as holder:
        sequencer = holder.stdout.readline().decode().strip()
        assert sequencer, holder.stderr.read()
        try:
            yield sequencer
        finally:
            holder.communicate(b"\n", timeout=COMMAND_SECONDS_MAX)


def logs_with_a_sequencer(cluster: Cluster) -> list[pathlib.Path]:
    logs = [log for log in pathlib.Path(cluster.directory).rglob("*.log") if not log.stem.isdigit()]  # not LevelDB's
    assert logs
    return [log for log in logs if b"picket1." in log.read_bytes()]

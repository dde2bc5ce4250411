"""The row of bench/run that compares many streams with one."""

import pathlib

import report
import rows
from cluster import Cluster
from programs import PICKET
from result import Result
from runs import alternate, prepare

ONE_STREAM = rows.Bulk("write_1_stream", "write", "", ("--no-sync",), bytes=512 * rows.MIB)
MANY_STREAMS = rows.Bulk("write_64_streams", "write", "64 writers with a file each, 3 replicas, not synced",
                         ("--no-sync", "--clients", "64"), ONE_STREAM.bytes, ONE_STREAM.name, cpu_ratio_max=1.3)


def streams(parent: pathlib.Path, rounds: int) -> list[Result]:
    # Without a quarantine, so that the files of all rounds do not fill the disk.
    with Cluster(PICKET, parent, 3, chunkserver_quarantine="0s") as cluster:
        prepare(cluster, [])
        pair = [(row.name, cluster, row) for row in (ONE_STREAM, MANY_STREAMS)]
        return [report.summarize(MANY_STREAMS, alternate("streams", rounds, [pair], delete=True))]

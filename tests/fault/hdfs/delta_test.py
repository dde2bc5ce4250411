"""delta-rs, whose HDFS client hdfs-native shares no code with Java's or Go's."""

import json
import pathlib
from typing import Any

import conda_env
from clients import run
from gateway_cluster import SUPERUSER, GatewayTest
from harness import main

LARGE_ROWS = 600  # more than two chunks


def write_and_read(url: str, writers: int = 0, commits: int = 0, **variables: str) -> Any:
    return json.loads(run(str(conda_env.DELTA.find() / "bin/python"), "-B",
                          str(pathlib.Path(__file__).with_name("delta_client.py")), url,
                          *map(str, (writers, commits, LARGE_ROWS)), AWS_EC2_METADATA_DISABLED="true",
                          **variables).stdout)


class Delta(GatewayTest):
    def test_every_concurrent_commit_arrives(self) -> None:
        table = write_and_read(f"{self.hdfs}/table", writers=3, commits=2, HADOOP_USER_NAME=SUPERUSER)
        self.assertEqual(table, {"version": 6, "rows": list(range(LARGE_ROWS + 6))})


if __name__ == "__main__":
    conda_env.require()
    main()

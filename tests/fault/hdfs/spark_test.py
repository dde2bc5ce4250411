"""Spark writes, overwrites, appends to and reads a partitioned Parquet table."""

import hashlib
import json
import os
import pathlib
import shlex
import zlib
from typing import Any

import conda_env
import hadoop
from clients import run
from gateway_cluster import CHUNK, GatewayTest
from harness import main

ROWS = 60_000  # each partition's file is longer than a chunk
JOB_SECONDS_MAX = 900
READ_WITH_ARROW = """
import json, sys, pyarrow.parquet
table = pyarrow.parquet.read_table(sys.argv[1]).sort_by("id")
json.dump([table[name].to_pylist() for name in ("id", "digest", "part")], sys.stdout)
"""


def digest(number: int) -> str:
    return hashlib.sha256(str(number).encode()).hexdigest()


def summary(ids: range) -> list[int]:
    return [len(ids), sum(ids), sum(n % 3 for n in ids), sum(zlib.crc32(digest(n).encode()) for n in ids)]


def spark_settings(scratch: pathlib.Path) -> dict[str, object]:
    return {
        "master": "local[1]", "ui.enabled": "false", "driver.bindAddress": "127.0.0.1", "driver.host": "127.0.0.1",
        "local.dir": scratch, "sql.warehouse.dir": f"file://{scratch}/warehouse", "sql.shuffle.partitions": 1,
        "hadoop.dfs.blocksize": CHUNK, "sql.parquet.compression.codec": "none",
        # These only shorten the planning of queries, which touches no file.
        "sql.adaptive.enabled": "false", "sql.codegen.wholeStage": "false",
    }


def spark_environment(scratch: pathlib.Path, *java_flags: str) -> dict[str, Any]:
    return {"PYSPARK_PYTHON": conda_env.program("python"), "SPARK_HOME": str(conda_env.spark_home()),
            "SPARK_LOCAL_IP": "127.0.0.1", "TMPDIR": str(scratch),
            "JAVA_HOME": str(pathlib.Path(os.path.realpath(conda_env.program("java"))).parents[1]),
            "JAVA_TOOL_OPTIONS": " ".join([*hadoop.QUICK_START, *hadoop.loopback_flags(scratch), *java_flags])}


class Spark(GatewayTest):
    def test_a_partitioned_parquet_table(self) -> None:
        scratch = pathlib.Path(self.scratch)
        python = conda_env.program("python")
        self.cluster.ok("gateway", "config", "--dir", f"{scratch}/hadoop")
        options = [f"--conf=spark.{key}={value}" for key, value in spark_settings(scratch).items()]
        result = scratch / "result.json"
        run(python, "-B", str(pathlib.Path(__file__).with_name("spark_job.py")), str(ROWS),
            "hdfs://picket/table", "webhdfs://picket/table", str(result),
            seconds=JOB_SECONDS_MAX, **spark_environment(scratch),
            PYSPARK_SUBMIT_ARGS=shlex.join([*options, "pyspark-shell"]), HADOOP_CONF_DIR=f"{scratch}/hadoop")
        self.assertEqual(json.loads(result.read_text()),
                         {"all": summary(range(ROWS)), "part 1": summary(range(1, ROWS, 3))})

        # Without the gateway and without Spark.
        copy = scratch / "table"
        self.cluster.ok("get", "/table", str(copy))
        self.assertEqual(sorted(os.listdir(copy)), ["_SUCCESS", "part=0", "part=1", "part=2"])
        self.assertGreater(max(file.stat().st_size for file in copy.glob("*/*.parquet")), CHUNK)
        ids = range(ROWS)
        columns = json.loads(run(python, "-c", READ_WITH_ARROW, str(copy)).stdout)
        self.assertTrue(columns == [list(ids), [digest(n) for n in ids], [n % 3 for n in ids]], "Arrow read other rows")


if __name__ == "__main__":
    conda_env.require()
    main()

"""Runs in the conda environment: spark_job.py ROWS TABLE OTHER_URL_OF_TABLE RESULT_FILE.

It writes its results to that local file, as JSON. spark-submit would mix printed results with Spark's log.
"""

import json
import pathlib
import sys

from pyspark.sql import SparkSession


def main(rows: int, table: str, other_url: str, result_file: str) -> None:
    spark = SparkSession.builder.getOrCreate()

    def write(first: int, end: int, mode: str) -> None:
        frame = spark.range(first, end).selectExpr("id", "sha2(cast(id as string), 256) as digest", "id % 3 as part")
        frame.write.mode(mode).partitionBy("part").parquet(table)

    def summary(frame) -> list:
        return list(frame.selectExpr("count(*)", "sum(id)", "sum(part)", "sum(crc32(digest))").first())

    write(-10, 0, "error")
    write(0, rows - 100, "overwrite")
    write(rows - 100, rows, "append")
    result = {"all": summary(spark.read.parquet(table)),
              "part 1": summary(spark.read.parquet(other_url).where("part = 1"))}
    pathlib.Path(result_file).write_text(json.dumps(result))
    spark.stop()


if __name__ == "__main__":
    main(int(sys.argv[1]), *sys.argv[2:])

"""Runs in the environment of delta-rs: `delta_client.py URL WRITERS COMMITS ROWS` prints what it reads back, as JSON.

It creates the table with ROWS rows of 4 KiB. Then WRITERS threads each append one row in each of COMMITS commits.
"""

import json
import random
import sys
from concurrent.futures import ThreadPoolExecutor

import deltalake
from arro3.core import Array, DataType, Table


def content(number: int) -> bytes:
    return random.Random(number).randbytes(4096)


def append(url: str, numbers: list[int]) -> None:
    columns = {"number": Array(numbers, DataType.int64()),
               "content": Array([content(number) for number in numbers], DataType.binary())}
    deltalake.write_deltalake(url, Table.from_pydict(columns), mode="append")


def main(url: str, writers: int, commits: int, rows: int) -> None:
    append(url, list(range(rows)))
    with ThreadPoolExecutor(max(writers, 1)) as pool:
        list(pool.map(lambda number: append(url, [number]), range(rows, rows + writers * commits)))
    table = deltalake.DeltaTable(url)
    found = deltalake.QueryBuilder().register("t", table).execute("select * from t").read_all()
    pairs = zip(found["number"].to_pylist(), found["content"].to_pylist())
    print(json.dumps({"version": table.version(),
                      "rows": sorted(number if stored == content(number) else -1 for number, stored in pairs)}))


if __name__ == "__main__":
    main(sys.argv[1], *map(int, sys.argv[2:]))

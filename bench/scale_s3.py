"""The largest S3 requests, for `bench/scale commits`. The generated files are the bucket /bench."""

import re
from collections.abc import Callable, Iterator

import s3_load
from s3_load import Client

PARTS = 10_000
KEYS = 1000  # of a page, and of a DeleteObjects
DEPTH = 64  # the most slashes in a key


def _delete_all(client: Client, keys: list[str]) -> None:
    listed = "".join(f"<Object><Key>{key}</Key></Object>" for key in keys)
    result = client.request("POST", "/keys", f"<Delete>{listed}</Delete>".encode(), query={"delete": ""}).body
    if result.count(b"<Deleted>") != len(keys):
        raise RuntimeError(f"not all keys were deleted: {result[:500]!r}")


def steps(client: Client, files: int, upload: Callable[..., object], await_names: Callable[[int], object]
          ) -> Iterator[str]:
    """Yields the name of each step after it. `upload` runs `picket-fleet upload`, and `await_names` waits until so many
    of the initial names are purged."""
    s3_load.listing(client, "/bench", files)()
    yield "list"
    upload("--key=aborted", "--first-file=0")
    found = re.findall(r"<UploadId>(\w+)", client.request("GET", "/bench", query={"uploads": ""}).body.decode())
    client.request("DELETE", "/bench/aborted", query={"uploadId": found[0]}, expected=(204,))
    await_names(PARTS)
    yield "abort"
    upload("--key=whole", f"--first-file={PARTS}")
    upload("--key=whole")
    await_names(2 * PARTS - 1)
    yield "complete"
    client.request("DELETE", "/bench/whole", expected=(204,))
    await_names(2 * PARTS)
    yield "delete"
    client.request("PUT", "/keys")
    # A listing that resumes looks up each prefix that ends before a hyphen. A deletion prunes all parents.
    for shape, keys in (("long", [f"{'-' * 250}/" * 3 + f"{n:-<250}/k" for n in range(1000, 1000 + KEYS)]),
                        ("deep", [f"{n}/{'deep-directory/' * (DEPTH - 1)}k" for n in range(KEYS)])):
        s3_load.small(client, "PUT", (f"/keys/{key}" for key in keys), size=0)()
        yield f"put_{shape}"
        s3_load.listing(client, "/keys", len(keys))()
        yield f"list_{shape}"
        _delete_all(client, keys)
        await_names(2 * PARTS - 1)
        yield f"delete_{shape}"

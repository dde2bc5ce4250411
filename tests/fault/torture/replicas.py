"""At the end, on the disks: the counted replicas of a sealed chunk are equal byte for byte."""

import contextlib
import hashlib
import os
import pathlib
import struct

BLOCK = 1 << 20
# A record of the log of small replicas (docs/formats/chunkserver.md): magic, offset, sizes of slot and data; chunk and version.
# The upper half of the slot's size holds the flags.
PUT = struct.Struct("<8s8xQ8xII8x88xQ8xQ")
PUT_HEAD, PUT_ALIGN = 48, 512
RELEASED = 1 << 16


def data_file(cluster, node, chunk):
    return os.path.join(cluster.data(node), "replicas", f"{chunk}.data")


def meta_file(cluster, node, chunk):
    return os.path.join(cluster.data(node), "replicas", f"{chunk}.meta")


def stored_at(directory, chunk):
    """(path, offset, size) of the bytes of a server's replica, in the log or in a file of its own."""
    for found, _, path, begin, data in records(directory):
        if found == int(chunk, 16) and data:
            return path, begin, len(data)
    path = pathlib.Path(directory, "replicas", f"{chunk}.data")
    return path, 0, path.stat().st_size


def digest(path, length):
    """Of the first `length` bytes, or None where there are not as many."""
    hashed, left = hashlib.sha256(), length
    try:
        with open(path, "rb") as file:
            while left:
                data = file.read(min(left, BLOCK))
                if not data:
                    return None
                hashed.update(data)
                left -= len(data)
    except OSError:
        return None
    return hashed.hexdigest()


def records(directory):
    """(chunk, version, path, offset, data) of each record in a server's log that holds its chunk's marks."""
    for path in pathlib.Path(directory).glob("puts/*"):
        with contextlib.suppress(FileNotFoundError):  # compacted meanwhile
            log = path.read_bytes()
            for at in range(0, len(log) - PUT.size + 1, PUT_ALIGN):
                magic, offset, slot_size, size, chunk, version = PUT.unpack_from(log, at)
                if magic == b"PCKTPUT1" and offset == at and not slot_size & RELEASED:
                    begin = at + PUT_HEAD + (slot_size & 0xffff) + 4 * (max(size - 1, 0) >> 16)  # after the checksums
                    yield chunk, version, path, begin, log[begin:begin + size]


def logged(directory):
    """{(chunk, version): digest} of the small replicas in a server's log. Read twice: compaction may move one meanwhile."""
    return {(chunk, version): hashlib.sha256(data).hexdigest()
            for _ in range(2) for chunk, version, _, _, data in records(directory)}


def compare(world):
    """Figures; differences become violations."""
    cluster = world.cluster
    ids = cluster.server_ids()
    figures = {"chunks": 0, "replicas": 0, "unsealed": 0, "rotten_unnoticed": 0}
    paths = cluster.files()
    if paths is None:
        world.violation("readable", "the namespace cannot be listed after everything was healed")
        return figures
    logs = {node.name: logged(cluster.data(node)) for node in ids.values()}
    for path in paths:
        for chunk in cluster.chunks(path):
            figures["chunks"] += 1
            if "coding" in chunk:
                figures["coded"] = figures.get("coded", 0) + 1  # its worker has read it back
            elif chunk["sealed"]:
                _compare_chunk(world, path, chunk, ids, logs, figures)
            else:
                figures["unsealed"] += 1
    return figures


def _compare_chunk(world, path, chunk, ids, logs, figures):
    digests = {}
    for replica in chunk["replicas"]:
        node = ids.get(replica["server"])
        if node is None or not replica["counted"]:
            continue
        spoilt = node.name in world.rotten.get(chunk["id"], ())
        found = digest(data_file(world.cluster, node, chunk["id"]), chunk["length"]) \
            or logs[node.name].get((int(chunk["id"], 16), chunk["version"]))
        figures["replicas"] += 1
        digests[node.name] = found, spoilt
    good = {found for found, spoilt in digests.values() if not spoilt}
    figures["rotten_unnoticed"] += sum(1 for found, spoilt in digests.values() if spoilt and found not in good)
    if None in good and any(now["id"] == chunk["id"] and "coding" in now for now in world.cluster.chunks(path)):
        good.remove(None)  # it has been converted since it was listed, and its replicas are being deleted
    if len(good) > 1 or None in good:
        told = ", ".join(f"{name} {found[:12] if found else 'short'}" for name, (found, _) in sorted(digests.items()))
        version = f"{chunk['version'] >> 32}.{chunk['version'] & 0xffffffff}"
        world.violation("equal", f"replicas of chunk {chunk['id']} (version {version}) differ or are short: {told}",
                        path=path)

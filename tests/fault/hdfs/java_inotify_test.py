"""Hadoop's DFSInotifyEventInputStream at a gateway."""

from typing import Any

import conda_env
from gateway_cluster import CHUNK, SUPERUSER, JavaTest
from hadoop import JavaError, JavaObject
from harness import eventually, main

GETTERS = {
    "CREATE": ("getPath", "getiNodeType", "getOwnerName", "getReplication", "getDefaultBlockSize", "getOverwrite"),
    "CLOSE": ("getPath", "getFileSize"),
    "APPEND": ("getPath",),
    "RENAME": ("getSrcPath", "getDstPath"),
    "METADATA": ("getPath", "getMetadataType"),
    "UNLINK": ("getPath",),
    "TRUNCATE": ("getPath", "getFileSize"),
}


def drain(stream: JavaObject) -> list[Any]:
    """The batches that are ready. A poll is also empty when it has passed only transactions without events."""
    batches = []
    while (batch := stream.poll()) is not None or stream.getTxidsBehindEstimate() > 0:
        batches += [batch] if batch is not None else []
    return batches


def described(batches: list[Any]) -> list[tuple[Any, ...]]:
    events = [event for batch in batches for event in batch.getEvents()]
    return [(kind := event.getEventType(), *(getattr(event, name)() for name in GETTERS[kind])) for event in events]


class Inotify(JavaTest):
    def test_every_kind_of_event_arrives_once_across_a_restart(self) -> None:
        files = self.jvm.file_system(self.hdfs, SUPERUSER, {"dfs.blocksize": str(CHUNK)})
        stream = files.getInotifyEventStream()
        self.assertEqual(drain(stream), [])
        files.mkdirs("/a/b")
        for output in (lambda: files.create("/a/f"), lambda: files.create("/a/f"), lambda: files.append("/a/f")):
            writer = output()
            writer.write(b"12345")
            writer.close()
        batches = drain(stream)
        self.cluster.kill("master")
        self.cluster.up()
        self.cluster.ok("truncate", "7", "/a/f")
        eventually(lambda: self.succeeds(lambda: files.exists("/a")), "the gateway reaches the master")
        files.rename("/a/f", "/a/g")
        files.setPermission("/a/g", "600")
        files.setOwner("/a/g", "ann", "staff")
        files.setReplication("/a/g", 2)
        files.setTimes("/a/g", 5000, -1)
        files.setXAttr("/a/g", "user.colour", b"red")
        files.removeXAttr("/a/g", "user.colour")
        files.delete("/a", True)
        batches += drain(stream)

        expected = [
            ("CREATE", "/a", "DIRECTORY", SUPERUSER, 0, 0, False),
            ("CREATE", "/a/b", "DIRECTORY", SUPERUSER, 0, 0, False),
            ("CREATE", "/a/f", "FILE", SUPERUSER, 3, CHUNK, False), ("CLOSE", "/a/f", 5),
            ("CREATE", "/a/f", "FILE", SUPERUSER, 3, CHUNK, True), ("CLOSE", "/a/f", 5),
            ("APPEND", "/a/f"), ("CLOSE", "/a/f", 10), ("TRUNCATE", "/a/f", 7), ("RENAME", "/a/f", "/a/g"),
            *(("METADATA", "/a/g", kind) for kind in ("PERMS", "OWNER", "REPLICATION", "TIMES", "XATTRS", "XATTRS")),
            ("UNLINK", "/a")]
        self.assertEqual(described(batches), expected)
        mode, owner, replication, times, added, removed = (batch.getEvents()[0] for batch in batches[-7:-1])
        self.assertEqual([mode.getPerms().toShort(), owner.getOwnerName(), owner.getGroupName(),
                          replication.getReplication(), times.getMtime(), added.getxAttrs()[0].getName(),
                          added.isxAttrsRemoved(), removed.isxAttrsRemoved()],
                         [0o600, "ann", "staff", 2, 5000, "colour", False, True])
        self.assertEqual(described(drain(files.getInotifyEventStream(batches[0].getTxid()))), expected[2:])

    def test_a_transaction_larger_than_a_response_is_one_batch(self) -> None:
        files = self.jvm.file_system(self.hdfs, SUPERUSER, {})
        stream = files.getInotifyEventStream()
        self.cluster.ok("mkdir", "-p", "/d" * 1020)
        self.assertEqual([len(batch.getEvents()) for batch in drain(stream)], [1020])

    def test_a_transaction_of_another_history_is_an_error(self) -> None:
        stream = self.jvm.file_system(self.hdfs, SUPERUSER, {}).getInotifyEventStream(10**9)
        self.assertIn("HISTORY_LOST", self.raises("IOException", stream.poll).message)

    @staticmethod
    def succeeds(call: Any) -> bool:
        try:
            call()
        except JavaError:
            return False
        return True


class MissingEvents(JavaTest):
    settings: dict[str, Any] = {**JavaTest.settings, "master_watch_retention_size": "4KiB"}

    def test_the_stream_reports_the_gap_and_goes_on(self) -> None:
        stream = self.jvm.file_system(self.hdfs, SUPERUSER, {}).getInotifyEventStream()
        self.cluster.ok("mkdir", "-p", "/" + "/".join(["long" * 60] * 20))
        eventually(lambda: self.cluster.run("watch", "/", "--no-follow", "--from", "0").code != 0, "the events expire")
        self.cluster.ok("mkdir", "/kept")
        self.raises("MissingEventsException", stream.poll)
        self.assertEqual([event[:2] for event in described(drain(stream))], [("CREATE", "/kept")])


if __name__ == "__main__":
    conda_env.require()
    main()

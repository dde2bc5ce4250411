"""The clients that work while tests/upgrade replaces the servers."""

import random
import subprocess
import threading
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor

import guards
from gateways import WebHdfs
from local_cluster import LocalCluster, Programs, eventually, expect
from mounts import Mount
from s3_client import S3Client

FILE_SIZES = (1000, 100_000, 2_500_000)  # through the put log, one chunk, several chunks
CODED_SIZE = 4 << 20
ROUNDS_MAX = 2000
PAUSE_SECONDS = 0.2
STALL_SECONDS_MAX = 180


def content(label: str, size: int) -> bytes:
    return random.Random(label).randbytes(size)


class Load:
    """Clients that write and read until they are stopped. No operation may fail.

    The options add clients of coded files, of a guarded directory, of a mount, of WebHDFS and of S3.
    """

    def __init__(self, cluster: LocalCluster, prefix: str = "", coded: bool = False, guarded: bool = False,
                 mount: Mount | None = None, web: WebHdfs | None = None, s3: S3Client | None = None) -> None:
        self._cluster = cluster
        self._prefix = prefix
        self._stop = threading.Event()
        self._files: dict[str, int] = {}
        self._overwritten = bytearray(content("overwritten", 300_000))
        cluster.run("put", "-", f"{self._prefix}/overwritten", stdin=bytes(self._overwritten))
        # These two keep their files open through the whole upgrade.
        self._stream = cluster.spawn("appendToFile", "--sync", "-", f"{self._prefix}/stream")
        self._records = cluster.spawn("records", "append", "--lines", "--sync", f"{self._prefix}/records")
        self._writers = [self._stream, self._records]
        self._changed: dict[str, bytes] = {}  # each entry belongs to one client
        self._mount, self._web, self._s3 = mount, web, s3
        steps = [self._put, self._overwrite, self._append, self._append_record]
        if coded:
            self._store_coded_files()
            steps.append(self._use_coded_files)
        if guarded:
            guards.store(cluster)
            steps.append(self._use_guard)
        if mount:  # this keeps a lock and an open file
            self._locked = mount.spawn(f"exec flock .{prefix}/lock dd of=.{prefix}/locked bs=4K oflag=sync status=none")
            self._writers.append(self._locked)
            steps.append(self._use_mount)
        if web:
            steps.append(self._use_gateway)
        if s3:
            s3.call("PUT", "/bucket")
            steps.append(self._use_s3)
        self.rounds = {step.__name__.lstrip("_"): 0 for step in steps}
        self._pool = ThreadPoolExecutor(len(steps))
        self._workers: list[Future[None]] = [self._pool.submit(self._repeat, step) for step in steps]

    def __enter__(self) -> "Load":
        return self

    def __exit__(self, *_: object) -> None:
        self._stop.set()
        self._pool.shutdown()

    def _repeat(self, step: Callable[[int], None]) -> None:
        for number in range(ROUNDS_MAX):
            step(number)
            self.rounds[step.__name__.lstrip("_")] += 1
            if self._stop.wait(PAUSE_SECONDS):
                return
        raise RuntimeError(f"the upgrade outlasted {ROUNDS_MAX} rounds of load")

    def _expect(self, path: str, expected: bytes, client: Programs | None = None) -> None:
        if self._cluster.run("cat", path, client=client) != expected:
            raise RuntimeError(f"{path} does not hold what was written")

    def _put(self, number: int) -> None:
        path, size = f"{self._prefix}/file-{number}", FILE_SIZES[number % len(FILE_SIZES)]
        self._cluster.run("put", "--chunk-size=1M", "-", f"{path}.new", stdin=content(path, size))
        self._cluster.run("mv", f"{path}.new", path)
        self._files[path] = size
        path = random.choice(list(self._files))
        self._expect(path, content(path, self._files[path]))

    def _overwrite(self, number: int) -> None:
        offset, patch = number * 7919 % (len(self._overwritten) - 5000), content(f"patch {number}", 5000)
        self._cluster.run("write", f"--offset={offset}", "-", f"{self._prefix}/overwritten", stdin=patch)
        self._overwritten[offset:offset + len(patch)] = patch
        self._expect(f"{self._prefix}/overwritten", bytes(self._overwritten))

    def _feed(self, writer: subprocess.Popen[bytes], data: bytes, *read: str, shown: bytes = b"") -> None:
        """Gives a running writer more input, and waits until a reader sees it, or the end `shown` just before it."""
        assert writer.stdin
        writer.stdin.write(data)

        def visible() -> bool:
            if writer.poll() is not None:
                raise RuntimeError(f"the writer of {read[-1]} exited with code {writer.returncode}")
            return self._cluster.attempt(*read).stdout.endswith((data, shown or data))
        eventually(visible, f"{read[-1]} shows the new data", STALL_SECONDS_MAX)

    def _append(self, number: int) -> None:
        self._feed(self._stream, content(f"stream {number}", 4000), "cat", f"{self._prefix}/stream")

    def _append_record(self, number: int) -> None:
        # The newest record is not flushed. If its primary stops, only the next append makes it visible.
        self._feed(self._records, f"record {number}\n".encode(), "records", "cat", f"{self._prefix}/records",
                   shown=f"record {number - 1}\n".encode())

    def _store_coded_files(self) -> None:
        directory = f"{self._prefix}/coded"
        self._cluster.run("mkdir", directory)
        self._cluster.run("attr", "set", "--coding=rs-2-1", "--coding-after=0s", directory)
        for path in (f"{directory}/read", f"{directory}/written"):
            self._changed[path] = content(path, CODED_SIZE)
            self._cluster.run("put", "-", path, stdin=self._changed[path])
        self._cluster.run("attr", "wait", "--timeout=170s", directory)

    def _use_coded_files(self, number: int) -> None:
        """A write decodes the chunk, and the master then codes it again."""
        path = f"{self._prefix}/coded/{'read' if number % 4 else 'written'}"
        if number % 4 == 0:
            patch = content(f"coded {number}", 5000)
            self._cluster.run("write", "-", path, stdin=patch)
            self._changed[path] = patch + self._changed[path][len(patch):]
        self._expect(path, self._changed[path])

    def _use_guard(self, number: int) -> None:
        """Each round is a new leader. Its predecessor and a client without the lock are refused."""
        path, data = f"{guards.DIRECTORY}/file", content(f"guarded {number}", 1000)
        guards.write_under_the_lock(self._cluster, data, f"--token={number + 2}")
        self._changed[path] = data
        guards.expect_fenced(self._cluster, "lock", f"--token={number + 1}", guards.LOCK, "--", "true")
        guards.expect_fenced(self._cluster, "rm", path)

    def _use_mount(self, number: int) -> None:
        assert self._mount
        path, locked = f"{self._prefix}/mounted", f"{self._prefix}/locked"
        data, line = content(f"mounted {number}", 100_000), f"line {number}\n".encode()
        script = f"cat >.{path}.new; mv .{path}.new .{path}; ln -sf mounted .{path}.link; cat .{path}.link"
        expect(self._mount.run(script, data) == data, True, f"{path} holds what was written")
        self._feed(self._locked, line, "cat", locked)
        self._changed |= {path: data, locked: self._changed.get(locked, b"") + line}

    def _use_gateway(self, number: int) -> None:
        assert self._web
        path, data = f"{self._prefix}/uploaded", content(f"uploaded {number}", 100_000)
        self._web.call("PUT", f"{path}?op=CREATE&overwrite=true", data)
        self._changed[path] = data
        expect(self._web.call("GET", f"{path}?op=OPEN") == data, True, f"{path} holds what was written")

    def _use_s3(self, number: int) -> None:
        assert self._s3
        path, data = "/bucket/implicit/object", content(f"object {number}", 100_000)
        if number % 2:
            self._s3.call("PUT", path, data)
        else:
            self._s3.call("DELETE", path)
            upload = self._s3.begin_upload(path)
            self._s3.complete(path, upload, [self._s3.put_part(path, upload, 1, data)])
        self._changed[path] = data
        expect(self._s3.call("GET", path).body == data, True, f"{path} holds what was written")

    def wait_for_progress(self) -> None:
        """Waits until each client has begun and finished another round."""
        before = dict(self.rounds)

        def advanced() -> bool:
            for worker in self._workers:
                if worker.done():
                    worker.result()
            return all(self.rounds[name] >= count + 2 for name, count in before.items())
        eventually(advanced, "every client makes progress", STALL_SECONDS_MAX)

    def finish(self) -> None:
        self._stop.set()
        for worker in self._workers:
            worker.result()
        for writer in self._writers:
            writer.communicate(timeout=STALL_SECONDS_MAX)
            if writer.returncode != 0:
                raise RuntimeError(f"{writer.args!r} exited with code {writer.returncode}")

    def verify(self, client: Programs) -> None:
        for path, size in self._files.items():
            self._expect(path, content(path, size), client)
        for path, expected in self._changed.items():
            self._expect(path, expected, client)
        self._expect(f"{self._prefix}/overwritten", bytes(self._overwritten), client)
        stream = b"".join(content(f"stream {i}", 4000) for i in range(self.rounds["append"]))
        self._expect(f"{self._prefix}/stream", stream, client)
        records = self._cluster.run("records", "cat", f"{self._prefix}/records", client=client).decode().splitlines()
        if records != [f"record {i}" for i in range(self.rounds["append_record"])]:
            raise RuntimeError("/records does not hold each record exactly once")

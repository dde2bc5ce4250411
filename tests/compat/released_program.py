"""A program written against the Python package of release 0.6.0. It must keep passing unchanged.

It needs a new cluster without security, named by PICKET_MASTER. It uses fsspec if the interpreter has that.
"""

import contextlib
import importlib.util
import os
import pickle
import subprocess
import sys
import unittest
import warnings

import picket

LARGE = bytes(range(251)) * 10_000
check = unittest.TestCase()
equal, raises = check.assertEqual, check.assertRaises


def files(client: picket.Client) -> None:
    with client.open("/files/large", "xb", parents=True, replication=1, sync=True) as writer:
        equal((type(writer), writer.write(LARGE), writer.tell()), (picket.Writer, len(LARGE), len(LARGE)))
        equal(client.exists("/files/large"), False)
    with client.open("/files/large", "rb") as reader:
        equal((type(reader), reader.status.size, reader.read_range(-10, None)),
              (picket.Reader, len(LARGE), LARGE[-10:]))
        reader.seek(1000)
        equal(reader.read() == LARGE[1000:], True)
    with raises(FileExistsError):
        client.open("/files/large", "xb").close()

    client.write_bytes("/files/text", b"old", overwrite=False)
    client.chmod("/files/text", 0o664)
    for path in ("/files/text", "/files/never"):
        with contextlib.suppress(KeyError), client.open(path, "w") as text:
            text.write("discarded")
            raise KeyError
    client.open("/files/never", "wb").discard()
    with client.open("/files/text", "w", encoding="latin-1", errors="strict", newline="\r\n") as text:
        text.write("größe\n")
        equal((type(text), client.read_bytes("/files/text")), (picket.TextWriter, b"old"))
    with client.open("/files/text", "ab") as writer:
        writer.write(b"more")
        writer.flush()
        equal(client.read_bytes("/files/text"), b"gr\xf6\xdfe\r\nmore")
        writer.sync()
    client.copy("/files/text", "/files/below/copy", parents=True)
    with client.open("/files/below/copy", encoding="latin-1") as text:
        equal(list(text), ["größe\n", "more"])
    equal([(entry.name, entry.mode) for entry in client.scandir("/files")],
          [("below", 0o755), ("large", 0o644), ("text", 0o664)])


def conditions(client: picket.Client) -> None:
    equal(client.update("/counter", lambda old: b"1" if old is None else None), b"1")
    version = client.stat("/counter").version
    with client.open("/counter", "wb", if_version=version) as writer:
        writer.write(b"2")
    raises(picket.ConflictError, client.write_bytes, "/counter", b"3", if_version=version)
    raises(picket.ConflictError, client.remove, "/counter", if_version=version)
    equal(client.read_bytes("/counter"), b"2")


def names(client: picket.Client) -> None:
    client.mkdir("/names/a", parents=True, exist_ok=True)
    equal([isinstance(result, FileExistsError) for result in client.mkdir_many(["/names/a", "/names/b"])],
          [True, False])
    written = client.write_many({"/names/one": b"1", "/names/two": b"22"}, overwrite=False, parents=True)
    equal([type(result) for result in written], [picket.FileStatus] * 2)
    content, missing = client.read_many(["/names/two", "/names/none"], max_bytes=100)
    equal((content, isinstance(missing, FileNotFoundError), isinstance(missing, picket.PicketError)),
          (b"22", True, True))
    client.utime("/names/two", mtime_ns=1000)
    status = client.stat("/names/two")
    equal(client.stat_many(["/names/two"]), [status])
    equal((status.path, status.size, status.mtime_ns, status.replication, status.link_target),
          ("/names/two", 2, 1000, 1, ""))
    equal((status.is_dir, status.is_open, status.is_special), (False, False, False))
    equal(all((status.owner, status.group, status.inode)), True)

    snapshot: picket.Snapshot = client.snapshot("/names", name="monday")
    watch: picket.Watch = client.watch("/names", recursive=True, timeout=60)
    client.rename("/names/one", "/names/a/one", overwrite=True)
    client.mkdir("/names/c")
    event: picket.Event = next(watch)
    equal((event.kind, event.path, event.to, event.is_dir), ("rename", "/names/one", "/names/a/one", False))
    equal(next(client.watch("/names", cursor=event.cursor, timeout=60)).path, "/names/c")
    equal((client.snapshots("/names"), client.read_bytes(f"{snapshot.content}/one")), ([snapshot], b"1"))
    client.remove_snapshot(snapshot.path, snapshot.name)
    equal(client.read_bytes(client.remove("/names/two") or ""), b"22")
    equal(client.remove("/names/a", recursive=True, skip_trash=True), None)
    equal(client.listdir("/names"), ["b", "c"])


def records(client: picket.Client) -> None:
    with client.append_records("/records/log", parents=True) as appender:
        first = appender.append(b"first", sync=True)
        second, = appender.append_many([b"second"], sync=False)
        appender.flush()
    equal([(record.offset, record.data) for record in client.read_records("/records/log", offset=first)],
          [(first, b"first"), (second, b"second")])


def locks(client: picket.Client) -> None:
    with client.lock("/result.lock", timeout=60, shared=False, ttl=60, lock_delay=0, writer_id="job") as held:
        raises(picket.LeaseHeldError, client.lock, "/result.lock", timeout=0)
        views = client.under_lock(held.sequencer), pickle.loads(pickle.dumps(held))
        with held.open("/result", "w") as result:
            result.write("in time")
        equal(client.check_sequencer(held.sequencer), True)
    for view in views:
        with raises(picket.FencedError) as refused:
            view.write_bytes("/result", b"late")
        equal((refused.exception.code, view.read_bytes("/result")), ("STALE_LOCK", b"in time"))
    successor: picket.HeldLock = client.lock("/result.lock")
    check.assertGreater(successor.generation, held.generation)
    successor.release()


def guards(client: picket.Client) -> None:
    client.mkdir("/guarded")
    guard: picket.Guard = client.set_guard("/guarded", lock="/lock", force=False)
    equal((guard.path, guard.lock, guard.arming, guard.held, guard.holder), ("/guarded", "/lock", False, False, ""))
    equal(all((guard.set_by, guard.time_ns)), True)
    equal((client.get_guard("/guarded/none"), client.get_guard("/"), client.guards("/")), (guard, None, [guard]))
    raises(picket.FencedError, client.write_bytes, "/guarded/result", b"without the lock")
    with client.lock("/lock", token=7) as held:
        held.write_bytes("/guarded/result", b"in time")
        options = held.s3_options("deltalake", endpoint="http://127.0.0.1:9878", lifetime=60)
        equal((options["aws_endpoint_url"], options["aws_allow_http"]), ("http://127.0.0.1:9878", "true"))
        check.assertIn(held.sequencer, options["aws_access_key_id"])
        check.assertIn("s3.secret-access-key", held.s3_options("pyiceberg", endpoint="http://127.0.0.1:9878"))
    for token in (6, None):
        raises(picket.FencedError, client.lock, "/lock", token=token)
    mark: picket.LockMark = client.lock_marks("/")[0]
    equal((mark.lock, mark.token, mark.suspended), ("/lock", 7, False))
    equal((client.reset_lock_mark("/lock", token=None), client.lock_marks()), (mark, []))
    equal(client.clear_guard("/guarded").lock, "/lock")
    client.write_bytes("/guarded/result", b"without the lock")


def writers(client: picket.Client) -> None:
    with client.open("/large", "xb") as writer:
        raises(FileExistsError, client.open, "/large", "xb")
        writer.write(LARGE)
        writer.seek(10)
        writer.write(b"patch")
    equal(client.read_ranges([("/large", 9, 16), ("/large", -3, None)]), [b"\x09patch\x0f", LARGE[-3:]])
    check.assertIsInstance(client.read_ranges([("/none", None, None)])[0], FileNotFoundError)
    with client.open("/small", "w+b") as writer:
        writer.write(b"tea,3 and more")
        writer.truncate(5)
        writer.seek(0)
        equal((writer.read(), client.exists("/small")), (b"tea,3", False))
    with client.open("/small", "r+b") as writer:
        writer.seek(4)
        writer.write(b"5")
    with client.open("/small", "a+b") as writer:
        writer.write(b"0")
        writer.seek(0)
        equal(writer.read(), b"tea,50")
    with raises(picket.ConflictError), client.open("/small", "r+b") as writer:
        writer.write(b"late")
        client.write_bytes("/small", b"another's")
    equal(client.read_bytes("/small"), b"another's")


def volumes(client: picket.Client) -> None:
    made: picket.Volume = client.create_volume("db", 1 << 20)
    equal((made.name, made.path, made.state, made.shared), ("db", "/volumes/db/data", "ready", False))
    equal((client.volume("db"), client.volumes()), (made, [made]))
    equal(client.resize_volume("db", 2 << 20).size, 2 << 20)
    equal(client.grant_volume("db", host="node", id="grant").grants, (picket.VolumeGrant("grant", "node"),))
    raises(picket.LeaseHeldError, client.remove_volume, "db")
    client.revoke_volume("db", id="grant")
    client.snapshot(made.path, "monday")
    equal(client.clone_volume("db", "test", snapshot="monday").size, 2 << 20)
    client.remove_volume("db")
    equal([volume.state for volume in client.volumes(removed=True)], ["removed", "ready"])


def endings(client: picket.Client) -> None:
    """Rows of the manual's table of when a file is published, without those that docs/upgrading.md withdraws."""
    import fsspec
    fs = fsspec.filesystem("picket")
    client.write_bytes("/replaced", b"old")
    with warnings.catch_warnings(record=True):
        for path in ("/new", "/replaced"):
            pickle.dump(3, fs.open(path, "wb"))
            equal(pickle.loads(client.read_bytes(path)), 3)
        with contextlib.suppress(SystemExit), client.open("/left", "wb") as writer:
            writer.write(b"published")
            sys.exit(0)
        equal(client.read_bytes("/left"), b"published")
    with check.assertWarns(picket.PicketWarning):
        fsspec.filesystem("picket", publish_unclosed=False).open("/never", "wb").write(b"discarded")
    equal(client.exists("/never"), False)
    script = "import fsspec, sys; f = fsspec.filesystem('picket').open('/exit', 'wb'); sys.exit(0)"
    done = subprocess.run([sys.executable, "-B", "-c", script], capture_output=True, timeout=120)
    equal((done.returncode, client.exists("/exit")), (0, True), done.stderr)


def ranges_and_patterns(client: picket.Client) -> None:
    import fsspec
    fs = fsspec.filesystem("picket", **client.storage_options["picket"])
    fs.pipe({"/net/layer1": b"sample 1", "/net/layer[1]": b""})
    fs.rm("/net/layer[1]")
    equal(fs.find("/net"), ["/net/layer1"])
    equal(fs.cat_ranges(["/net/layer1"] * 2, [0, -1], [6, None]), [b"sample", b"1"])
    with contextlib.suppress(KeyError), fs.transaction:
        fs.pipe("/net/discarded", b"")
        raise KeyError
    equal((fs.remove_abandoned("/net", older_than=3600), client.listdir("/net")), ([], ["layer1"]))


def urls(client: picket.Client) -> None:
    import fsspec
    with fsspec.open(f"picket://{client.master}/urls/a.txt", "w") as file:
        file.write("text")
    fs = fsspec.filesystem("picket", **client.storage_options)
    with fs.transaction:
        with fs.open("/urls/b.txt", "wb") as file:
            file.write(b"later")
        equal(fs.ls("/urls", detail=False), ["/urls/a.txt"])
    fs.mv("/urls/a.txt", "/urls/c.txt")
    equal(fs.cat("picket:///urls/*.txt"), {"/urls/b.txt": b"later", "/urls/c.txt": b"text"})
    equal([fs.info("/urls/b.txt")[key] for key in ("type", "size")], ["file", 5])
    fs.rm("/urls", recursive=True)
    equal(fs.exists("/urls"), False)


def main() -> None:
    os.umask(0o022)
    for derived, base in ((picket.UnavailableError, ConnectionError), (picket.CorruptError, OSError),
                          (picket.CursorExpiredError, OSError), (picket.PicketWarning, RuntimeWarning)):
        equal(issubclass(derived, base), True)
    with picket.Client(master=None, config_file=None, credentials=None, user=None, connect_timeout=60, timeout=90,
                       encrypt=False, inherit_locks=True) as client:
        for part in (files, conditions, names, records, locks, guards, writers, volumes):
            part(client)
        if importlib.util.find_spec("fsspec"):
            for part in (endings, ranges_and_patterns, urls):
                part(client)
    print("passed")


if __name__ == "__main__":
    main()

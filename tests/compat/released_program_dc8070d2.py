"""A program written against the Python package of release dc8070d2. It must keep passing unchanged.

It needs a new cluster without security, named by PICKET_MASTER. It uses fsspec if the interpreter has that.
"""

import contextlib
import importlib.util
import os
import pickle
import unittest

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
    with client.lock("/lock", timeout=60, shared=False, ttl=60, lock_delay=0, writer_id="job") as held:
        raises(picket.LeaseHeldError, client.lock, "/lock", timeout=0)
        views = client.under_lock(held.sequencer), pickle.loads(pickle.dumps(held))
        with held.open("/result", "w") as result:
            result.write("in time")
        equal(client.check_sequencer(held.sequencer), True)
    for view in views:
        with raises(picket.FencedError) as refused:
            view.write_bytes("/result", b"late")
        equal((refused.exception.code, view.read_bytes("/result")), ("STALE_LOCK", b"in time"))
    successor: picket.HeldLock = client.lock("/lock")
    check.assertGreater(successor.generation, held.generation)
    successor.release()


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
        for part in (files, conditions, names, records, locks):
            part(client)
        if importlib.util.find_spec("fsspec"):
            urls(client)
    print("passed")


if __name__ == "__main__":
    main()

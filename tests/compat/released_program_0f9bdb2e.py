"""A program written against what release 0f9bdb2e added to the Python package. It must keep passing unchanged.

It needs a new cluster without security, named by PICKET_MASTER. It uses fsspec if the interpreter has that.
"""

import contextlib
import importlib.util
import pickle
import subprocess
import sys
import unittest
import warnings

import picket

LARGE = bytes(range(251)) * 10_000
check = unittest.TestCase()
equal, raises = check.assertEqual, check.assertRaises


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


def urls(client: picket.Client) -> None:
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


def main() -> None:
    with picket.Client(connect_timeout=60) as client:
        guards(client)
        writers(client)
        if importlib.util.find_spec("fsspec"):
            endings(client)
            urls(client)
    print("passed")


if __name__ == "__main__":
    main()

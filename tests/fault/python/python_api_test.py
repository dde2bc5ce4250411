"""The Python package's calls, on a secure cluster that it has to find by itself."""

import array
import concurrent.futures
import errno
import gzip
import io
import os
import pathlib
import pickle
import random
import threading
import warnings
import zipfile
from unittest import mock

from harness import MIB, eventually, main
from process_cases import ProcessCases
from python_case import PythonTest, picket
from security.secure_case import SecureCluster

LARGE = random.Random(1).randbytes(5 * MIB + 123)


class Api(ProcessCases, PythonTest):
    cluster_class = SecureCluster

    def holds_only(self, *names):
        eventually(lambda: self.client.listdir(self.dir) == list(names), f"the directory holds {names}")

    def test_reads_and_seeks_agree_with_a_local_file(self):
        self.client.write_bytes(pathlib.PurePosixPath(self.path), LARGE)
        self.assertTrue(self.client.read_bytes(self.path) == self.cluster.ok("cat", self.path).raw == LARGE)

        def compare(seed):
            choice, local = random.Random(seed), io.BytesIO(LARGE)
            with self.client.open(self.path, "rb") as file:
                self.assertIsInstance(file, io.BufferedReader)
                for _ in range(100):
                    size = choice.choice((0, 1, 5000, 70_000, MIB + 1))
                    offset = choice.randrange(len(LARGE))
                    step = choice.choice((
                        lambda f: f.read(size), lambda f: f.read(size), lambda f: f.readline(),
                        lambda f: (f.readinto(into := bytearray(size)), into),
                        lambda f: f.seek(offset), lambda f: f.seek(9 - size, io.SEEK_END)))
                    self.assertTrue((step(file), file.tell()) == (step(local), local.tell()))
                self.assertTrue(file.read() == local.read())
            self.assertRaises(ValueError, file.read)
        compare(0)
        with concurrent.futures.ThreadPoolExecutor(2) as pool:
            list(pool.map(compare, (1, 2)))

    def test_the_standard_library_takes_its_files(self):
        with self.client.open(self.path, "wb") as file, zipfile.ZipFile(file, "w") as archive:
            archive.writestr("member", "text")
        with self.client.open(self.path, "rb") as file:
            self.assertEqual(zipfile.ZipFile(file).read("member"), b"text")
        with self.client.open(self.path, "wb") as file, gzip.open(file, "wb") as packed:
            packed.write(b"text")
        self.assertEqual(gzip.decompress(self.client.read_bytes(self.path)), b"text")
        with self.client.open(self.path, "wb") as file:
            self.assertEqual(file.write(array.array("q", [1, 2])), 16)

    def test_text(self):
        for encoding in (None, "utf-16", "utf-8-sig"):
            for mode in "wa":
                with self.client.open(self.path, mode, encoding=encoding) as file:
                    print("größe", file=file)
                    self.assertEqual(file.mode, mode)
            self.assertEqual(self.client.read_bytes(self.path), "größe\ngröße\n".encode(encoding or "utf-8"))
            with self.client.open(self.path, encoding=encoding) as file:
                self.assertEqual(list(file), ["größe\n"] * 2)

    def test_an_exception_publishes_nothing(self):
        self.client.write_bytes(self.path, b"old")
        for name in ("file", "new"):
            for mode, data in (("wb", LARGE), ("w", "text")):
                with self.assertRaises(KeyError), self.client.open(f"{self.dir}/{name}", mode) as file:
                    file.write(data)
                    file.flush()
                    self.assertFalse(self.client.exists(f"{self.dir}/new"))
                    raise KeyError
        self.holds_only("file")
        self.assertEqual(self.client.read_bytes(self.path), b"old")

    def test_a_file_that_is_never_closed_is_published(self):
        for number, (mode, data) in enumerate((("wb", LARGE), ("xb", b"new"), ("w+b", b"new"), ("ab", b"new"))):
            self.client.open(f"{self.path}{number}", mode).write(data)
            self.assertTrue(self.client.read_bytes(f"{self.path}{number}") == data, mode)
        self.client.write_bytes(self.path, b"old")
        with self.assertWarnsRegex(picket.PicketWarning, "never closed, and has replaced a file, .* in the trash"):
            self.client.open(self.path, "w").write("new")
        self.assertEqual(self.client.read_bytes(self.path), b"new")

    def test_a_forgotten_lock_outlasts_its_files(self):
        file = self.client.lock(self.dir + ".lock", ttl=600).open(self.path, "w")
        file.write("fenced")
        with self.assertWarnsRegex(picket.PicketWarning, "never released"):
            del file
        self.assertEqual(self.client.read_bytes(self.path), b"fenced")
        self.client.lock(self.dir + ".lock", timeout=60).release()

    def test_an_append_shows_after_flush_and_stays_after_an_exception(self):
        self.client.write_bytes(self.path, b"one")
        with self.assertRaises(KeyError), self.client.open(self.path, "ab") as file:
            self.assertEqual(file.tell(), 3)
            file.write(b"two")
            file.flush()
            with self.client.open(self.path, "rb") as reader:
                self.assertEqual(reader.read(), b"onetwo")
                file.write(b"3")
                file.sync()
                self.assertEqual(reader.read(), b"3")
            file.write(b"4")
            raise KeyError
        eventually(lambda: self.client.read_bytes(self.path) == b"onetwo34", "the last byte arrives")

    def test_one_of_two_exclusive_creations_wins(self):
        with self.client.open(self.path, "xb") as first:
            first.write(b"first")
            self.assertRaises(FileExistsError, self.client.open, self.path, "x")
            self.assertRaises(FileExistsError, self.client.write_bytes, self.path, b"late", overwrite=False)
        self.assertRaises(FileExistsError, self.client.open, self.path, "x")
        self.holds_only("file")
        self.assertEqual(self.client.read_bytes(self.path), b"first")

    def test_a_watcher_sees_only_the_final_name(self):
        events = self.client.watch(self.dir, timeout=60)
        with self.client.open(self.path, "w") as file:
            file.write("text")
        self.assertEqual([(event.kind, event.path) for event in (next(events), next(events))],
                         [("create", self.path), ("close", self.path)])

    def test_a_change_of_mode_during_a_replacement_stays(self):
        self.client.write_bytes(self.path, b"")
        for mode in (0o600, 0o775):
            with self.client.open(self.path, "wb"):
                self.client.chmod(self.path, mode)
            self.assertEqual(self.client.stat(self.path).mode, mode)

    def test_a_replacement_keeps_the_mode_and_checks_the_version(self):
        self.client.write_bytes(self.path, b"")
        self.client.chmod(self.path, 0o770)
        for data in (b"small", LARGE):
            version = self.client.stat(self.path).version
            self.client.write_bytes(self.path, data, if_version=version)
            self.assertRaises(picket.ConflictError, self.client.write_bytes, self.path, data, if_version=version)
            self.assertRaises(picket.ConflictError, self.client.remove, self.path, if_version=version)
            self.assertEqual(self.client.stat(self.path).mode, 0o770)

    def test_errors(self):
        client = self.client
        client.write_bytes(self.path, b"kept")
        for expected, number, function, *arguments in (
                (FileNotFoundError, errno.ENOENT, client.open, f"{self.dir}/missing"),
                (FileNotFoundError, errno.ENOENT, client.open, f"{self.dir}/missing/file", "w"),
                (FileExistsError, errno.EEXIST, client.mkdir, self.dir),
                (IsADirectoryError, errno.EISDIR, client.read_bytes, self.dir),
                (IsADirectoryError, errno.EISDIR, client.open, self.dir, "w"),
                (NotADirectoryError, errno.ENOTDIR, client.listdir, self.path),
                (OSError, errno.ENOTEMPTY, client.remove, self.dir)):
            with self.subTest(function.__name__, arguments=arguments):
                with self.assertRaises(expected) as caught:
                    function(*arguments)
                error = pickle.loads(pickle.dumps(caught.exception))
                self.assertIsInstance(error, picket.PicketError)
                self.assertEqual((error.errno, bool(error.code)), (number, True))
                self.assertIn(self.dir, str(error))
        self.assertRaisesRegex(ValueError, "use r, w, x or a", client.open, self.path, "rw")
        self.assertRaisesRegex(ValueError, "NUL byte", client.remove, f"{self.path}\0")
        self.assertRaises(LookupError, client.open, self.path, "w", encoding="none")
        self.assertRaises(TypeError, client.write_bytes, self.path, 5)
        self.assertRaises(TypeError, client.stat_many, self.path)
        self.assertRaisesRegex(ValueError, "ttl is -1", client.lock, self.path, ttl=-1)
        self.assertEqual(client.read_bytes(self.path), b"kept")
        client.close()
        self.assertRaisesRegex(ValueError, "closed", client.stat, "/")

    def test_batches_and_a_listing_of_several_pages(self):
        names = [f"{number:04}" for number in range(2100)]
        self.assertTrue(all(made.is_dir for made in self.client.mkdir_many(f"{self.dir}/{name}" for name in names)))
        self.assertEqual(self.client.listdir(self.dir), names)
        files = {self.path: bytearray(b"\xff"), f"{self.dir}/no/parent": b""}
        written, status, read = (batch(files) for batch in (
            self.client.write_many, self.client.stat_many, self.client.read_many))
        self.assertEqual((written[0].size, status[0].name, read[0]), (1, "file", b"\xff"))
        for results in (written, status, read):
            self.assertIsInstance(results[1], FileNotFoundError)

    def test_records(self):
        records = [b"%d" % number for number in range(1500)]
        with self.client.append_records(self.path) as log:
            offsets = [log.append(records[0], sync=True), *log.append_many(records[1:])]
            self.assertRaises(ValueError, log.append, LARGE)
        expected = [picket.Record(*pair) for pair in sorted(zip(offsets, records))]
        self.assertEqual(list(self.client.read_records(self.path)), expected)
        self.assertEqual(list(self.client.read_records(self.path, expected[-2].offset)), expected[-2:])

    def test_an_interrupted_iterator_does_not_look_exhausted(self):
        with self.client.append_records(self.path) as log:
            log.append(b"record")
        for items in (self.client.scandir(self.dir), self.client.read_records(self.path)):
            with (mock.patch("picket._namespace.call", side_effect=KeyboardInterrupt),
                  mock.patch("picket.records.call", side_effect=KeyboardInterrupt)):
                self.assertRaises(KeyboardInterrupt, next, items)
            self.assertRaisesRegex(ValueError, f"{self.dir}.* stopped by KeyboardInterrupt", list, items)

    def test_update(self):
        def count():
            caller = threading.get_ident()

            def increment(old):
                self.assertEqual(threading.get_ident(), caller)
                return b"%d" % (int(old or b"0") + 1)
            self.assertRaises(ZeroDivisionError, self.client.update, self.path, lambda _: 1 / 0)
            return [int(self.client.update(self.path, increment)) for _ in range(5)]
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            other = pool.submit(count)
            self.assertEqual(sorted(count() + other.result()), list(range(1, 11)))
        self.assertEqual(self.client.update(self.path, lambda _: None), b"10")

    def test_watch(self):
        watch = self.client.watch(self.dir)
        self.client.mkdir(self.path)
        self.client.rename(self.path, f"{self.dir}/moved")
        self.assertEqual(next(watch).kind, "create")
        rest = self.client.watch(self.dir, cursor=watch.cursor, timeout=0)
        self.assertEqual([(e.kind, e.path, e.to) for e in rest], [("rename", self.path, f"{self.dir}/moved")])

    def test_snapshots(self):
        self.client.write_bytes(self.path, b"old")
        snapshot = self.client.snapshot(self.dir, "before")
        self.client.write_bytes(self.path, b"new")
        self.assertEqual(self.client.snapshots(self.dir), [snapshot])
        self.client.copy(f"{snapshot.content}/file", self.path)
        self.client.remove_snapshot(self.dir, "before")
        self.assertEqual((self.client.read_bytes(self.path), self.client.snapshots(self.dir)), (b"old", []))

    def test_every_change_under_an_ended_lock_is_refused(self):
        lock, new = f"{self.dir}/lock", f"{self.dir}/new"
        with self.client.lock(lock) as held:
            held.write_bytes(self.path, b"kept")
            self.assertRaises(picket.LeaseHeldError, self.client.lock, lock, timeout=0)
            self.assertTrue(self.client.check_sequencer(held.sequencer))
            writer = held.open(new, "wb")
            writer.write(LARGE)
        self.assertRaises(picket.FencedError, writer.close)
        self.assertFalse(self.client.check_sequencer(held.sequencer))
        os.environ["PICKET_FENCE"] = held.sequencer  # as inside `picket lock`
        inside = picket.Client(connect_timeout=60)
        del os.environ["PICKET_FENCE"]
        for view in (held, pickle.loads(pickle.dumps(held)), inside):
            for change, *arguments in (
                    (view.write_bytes, new, b"x"), (view.open, new, "w"), (view.open, self.path, "a"),
                    (view.mkdir, new), (view.rename, self.path, new), (view.copy, self.path, new),
                    (view.remove, self.path), (view.update, self.path, lambda _: b"x"), (view.chmod, self.path, 0),
                    (view.utime, self.path), (view.append_records, new), (view.snapshot, self.dir)):
                with self.subTest(change.__name__):
                    self.assertRaisesRegex(picket.FencedError, "STALE_LOCK", change, *arguments)
            self.assertEqual(view.read_bytes(self.path), b"kept")
        self.holds_only("file", "lock")

    def test_guards(self):
        lock = f"{self.dir}.lock"
        self.assertIsNone(self.client.get_guard(self.path))
        guard = self.client.set_guard(self.dir, lock=lock)
        self.assertEqual((guard.path, guard.lock, guard.arming, guard.held), (self.dir, lock, False, False))
        self.assertEqual(self.client.guards(self.dir), [guard])
        with self.client.lock(lock, token=7) as held:
            with held.open(self.path, "w") as file:
                file.write("kept")
            self.assertTrue(self.client.get_guard(self.path).held)
            for change, *arguments in ((self.client.write_bytes, b"x"), (self.client.open, "a"), (self.client.remove,)):
                self.assertRaisesRegex(picket.FencedError, f"{lock}.*in Python", change, self.path, *arguments)
        mark = picket.LockMark(lock, 7, suspended=False)
        self.assertEqual(self.client.lock_marks(lock), [mark])
        self.assertEqual(self.client.reset_lock_mark(lock), mark)
        self.assertEqual(self.client.clear_guard(self.dir).lock, lock)
        self.client.remove(self.path)

    def test_close_ends_the_wait_for_a_lock(self):
        with self.client.lock(self.path):
            self.finish(self.start_python("""
import concurrent.futures, picket, sys, time
client = picket.Client(connect_timeout=60)
waiting = concurrent.futures.ThreadPoolExecutor().submit(client.lock, sys.argv[1])
time.sleep(1)
client.close()
assert isinstance(waiting.exception(), ValueError)"""))

    def test_a_lock_whose_file_is_replaced_is_lost(self):
        held = self.client.lock(self.path)
        held.write_bytes(self.path, b"")
        self.assertRaises(picket.FencedError, held.release)

    def test_a_pickled_reader_continues_in_the_same_file(self):
        self.client.write_bytes(self.path, b"onetwo")
        with self.client.open(self.path, "rb") as file:
            file.read(3)
            copy = pickle.dumps(file)
        self.assertEqual(pickle.loads(copy).read(), b"two")
        self.client.write_bytes(self.path, b"another")
        self.assertRaisesRegex(picket.PicketError, "was replaced", pickle.loads, copy)

    def test_a_new_file_whose_directory_moves_is_discarded(self):
        for data in (b"small", LARGE):
            moved = f"{self.dir}.{len(data)}"
            with self.assertRaises(FileNotFoundError), self.client.open(self.path, "wb", parents=True) as file:
                file.write(data)
                self.client.rename(self.dir, moved)
            self.assertEqual((self.client.listdir(moved), self.client.exists(self.dir)), ([], False))

    def test_close_never_succeeds_on_a_discarded_file(self):
        for mode in ("w", "wb", "w+b"):
            with self.client.open(self.path, mode) as file:
                file.discard()
            self.assertRaisesRegex(picket.PicketError, "was discarded", file.close)
        with self.client.lock(f"{self.dir}.lock") as held:
            file = held.open(self.path, "wb")
        for _ in range(2):
            self.assertRaises(picket.FencedError, file.close)
        self.holds_only()

    def test_a_large_file_goes_back_to_its_header(self):
        with self.client.open(self.path, "wb") as file:
            file.write(LARGE)
            self.assertRaisesRegex(io.UnsupportedOperation, r"use the mode w\+", file.truncate, 5)
            file.seek(0)
            file.write(b"header")
            file.sync()
            self.assertFalse(self.client.exists(self.path))
        self.assertTrue(self.client.read_bytes(self.path) == b"header" + LARGE[6:])

    def test_an_edit_does_not_undo_that_of_another_client(self):
        self.client.write_bytes(self.path, b"old")
        with self.client.open(self.path, "r+b") as unchanged, self.assertRaises(picket.ConflictError):
            with self.client.open(self.path, "r+b") as file:
                file.write(unchanged.read(1))
                self.client.write_bytes(self.path, b"other")
        self.assertEqual(self.client.read_bytes(self.path), b"other")

    def test_ranges(self):
        self.client.write_bytes(self.path, LARGE)
        bounds = (None, 100), (2 * MIB - 5, 2 * MIB + 5), (-7, None), (9, 5), (-1 << 70, 3), (5 * MIB, 1 << 70), (1, -1)
        *found, missing = self.client.read_ranges([*((self.path, *each) for each in bounds), (self.dir + "/no", 0, 1)])
        self.assertTrue(found == [LARGE[start:end] for start, end in bounds])
        self.assertIsInstance(missing, FileNotFoundError)

    def test_samples_fetch_at_most_twice_their_blocks(self):
        def blocks(offset, size):
            return (offset + size - 1 >> 16) - (offset >> 16) + 1
        self.client.write_bytes(self.path, data := LARGE * 2)
        choice = random.Random(1)
        with self.client.open(self.path, "rb") as file:
            native = file.raw._handle._native = mock.Mock(wraps=file.raw._handle.get())
            for sizes in ([100], [30, 200_000], [512] * 600, [70_000] * 9, [3 * MIB, 1]) * 4:
                native.reset_mock()
                start = file.seek(choice.choice((0, choice.randrange(len(LARGE)))))
                self.assertTrue(b"".join(map(file.read, sizes)) == data[start:start + sum(sizes)])
                fetched = sum(blocks(call.args[0], len(call.args[1])) for call in native.read_at.call_args_list)
                self.assertLessEqual(fetched, 2 * blocks(start, sum(sizes)), (start, sizes[:2]))
                native.read.assert_not_called()
            file.seek(3)
            self.assertTrue(file.read() == data[3:])
            native.read.assert_called()


class Degraded(PythonTest):
    settings = PythonTest.settings | {"master_min_write_replicas": 1}

    def test_missing_replicas_give_one_warning_at_the_callers_line(self):
        with warnings.catch_warnings(record=True, action="default", category=picket.PicketWarning) as seen:
            for name in "abc":
                with self.client.open(self.path + name, "w", replication=2) as file:
                    file.write("text")
        self.assertEqual([warning.filename for warning in seen], [__file__])


class Full(PythonTest):
    settings = PythonTest.settings | {"chunkserver_reserve": 1 << 50}

    def test_a_full_cluster_is_no_outage(self):
        for data in (b"small", LARGE):
            with self.assertRaises(picket.PicketError) as caught:
                self.client.write_bytes(self.path, data)
            self.assertEqual(caught.exception.errno, errno.ENOSPC, caught.exception)


if __name__ == "__main__":
    main()

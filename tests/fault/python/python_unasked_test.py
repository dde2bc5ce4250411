"""The publication of an unclosed file destroys nothing, and no file is discarded silently."""

import asyncio
import contextlib
import gc
import importlib.util
import io
import os
import pickle
import re
import sys
import warnings

from harness import MIB, main
from python_case import PythonTest, picket

if not importlib.util.find_spec("fsspec"):
    sys.path.append("/usr/lib/python3/dist-packages")

import fsspec  # noqa: E402

PRELUDE = "import fsspec, io, sys, warnings\nfs, path = fsspec.filesystem('picket', connect_timeout=60), sys.argv[1]\n"


class Closer:
    def __init__(self, file):
        self.file = file

    def __del__(self):
        self.file.close()


class Wrapper(io.RawIOBase):
    def __init__(self, file):
        self.file = file

    def close(self):
        self.file.close()


def suspended(file):
    def sink():
        with file:
            yield
    next(generator := sink())
    return generator


# What keeps a file open until the garbage collector frees it.
HOLDERS = (lambda file: file, io.BufferedWriter, io.TextIOWrapper, Closer, Wrapper, suspended)


class Unasked(PythonTest):
    def setUp(self):
        super().setUp()
        os.environ["PYTHONPATH"] = os.pathsep.join(sys.path)
        self.fs = fsspec.filesystem("picket", connect_timeout=60)
        self.shown = self.enterContext(warnings.catch_warnings(record=True))

    def said(self):
        """The warnings since the last call."""
        text = "\n".join(str(each.message) for each in self.shown if each.category is picket.PicketWarning)
        self.shown.clear()
        return text

    def draft(self, mode="wb", data=b"draft"):
        file = self.fs.open(self.path, mode)
        file.write(data)
        return file

    def content(self):
        return self.fs.cat_file(self.path) if self.fs.exists(self.path) else None

    def trashed(self, text):
        return self.fs.cat_file(re.search(r"in the trash as (\S+);", text)[1])

    def test_an_unclosed_file_undoes_no_change(self):
        fs, path = self.fs, self.path

        def append():
            with fs.open(path, "ab") as file:
                file.write(b"+")
        for number, (old, change, right) in enumerate((
                (None, lambda: fs.pipe(path, b"new"), b"new"),
                (b"old", lambda: fs.pipe(path, b"old"), b"old"),
                (b"old", append, b"old+"),
                (b"old", lambda: fs.rm(path), None),
                (b"old", lambda: fs.mv(path, path + ".moved"), None),
                (b"old", lambda: (fs.pipe(path + ".new", b"new"), fs.mv(path + ".new", path)), b"new"),
                (None, lambda: (fs.pipe(path, b"new"), fs.rm(path)), None),
                (None, lambda: (fs.rm(self.dir, recursive=True), fs.mkdir(self.dir)), None))):
            with self.subTest(number):
                fs.pipe(path, old or b"")
                if old is None:
                    fs.rm(path)
                files = [self.draft(), self.draft("w+b"), self.draft(data=bytes(MIB + 1)),
                         self.draft("r+b" if old else "xb")]
                files.append(emptied := self.draft(data=bytes(MIB + 1)))
                change()
                emptied.truncate(0)
                del files, emptied
                self.assertEqual(self.content(), right)
                self.assertEqual(self.said().count(f"{path} was never closed, and is NOT STORED"), 5)
                self.assertNotIn(self.dir, self.cluster.ok("lease", "ls").raw.decode())

    def test_every_finalizer_follows_the_rules(self):
        for hold in HOLDERS:
            with self.subTest(hold):
                holder = hold(self.draft())
                self.fs.pipe(self.path, b"retry")
                del holder
                self.assertEqual(self.content(), b"retry")
                self.assertRegex(self.said(), f"{self.path} was .* NOT STORED")
                hold(self.draft())
                self.assertEqual((self.content(), self.trashed(self.said())), (b"draft", b"retry"))

    def test_no_finalizer_publishes_with_publish_unclosed_false(self):
        self.fs = fsspec.filesystem("picket", connect_timeout=60, publish_unclosed=False)
        for hold in HOLDERS[:-1]:
            with self.subTest(hold):
                hold(self.draft())
                self.assertIn(f"{self.path} was never closed, so it is discarded", self.said())
        self.finish(self.start_python(PRELUDE + """
fs = fsspec.filesystem("picket", connect_timeout=60, publish_unclosed=False)
files = fs.open(path, "w"), io.TextIOWrapper(fs.open(path, "wb"))"""))
        self.assertIsNone(self.content())
        self.draft().close()
        self.assertEqual(self.content(), b"draft")

    def test_a_close_replaces_whatever_is_there(self):
        for hold in HOLDERS[:3]:
            holder = hold(self.draft())
            self.fs.pipe(self.path, b"other")
            holder.close()
            self.assertEqual((self.content(), self.said()), (b"draft", ""))

    def test_a_new_file_needs_no_warning(self):
        file = self.draft()
        self.fs.pipe(self.path + ".other", b"")
        self.fs.rm(self.path + ".other")
        del file
        self.assertEqual((self.content(), self.said()), (b"draft", ""))

    def test_the_file_that_was_opened_last_wins(self):
        for _ in range(3):
            for data in (b"1", b"2", b"3"):
                file = self.draft(data=data)  # the one before is freed only now
            del file
            self.assertEqual(self.content(), b"3")
            self.assertNotIn("NOT STORED", self.said())
        files = [self.draft(data=b"first"), self.draft(data=b"last")]
        files.pop()
        files.pop()
        self.assertEqual(self.content(), b"last")

    def test_half_a_file_never_destroys_the_old_one(self):
        async def export():
            file = self.draft()
            raise KeyError(file.tell())
        self.fs.pipe(self.path, b"old")
        self.fs.chmod(self.path, 0o600)
        with contextlib.suppress(KeyError):
            asyncio.run(export())
        gc.collect()
        said = self.said()
        self.assertEqual((self.content(), self.trashed(said)), (b"draft", b"old"))
        self.assertEqual(self.client.stat(self.path).mode, 0o600)

    def test_the_warning_says_where_the_old_file_is(self):
        self.fs.pipe(self.path, b"old")
        self.cluster.ok("ln", self.path, self.path + ".link")
        pickle.dump(1, self.fs.open(self.path, "wb"))
        self.assertIn("remains under its other names", self.said())
        self.assertEqual(self.fs.cat(self.path + ".link"), b"old")
        self.cluster.ok("attr", "set", "--trash", "0s", self.dir)
        pickle.dump(2, self.fs.open(self.path, "wb"))
        self.assertIn("NOT KEPT", self.said())
        self.assertEqual(pickle.loads(self.content()), 2)

    def test_the_old_file_leaves_its_quota_and_stays_in_snapshots(self):
        self.cluster.ok("quota", "set", self.dir, "--bytes", "150B")
        self.fs.pipe(self.path, bytes(100))
        for data in (b"1" * 100, b"2" * 100):
            self.draft(data=data)
            self.assertEqual(self.content(), data)
            self.assertIn("in the trash as", self.said())  # it soon gives way there, because the quota is tight
        snapshot = self.client.snapshot(self.dir, "before")
        self.draft()
        self.assertEqual((self.content(), self.fs.cat(f"{snapshot.content}/file")), (b"draft", data))

    def test_a_lost_lock_keeps_the_old_file_out_of_the_trash(self):
        self.fs.pipe(self.path, b"old")
        self.client.set_guard(self.dir, lock=self.dir + ".lock")
        with self.client.lock(self.dir + ".lock") as held:
            self.fs = fsspec.filesystem("picket", **held.storage_options)
            self.draft(data=b"held")
            self.assertEqual(self.trashed(self.said()), b"old")
            late = self.draft()
        del late
        self.assertRegex(self.said(), "NOT STORED.*STALE_LOCK")
        self.assertEqual(self.content(), b"held")

    def test_at_exit(self):
        names = ("kept", "replaced", "removed", "twice")
        self.fs.pipe({f"{self.path}.{name}": b"old" for name in names})
        _, said = self.finish(self.start_python(PRELUDE + """
warnings.simplefilter("error")
files = [fs.open(f"{path}.{name}", "w") for name in ("kept", "replaced", "removed", "twice", "twice")]
files.append(io.TextIOWrapper(fs.open(f"{path}.revived", "wb")))
for number, file in enumerate(files):
    file.write(str(number))
fs.pipe({f"{path}.replaced": b"new", f"{path}.revived": b""})
fs.rm([f"{path}.removed", f"{path}.revived"])"""))
        self.assertEqual({path.rpartition(".")[2]: data for path, data in self.fs.cat(f"{self.dir}/*").items()},
                         {"kept": b"0", "replaced": b"new", "twice": b"4"})
        self.assertCountEqual(re.findall(r"\.(\w+) was never closed, and is NOT STORED", said),
                              ["replaced", "removed", "revived"])
        self.assertEqual(self.trashed(said), b"old")

    def test_a_with_block_warns_each_time(self):
        self.fs.pipe(self.path, b"old")
        for action in ("default", "ignore", "error"):
            warnings.simplefilter(action)
            for start in (self.fs.open, self.client.open):
                for error in (EOFError, KeyboardInterrupt, asyncio.CancelledError, SystemExit):
                    with self.assertRaises(error), start(self.path, "w") as file:
                        file.write("half")
                        raise error(1)
                    self.assertIn(f"{self.path} is discarded, because {error.__name__}", self.said())
        self.assertEqual(self.content(), b"old")

    def test_nothing_is_said_if_nothing_is_lost_or_the_program_knows(self):
        self.fs.pipe(self.path, b"old")
        for mode, step in (("wb", lambda file: file.discard()), ("r+b", lambda file: file.read()),
                           ("ab", lambda file: file.write(b"+"))):
            with contextlib.suppress(KeyError), self.fs.open(self.path, mode) as file:
                step(file)
                raise KeyError
        self.assertEqual((self.content(), self.said()), (b"old+", ""))

    def test_a_filter_for_its_class_hides_all_but_a_refusal(self):
        warnings.simplefilter("ignore", picket.PicketWarning)
        with contextlib.suppress(KeyError), self.draft():
            raise KeyError
        self.assertEqual(self.said(), "")
        file = self.draft()
        self.fs.pipe(self.path, b"")
        del file
        self.assertIn("NOT STORED", self.said())

    def test_an_append_that_cannot_be_completed_warns(self):
        with contextlib.suppress(KeyError), self.draft("ab"):
            self.client.remove(self.path, skip_trash=True)
            raise KeyError
        self.assertIn(f"{self.path}: its last bytes are NOT STORED", self.said())

    def test_a_program_without_standard_error_in_python_still_warns(self):
        self.fs.pipe(self.path, b"old")
        _, said = self.finish(self.start_python(PRELUDE + "file = fs.client.open(path, 'w')\nsys.stderr.close()"))
        self.assertIn(f"{self.path} was never closed", said)

    def test_a_failed_worker_with_a_thread_publishes(self):
        self.finish(self.start_python(PRELUDE + """
import concurrent.futures, multiprocessing, time
def work():
    global file, pool
    file, pool = fs.open(path, "w"), concurrent.futures.ThreadPoolExecutor()
    pool.submit(lambda: time.sleep(0.2) or file.write("late"))
    sys.exit(3)
worker = multiprocessing.get_context("fork").Process(target=work)
worker.start()
worker.join()"""))
        self.assertEqual(self.content(), b"late")

    def test_a_failed_transaction_names_its_files(self):
        with contextlib.suppress(EOFError), self.fs.transaction:
            self.fs.pipe(self.path, b"")
            raise EOFError
        self.assertIn(f"discarded {self.path}, because EOFError", self.said())

    def test_the_commit_of_an_unclosed_file_keeps_the_old_one(self):
        self.fs.pipe(self.path, b"old")
        with self.fs.transaction:
            self.draft()
            self.fs.pipe(self.path + ".closed", b"")
        self.assertEqual((self.content(), self.trashed(self.said())), (b"draft", b"old"))
        self.assertEqual(self.client.listdir(self.dir), ["file", "file.closed"])

    def test_a_transaction_that_a_generator_has_left_undoes_no_change(self):
        def attempt():
            with self.fs.transaction:
                self.fs.pipe({self.path: b"half", self.path + ".new": b"first"})
                self.fs.pipe(self.path + ".new", b"last")
                yield
        next(generator := attempt())
        self.client.write_bytes(self.path, b"retry")
        del generator
        self.assertRegex(self.said(), f"^{self.path} was still open in a generator .* NOT STORED[^\n]*$")
        self.assertEqual(self.fs.cat(f"{self.dir}/*"), {self.path: b"retry", self.path + ".new": b"last"})
        self.assertEqual(len(self.client.listdir(self.dir)), 2)


if __name__ == "__main__":
    main()

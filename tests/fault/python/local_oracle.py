"""Compares picket:// with local files. python_oracle_test.py provides the cluster and the version of fsspec.

ORACLE_SEEDS=N runs more seeds.
"""

import bz2
import concurrent.futures
import contextlib
import gc
import gzip
import io
import json
import os
import pathlib
import pickle
import random
import shutil
import signal
import subprocess
import sys
import tarfile
import tempfile
import unittest
import warnings
import zipfile
from unittest import mock

import fsspec
import picket

MIB = 1 << 20
SEEDS = range(int(os.getenv("ORACLE_SEEDS", "6")))
NOISE = random.Random(0).randbytes(3 * MIB)
NAMES = ("a1", "a[1]", "a[0-9]", "a*", "a?", "a[", "a b", "ä%20#")


def with_block(start, data):
    with start("wb") as file:
        file.write(data)


def gzip_text(start, data):
    with io.TextIOWrapper(gzip.GzipFile("", "wb", 1, start("wb"), mtime=0)) as file:
        file.write(data.hex())


def zip_archive(start, data):
    with zipfile.ZipFile(start("wb"), "w") as archive:
        archive.writestr(zipfile.ZipInfo("member"), data)


def tar_archive(start, data):
    with tarfile.open(fileobj=start("wb"), mode="w") as archive:
        archive.addfile(tarfile.TarInfo(data[:9].hex()))


def closed_generator(start, data):
    def sink():
        with start("wb") as file:
            yield file.write(data)
    next(sink())


def clean_exit(start, data):
    with contextlib.suppress(SystemExit), start("wb") as file:
        file.write(data)
        sys.exit(0)


def closed_in_a_handler(start, data):
    file = bz2.open(start("wb"), "wb")
    try:
        raise TimeoutError
    except TimeoutError:
        file.write(data)
        file.close()


def written_during_a_failure(start, data):
    with contextlib.suppress(KeyError), contextlib.ExitStack() as stack:
        stack.callback(zip_archive, start, data)
        raise KeyError


def in_a_thread(start, data):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        pool.submit(start, "wb").result().write(data)


def before_a_caught_error(start, data):
    def save():
        file = start("wb")
        file.write(data)
        raise ConnectionError
    try:
        save()
    except ConnectionError:
        pass


WAYS = (with_block, gzip_text, zip_archive, tar_archive, closed_generator, clean_exit, closed_in_a_handler,
        written_during_a_failure, in_a_thread, before_a_caught_error,
        lambda start, data: pickle.dump(data, start("wb")), lambda start, data: json.dump(data.hex(), start("w")),
        lambda start, data: start("ab").write(data), lambda start, data: io.BufferedWriter(start("w+b")).write(data))


def local_tree(top):
    return {str(path.relative_to(top)): path.read_bytes() for path in top.rglob("*") if path.is_file()}


class Case(unittest.TestCase):
    def setUp(self):
        warnings.simplefilter("ignore", ResourceWarning)
        self.fs = fsspec.filesystem("picket", connect_timeout=60)
        self.local = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.dir = f"/{self.local.name}"
        self.path = f"{self.dir}/file"
        self.fs.mkdir(self.dir)

    def tree(self, top=None):
        top = top or self.dir
        return {path.removeprefix(top + "/"): data for path, data in self.fs.cat(self.fs.find(top)).items()}


class Seeded(Case):
    def for_each_seed(self, compare):
        with concurrent.futures.ThreadPoolExecutor(3) as pool:
            for seed, done in enumerate([pool.submit(compare, seed) for seed in SEEDS]):
                with self.subTest(seed=seed):
                    done.result()

    def test_ways_to_write_and_odd_names(self):
        self.for_each_seed(self.compare_trees)

    def compare_trees(self, seed):
        choice, fs = random.Random(seed), self.fs
        local, top = self.local / f"{seed}/tree[1]", f"{self.dir}/{seed}/tree[1]"
        for way in choice.sample(WAYS * 2, 2 * len(WAYS)):
            name, other = (f"{choice.choice(NAMES[:4])}/{each}" for each in choice.sample(NAMES, 2))
            data = choice.randbytes(choice.choice((0, 9, 9000)))
            for each in (name, other):
                (local / each).parent.mkdir(parents=True, exist_ok=True)
            way(lambda mode: open(local / name, mode), data)
            way(lambda mode: fs.open(f"{top}/{name}", mode), data)
            self.assertEqual(fs.cat(f"{top}/{name}"), (local / name).read_bytes(), way)
            ours, theirs = choice.choice((
                (fs.mv, os.replace), (fs.copy, shutil.copy), (lambda a, _: fs.rm(a), lambda a, _: a.unlink()),
                (lambda _, b: fs.put(str(local / name), b), shutil.copy)))
            ours(f"{top}/{name}", f"{top}/{other}")
            theirs(local / name, local / other)
        fs.get(top, str(local.with_name("got")), recursive=True)
        fs.put(str(local), top + "put", recursive=True)
        for tree in (self.tree(top), self.tree(top + "put"), local_tree(local.with_name("got"))):
            self.assertEqual(tree, local_tree(local))

    def test_seeks_in_every_mode(self):
        self.enterContext(mock.patch("picket._spool.MAX_MEMORY_BYTES", MIB))
        self.enterContext(mock.patch("picket._draft.MAX_PATCH_BYTES", MIB))
        self.for_each_seed(self.compare_files)

    def compare_files(self, seed):
        choice, local, path = random.Random(seed), self.local / str(seed), f"{self.dir}/{seed}"
        scale = (300, MIB + 99)[seed % 2]
        for mode in (choice.choice(("xb", "x+b")), *choice.sample(("wb", "w+b", "r+b", "a+b"), 4)):
            with open(local, mode, buffering=0) as theirs, self.fs.open(path, mode) as ours:
                for _ in range(16):
                    size, offset = choice.choice((1, scale // 20, scale)), choice.randrange(2 * scale)
                    end = local.stat().st_size
                    steps = [lambda f: f.write(NOISE[offset:offset + size])] * 3 + [
                        lambda f: f.seek(offset), lambda f: f.seek(-min(size, end), io.SEEK_END), lambda f: f.flush()]
                    if "+" in mode:
                        steps += [lambda f: f.read(size), lambda f: f.readline(999)]
                    if "a" not in mode:
                        steps += [lambda f: f.truncate(offset if "+" in mode or offset > end or end < MIB else 0)]
                    step = choice.choice(steps)
                    self.assertTrue((step(ours), ours.tell()) == (step(theirs), theirs.tell()), mode)
            self.assertTrue(self.fs.cat_file(path) == local.read_bytes(), mode)


class Endings(Case):
    def run_program(self, text, code):
        prelude = ("import atexit, fsspec, gzip, io, sys, threading, zipfile\n"
                   "def start(name, mode='wb', **options):\n"
                   " fs = fsspec.filesystem('picket', connect_timeout=60)\n"
                   f" return fs.open('{self.dir}/' + name, mode, **options)")
        done = subprocess.run([sys.executable, "-c", prelude + text], capture_output=True, text=True, timeout=300)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def test_exit_completes_wrappers_and_publishes(self):
        said = self.run_program("""
atexit.register(lambda: late.write("new"))
late, text = start("late", "w"), io.TextIOWrapper(start("text"))
packed, inferred = gzip.open(start("a.gz"), "wt"), start("b.gz", "w", compression="infer")
for file in (text, packed, inferred):
    file.write("new")
archive = zipfile.ZipFile(start("zip"), "w")
archive.writestr("member", "new")
class Footer:
    def __del__(self):
        self.files[0].write(b"new")
footer = Footer()
footer.files = [start("footer")]
def log():
    with start("daemon") as file:
        file.write(b"new")
        opened.set()
        threading.Event().wait(600)
opened = threading.Event()
threading.Thread(target=log, daemon=True).start()
opened.wait(200)
sys.exit(0)""", code=0)
        tree = self.tree()
        tree |= {name: gzip.decompress(tree[name]) for name in ("a.gz", "b.gz")}
        tree["zip"] = zipfile.ZipFile(io.BytesIO(tree["zip"])).read("member")
        self.assertEqual(tree, dict.fromkeys(("late", "text", "a.gz", "b.gz", "zip", "footer", "daemon"), b"new"))
        self.assertNotIn("Traceback", said)

    def test_a_forked_worker_publishes_only_its_own_files(self):
        self.run_program("""
import multiprocessing
files = [start("parent")]
worker = multiprocessing.get_context("fork").Process(target=lambda: files.append(start("child")))
worker.start()
worker.join()
files[0].discard()""", code=0)
        self.assertEqual(self.tree(), {"child": b""})

    def test_no_ending_of_a_program_loses_its_unclosed_files(self):
        program = """
held = fsspec.filesystem("picket", connect_timeout=60).client.lock(%r, ttl=600, timeout=60)
fenced = held.open(%r, "w")
kept, wrapped, log = start("kept", "w"), io.TextIOWrapper(start("wrapped")), start("log", "a")
def main():
    files = start("local", "w"), io.TextIOWrapper(start("local wrapped"))
    for file in (fenced, kept, wrapped, log, *files):
        file.write("new")
    %s
main()"""
        for ending, code in (("pass", 0), ("sys.exit(0)", 0), ("sys.exit('findings')", 1), ("1 / 0", 1),
                             ("raise KeyboardInterrupt", -signal.SIGINT)):
            with self.subTest(ending):
                self.fs.rm(self.dir, recursive=True)
                self.fs.pipe(self.path, b"old")
                said = self.run_program(program % (self.dir + ".lock", self.path, ending), code)
                self.assertEqual(self.tree(), dict.fromkeys(
                    ("file", "kept", "wrapped", "log", "local", "local wrapped"), b"new"), said)
                self.assertIn("in the trash as", said)

    def test_no_ending_of_a_worker_or_a_thread_loses_them(self):
        self.run_program("""
import concurrent.futures, multiprocessing
kept = []
def work(name, end):
    local = gzip.open(start(name + " local"), "wb")
    kept.append(gzip.open(start(name + " kept"), "wb"))
    local.write(b"all"), kept[-1].write(b"all")
    end()
pool = concurrent.futures.ThreadPoolExecutor()
hook = threading.excepthook
for kind, make in (("process", multiprocessing.get_context("fork").Process), ("thread", threading.Thread)):
    for name, end in {"raises": lambda: 1 / 0, "fails": lambda: sys.exit("error"), "exits": sys.exit,
                      "pool": lambda: pool.submit(int)}.items():
        worker = make(target=work, args=(f"{kind} {name}", end))
        worker.start()
        worker.join()
assert threading.excepthook is hook""", code=0)
        self.assertEqual([gzip.decompress(data) for data in self.tree().values()], [b"all"] * 16)

    def test_exit_publishes_a_file_that_a_daemon_thread_is_writing(self):
        self.run_program("""
file, begun = start("file", "w"), threading.Event()
def log():
    for _ in range(10_000_000):
        file.write("x")
        begun.set()
threading.Thread(target=log, daemon=True).start()
begun.wait(200)""", code=0)
        self.assertEqual(set(self.tree()["file"]), set(b"x"))

    def test_a_program_that_runs_its_exit_handlers_itself_publishes(self):
        self.run_program("\nimport os\nfile = start('file')\natexit._run_exitfuncs()\nos._exit(0)", code=0)
        self.assertEqual(self.tree(), {"file": b""})

    def test_no_filter_hides_that_an_unclosed_file_is_not_stored(self):
        said = self.run_program(f"""
import warnings
warnings.simplefilter("ignore")
dropped, small, sent = start("dropped"), start("small"), start("sent")
sent.sync()
fsspec.filesystem("picket", connect_timeout=60).rm({self.dir!r}, recursive=True)
del dropped""", code=0)
        for name in ("dropped", "small", "sent"):
            self.assertIn(f"{name} was never closed, and is NOT STORED", said)

    def test_a_wrapper_in_a_cycle_writes_its_trailer(self):
        cycle = [bz2.open(self.fs.open(self.path, "wb"), "wb")]
        cycle[0].write(b"new")
        cycle.append(cycle)
        del cycle
        gc.collect()
        self.assertEqual(bz2.decompress(self.fs.cat(self.path)), b"new")

    def test_an_exception_outside_a_with_block_publishes(self):
        def write(name, wrap, data):
            wrapper = wrap(self.fs.open(f"{self.dir}/{name}", "wb"))
            wrapper.write(data)
            raise KeyError
        for case in (("plain", lambda file: file, b"all"), ("text", io.TextIOWrapper, "all"),
                     ("buffered", io.BufferedWriter, b"all"), ("bz2", lambda file: bz2.open(file, "wt"), "all"),
                     ("gzip", lambda file: gzip.open(file, "wb"), b"all")):
            with contextlib.suppress(KeyError):
                write(*case)
        gc.collect()  # a GzipFile of Python 3.12 is in a cycle
        tree = self.tree()
        tree |= {"bz2": bz2.decompress(tree["bz2"]), "gzip": gzip.decompress(tree["gzip"])}
        self.assertEqual(tree, dict.fromkeys(("plain", "text", "buffered", "bz2", "gzip"), b"all"))

    def test_an_exception_that_leaves_the_block_of_fsspec_open_discards(self):
        url, options = f"picket://{self.path}", {"connect_timeout": 60}
        self.fs.pipe(self.path, b"old")
        for mode, data, compression in (("wb", b"half", None), ("w", "half", None), ("w", "half", "gzip")):
            with self.assertWarnsRegex(picket.PicketWarning, "because KeyError left"), self.assertRaises(KeyError):
                with fsspec.open(url, mode, compression=compression, **options) as file:
                    file.write(data)
                    raise KeyError
        with self.assertWarnsRegex(picket.PicketWarning, "because KeyError left"), self.assertRaises(KeyError):
            with fsspec.open_files([url, url + "2"], "w", **options):
                raise KeyError
        self.assertEqual(self.tree(), {"file": b"old"})
        try:
            raise KeyError
        except KeyError:
            with fsspec.open(url, "w", **options) as file:
                file.write("report")
        self.assertEqual(self.tree(), {"file": b"report"})

    def test_an_exit_with_an_error_discards(self):
        with self.assertRaises(SystemExit), self.fs.open(self.path, "w"):
            sys.exit(3)
        self.assertEqual(self.tree(), {})


class Transactions(Case):
    def test_a_refused_commit_ends_it(self):
        with self.assertRaises(picket.FencedError), self.fs.client.lock(self.dir + ".lock") as held:
            fenced = fsspec.filesystem("picket", **held.storage_options)
            with fenced.transaction:
                fenced.pipe({self.path + "1": b"", self.path + "2": b""})
                held.release()
        self.fs.pipe(self.path, b"later")
        self.assertEqual(self.fs.client.listdir(self.dir), ["file"])

    def test_it_belongs_to_its_thread(self):
        def other():
            self.fs.pipe(self.path + "1", b"1")
            with self.fs.transaction:
                self.fs.pipe(self.path + "2", b"2")
        with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.suppress(KeyError), self.fs.transaction:
            self.fs.pipe(self.path, b"")
            pool.submit(other).result()
            raise KeyError
        self.assertEqual(self.tree(), {"file1": b"1", "file2": b"2"})

    def test_it_covers_copies_and_empty_files(self):
        self.fs.pipe(self.path, b"data")
        with self.fs.transaction:
            self.fs.cp(self.path, self.path + "1")
            self.fs.touch(self.path + "2")
            self.assertEqual(self.tree(), {"file": b"data"})
        self.assertEqual(self.tree(), {"file": b"data", "file1": b"data", "file2": b""})

    def test_it_ends_with_its_thread(self):
        with self.assertWarnsRegex(picket.PicketWarning, "never ended"):
            with concurrent.futures.ThreadPoolExecutor(1) as pool:
                pool.submit(lambda: self.fs.start_transaction() and self.fs.pipe(self.path, b"")).result()
        self.assertEqual(self.tree(), {})

    def test_a_commit_removes_what_was_abandoned_a_week_ago(self):
        client = self.fs.client
        old, young = (self.fs.open(self.path, "wb", autocommit=False) for _ in range(2))
        old.close()
        young.close()
        self.fs.pipe(users := f"{self.dir}/.picket-notes.tmp", b"")
        for path, days in ((old.name, 8), (young.name, 6), (users, 8)):
            client.utime(path, client.stat(path).mtime_ns - days * 86400 * 10**9)
        with self.fs.transaction:
            self.fs.pipe(self.path, b"")
        self.assertEqual({entry.path for entry in client.scandir(self.dir)}, {young.name, users, self.path})
        self.assertEqual(self.fs.remove_abandoned(self.dir), [])
        self.assertEqual(self.fs.remove_abandoned(self.dir, older_than=3600), [young.name])

    def test_it_publishes_nothing_if_one_of_its_files_was_removed(self):
        with self.assertRaisesRegex(FileNotFoundError, "publishes nothing"), self.fs.transaction:
            self.fs.pipe({self.path: b"", f"{self.dir}/a/b/file": b""})
            self.fs.remove_abandoned(f"{self.dir}/a", older_than=0)
        self.assertEqual(self.fs.client.listdir(self.dir), ["a"])

    def test_nested_blocks_and_a_clean_exit(self):
        with contextlib.suppress(SystemExit), self.fs.transaction:
            self.fs.open(self.path + "1", "wb").write(b"1")
            with self.fs.transaction:
                self.fs.pipe(self.path + "2", b"2")
            with contextlib.suppress(KeyError), self.fs.transaction:
                self.fs.pipe(self.path, b"")
                raise KeyError
            self.assertEqual(self.tree(), {})
            sys.exit()
        self.fs.start_transaction()
        self.fs.pipe(self.path + "3", b"3")
        self.fs.end_transaction()
        self.assertEqual(self.tree(), {"file1": b"1", "file2": b"2", "file3": b"3"})


class ManyFiles(Case):
    def test_a_missing_name_with_brackets_means_no_other_file(self):
        files = {"a1/c": b"1", "a[0-9]/own": b"2"}
        self.fs.pipe({f"{self.dir}/{name}": data for name, data in files.items()})
        for name in ("a[1]", "a[1]/c", "a[0-9]/c"):
            for call in (lambda path: self.fs.rm(path, True), lambda path: self.fs.mv(path, self.path), self.fs.cat):
                self.assertRaises(FileNotFoundError, call, f"{self.dir}/{name}")
        self.assertEqual(self.tree(), files)
        for pattern in ("a[0-9]/*", "a[0-9]/own"):
            self.assertEqual(self.fs.glob(f"{self.dir}/{pattern}"), [f"{self.dir}/a[0-9]/own"])
        self.fs.rm(f"{self.dir}/a[1-2]/c")
        self.assertEqual(self.tree(), {"a[0-9]/own": b"2"})

    def test_small_files_go_in_batches(self):
        files = {str(number): b"%d" % number for number in range(150)} | {"empty": b"", "large": NOISE}
        for name, data in files.items():
            (self.local / name).write_bytes(data)
        progress = fsspec.Callback()
        with mock.patch.object(self.fs.client, "_call", wraps=self.fs.client._call) as calls:
            self.fs.put(str(self.local), self.path, recursive=True)
            self.fs.get(self.path + "/*", f"{self.local}/copy/", callback=progress)
            self.assertTrue(self.tree(self.path) == local_tree(self.local / "copy") == files)
            *ends, missing = self.fs.cat_ranges([f"{self.path}/{name}" for name in (*files, "missing")], -2, None)
        self.assertEqual(ends, [data[-2:] for data in files.values()])
        self.assertIsInstance(missing, FileNotFoundError)
        self.assertEqual((progress.size, progress.value), (len(files), len(files)))
        self.assertLess(calls.call_count, 50)
        self.assertRaises(NotADirectoryError, self.fs.put, [f"{self.local}/1"] * 2,
                          [f"{self.path}/new", f"{self.path}/1/below"])

    def test_a_copy_leaves_out_no_unreadable_directory(self):
        self.fs.pipe(f"{self.path}/private/data", b"")
        self.fs.chmod(f"{self.path}/private", 0)
        other = fsspec.filesystem("picket", user="other", connect_timeout=60)
        self.assertRaises(PermissionError, other.get, self.dir, str(self.local), recursive=True)

    def test_an_outage_is_not_an_empty_directory(self):
        with mock.patch.object(self.fs.client, "_call", side_effect=picket.UnavailableError()):
            for question in (self.fs.exists, self.fs.isfile, self.fs.isdir, lambda path: list(self.fs.walk(path))):
                self.assertRaises(picket.UnavailableError, question, self.dir)


if __name__ == "__main__":
    print(fsspec.__version__, os.path.realpath(fsspec.__file__), flush=True)
    unittest.main()

"""picket:// in fsspec and in the tools that use it. The cluster has no gateway."""

import concurrent.futures
import contextlib
import functools
import io
import itertools
import os
import pickle
import subprocess
import sys
from unittest import mock

from harness import eventually, main
from hdfs import conda_env
from python_case import HERE, PythonTest, picket

conda_env.require()
conda_env.DATA_TOOLS.find()

import dask.dataframe  # noqa: E402
import duckdb  # noqa: E402
import fsspec  # noqa: E402
import pandas  # noqa: E402
import polars  # noqa: E402
import pyarrow.dataset  # noqa: E402
import pyarrow.parquet  # noqa: E402

COLUMNS = {"number": list(range(30_000)), "part": [0, 1, 2] * 10_000}
FRAME = pandas.DataFrame(COLUMNS)


class Fsspec(PythonTest):
    def setUp(self):
        super().setUp()
        self.fs = fsspec.filesystem("picket")
        self.url = f"picket://{self.path}"
        self.urls = self.url, f"picket://{self.client.master}{self.dir}/with master"

    def same_rows(self, frame):
        self.assertTrue(frame.sort_values("number").to_dict("list") == COLUMNS, frame)

    def test_fsspecs_own_suite(self):
        done = subprocess.run([sys.executable, "-m", "pytest", "-q", "-p", "no:cacheprovider", "--tb=short",
                               f"--basetemp={self.scratch}/pytest", HERE / "fsspec_suite.py"],
                              capture_output=True, text=True, timeout=500)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertNotIn("skipped", done.stdout)
        print(done.stdout.splitlines()[-1])

    def test_pandas(self):
        for url in self.urls:
            FRAME.to_parquet(url)
            self.same_rows(pandas.read_parquet(url))
            FRAME.to_csv(url + ".csv.gz", index=False)
            self.same_rows(pandas.read_csv(url + ".csv.gz"))
            FRAME.to_parquet(url + ".parts", partition_cols=["part"])
            self.same_rows(pandas.read_parquet(url + ".parts"))

    def test_pyarrow(self):
        pyarrow.parquet.write_table(pyarrow.table(COLUMNS), self.url, filesystem=self.fs, row_group_size=1000)
        self.same_rows(pyarrow.parquet.read_table(self.url, filesystem=self.fs).to_pandas())
        self.same_rows(pyarrow.parquet.read_table(f"fsspec+{self.url}").to_pandas())
        self.same_rows(pyarrow.dataset.dataset(self.dir, filesystem=self.fs).to_table().to_pandas())
        self.same_rows(pyarrow.parquet.read_table(self.dir, filesystem=self.fs).to_pandas())

    def test_a_parquet_writer_that_is_open_at_exit_writes_its_footer(self):
        self.finish(self.start_python("""
import fsspec, picket, pyarrow.parquet, sys
def table(): return pyarrow.table({"n": [1]})
held = picket.Client(connect_timeout=60).lock(sys.argv[1] + ".lock", ttl=600)
writer = pyarrow.parquet.ParquetWriter(sys.argv[1], table().schema, fsspec.filesystem("picket", **held.storage_options))
writer.write_table(table())"""))
        self.assertEqual(len(pandas.read_parquet(self.url)), 1)

    def test_polars(self):
        with self.fs.open(self.url, "wb") as file:
            polars.DataFrame(COLUMNS).write_parquet(file)
        with self.fs.open(self.url) as file:
            self.same_rows(polars.scan_parquet(file).collect().to_pandas())
        self.same_rows(polars.read_parquet(self.url, use_pyarrow=True).to_pandas())
        dataset = pyarrow.dataset.dataset(self.path, filesystem=self.fs)
        self.same_rows(polars.scan_pyarrow_dataset(dataset).collect().to_pandas())
        polars.DataFrame(COLUMNS).write_parquet(self.urls[1], use_pyarrow=True, pyarrow_options={"filesystem": self.fs})
        self.same_rows(pandas.read_parquet(self.urls[1]))
        polars.DataFrame(COLUMNS).write_parquet(f"fsspec+{self.url}.new", use_pyarrow=True)
        self.same_rows(pandas.read_parquet(f"{self.url}.new"))
        polars.DataFrame(COLUMNS).write_parquet(f"{self.path}.parts", use_pyarrow=True,
                                                pyarrow_options={"filesystem": self.fs, "partition_cols": ["part"]})
        self.same_rows(pandas.read_parquet(f"{self.url}.parts"))
        for form in ("csv", "ipc", "ipc_stream"):
            with self.fs.open(self.url, "wb") as file:
                getattr(polars.DataFrame(COLUMNS), f"write_{form}")(file)
            for options in ({}, {"use_pyarrow": True}, {"storage_options": self.client.storage_options}):
                self.same_rows(getattr(polars, f"read_{form}")(self.url, **options).to_pandas())

    def test_polars_takes_no_url_for_a_local_path(self):
        def refused(function, *arguments, **options):
            self.assertRaisesRegex(io.UnsupportedOperation, "does not use fsspec", function, *arguments, **options)
        self.enterContext(contextlib.chdir(self.scratch))
        frame = polars.DataFrame(COLUMNS)
        for form in ("csv", "ipc", "ndjson", "parquet"):
            refused(getattr(polars, f"scan_{form}"), self.url)
            refused(getattr(frame.lazy(), f"sink_{form}"), path=self.url, mkdir=True, credential_provider=None)
        for form in ("avro", "csv", "ipc", "ipc_stream", "json", "ndjson", "parquet"):
            refused(getattr(frame, f"write_{form}"), self.url)
        refused(polars.read_parquet, self.url)
        refused(frame.write_parquet, self.url, partition_by="part", credential_provider=None)
        program = self.start_python("import polars, picket\npolars.LazyFrame().sink_csv('picket:///a', mkdir=True)")
        self.assertIn("does not use fsspec", self.finish(program, code=1)[1])
        self.assertFalse(os.path.exists("picket:"))
        frame.write_parquet("local", partition_by="part")
        self.same_rows(polars.read_parquet("local").to_pandas())

    def test_other_import_hooks_see_and_load_polars(self):
        self.finish(self.start_python("""
import importlib.util, sys
class Agent:
    def find_spec(self, name, path, target=None):
        return importlib.util.spec_from_loader(name, self) if name == "polars" else None
    def create_module(self, spec): pass
    def exec_module(self, module):
        module.LazyFrame = type("LazyFrame", (), {"sink_csv": print})
sys.meta_path.insert(0, agent := Agent())
import picket, polars
assert polars.__spec__.loader is agent and polars.LazyFrame.sink_csv.__wrapped__ is print"""))

    def test_urls_and_options_as_hugging_face_datasets_makes_them(self):
        self.fs.pipe_file(self.url, b"rows")
        for master in ("", self.client.master):
            fs, pattern = fsspec.url_to_fs(f"picket://{master}{self.dir}/*")
            match, = fs.glob(pattern, detail=True)
            url = os.path.normpath("picket://" + match).replace(":/", "://")
            self.assertEqual((match, url), (self.path, f"picket://{master or '_'}{self.path}"))
            with fsspec.open(url, client_kwargs={"trust_env": True}, block_size=0, hf={}) as file:
                self.assertEqual(file.read(), b"rows")
        self.assertRaisesRegex(TypeError, "did you mean 'sequencers'", fsspec.filesystem, "picket", sequencer="x")

    def test_dask(self):
        for url in self.urls:
            parts = dask.dataframe.from_pandas(FRAME, npartitions=3)
            parts.to_parquet(url)
            self.same_rows(dask.dataframe.read_parquet(url).compute())
            parts.to_csv(f"{url}-*.csv", index=False)
            self.same_rows(dask.dataframe.read_csv(f"{url}-*.csv", blocksize=30_000).compute())

    def test_duckdb(self):
        with duckdb.connect(config={"autoinstall_known_extensions": False, "autoload_known_extensions": False}) as sql:
            sql.register_filesystem(self.fs)
            sql.register("frame", FRAME)
            for url in self.urls:
                for kind in ("parquet", "parquet", "csv"):
                    sql.execute(f"COPY frame TO '{url}.{kind}'")
                    self.same_rows(sql.execute(f"FROM '{url}*.{kind}'").df())
            sql.execute(f"COPY frame TO '{self.url}' (FORMAT parquet, PARTITION_BY part)")
            self.same_rows(sql.execute(f"FROM '{self.url}/*/*.parquet'").df())

    def test_storage_options_carry_a_lock(self):
        with self.client.lock(f"{self.dir}/lock") as held:
            for url in self.urls:
                FRAME.to_parquet(url, storage_options=held.storage_options)
            copy = pickle.dumps(fsspec.filesystem("picket", **held.storage_options))
        self.assertRaises(picket.FencedError, FRAME[:1].to_parquet, self.url, storage_options=held.storage_options)
        self.assertRaises(picket.FencedError, pickle.loads(copy).rm, self.url)
        self.same_rows(pandas.read_parquet(self.url))

    def test_locks_pass_through_caches_and_are_not_dropped_by_polars(self):
        writes = [functools.partial(FRAME[:1].to_csv, f"{cache}::{self.url}") for cache in ("simplecache", "filecache")]
        self.client.set_guard(self.dir, lock=f"{self.dir}.lock")
        with self.client.lock(f"{self.dir}.lock") as held:
            for write in writes:
                write(storage_options=held.storage_options)
            fenced = fsspec.filesystem("picket", **held.storage_options)
            with contextlib.suppress(KeyError), fenced.transaction:
                fenced.pipe_file(f"{self.url}.discarded", b"")
                raise KeyError
            self.assertEqual([entry.name for entry in held.scandir(self.dir)], ["file"])
        self.client.clear_guard(self.dir)
        self.client.write_bytes(self.path, b"successor")
        for write in writes:
            self.assertRaises(picket.FencedError, write, storage_options=held.storage_options)
        for options in (None, {"filesystem": self.fs}):
            self.assertRaisesRegex(ValueError, "drop the locks", polars.DataFrame(COLUMNS).write_parquet,
                                   f"fsspec+{self.url}", use_pyarrow=True, pyarrow_options=options,
                                   storage_options=held.storage_options)
        self.assertEqual(self.client.read_bytes(self.path), b"successor")

    def test_locks_from_the_environment_stay_with_their_job(self):
        self.client.set_guard(self.dir, lock=f"{self.dir}.lock")
        copies = []
        for _ in range(2):
            with self.client.lock(f"{self.dir}.lock") as held, mock.patch.dict(os.environ, PICKET_FENCE=held.sequencer):
                fsspec.filesystem("picket").pipe_file(self.url, b"")
                FRAME[:1].to_csv(f"simplecache::{self.url}")
                for copy in copies:
                    self.assertRaisesRegex(picket.FencedError, "STALE_LOCK", pickle.loads(copy).mkdir, f"{self.dir}/d")
                copies = [pickle.dumps(fsspec.filesystem("picket")), pickle.dumps(picket.Client(connect_timeout=60))]

    def test_exceptions_and_transactions(self):
        with self.fs.transaction:
            self.fs.pipe_file(self.url, b"older")
            with self.assertRaises(KeyError), self.fs.open(self.url + ".failed", "w"):
                raise KeyError
            self.fs.pipe_file(self.url, b"old")
            self.assertFalse(self.fs.exists(self.url))
        with self.assertRaises(KeyError), self.fs.open(self.url, "w") as file:
            file.write("new")
            raise KeyError
        with self.assertRaises(KeyError), self.fs.transaction:
            FRAME.to_csv(self.url)
            FRAME.to_parquet(self.url)
            raise KeyError
        self.assertEqual((self.client.listdir(self.dir), self.fs.cat(self.url)), (["file"], b"old"))

    def test_ranges_and_the_size_of_a_growing_file(self):
        data = os.urandom(100)
        with self.fs.open(self.url, "ab") as file:
            file.write(data)
            file.flush()
            self.assertEqual(self.fs.size(self.url), 100)
        for start, end in ((5, 9), (-7, None), (None, -3), (9, 5), (90, 200), (200, None)):
            self.assertEqual(self.fs.cat_file(self.url, start, end), data[start:end])

    def test_moves(self):
        self.fs.pipe_file(self.url, b"data")
        inode = self.client.stat(self.path).inode
        self.fs.touch(self.url, truncate=False)
        self.fs.mv(self.url, self.path)
        self.assertRaises(ValueError, self.fs.mv, f"{self.dir}/*", self.dir)
        self.fs.mv(self.url, f"{self.dir}/a/")
        self.assertEqual(self.client.stat(f"{self.dir}/a/file").inode, inode)
        self.fs.mv(f"{self.dir}/a/*", f"{self.dir}/b/")
        self.assertEqual(self.fs.cat(self.fs.find(self.dir)), {f"{self.dir}/b/file": b"data"})

    def tree(self, fs, root):
        return {path.removeprefix(root): fs.cat_file(path).decode() for path in fs.find(root)}

    def test_moves_and_removals_agree_with_the_local_file_system(self):
        local = fsspec.filesystem("file", auto_mkdir=True)
        for number, (call, *paths) in enumerate((
                ("mv", "d/", "new"), ("mv", "d/", "e"), ("mv", "d/", "d/old"), ("mv", "d", "x1"), ("mv", "d/a", "d"),
                ("mv", "x[1]", "new"), ("mv", "x[1]", "e/"), ("mv", "missing", "x1"), ("rm", "x[1]"), ("rm", "d"))):
            outcomes = []
            for fs, root in ((local, f"{self.scratch}/{number}/"), (self.fs, f"{self.dir}/{number}/")):
                fs.pipe({root + name: name.encode() for name in ("d/a", "e/a", "x[1]", "x1")})
                try:
                    result = getattr(fs, call)(*(root + path for path in paths))
                except (OSError, ValueError):
                    result = "refused"
                outcomes.append((result, self.tree(fs, root)))
            self.assertEqual(*outcomes, (call, paths))

    def test_a_move_of_several_files_loses_none(self):
        root = self.dir + "/"

        def move(*sides):
            self.fs.mv(*(root + side if isinstance(side, str) else [root + name for name in side] for side in sides),
                       recursive=True)
        files = {name: name for name in ("0", "1", "d/0", "d/old/b")}
        self.fs.pipe({root + name: name.encode() for name in files})
        for sides in (("d/*", "d/old/"), (["0", "1"], ["1", "2"]), (["0", "1"], ["1", "0"]), (["0", "d/0"], "new"),
                      (["0", "1"], ["2"])):
            self.assertRaises(ValueError, move, *sides)
        self.assertRaises(FileNotFoundError, move, ["0", "missing"], "new")
        self.assertEqual(self.tree(self.fs, root), files)
        move(["1", "0"], ["2", "1"])
        move("d/**/*", "e")
        self.assertEqual(self.tree(self.fs, root), {"1": "0", "2": "1", "e/0": "d/0", "e/old/b": "d/old/b"})

    def test_only_close_publishes_a_compressed_file(self):
        for compression in fsspec.available_compressions():
            for mode, data in (("b", b"bytes"), ("t", "text")):
                with self.subTest(compression, mode=mode):
                    with self.fs.open(self.url, "w" + mode, compression=compression) as file:
                        file.write(data)
                    self.assertRaises(ValueError, file.write, data)
                    with self.assertRaises(KeyError), self.fs.open(self.url, "w" + mode, compression=compression):
                        raise KeyError
                    with self.fs.open(self.url, "r" + mode, compression=compression) as file:
                        self.assertEqual(file.read(), data)
        url = self.url + ".gz"
        with self.fs.transaction:
            self.fs.open(url, "w", compression="infer").write("one")
        with self.assertRaises(KeyError), self.fs.open(url, "a", compression="infer") as file:
            file.write("two")
            raise KeyError
        eventually(lambda: not self.client.stat(self.path + ".gz").is_open, "the append ends")
        with self.assertWarnsRegex(picket.PicketWarning, "never closed"):
            fsspec.filesystem("picket", publish_unclosed=False).open(url, "w", compression="infer").write("lost")
        self.assertEqual(self.fs.read_text(url, compression="infer"), "onetwo")

    def test_one_byte_order_mark(self):
        for encoding in ("utf-16", "utf-32", "utf-8-sig"):
            FRAME[:2].to_csv(self.url, encoding=encoding)
            with fsspec.open(self.url, "a", encoding=encoding) as file:
                file.write("end")
            self.assertEqual(self.fs.cat_file(self.url), (FRAME[:2].to_csv() + "end").encode(encoding))

    def test_a_transaction_covers_the_file_systems_of_its_thread(self):
        def write(held):
            FRAME[:2].to_csv(self.urls[1])
            fsspec.filesystem("picket", **held.storage_options).pipe_file(self.url, b"data")
            dask.dataframe.from_pandas(FRAME[:2], 2).to_csv(f"{self.url}-*", storage_options=held.storage_options)
            self.assertEqual(self.fs.ls(self.dir), [])
        with self.client.lock(f"{self.dir}.lock") as held, concurrent.futures.ThreadPoolExecutor(1) as pool:
            with self.assertRaises(KeyError), self.fs.transaction:
                write(held)
                pool.submit(FRAME[:2].to_csv, f"picket://{self.dir}.unrelated").result()
                raise KeyError
            self.assertEqual((self.client.listdir(self.dir), self.fs.exists(f"{self.dir}.unrelated")), ([], True))
            with self.fs.transaction:
                write(held)
            with self.assertRaises(picket.FencedError), self.fs.transaction:
                FRAME[:2].to_csv(self.url, storage_options=held.storage_options)
                held.release()
        self.assertEqual(self.fs.cat_file(self.url), b"data")
        self.assertEqual(self.client.listdir(self.dir), ["file", "file-0", "file-1", "with master"])

    def test_listings_leave_out_unpublished_files(self):
        with self.fs.transaction:
            self.fs.pipe_file(self.url, b"data")
            self.assertEqual(self.fs.glob(f"{self.dir}/*") + self.fs.find(self.dir), [])

    def test_glob_keeps_only_what_can_match_and_finds_the_same(self):
        for name in ("a/x.csv", "a/.y", "a/b/x.csv", "ab/[x].csv", "b/x.txt", "b.csv"):
            self.fs.pipe_file(f"{self.dir}/{name}", b"")
        parts = ("*", "**", "a", "a*", "?", "[!a]*", "*.csv", "[[]x].csv", "")
        for top, first, second in itertools.product((f"picket://{self.dir}", f"{self.dir}*"), parts, parts):
            pattern = f"{top}/{first}/{second}"
            self.assertEqual(self.fs.glob(pattern), fsspec.AbstractFileSystem.glob(self.fs, pattern), pattern)
        with mock.patch.object(self.fs, "_describe", wraps=self.fs._describe) as describe:
            self.assertEqual(self.fs.glob(f"{self.dir}/[a]/*.csv"), [f"{self.dir}/a/x.csv"])
        self.assertEqual({call.args[0].path.removeprefix(self.dir) for call in describe.call_args_list},
                         {"", "/a", "/a/x.csv"})

    def test_caches(self):
        self.fs.pipe_file(self.url, data := os.urandom(100_000))
        for cache in ("blockcache", "filecache", "simplecache") * 2:
            with fsspec.open(f"{cache}::{self.url}", **{cache: {"cache_storage": f"{self.scratch}/{cache}"}}) as file:
                file.seek(70_000)
                self.assertEqual(file.read(9), data[70_000:70_009])

    def test_a_url_of_another_master_is_refused(self):
        self.assertRaisesRegex(ValueError, "names the master", self.fs.rm, f"picket://127.0.0.1:1{self.dir}")
        self.assertTrue(self.fs.isdir(self.dir))


if __name__ == "__main__":
    main()

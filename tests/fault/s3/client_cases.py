"""Real clients, mostly run with the recipes of docs/s3.md. Both suites include these cases."""

import getpass
import hashlib
import io
import json
import os
import pathlib
import random
import subprocess
import time

from harness import MIB, PICKET, background, eventually
from hdfs import conda_env
from s3_case import S3Case, recipe

ODD_NAME = "a b+c%20&<é>=?#.txt"
MULTIPART_BYTES = 9 * MIB + 17
# Only DuckDB's makers can sign an extension, so conda-forge's build of httpfs is unsigned.
OFFLINE_DUCKDB = """duckdb.connect(config={"allow_unsigned_extensions": True, "autoinstall_known_extensions": False})
db.load_extension(os.environ["HTTPFS"])"""


class ClientCases(S3Case):
    def python(self, *arguments: str, **variables: str) -> str:
        return self.execute("python", *arguments, **self.variables, **variables)

    def round_trip(self, heading: str, **variables: str) -> None:
        """The recipe copies the directory `photos` into the bucket, and from there to `copy`."""
        self.owner.ok("rm", "-r", "-f", "/data/photos")
        (self.work / "photos/a").mkdir(parents=True)
        for name, size in (("a/large", MULTIPART_BYTES), ("a-empty", 0), (ODD_NAME, 100)):
            (self.work / "photos" / name).write_bytes(random.randbytes(size))
            # S3 gives times in whole seconds, so a file that is uploaded within its own second looks newer ever after.
            os.utime(self.work / "photos" / name, (time.time() - 10,) * 2)
        self.execute("bash", "-ec", recipe(heading) + "picket get -r /data/photos native\n"
                     "diff -r photos copy\ndiff -r photos native", **variables)

    def test_quick_start(self) -> None:
        commands = recipe("Quick start").partition("\n")[2]  # the cluster is running
        self.assertEqual(self.execute("bash", "-ec", commands), recipe("Quick start", 1))

    def test_aws_cli(self) -> None:
        self.round_trip("AWS CLI")
        self.assertEqual(self.execute("bash", "-ec", recipe("AWS CLI")), "", "nothing is left to do")

    def test_rclone(self) -> None:
        self.round_trip("rclone", RCLONE_S3_UPLOAD_CUTOFF="5M", RCLONE_RETRIES="1", RCLONE_LOW_LEVEL_RETRIES="1")
        fenced = "RCLONE_S3_SESSION_TOKEN=$PICKET_SEQUENCER rclone --retries 1 delete picket:data/photos 2>&1"
        ended = "PICKET_SEQUENCER=$(picket lock /data/rclone.lock -- printenv PICKET_SEQUENCER)"
        config = {"RCLONE_CONFIG": f"{self.owner.home}/.picket-rclone.conf"}
        self.assertIn("StaleSequencer", self.execute("bash", "-c", f"{ended}; ! {fenced}", **config))
        self.execute("bash", "-ec", "rclone check photos picket:data/photos; rclone purge picket:data/photos",
                     **config)
        self.owner.run("test", "-e", "/data/photos", code=1)

    def test_boto3(self) -> None:
        self.assertEqual(self.python("-c", recipe("boto3")), recipe("boto3", 1))
        self.assertEqual(self.owner.ok("cat", "/data/state").out, "ready")

    def test_the_example_loses_no_entry_of_its_index(self) -> None:
        self.python("-c", recipe("Update an object from many workers"))
        self.assertEqual(self.owner.ok("cat", "/data/run/index.json").json, [f"run/part-{n}" for n in range(4)])
        self.assertEqual(self.owner.ok("cat", "/data/run/part-*").out, "0\n1\n4\n9\n")

    def test_pyarrow_and_duckdb(self) -> None:
        extension, = conda_env.S3_TOOLS.find().rglob("httpfs.duckdb_extension")
        before, after = recipe("DuckDB").split("duckdb.connect()")
        printed = self.python("-c", recipe("pyarrow") + before + OFFLINE_DUCKDB + after, HTTPFS=str(extension))
        self.assertEqual(printed, recipe("pyarrow", 1) + recipe("DuckDB", 1))
        self.owner.ok("test", "-d", "/data/visits/day=1")

    def test_every_concurrent_commit_of_delta_arrives(self) -> None:
        script = pathlib.Path(__file__).resolve().parents[1] / "hdfs/delta_client.py"
        transport = {"SSL_CERT_FILE": self.key["ca_file"]} if self.key["ca_file"] else {"AWS_ALLOW_HTTP": "true"}
        table = json.loads(self.python(str(script), f"s3://{self.bucket}/table", "4", "2", "10", **transport))
        self.assertEqual(table, {"version": 8, "rows": list(range(18))})

    def test_presigned_urls(self) -> None:
        for client in (self.s3, self.connect(signature_version="s3v4")):
            content = random.randbytes(100)
            put, get = (client.generate_presigned_url(method, {"Bucket": self.bucket, "Key": ODD_NAME})
                        for method in ("put_object", "get_object"))
            self.assertEqual(self.fetch(put, "PUT", content)[0], 200)
            self.assertEqual(self.fetch(get), (200, content))
            self.assertEqual(self.etags(), {ODD_NAME: f'"{hashlib.md5(content).hexdigest()}"'})
            self.assertEqual(self.fetch(get.partition("?")[0])[0], 403)

    def test_an_open_file_is_downloaded_in_parts(self) -> None:
        content = random.randbytes(10 * MIB)
        writer = self.enterContext(background(subprocess.Popen(
            [PICKET, "appendToFile", "-", f"/{self.bucket}/log"], env=self.environment(), stdin=subprocess.PIPE)))
        writer.stdin.write(content)
        writer.stdin.flush()
        eventually(lambda: [entry["Size"] for entry in self.s3.list_objects_v2(Bucket=self.bucket).get("Contents", [])]
                   == [len(content)], "the listing shows all that is written")
        self.execute("aws", "s3", "sync", f"s3://{self.bucket}", ".", **self.variables)
        self.assertTrue((self.work / "log").read_bytes() == content)

    def test_an_object_is_the_same_file_everywhere(self) -> None:
        content, path = random.randbytes(MULTIPART_BYTES), f"/{self.bucket}/d/f"
        url = f"{self.status['webhdfs']}/webhdfs/v1{path}?user.name={getpass.getuser()}&op="
        self.s3.upload_fileobj(io.BytesIO(content), self.bucket, "d/f")
        self.assertTrue(self.owner.ok("cat", path).raw == content)
        self.assertTrue(self.fetch(url + "OPEN", as_superuser=True) == (200, content))
        self.owner.ok("snapshot", "create", f"/{self.bucket}", "before")
        etags = [self.etags()["d/f"]]
        self.owner.ok("appendToFile", "-", path, stdin=b"native")
        etags.append(self.etags()["d/f"])
        self.assertEqual(self.fetch(url + "APPEND", "POST", b"web", as_superuser=True)[0], 200)
        self.assertEqual(len({*etags, self.etags()["d/f"]}), 3)
        self.assert_object("d/f", content + b"nativeweb")
        self.assert_object(".snapshot/before/d/f", content)
        with self.refused("PreconditionFailed"):
            self.s3.put_object(Bucket=self.bucket, Key="d/f", IfMatch=etags[0])

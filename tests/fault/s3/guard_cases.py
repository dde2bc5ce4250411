"""Fenced keys and guarded directories. Both suites include these cases."""

from concurrent.futures import ThreadPoolExecutor
from typing import Any

import botocore.exceptions

from guarded_job import GUARDED, LOCK, PAGE, holding, logs_with_a_sequencer
from harness import EXIT_USAGE, MIB
from hdfs.recipes import recipe
from holding_relay import HoldingRelay
from s3_case import S3Case

EXIT_FENCED = 5
ENDED = ("StaleSequencer", "InvalidAccessKeyId")  # the second once the gateway has checked the key again


class GuardCases(S3Case):
    def guard(self, directory: str) -> None:
        self.owner.ok("guard", "set", "--lock", LOCK, directory)
        self.addCleanup(self.owner.ok, "guard", "clear", directory)

    def fenced_client(self, sequencer: str, endpoint: str = "") -> Any:
        key = self.owner.ok("--fence", sequencer, "s3", "key", "create", "--fenced", "--json").json
        self.assertEqual(key["locks"], [LOCK])
        return self.connect(key, endpoint)

    def test_guard_recipe(self) -> None:
        self.bucket = "data"
        self.s3.put_object(Bucket="data", Key="out/obsolete")
        self.addCleanup(self.owner.ok, "rm", "-r", GUARDED)
        self.guard(GUARDED)
        (self.work / "out").mkdir()
        (self.work / "out/parts").write_bytes(bytes(9 * MIB))
        self.execute("bash", "-c", recipe("An S3 tool", page=PAGE), AWS_ENDPOINT_URL=self.endpoints[0])
        self.assertEqual([key for key in self.etags() if key.startswith("out/") and key != "out/"], ["out/parts"])

    def test_guard_admits_only_the_holders_key(self) -> None:
        self.guard(f"/{self.bucket}")
        name = {"Bucket": self.bucket, "Key": "k"}
        with holding(self.owner) as ended:
            old = self.fenced_client(ended)
            old_url = old.generate_presigned_url("put_object", name)
            self.assertEqual(self.fetch(old_url, "PUT", b"old")[0], 200)
            upload = {**name, "UploadId": old.create_multipart_upload(**name)["UploadId"]}
            parts = [{"PartNumber": 1, "ETag": old.upload_part(**upload, PartNumber=1, Body=b"old")["ETag"]}]
        changes = {"upload_part": {**upload, "PartNumber": 2},
                   "complete_multipart_upload": {**upload, "MultipartUpload": {"Parts": parts}},
                   "put_object": name, "copy_object": {**name, "Key": "copy", "CopySource": name},
                   "put_object_tagging": {**name, "Tagging": {"TagSet": [{"Key": "a", "Value": "b"}]}},
                   "delete_object": name,
                   "delete_objects": {"Bucket": self.bucket, "Delete": {"Objects": [{"Key": "k"}]}}}
        advice = f"AccessDenied.*/{self.bucket}.*picket lock {LOCK} .*s3 key create --fenced"
        with holding(self.owner) as sequencer:
            new = self.fenced_client(sequencer)
            etag = new.put_object(**name, Body=b"new")["ETag"]
            for change, arguments in changes.items():
                with self.subTest(change):
                    with self.refused(*ENDED):
                        getattr(old, change)(**arguments)
                    with self.assertRaisesRegex(botocore.exceptions.ClientError, advice):
                        getattr(self.s3, change)(**arguments)
            self.assertEqual(self.fetch(old_url, "PUT", b"old")[0], 403)
            self.assertEqual(self.etags(), {"k": etag})
            for change, arguments in changes.items():
                getattr(new, change)(**arguments)
        self.assertEqual(list(self.etags()), ["copy"])
        self.assertEqual(logs_with_a_sequencer(self.cluster), [])
        self.one_line(self.owner.run("--fence", ended, "s3", "key", "create", "--fenced", code=EXIT_FENCED), LOCK)
        self.one_line(self.owner.run("s3", "key", "create", "--fenced", code=EXIT_USAGE), "picket lock")

    def test_guard_stops_an_upload_that_has_begun(self) -> None:
        self.guard(f"/{self.bucket}")
        pool = self.enterContext(ThreadPoolExecutor(1))
        relay = self.enterContext(HoldingRelay(self.endpoints[0], 2 * MIB))
        with holding(self.owner) as sequencer:
            put = pool.submit(self.fenced_client(sequencer, relay.url).put_object, Bucket=self.bucket, Key="k",
                              Body=bytes(2 * MIB + 1))
            relay.wait_until_holding()
        with holding(self.owner) as sequencer:
            self.fenced_client(sequencer).put_object(Bucket=self.bucket, Key="k", Body=b"new")
            relay.release()
            with self.refused(*ENDED):
                put.result()
        self.assert_object("k", b"new")

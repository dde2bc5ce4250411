"""The operations of the S3 API, their limits, and what a refused request leaves behind."""

import base64
import hashlib
import random
import zlib
from typing import Any

from harness import MIB
from s3_case import S3Case


class ApiCases(S3Case):
    def call(self, operation: str, key: str, **arguments: Any) -> Any:
        return getattr(self.s3, operation)(Bucket=self.bucket, Key=key, **arguments)

    def upload_parts(self, key: str, bodies: list[bytes], **arguments: Any) -> dict[str, Any]:
        """Returns the arguments of the completion."""
        upload = self.call("create_multipart_upload", key, **arguments)["UploadId"]
        parts = [{"PartNumber": number,
                  "ETag": self.call("upload_part", key, UploadId=upload, PartNumber=number, Body=body)["ETag"]}
                 for number, body in enumerate(bodies, 1)]
        return {"UploadId": upload, "MultipartUpload": {"Parts": parts}}

    def test_a_refused_put_keeps_the_old_object(self) -> None:
        self.call("put_object", "k", Body=b"old")
        for body in (b"new", bytes(MIB + 1)):
            for code, arguments in (("BadDigest", {"ChecksumCRC32": "AAAAAA=="}),
                                    ("PreconditionFailed", {"IfMatch": "other"}),
                                    ("PreconditionFailed", {"IfNoneMatch": "*"}),
                                    ("MetadataTooLarge", {"Metadata": {"a": "x" * 2048}}),
                                    ("NotImplemented", {"ServerSideEncryption": "AES256"})):
                with self.refused(code):
                    self.call("put_object", "k", Body=body, **arguments)
            for code, key in (("PathConflict", "k/x"), ("InvalidArgument", "/k"), ("InvalidArgument", "d/../k"),
                              ("KeyTooLongError", "d/" * 65 + "k")):
                with self.refused(code):
                    self.call("put_object", key, Body=body)
        with self.refused("KeyTooLongError"):
            self.call("create_multipart_upload", "d/" * 65 + "k")
        self.call("delete_object", "/k")
        with self.refused("PreconditionFailed"):
            self.call("delete_object", "k", IfMatch="other")
        self.assertEqual(list(self.etags()), ["k"])
        self.assert_object("k", b"old")

    def test_keys_are_listed_in_order_as_text(self) -> None:
        keys = ["\x01\r\n", "%41+ ?#", "</Key>&", "a-c", "a.b/x", "a/", "a/x", "a0", "d/" * 64 + "k", "é"]
        written = {key: self.call("put_object", key, Body=key.encode())["ETag"] for key in keys}
        self.assertEqual(self.etags(), written)
        for operation in ("list_objects", "list_objects_v2", "list_object_versions"):
            pages = self.s3.get_paginator(operation).paginate(Bucket=self.bucket, PaginationConfig={"PageSize": 2})
            self.assertEqual(list(pages.search("(Contents || Versions)[].Key")), keys)
        for key in keys:
            self.assert_object(key, key.encode())
        with self.refused("EntityTooLarge"):
            self.call("put_object", "a/", Body=bytes(1025))
        self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [{"Key": key} for key in keys[1:]]})
        self.assertEqual(list(self.etags()), keys[:1])

    def test_a_copy_keeps_or_replaces_metadata(self) -> None:
        source = f"{self.bucket}/k"
        for body in (b"", b"content"):  # only the second can share a chunk
            etag = self.call("put_object", "k", Body=body, Metadata={"a": "b"}, Tagging="t=%26")["ETag"]
            self.assertEqual(self.call("copy_object", "d/copy", CopySource=source)["CopyObjectResult"]["ETag"], etag)
            self.call("copy_object", "k", CopySource=source, MetadataDirective="REPLACE", Metadata={"c": "d"})
            for key, metadata in (("d/copy", {"a": "b"}), ("k", {"c": "d"})):
                self.assertEqual(self.call("head_object", key, IfMatch=etag)["Metadata"], metadata)
                self.assertEqual(self.call("get_object_tagging", key)["TagSet"], [{"Key": "t", "Value": "&"}])
                self.assert_object(key, body)
        with self.refused("PreconditionFailed"):
            self.call("copy_object", "other", CopySource=source, CopySourceIfNoneMatch=etag)
        with self.refused("InvalidArgument"):
            self.call("get_object", "k", ResponseContentType="a\r\nSet-Cookie: b")

    def test_parts_of_any_size_are_joined(self) -> None:
        for size in (5 * MIB, 5 * MIB + 1):  # shared, and copied
            bodies = [random.randbytes(size), b"end"]
            upload = self.upload_parts("d/k", bodies, ChecksumAlgorithm="CRC32", ChecksumType="FULL_OBJECT")
            listed = self.call("list_parts", "d/k", UploadId=upload["UploadId"])["Parts"]
            self.assertEqual([part["Size"] for part in listed], [size, 3])
            md5 = hashlib.md5(b"".join(hashlib.md5(body).digest() for body in bodies)).hexdigest()
            crc = base64.b64encode(zlib.crc32(b"".join(bodies)).to_bytes(4, "big")).decode()
            for _ in range(2):
                done = self.call("complete_multipart_upload", "d/k", **upload)
                self.assertEqual((done["ETag"], done["ChecksumCRC32"]), (f'"{md5}-2"', crc))
            self.assert_object("d/k", b"".join(bodies))
            for selection in ({"PartNumber": 2}, {"Range": "bytes=-3"}):
                self.assertEqual(self.call("get_object", "d/k", **selection)["Body"].read(), b"end")
        self.assertNotIn("Uploads", self.s3.list_multipart_uploads(Bucket=self.bucket))

    def test_a_completed_upload_is_mirrored(self) -> None:
        bodies = [random.randbytes(5 * MIB), b"end"]
        self.call("complete_multipart_upload", "from/k", **self.upload_parts("from/k", bodies))
        self.cluster.ok("mirror", f"/{self.bucket}/from", f"/{self.bucket}/to")
        self.assert_object("to/k", b"".join(bodies))

    def test_a_delete_with_an_etag_needs_the_object(self) -> None:
        task = {"Key": "task", "ETag": self.call("put_object", "task")["ETag"]}
        result = self.s3.delete_objects(Bucket=self.bucket, Delete={"Objects": [task] * 4})
        self.assertEqual(len(result["Deleted"]), 1)
        self.assertEqual([error["Code"] for error in result["Errors"]], ["NoSuchKey"] * 3)
        for key in ("task", "not//a/path"):
            with self.refused("NoSuchKey"):
                self.call("delete_object", key, IfMatch="*")

    def test_directories_with_settings_go_with_their_bucket(self) -> None:
        self.call("put_object", "a/private/")
        self.owner.ok("chmod", "700", f"/{self.bucket}/a/private")
        self.call("delete_object", "a/private/")
        self.owner.ok("ln", "-s", "target", f"/{self.bucket}/link")
        with self.refused("BucketNotEmpty"):
            self.s3.delete_bucket(Bucket=self.bucket)
        self.owner.ok("stat", f"/{self.bucket}/a/private")
        self.owner.ok("rm", f"/{self.bucket}/link")
        self.s3.delete_bucket(Bucket=self.bucket)
        with self.refused("NoSuchBucket"):
            self.etags()

    def test_deleting_a_bucket_ends_its_uploads(self) -> None:
        upload = self.upload_parts("d/k", [b"a", b"b"])
        with self.refused("EntityTooSmall"):
            self.call("complete_multipart_upload", "d/k", **upload)
        with self.refused("NoSuchUpload"):
            self.call("complete_multipart_upload", "d/other", **upload)
        self.assertEqual(self.s3.list_multipart_uploads(Bucket=self.bucket)["Uploads"][0]["Key"], "d/k")
        self.s3.delete_bucket(Bucket=self.bucket)
        with self.refused("NoSuchBucket"):
            self.call("put_object", "d/k")

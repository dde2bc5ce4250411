"""S3 over TLS, on a secure group of masters with two users."""

import interpreter  # noqa: F401 (must be first)

import contextlib
import json
import pathlib
import random
from typing import Any

import api_cases
import client_cases
import fencing_cases
import guard_cases
from group.group_case import require_etcd
from harness import EXIT_NOT_FOUND, EXIT_USAGE, MIB, eventually, main
from security.secure_case import EXIT_PERMISSION, Person, SecureCluster, tls_context, web


class SecureGroup(SecureCluster):
    def __init__(self, directory: str, chunkservers: int, **settings: Any) -> None:
        super().__init__(directory, chunkservers, **settings)
        self.settings += ["--masters=2", f"--set=master.audit_log={directory}/audit.log"]


class Secure(api_cases.ApiCases, client_cases.ClientCases, fencing_cases.FencingCases, guard_cases.GuardCases):
    cluster_class = SecureGroup

    @classmethod
    def make_owner(cls) -> Person:
        cls.cluster.ok("chmod", "1777", "/")
        ann, cls.bob = Person(cls.scratch), Person(cls.scratch)
        for name, person in (("ann", ann), ("bob", cls.bob)):
            person.ok("login", stdin=cls.cluster.ok("user", "add", name).raw)
        return ann

    def test_a_second_user_gets_nothing(self) -> None:
        bucket = {"Bucket": self.bucket}
        secret = {**bucket, "Key": "secret"}
        etag = self.s3.put_object(**secret, Body=b"secret")["ETag"]
        upload = {**secret, "UploadId": self.s3.create_multipart_upload(**secret)["UploadId"]}
        parts = [{"PartNumber": 1, "ETag": self.s3.upload_part(**upload, PartNumber=1, Body=b"part")["ETag"]}]
        bob = self.connect(self.bob.ok("s3", "key", "create", "--json").json)
        bob.create_bucket(Bucket="bobs")
        own = {"Bucket": "bobs", "Key": "k"}
        bob.put_object(**own)
        own_upload = {**own, "UploadId": bob.create_multipart_upload(**own)["UploadId"]}
        on_content = [
            (bob.get_object, secret), (bob.head_object, secret), (bob.get_object, {**secret, "IfNoneMatch": etag}),
            (bob.get_object_attributes, {**secret, "ObjectAttributes": ["ETag"]}), (bob.get_object_tagging, secret),
            (bob.put_object_tagging, {**secret, "Tagging": {"TagSet": [{"Key": "a", "Value": "b"}]}}),
            (bob.put_object, secret), (bob.delete_object, secret),
            (bob.copy_object, {**own, "CopySource": secret}), (bob.copy_object, {**secret, "CopySource": own}),
            (bob.upload_part_copy, {**own_upload, "PartNumber": 1, "CopySource": secret}),
            (bob.create_multipart_upload, secret), (bob.list_parts, upload), (bob.abort_multipart_upload, upload),
            (bob.upload_part, {**upload, "PartNumber": 1}),
            (bob.complete_multipart_upload, {**upload, "MultipartUpload": {"Parts": parts}})]
        on_names = [(bob.head_bucket, bucket), (bob.list_objects, bucket), (bob.list_objects_v2, bucket),
                    (bob.list_object_versions, bucket), (bob.list_multipart_uploads, bucket),
                    (bob.get_object_acl, secret), (bob.get_object, {**bucket, "Key": "absent"}),
                    (bob.delete_bucket, bucket)]

        def check(case: str, calls: list[Any]) -> None:
            for call, arguments in calls:
                with self.subTest(case, call=call.__name__, **arguments), self.refused("AccessDenied", "403"):
                    call(**arguments)
            self.assertEqual(self.fetch(bob.generate_presigned_url("get_object", secret))[0], 403)

        check("a new bucket", on_content + on_names)
        self.owner.ok("chmod", "600", f"/{self.bucket}/secret")
        self.owner.ok("setfacl", "-m", "user:bob:r-x", f"/{self.bucket}")
        check("a private file in a shared bucket", on_content)
        self.assertNotIn("Deleted", bob.delete_objects(**bucket, Delete={"Objects": [{"Key": "secret"}]}))
        self.assertEqual(self.etags(), {"secret": etag})
        self.assertEqual(self.s3.list_parts(**upload)["Parts"][0]["ETag"], parts[0]["ETag"])
        self.owner.ok("setfacl", "-m", "user:bob:r--", f"/{self.bucket}/secret")
        self.assertEqual(bob.get_object(**secret)["Body"].read(), b"secret")

    def test_what_s3_calls_private_is_private(self) -> None:
        def grantees(acl: Any) -> set[str]:
            return {grant["Grantee"].get("ID", "everybody") for grant in acl["Grants"]}

        bob = self.connect(self.bob.ok("s3", "key", "create", "--json").json)
        self.owner.ok("setfacl", "-m", "user:bob:r-x,other::--x,default:user:bob:r-x", f"/{self.bucket}")
        self.assertEqual(grantees(self.s3.get_bucket_acl(Bucket=self.bucket)), {"ann", "bob", "everybody"})
        with self.refused("BucketAlreadyOwnedByYou"):
            self.s3.create_bucket(Bucket=self.bucket, ACL="private")
        for key in ("shared", "changed", "replaced"):
            self.call("put_object", key, Body=b"x")
            self.assertEqual(grantees(self.call("get_object_acl", key)), {"ann", "bob"})
            self.assertEqual(bob.get_object(Bucket=self.bucket, Key=key)["Body"].read(), b"x")
        self.call("put_object_acl", "changed", ACL="private")
        self.call("put_object", "replaced", Body=b"x", ACL="private")
        self.call("put_object", "large", Body=bytes(2 * MIB), ACL="private")
        self.call("copy_object", "copy", CopySource=f"{self.bucket}/shared", ACL="private")
        self.call("complete_multipart_upload", "parts", **self.upload_parts("parts", [b"x"], ACL="private"))

        def assert_private(key: str) -> None:
            self.assertEqual(grantees(self.call("get_object_acl", key)), {"ann"}, key)
            with self.refused("AccessDenied"):
                bob.get_object(Bucket=self.bucket, Key=key)

        for key in ("changed", "replaced", "large", "copy", "parts"):
            assert_private(key)
        with self.refused("AccessDenied"):
            bob.put_bucket_acl(Bucket=self.bucket, ACL="private")
        self.s3.put_bucket_acl(Bucket=self.bucket, ACL="private")
        self.assertEqual(grantees(self.s3.get_bucket_acl(Bucket=self.bucket)), {"ann"})
        assert_private("shared")

    def test_an_application_gets_a_bucket_and_keeps_its_key(self) -> None:
        self.cluster.run("s3", "bucket", "create", "shop", "--owner=nobody", code=EXIT_NOT_FOUND)
        self.bob.run("s3", "bucket", "create", "shop", "--owner=ann", code=EXIT_PERMISSION)
        self.cluster.ok("s3", "bucket", "create", "shop", "--owner=ann")
        self.assertRegex(self.owner.ok("s3", "bucket", "ls").out, r"shop +ann +private")
        self.assertNotIn("shop", self.bob.ok("s3", "bucket", "ls").out)
        self.assertIn("only user ann", self.bob.run("s3", "key", "create", "--bucket=shop", code=0).err)
        self.assertIn("no such bucket", self.bob.run("s3", "key", "create", "--bucket=shoq", code=0).err)
        secret = "an-old-secret-of-minio"
        imported = self.owner.ok("s3", "key", "import", "webapp", "--bucket=shop/in", "--allow=write", "--json",
                                 stdin=f"{secret}\n".encode()).json
        self.assertEqual(imported["scope"], {"path": "/shop/in", "allow": ["write"]})
        writer = self.connect({**self.key, "access_key_id": "webapp", "secret_access_key": secret})
        reader = self.connect(self.owner.ok("s3", "key", "create", "--bucket=shop", "--allow=read,list", "--json").json)
        target = {"Bucket": "shop", "Key": "in/k"}
        upload = {**target, "UploadId": writer.create_multipart_upload(**target)["UploadId"]}
        bodies = [bytes(5 * MIB + 1), b"x"]  # which the gateway has to read and join
        parts = [{"PartNumber": number, "ETag": writer.upload_part(**upload, PartNumber=number, Body=body)["ETag"]}
                 for number, body in enumerate(bodies, 1)]
        first, repeated = (writer.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts}) for _ in "12")
        self.assertEqual(repeated["ETag"], first["ETag"])
        for other_id, other_parts in ((upload["UploadId"], parts[:1]), ("0" * 32, parts)):
            with self.refused("NoSuchUpload"):
                writer.complete_multipart_upload(**target, UploadId=other_id, MultipartUpload={"Parts": other_parts})
        self.assertTrue(reader.get_object(**target)["Body"].read() == b"".join(bodies))
        for call in (writer.get_object, writer.put_object, reader.delete_object):
            with self.refused("AccessDenied"):
                call(**target)
        self.s3.put_bucket_acl(Bucket="shop", ACL="public-read")
        self.assertIn(b"in/k", self.fetch(self.status["s3"] + "/shop")[1])
        self.assertRegex(self.owner.ok("s3", "bucket", "ls").out, r"shop +ann +public \(list\)")
        self.owner.run("s3", "key", "rm", secret, code=EXIT_USAGE)
        self.cluster.ok("s3", "key", "rm", "webapp")
        with self.refused("InvalidAccessKeyId"):
            writer.put_object(Bucket="shop", Key="in/other")
        for file in pathlib.Path(self.cluster.directory).rglob("*.log"):  # also those of LevelDB
            with contextlib.suppress(FileNotFoundError):
                content = file.read_bytes()
                self.assertFalse(secret.encode() in content, file)

    def test_a_pasted_secret_loses_what_an_editor_has_added(self) -> None:
        secret = "an old secret"
        for number, pasted in enumerate((f"{secret} \n".encode(), f"\t{secret}\xa0\r\n".encode("utf-8-sig"),
                                         f"{secret}\r\n".encode("utf-16"))):
            imported = self.owner.run("s3", "key", "import", f"pasted{number}", stdin=pasted, code=0)
            self.assertEqual("white space" in imported.err, number < 2)
            client = self.connect({**self.key, "access_key_id": f"pasted{number}", "secret_access_key": secret})
            self.assertEqual(client.list_objects_v2(Bucket=self.bucket)["KeyCount"], 0)

    def test_quotas_and_metrics_cover_s3(self) -> None:
        self.cluster.ok("quota", "set", "--bytes=3K", f"/{self.bucket}")
        upload = self.upload_parts("parts", [bytes(1024)])
        url = self.s3.generate_presigned_url("put_object", {"Bucket": self.bucket, "Key": "k"})
        self.assertIn(b"QuotaExceeded", self.fetch(url, "PUT", bytes(1024))[1])
        self.call("abort_multipart_upload", "parts", UploadId=upload["UploadId"])
        eventually(lambda: self.fetch(url, "PUT", bytes(1024))[0] == 200, "the space of the parts is free")
        monitor = str(self.work / "monitor")
        self.cluster.ok("login", "--out", monitor, stdin=self.cluster.ok("user", "add", "mon", "--role=monitor").raw)
        metrics = web(self.status["webhdfs"].removeprefix("https://"), "/metrics", tls_context(monitor))[1].decode()
        self.assertRegex(metrics, r'picket_gateway_requests_total{.*"AbortMultipartUpload".*} [1-9]')

    def test_a_request_needs_the_secret(self) -> None:
        for field, code in (("secret_access_key", "SignatureDoesNotMatch"), ("access_key_id", "InvalidAccessKeyId")):
            with self.refused(code):
                self.connect({**self.key, field: "ann"}).put_object(Bucket=self.bucket, Key="k")
        for client in (self.s3, self.connect(signature_version="s3v4")):
            url = client.generate_presigned_url("get_object", {"Bucket": self.bucket, "Key": "one"})
            self.assertEqual(self.fetch(url)[0], 404)
            self.assertEqual(self.fetch(url.replace("/one?", "/two?"))[0], 403)
            self.assertEqual(self.fetch(url, "PUT", b"x")[0], 403)
        self.assertEqual(self.etags(), {})

    def test_any_region_is_accepted(self) -> None:
        for region in ("eu-west-3", "auto"):
            self.connect({**self.key, "region": region}).put_object(Bucket=self.bucket, Key=region)
        self.assertEqual(set(self.etags()), {"eu-west-3", "auto"})

    def test_a_key_is_listed_audited_and_removed(self) -> None:
        key = self.cluster.ok("s3", "key", "create", "--user=ann", "--comment=jobs", "--lifetime=30d", "--json").json
        key_id = key["access_key_id"]
        listed, = (one for one in self.owner.ok("s3", "key", "ls", "--json").json["keys"] if one["comment"] == "jobs")
        self.assertEqual(listed, {name: key[name] for name in listed if name != "secret_access_key"})
        self.assertRegex(self.cluster.ok("s3", "key", "ls", "--all").out, rf"{key_id} .* ann .* jobs\n")
        self.assertNotIn(key_id, self.bob.ok("s3", "key", "ls").out)
        self.bob.run("s3", "key", "rm", key_id, code=EXIT_PERMISSION)
        url = self.connect(key).generate_presigned_url("put_object", {"Bucket": self.bucket, "Key": "audited"})
        self.assertEqual(self.fetch(url, "PUT", b"x" * (5 << 20))[0], 200)
        self.owner.ok("s3", "key", "rm", key_id)
        self.owner.run("s3", "key", "rm", key_id, code=EXIT_NOT_FOUND)
        eventually(lambda: b"InvalidAccessKeyId" in self.fetch(url, "PUT", b"x")[1], "the gateway refuses the key")

        def logs(pattern: str) -> str:
            return "".join(file.read_text() for file in pathlib.Path(self.cluster.directory).rglob(pattern))

        lines = eventually(lambda: [line for line in logs("audit.log").splitlines() if "/audited" in line], "an audit")
        entry = json.loads(lines[0])
        self.assertEqual((entry["user"], entry["auth"], entry["token"]), ("ann", "access_key", key["number"]))
        eventually(lambda: [json.loads(line)["result"] for line in logs("audit.log").splitlines()
                            if f'"inode":"{entry["inode"]}"' in line] == ["OK", "OK"], "its creation and its close")
        for text in (key["secret_access_key"], "Signature="):
            self.assertNotIn(text, logs("logs/*.log") + logs("audit.log"))

    def test_a_put_continues_through_a_fail_over(self) -> None:
        content = random.randbytes(6 * MIB)
        relay, put = self.held_put("k", content)
        self.cluster.ok("admin", "failover")
        self.assertIn(self.bob.ok("s3", "key", "create", "--json").json["endpoint"], self.endpoints)
        self.assertEqual(self.etags(), {})
        relay.release()
        etag = put.result()["ETag"]
        self.assertEqual(self.etags(), {"k": etag})
        self.assert_object("k", content)


if __name__ == "__main__":
    require_etcd()
    main()

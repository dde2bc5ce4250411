"""The S3 port as browsers, proxies and load balancers use it."""

import interpreter  # noqa: F401 (must be first)

import contextlib
import email.header
import http.client
import os
import pathlib
import random
import socket
import ssl
import time
import urllib.parse
from typing import Any

import urllib3

from harness import COMMAND_SECONDS_MAX, MIB, eventually, main
from s3_case import S3Case
from security.secure_case import SecureCluster, tls_context

DOMAIN = "s3.example.test"
ORIGIN = "https://app.example.test"
PROXY = "127.0.0.2"


class PortCase(S3Case):
    chunkservers = 1
    settings: dict[str, Any] = {"gateways": 1, "master_default_replication": 1, "master_safemode_extension": "0s",
                                "gateway_s3_domain": DOMAIN, "gateway_s3_proxies": PROXY}

    def send(self, method: str, url: str, body: bytes | None = None, tls: ssl.SSLContext | None = None,
             source: str = "127.0.0.1", **headers: str) -> Any:
        """The response, with its `content`. Whatever the URL's host is, the request goes to this machine."""
        parts = urllib.parse.urlsplit(url)
        with contextlib.closing(http.client.HTTPConnection(parts.netloc)) as connection:
            connection.sock = socket.create_connection(("127.0.0.1", connection.port), COMMAND_SECONDS_MAX, (source, 0))
            if parts.scheme == "https":
                tls = tls or tls_context(self.status["credentials"], "")
                connection.sock = tls.wrap_socket(connection.sock, server_hostname=parts.hostname)
            connection.request(method, f"{parts.path}?{parts.query}", body,
                               {name.replace("_", "-"): value for name, value in headers.items()})
            response: Any = connection.getresponse()
            response.content = response.read()
            return response

    def url(self, operation: str, key: str, **arguments: Any) -> str:
        return str(self.s3.generate_presigned_url(operation, {"Bucket": self.bucket, "Key": key, **arguments}))

    def preflight(self, origin: str) -> int:
        return int(self.send("OPTIONS", self.url("put_object", "k"), origin=origin,
                             access_control_request_method="PUT").status)

    def allow_origin(self) -> None:
        rules = [{"AllowedOrigins": [ORIGIN], "AllowedMethods": ["GET", "PUT"], "ExposeHeaders": ["ETag"]}]
        self.s3.put_bucket_cors(Bucket=self.bucket, CORSConfiguration={"CORSRules": rules})
        self.assertEqual(self.s3.get_bucket_cors(Bucket=self.bucket)["CORSRules"], rules)

    def post(self, form: Any, content: bytes, **changes: str) -> Any:
        body, kind = urllib3.encode_multipart_formdata({**form["fields"], **changes, "file": ("a b.png", content)})
        return self.send("POST", form["url"], body, content_type=kind)


class Secure(PortCase):
    cluster_class = SecureCluster

    def test_only_a_proxy_may_use_plain_http(self) -> None:
        url = self.url("put_object", "k").replace("https:", "http:")
        self.assertIn(b"s3_proxies", self.send("PUT", url, x_forwarded_for=PROXY).content)
        self.assertEqual(self.send("PUT", url, source=PROXY).status, 200)
        refused = self.send("PUT", url.replace("/k?", "/j?"), source=PROXY, x_forwarded_for="192.0.2.7")
        self.assertIn(b"SignatureDoesNotMatch", refused.content)
        log = pathlib.Path(self.cluster.directory, "logs/gateway-1.log")
        eventually(lambda: "authentication of 192.0.2.7" in log.read_text(), "the client's address is logged")

    def test_a_bucket_in_the_host_name_reaches_no_other_bucket(self) -> None:
        def send(host: str, operation: str, method: str, **arguments: str) -> Any:
            client = self.connect(endpoint=f"http://{host}:{urllib.parse.urlsplit(self.status['s3']).port}")
            return self.send(method, client.generate_presigned_url(operation, arguments), source=PROXY)

        for host in ("data.localhost", "absent.localhost", "data.balancer.test"):
            refused = send(host, "put_object", "PUT", Bucket=self.bucket, Key="k")
            self.assertEqual(refused.status, 400, host)
            self.assertRegex(refused.content, b"path style.*s3_domain")
        self.assertRegex(send("data.balancer.test", "list_buckets", "GET").content, b"path style.*s3_domain")
        self.assertEqual(self.etags(), {})
        self.assertEqual(send("store.balancer.test", "put_object", "PUT", Bucket=self.bucket, Key="k").status, 200)
        self.assertEqual(send("data.balancer.test", "put_object", "PUT", Bucket="data", Key="k").status, 200)

    def test_the_ca_is_named_only_for_its_hosts(self) -> None:
        for endpoint, named in (("https://127.0.0.1:1", True), (f"https://a.{DOMAIN}", True), (ORIGIN, False),
                                ("http://127.0.0.1:1", False)):
            key = self.cluster.ok("s3", "key", "create", "--json", "--endpoint", endpoint).json
            self.assertEqual(key["ca_file"] is not None, named, endpoint)

    def test_a_page_may_embed_objects(self) -> None:
        tls12 = tls_context(self.status["credentials"], "")
        tls12.maximum_version = ssl.TLSVersion.TLSv1_2
        for key, kind, policy in (("a.PNG", "image/png", None), ("a.svg", "image/svg+xml", "sandbox")):
            etag = self.s3.put_object(Bucket=self.bucket, Key=key, CacheControl="max-age=9", ACL="public-read")["ETag"]
            for status, known in ((304, etag), (200, '"other"')):
                got = self.send("GET", self.url("get_object", key), tls=tls12, if_none_match=known)
                self.assertEqual((got.status, got.headers["Content-Security-Policy"], got.headers["Cache-Control"]),
                                 (status, policy, "max-age=9"))
                self.assertNotIn("Cross-Origin-Resource-Policy", got.headers)
            self.assertEqual(got.headers["Content-Type"], kind)
        got = self.send("GET", self.status["s3"].replace("127.0.0.1", f"{self.bucket}.{DOMAIN}") + "/a.svg")
        self.assertEqual((got.status, got.headers["Content-Security-Policy"]), (200, None))

    def test_cors_is_open_until_there_are_rules(self) -> None:
        self.assertEqual(self.preflight("https://other.test"), 200)
        self.allow_origin()
        self.assertEqual((self.preflight(ORIGIN), self.preflight("https://other.test")), (200, 403))
        refused = self.send("GET", self.url("put_object", "k"), origin=ORIGIN)
        self.assertEqual((refused.status, refused.headers["Access-Control-Allow-Origin"]), (403, ORIGIN))
        self.s3.delete_bucket_cors(Bucket=self.bucket)
        with self.refused("NoSuchCORSConfiguration"):
            self.s3.get_bucket_cors(Bucket=self.bucket)

    def test_a_refused_form_keeps_the_old_object(self) -> None:
        note = "größe " * 20 + "end"
        conditions = [["content-length-range", 2, 2 * MIB], ["starts-with", "$success_action_redirect", ""],
                      ["starts-with", "$x-amz-meta-note", ""], ["starts-with", "$if-none-match", ""]]
        for version, signature in (("s3", "signature"), ("s3v4", "x-amz-signature")):
            form = self.connect(signature_version=version).generate_presigned_post(
                self.bucket, "in/${filename}", {"x-amz-meta-note": note}, list(conditions))
            content = random.randbytes(2 * MIB)
            done = self.post(form, content, success_action_redirect=ORIGIN + "/?a")
            self.assertEqual(done.status, 303, done.content)
            self.assertIn(f"/?a&bucket={self.bucket}&key=in%2Fa%20b.png&etag=%22", done.headers["Location"])
            self.assertIn(b"EntityTooSmall", self.post(form, b"x").content)
            self.assertIn(b"EntityTooLarge", self.post(form, content + b"x").content)
            for status, field, value in ((403, signature, "00"), (403, "key", "out"), (400, "key", "in/../out"),
                                         (403, "acl", "public-read"), (412, "if-none-match", "*"),
                                         (400, "x-amz-meta-note", "a\nb"), (400, "x-amz-checksum-crc32", "AAAAAA==")):
                self.assertEqual(self.post(form, b"new", **{field: value}).status, status, field)
            self.assertEqual(list(self.etags()), ["in/a b.png"])
            self.assert_object("in/a b.png", content)
        stored = self.s3.head_object(Bucket=self.bucket, Key="in/a b.png")["Metadata"]["note"]
        self.assertEqual(email.header.decode_header(stored), [(note.encode(), "utf-8")])

    def test_a_form_is_fenced(self) -> None:
        ended = self.cluster.ok("lock", "/form.lock", "--", "printenv", "PICKET_SEQUENCER").out.strip()
        token = {"x-amz-security-token": ended}
        form = self.s3.generate_presigned_post(self.bucket, "k", dict(token), [token])
        self.assertIn(b"StaleSequencer", self.post(form, b"late").content)
        del form["fields"]["x-amz-security-token"]
        self.assertIn(b"AccessDenied", self.post(form, b"late").content)
        self.assertEqual(self.etags(), {})

    def test_what_aws_accepts(self) -> None:
        name = {"Bucket": self.bucket, "Key": "k"}
        owner = self.s3.list_buckets()["Owner"]["ID"]
        self.connect(signature_version="s3").put_object(
            **name, Body=b"text", StorageClass="REDUCED_REDUNDANCY", ContentDisposition="x" * 7000,
            ExpectedBucketOwner=owner)
        tags = [{"Key": f"{number}" + "字" * 127, "Value": "字" * 256} for number in range(5)]
        self.s3.put_object_tagging(**name, Tagging={"TagSet": tags})
        self.assertEqual(self.s3.get_object_tagging(**name)["TagSet"], tags)
        with self.refused("AccessDenied"):
            self.s3.delete_object(**name, ExpectedBucketOwner="other")
        self.assertEqual(self.send("GET", self.url("get_object", "k") + "&v=2").content, b"text")
        with self.refused("ObjectLockConfigurationNotFoundError"):
            self.s3.get_object_lock_configuration(Bucket=self.bucket)
        self.assertEqual(self.s3.get_bucket_request_payment(Bucket=self.bucket)["Payer"], "BucketOwner")
        url = self.url("put_object", "k", ChecksumCRC32="AAAAAA==")
        self.assertEqual(self.send("PUT", url, b"from JavaScript").status, 200)
        self.assertEqual(self.send("PUT", self.url("copy_object", "j", CopySource=name), b"lost").status, 400)


class Plain(PortCase):
    def test_a_bucket_in_the_host_name_is_refused_with_the_remedy(self) -> None:
        refused = self.send("PUT", self.url("put_object", "k"), host="data.localhost")
        self.assertEqual(refused.status, 403)
        self.assertRegex(refused.content, b"path style.*s3_domain.*allowed_hosts")

    def test_a_resumed_download_does_not_join_two_versions(self) -> None:
        url, local = self.url("get_object", "k"), self.work / "k"
        versions = []
        for content in (b"old old", b"new new"):
            local.write_bytes(content)
            os.utime(local, (1_000_000_000, 1_000_000_000))
            self.cluster.ok("put", "-f", "-p", str(local), f"/{self.bucket}/k")
            versions.append(self.send("GET", url).headers)
        old, new = versions
        self.assertEqual(old["Last-Modified"], new["Last-Modified"])
        for validator, expected in ((old["Last-Modified"], (200, b"new new")), (old["ETag"], (200, b"new new")),
                                    ("W/" + new["ETag"], (200, b"new new")), (new["ETag"], (206, b"new"))):
            resumed = self.send("GET", url, range="bytes=4-", if_range=validator)
            self.assertEqual((resumed.status, resumed.content), expected, validator)

    def test_only_a_read_ignores_an_invalid_date(self) -> None:
        self.s3.put_object(Bucket=self.bucket, Key="k", Body=b"old")
        listing = self.s3.generate_presigned_url("list_objects_v2", {"Bucket": self.bucket})
        for header in ("if_modified_since", "if_unmodified_since"):
            condition: dict[str, Any] = {header: "0"}
            for method, operation, status in (("PUT", "put_object", 400), ("DELETE", "delete_object", 400),
                                              ("HEAD", "head_object", 200), ("GET", "get_object", 200)):
                response = self.send(method, self.url(operation, "k"), **condition)
                self.assertEqual((response.status, len(response.headers.get_all("Date"))), (status, 1), method)
            self.assertEqual(response.content, b"old")
        modified = response.headers["Last-Modified"]
        self.assertEqual(self.send("GET", self.url("get_object", "k"), if_modified_since=modified).status, 304)
        self.assertEqual(self.send("GET", listing, if_modified_since=modified).status, 200)

    def test_expiry_rules_come_back_with_the_header_that_terraform_awaits(self) -> None:
        name = "x-amz-transition-default-minimum-object-size"
        rules = {"Rules": [{"Status": "Enabled", "Filter": {"Prefix": "tmp/"}, "Expiration": {"Days": 7}}]}

        def put(value: str) -> Any:
            client = self.connect(self.key)
            if value:
                client.meta.events.register("before-sign.s3",
                                            lambda request, **_: request.headers.add_header(name, value))
            return client.put_bucket_lifecycle_configuration(Bucket=self.bucket, LifecycleConfiguration=rules)

        for sent, expected in (("varies_by_storage_class",) * 2, ("", "all_storage_classes_128K")):
            for response in (put(sent), self.s3.get_bucket_lifecycle_configuration(Bucket=self.bucket)):
                self.assertEqual(response["ResponseMetadata"]["HTTPHeaders"][name], expected)
        with self.refused("InvalidArgument"):
            put("small")

    def test_a_volume_neither_expires_nor_takes_a_lock(self) -> None:
        self.cluster.ok("volume", "create", "kept", "--size", "1MiB")
        self.s3.put_object(Bucket="volumes", Key="plain/lock")
        rules = {"Rules": [{"Status": "Enabled", "Filter": {"Prefix": ""}, "Expiration": {"Days": 7}}]}
        self.s3.put_bucket_lifecycle_configuration(Bucket="volumes", LifecycleConfiguration=rules)
        eventually(lambda: "Expiration" in self.s3.head_object(Bucket="volumes", Key="plain/lock"), "the rule applies")
        self.assertNotIn("Expiration", self.s3.head_object(Bucket="volumes", Key="kept/lock"))
        refusal = self.send("PUT", self.url("put_object", "kept/data/f", Bucket="volumes"))
        self.assertEqual(refusal.status, 403)
        self.assertIn(b"picket volume run", refusal.content)
        self.assertNotIn(b"inside that command", refusal.content)

    def test_a_page_needs_a_rule(self) -> None:
        url = self.url("put_object", "k")
        self.assertEqual((self.preflight(ORIGIN), self.send("PUT", url, origin=ORIGIN).status), (403, 403))
        self.allow_origin()
        self.assertEqual((self.preflight(ORIGIN), self.send("PUT", url, origin=ORIGIN).status), (200, 200))
        self.s3.put_object(Bucket="data", Key="secret")
        for refused in (self.send("PUT", url, origin="https://other.test"), self.send("DELETE", url, origin=ORIGIN),
                        self.send("PUT", url, origin=ORIGIN, host="other.test"),
                        self.send("PUT", url, origin=ORIGIN, x_amz_copy_source="data/secret")):
            self.assertEqual(refused.status, 403)
        self.assertEqual(self.send("GET", url).headers["Cross-Origin-Resource-Policy"], "same-origin")


class OwnCertificate(PortCase):
    cluster_class = SecureCluster

    def make_certificate(self, name: str, *key: str) -> ssl.SSLContext:
        """Returns a client that trusts only it."""
        self.execute("openssl", "req", "-x509", "-nodes", "-newkey", *key, "-subj", f"/CN={name}", "-addext",
                     f"subjectAltName=DNS:{DOMAIN}", "-keyout", f"{name}.key", "-out", f"{name}.pem")
        return ssl.create_default_context(cafile=self.work / f"{name}.pem")

    def test_it_is_renewed_and_needs_no_master(self) -> None:
        first = self.make_certificate("first", "rsa:2048")
        first.maximum_version = ssl.TLSVersion.TLSv1_2
        second = self.make_certificate("second", "ec", "-pkeyopt", "ec_paramgen_curve:P-384")
        self.cluster.kill("gateway-1")
        self.cluster.settings += [f"--set=gateway.s3_certificate={self.work}/first.pem",
                                  f"--set=gateway.s3_key={self.work}/first.key"]
        self.cluster.up()
        endpoint = self.cluster.status()["s3"].replace("127.0.0.1", DOMAIN)

        def health(check: str, tls: ssl.SSLContext) -> int:
            try:
                return int(self.send("GET", f"{endpoint}/minio/health/{check}", tls=tls).status)
            except ssl.SSLCertVerificationError:
                return 0

        eventually(lambda: health("ready", first) == 200, "the gateway is ready")
        key = self.cluster.ok("s3", "key", "create", "--json").json
        self.assertEqual((key["endpoint"], key["ca_file"]), (endpoint, None))
        self.cluster.kill("master")
        (self.work / "second.pem").replace(self.work / "first.pem")
        log = pathlib.Path(self.cluster.directory, "logs/gateway-1.log")
        eventually(lambda: "previous certificate stays" in log.read_text(), "the wrong key is noticed")
        self.assertEqual(health("live", first), 200)
        (self.work / "second.key").replace(self.work / "first.key")
        eventually(lambda: [health(check, second) for check in ("live", "ready", "cluster")] == [200, 503, 503],
                   "the new certificate is served, and the master is missed")


class UnfitCertificate(PortCase):
    """On a cluster without security."""

    def issue(self, first_day: int, last_day: int) -> str:
        """Replaces the certificate's file, and returns its content. The days count from today."""
        start, end = (time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + day * 86400))
                      for day in (first_day, last_day))
        (self.work / "index").write_text("")
        self.execute("openssl", "ca", "-batch", "-notext", "-config", "ca.conf", "-selfsign", "-keyfile", "key.pem",
                     "-rand_serial", "-in", "request.pem", "-out", "next.pem", "-startdate", start, "-enddate", end)
        return (self.work / "next.pem").replace(self.work / "s3.pem").read_text()

    def await_finding(self, words: str) -> None:
        def findings() -> str:
            checks = self.cluster.run("cluster", "status", "--json").json["checks"]
            return str(next(check["findings"] for check in checks if check["name"] == "certificates"))
        eventually(lambda: words in findings(), f"the status says {words}")

    def test_it_does_not_replace_a_valid_one_and_the_status_tells(self) -> None:
        (self.work / "ca.conf").write_text("[ca]\ndefault_ca=own\n[own]\ndatabase=index\nnew_certs_dir=.\n"
                                           "serial=serial\ndefault_md=sha256\npolicy=any\n[any]\ncommonName=supplied\n")
        self.execute("openssl", "req", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                     "-subj", "/CN=localhost", "-keyout", "key.pem", "-out", "request.pem")
        self.issue(-90, -1)
        self.cluster.kill("gateway-1")
        self.cluster.settings += [f"--set=gateway.s3_certificate={self.work}/s3.pem",
                                  f"--set=gateway.s3_key={self.work}/key.pem"]
        self.cluster.up()
        address = "127.0.0.1", urllib.parse.urlsplit(self.cluster.status()["s3"]).port
        log = pathlib.Path(self.cluster.directory, "logs/gateway-1.log")
        self.await_finding("the certificate expired at")
        self.assertIn("clients refuse it", log.read_text())
        self.issue(-80, 10)
        self.await_finding("expires in 10 days")
        for last_day, days, cause in ((60, (-30, -1), "expired at"), (70, (1, 30), "is not valid before")):
            valid = self.issue(-1, last_day)
            eventually(lambda: ssl.get_server_certificate(address) == valid, "a valid renewal is taken")
            self.await_finding("[]")
            self.issue(*days)
            self.await_finding(f"s3.pem: the certificate {cause}")
            self.assertRegex(log.read_text(), f"{cause} .*the previous certificate stays")
            self.assertEqual(ssl.get_server_certificate(address), valid)


if __name__ == "__main__":
    main()

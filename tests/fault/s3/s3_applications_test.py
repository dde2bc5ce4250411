"""The recipes of docs/s3.md for web pages, nginx, expiry, MinIO and Debian's old clients, on a secure cluster."""

import interpreter  # noqa: F401 (must be first)

import base64
import datetime
import email.utils
import functools
import http.server
import io
import os
import random
import re
import shutil
import socket
import subprocess
import threading
import unittest
from typing import Any

from console.browser import Browser
from harness import EXIT_NOT_FOUND, MIB, background, eventually, main
from hdfs import conda_env
from s3_case import S3Case, recipe
from security.secure_case import Person, SecureCluster

ONE_PIXEL = base64.b64decode(
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==")
ODD_KEY = "a b+c%20é.txt"
NGINX_MAIN = """daemon off; master_process off; pid nginx.pid; events {}
user root root;  # ignored for other users; the default group may not exist
http {
  access_log access.log;
  client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
  include site.conf;
}
"""


def free_port() -> int:
    with socket.create_server(("127.0.0.1", 0)) as listener:
        return int(listener.getsockname()[1])


def is_listening(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def has_no_route() -> bool:
    with open("/proc/thread-self/net/route") as ipv4, open("/proc/thread-self/net/ipv6_route") as ipv6:
        return len(ipv4.readlines()) <= 1 and all(line.split()[-1] == "lo" for line in ipv6)


class Applications(S3Case):
    cluster_class = SecureCluster
    settings = {**S3Case.settings, "gateway_s3_proxies": "127.0.0.0/8", "master_s3_expiry_day": "1s"}

    @classmethod
    def make_owner(cls) -> Person:
        cls.cluster.ok("chmod", "1777", "/")
        ann = Person(cls.scratch)
        ann.ok("login", stdin=cls.cluster.ok("user", "add", "ann").raw)
        return ann

    def require_isolation(self) -> None:
        """For programs that contact their makers, or Amazon, unless they are told otherwise."""
        if not has_no_route():
            self.skipTest("unshare: no network namespace")

    def serve(self, port: int, *command: str, **variables: str) -> None:
        log = self.work / f"{command[0]}.log"
        with log.open("w") as output:
            server = self.enterContext(background(subprocess.Popen(
                command, cwd=self.work, env=self.environment(**variables), stdin=subprocess.DEVNULL, stdout=output,
                stderr=output)))
        eventually(lambda: server.poll() is not None or is_listening(port), f"{command[0]} listens", 120)
        self.assertIsNone(server.poll(), log.read_text())

    def start_nginx(self, site: str) -> dict[str, str]:
        """Returns the fields in which a key for the proxy differs."""
        port = free_port()
        self.execute("openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes",
                     "-subj", "/CN=proxy", "-addext", "subjectAltName=IP:127.0.0.1",
                     "-keyout", "s3.key", "-out", "s3.pem")
        for number, endpoint in enumerate(self.endpoints, 1):
            site = site.replace(f"node{number}:9878", endpoint.removeprefix("https://"))
        site = site.replace("listen 443", f"listen 127.0.0.1:{port}").replace("/etc/nginx/", "")
        (self.work / "site.conf").write_text(site)
        (self.work / "nginx.conf").write_text(NGINX_MAIN)
        self.serve(port, "nginx", "-e", "stderr", "-p", str(self.work), "-c", "nginx.conf")
        return {"endpoint": f"https://127.0.0.1:{port}", "ca_file": str(self.work / "s3.pem")}

    def test_nginx(self) -> None:
        proxy = self.start_nginx(recipe("Behind nginx"))
        client, content = self.connect({**self.key, **proxy}, proxy["endpoint"]), random.randbytes(9 * MIB)
        client.upload_fileobj(io.BytesIO(content), self.bucket, ODD_KEY, {"Metadata": {"with_underscore": "1"}})
        found = client.get_object(Bucket=self.bucket, Key=ODD_KEY)
        self.assertTrue(found["Body"].read() == content)
        self.assertEqual(found["Metadata"], {"with_underscore": "1"})

    def test_nginx_with_its_defaults_reaches_the_tls_port(self) -> None:
        proxy = self.start_nginx("""server { listen 443; location / {
            proxy_pass https://node1:9878; proxy_set_header Host $http_host;
            proxy_ssl_protocols TLSv1.2; } }""")  # Debian 12's nginx offers nothing newer by default
        self.connect(endpoint=proxy["endpoint"].replace("https", "http")).put_object(
            Bucket=self.bucket, Key="k", Body=b"proxied")
        self.assert_object("k", b"proxied")

    @unittest.skipUnless(shutil.which("chromium"), "no Chromium here")
    def test_a_page_uploads_and_shows_a_picture(self) -> None:
        proxy = self.start_nginx(recipe("Behind nginx"))
        set_up, sign, page = (recipe("Upload from a web page", block) for block in range(3))
        self.execute("bash", "-ec", set_up.replace("https://s3.example.com", proxy["endpoint"]),
                     HOME=self.cluster.home, PICKET_DEV_DIR=self.cluster.directory)
        self.s3.put_object(Bucket=self.bucket, Key="secret")
        sign += f"""import json
print(json.dumps({{**sign("ann.png"), "foreign": [
    s3.generate_presigned_url(call, {{"Bucket": "{self.bucket}", "Key": "secret"}})
    for call in ("get_object", "put_object")]}}))"""
        (self.work / "site").mkdir()
        (self.work / "site/sign").write_text(self.execute("bash", "-ec", '. ./app.env; python -c "$0"', sign))
        (self.work / "site/index.html").write_text(page)
        (self.work / "ann.png").write_bytes(ONE_PIXEL)
        handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=str(self.work / "site"))
        site = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=site.serve_forever, daemon=True).start()
        self.addCleanup(site.shutdown)

        browser = self.enterContext(Browser())
        browser.call("Security.setIgnoreCertificateErrors", ignore=True)  # nginx's is self-signed
        browser.open(f"http://127.0.0.1:{site.server_port}/")
        eventually(lambda: browser.evaluate("Boolean(window.picker?.onchange)"), "the page is loaded", 120)
        picker = browser.call("Runtime.evaluate", expression="picker")["result"]["objectId"]
        browser.call("DOM.setFileInputFiles", objectId=picker, files=[str(self.work / "ann.png")])
        eventually(lambda: browser.complaints or browser.evaluate("picture.naturalWidth"), "the picture is shown", 120)
        self.assertEqual(browser.complaints, [])
        self.assertEqual(self.owner.ok("cat", "/avatars/ann.png").raw, ONE_PIXEL)
        self.assertTrue(browser.evaluate("picture.src").startswith(proxy["endpoint"]))
        refusals = browser.evaluate("""(async () => {
            const [get, put] = (await (await fetch("/sign")).json()).foreign;
            return Promise.all([await fetch(get), await fetch(put, {method: "PUT"})].map((reply) => reply.text()));
        })()""")
        self.assertEqual([re.findall("<Code>(.*)</Code>", text) for text in refusals], [["AccessDenied"]] * 2)

    def test_move_from_minio(self) -> None:
        self.require_isolation()
        port = free_port()
        old = {"access_key_id": "application", "secret_access_key": "its-old-secret"}
        self.serve(port, "minio", "server", "--address", f"127.0.0.1:{port}", "minio-data", MINIO_UPDATE="off",
                   MINIO_BROWSER="off", MINIO_ROOT_USER=old["access_key_id"],
                   MINIO_ROOT_PASSWORD=old["secret_access_key"])
        url = f"http://127.0.0.1:{port}"
        eventually(lambda: self.fetch(f"{url}/minio/health/cluster")[0] == 200, "MinIO is ready", 120)
        minio = self.connect({**self.key, **old}, url)
        minio.create_bucket(Bucket="media")
        sizes = {"d/large": 17 * MIB, "empty": 0, ODD_KEY: 100}
        for key, size in sizes.items():
            minio.put_object(Bucket="media", Key=key, Body=random.randbytes(size), ContentType="text/x-test",
                             CacheControl="max-age=60", Metadata={"colour": "red"}, Tagging="team=web")
        self.execute("mc", "alias", "set", "old", url, *old.values(), MC_UPDATE="off")
        self.execute("bash", "-ec", recipe("Move from MinIO") * 2, MC_UPDATE="off")

        def described(client: Any, key: str) -> list[Any]:
            found = client.get_object(Bucket="media", Key=key)
            return [hash(found["Body"].read()), found["ContentType"], found["CacheControl"],
                    found["Metadata"]["colour"], client.get_object_tagging(Bucket="media", Key=key)["TagSet"]]
        for key in sizes:
            self.assertEqual(described(self.s3, key), described(minio, key), key)

    def test_expiry(self) -> None:
        self.s3.put_object(Bucket="data", Key="kept")
        self.s3.put_object(Bucket="data", Key="tmp/logs/monday")
        self.s3.put_object(Bucket="data", Key="tmp/report", Body=b"deleted earlier")
        self.s3.delete_object(Bucket="data", Key="tmp/report")
        self.execute("bash", "-ec", recipe("Expiry"), **self.variables)
        client = self.connect(endpoint=self.endpoints[0])
        rule, = client.get_bucket_lifecycle_configuration(Bucket="data")["Rules"]
        self.assertEqual((rule["Filter"], rule["Expiration"]), ({"Prefix": "tmp/"}, {"Days": 7}))
        before = datetime.datetime.now(datetime.UTC)
        written = client.put_object(Bucket="data", Key="tmp/report", Body=b"old")
        date, name = re.findall('"(.*?)"', written["Expiration"])
        self.assertIn((email.utils.parsedate_to_datetime(date) - before).days, (7, 8))
        self.assertEqual(client.create_multipart_upload(Bucket="data", Key="tmp/parts")["AbortRuleId"], name)
        eventually(lambda: self.owner.run("test", "-e", "/data/tmp").code == 1, "all have expired", 120)
        self.assertNotIn("Expiration", client.head_object(Bucket="data", Key="kept"))
        self.assertIn("expired under this master: 3", self.owner.run("cluster", "status").out)
        self.owner.run("trash", "restore", "--within=0s", "/data/tmp", code=EXIT_NOT_FOUND)
        self.assertEqual(self.execute("bash", "-ec", recipe("Undo a wrong rule"), **self.variables),
                         recipe("Undo a wrong rule", 1))
        self.assertEqual(client.get_object(Bucket="data", Key="tmp/report")["Body"].read(), b"old")
        with self.refused("NoSuchLifecycleConfiguration"):
            client.get_bucket_lifecycle_configuration(Bucket="data")

    @unittest.skipUnless(all(map(os.path.exists, ("/usr/bin/aws", "/usr/lib/python3/dist-packages/boto3"))),
                         "Debian's aws or boto3 is not installed")
    def test_debians_clients_reach_picket(self) -> None:
        self.require_isolation()
        (self.work / "photos").mkdir()
        (self.work / "photos/a").write_bytes(ONE_PIXEL)
        printed = self.owner.ok("s3", "key", "create").out
        suggested = "".join(re.findall(r"^#   (.*\b(?:ls|picket:)\n)", printed, re.M))
        self.assertEqual(suggested.count("\n"), 3)
        for script in (recipe("Quick start").partition("\n")[2], recipe("AWS CLI"), printed * 2 + suggested):
            self.assertIn("data", self.execute("bash", "-ec", 'aws() { /usr/bin/aws "$@"; }\n' + script))
        self.execute("/usr/bin/python3", "-c", recipe("boto3"), **self.variables)


if __name__ == "__main__":
    conda_env.S3_TOOLS.find()
    main()

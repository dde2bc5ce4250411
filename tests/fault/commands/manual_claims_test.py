"""Statements of the manual with "every", "never" or "any" that no other suite covers."""

import ast
import json
import os
import pathlib
import pwd
import re
import subprocess
import unittest
import urllib.request
from typing import Any

from harness import EXIT_NOT_FOUND, EXIT_USAGE, ClusterTest, background, eventually, main
from torture.s3.client import Client

USER = pwd.getpwuid(os.getuid()).pw_name


class Claims(ClusterTest):
    chunkservers = 1
    settings: dict[str, Any] = {"gateways": 2, "master_default_replication": 1, "master_min_write_replicas": 1}

    @classmethod
    def _make(cls, name: str, add_cleanup: Any) -> Any:
        cls.settings = {**cls.settings, "master_audit_log": f"{cls.scratch}/audit.log"}
        return super()._make(name, add_cleanup)

    def setUp(self) -> None:
        self.top = "/" + self.id().rpartition(".")[2]
        self.file = f"{self.top}/file"
        self.cluster.ok("mkdir", self.top)
        self.cluster.ok("put", "-", self.file, stdin=b"old")

    def test_destinations_are_never_patterns(self) -> None:
        self.cluster.ok("put", "-", f"{self.top}/f*")
        self.cluster.ok("cp", self.file, f"{self.top}/fi*")
        self.cluster.ok("mkdir", f"{self.top}/fil*", f"{self.top}/other")
        self.cluster.ok("mv", f"{self.top}/other", f"{self.top}/file*")
        self.assertEqual(self.cluster.ok("ls", "-C", self.top).out.split(),
                         [f"{self.top}/{name}" for name in ("f*", "fi*", "fil*", "file", "file*")])

    def test_some_commands_never_expand_patterns(self) -> None:
        pattern = f"{self.top}/f*"
        for command in ("snapshot create", "lease show", "fsck", "explain"):
            self.cluster.run(*command.split(), pattern, code=EXIT_NOT_FOUND)
        self.cluster.ok("lock", f"{self.top}/fi*", "--", "true")
        self.cluster.ok("test", "--no-glob", "-e", f"{self.top}/fi*")
        self.cluster.ok("rm", self.file)
        self.cluster.run("trash", "restore", pattern, code=EXIT_NOT_FOUND)

    def test_the_commands_that_read_accept_paths_in_snapshots(self) -> None:
        self.cluster.ok("snapshot", "create", self.top, "s")
        self.cluster.ok("rm", "-skipTrash", self.file)
        kept = f"{self.top}/.snapshot/s/file"
        for command in ("cat", "head", "tail", "text"):
            self.assertEqual(self.cluster.ok(command, kept).out, "old")
        for command in ("get", "getmerge"):
            self.assertEqual(self.cluster.ok(command, kept, "-").out, "old")
        for command in ("ls", "stat", "find", "du", "count", "checksum", "test -f", "getfacl", "getfattr -d"):
            self.cluster.ok(*command.split(), kept)

    def test_du_and_count_never_include_what_only_snapshots_hold(self) -> None:
        self.cluster.ok("snapshot", "create", self.top, "s")
        self.cluster.ok("put", "-f", "-", self.file, stdin=b"newer")
        self.assertEqual(self.cluster.ok("du", "-s", self.top).out.split(), ["5", "5", self.top])
        self.assertEqual(self.cluster.ok("count", self.top).out.split(), ["1", "1", "5", self.top])

    def test_fsck_lists_open_files(self) -> None:
        with background(self.cluster.start("appendToFile", "-", f"{self.top}/log", stdin=subprocess.PIPE)) as writer:
            writer.stdin.write(b"line\n")
            writer.stdin.flush()
            eventually(lambda: f"{self.top}/log" in self.cluster.run("fsck", "--open", self.top).out, "it is listed")

    def test_the_verbose_status_lists_every_check(self) -> None:
        names = {check["name"] for check in self.cluster.run("cluster", "status", "--json").json["checks"]}
        lines = self.cluster.run("cluster", "status", "-v").out.splitlines()
        self.assertIn("replication", names)
        self.assertEqual(names - {word for line in lines for word in line.split()[:2]}, set())

    def test_a_timeout_has_at_most_49_days(self) -> None:
        self.cluster.ok("lock", "--wait=49d", f"{self.top}/lock", "--", "true")
        self.one_line(self.cluster.run("lock", "--wait=50d", f"{self.top}/lock", "--", "true", code=EXIT_USAGE), "49d")

    def test_a_full_round_of_a_mirror_compares_every_file(self) -> None:
        log = pathlib.Path(self.scratch, "audit.log")

        def requests_of_round(name: str, *options: str) -> str:
            self.cluster.ok("mkdir", f"{self.top}/begin-{name}")
            self.cluster.ok("mirror", *options, self.top, "/copy")
            self.cluster.ok("mkdir", f"/end-{name}")
            eventually(lambda: f"end-{name}" in log.read_text(), "the round is logged")
            return log.read_text().partition(f"begin-{name}")[2]

        requests_of_round("first")
        self.assertNotIn("/copy/file", requests_of_round("ordinary"))
        self.assertIn("/copy/file", requests_of_round("full", "--full"))

    def test_the_audit_log_can_be_moved_away_at_any_time(self) -> None:
        log = pathlib.Path(self.scratch, "audit.log")
        eventually(lambda: self.file in log.read_text(), "the put is logged")
        log.rename(log.with_suffix(".old"))
        self.cluster.ok("setfattr", "-n", "user.later", "-v", "confidential", self.file)
        eventually(lambda: log.exists() and "user.later" in log.read_text(), "a new log has the next request")
        self.assertNotIn("confidential", log.read_text())

    def test_a_watch_continues_at_any_gateway(self) -> None:
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))

        def watch(gateway: str, query: str = "") -> Any:
            address = self.cluster.processes()[gateway]["http"]
            url = f"http://{address}/webhdfs/v1{self.top}?op=WATCH&user.name={USER}{query}"
            with opener.open(url, timeout=120) as response:
                return json.load(response)

        cursor = watch("gateway-1")["cursor"]
        self.cluster.ok("mkdir", f"{self.top}/new")
        events = watch("gateway-2", f"&cursor={cursor}")["events"]
        self.assertEqual([(event["kind"], event["path"]) for event in events], [("create", f"{self.top}/new")])

    def test_s3_refuses_a_change_with_a_foreign_session_token(self) -> None:
        s3 = Client(self.cluster.status()["s3"].removeprefix("http://"), USER, "x", 120)
        s3.request("PUT", "/bucket")
        refusal = s3.request("PUT", "/bucket/key", b"x", headers={"x-amz-security-token": "other"}, expected=(400,))
        self.assertIn(b"InvalidToken", refusal.body)
        self.cluster.run("stat", "/bucket/key", code=EXIT_NOT_FOUND)

    def test_any_gateway_continues_a_multipart_upload(self) -> None:
        first, second = (Client(self.cluster.processes()[name]["s3"].removeprefix("http://"), USER, "x", 120)
                         for name in ("gateway-1", "gateway-2"))
        first.request("PUT", "/parts")
        begun = first.request("POST", "/parts/key", query={"uploads": ""})
        upload = {"uploadId": re.findall("<UploadId>(.*)</UploadId>", begun.body.decode())[0]}
        etag = second.request("PUT", "/parts/key", b"part", query={**upload, "partNumber": "1"}).etag
        part = f"<Part><PartNumber>1</PartNumber><ETag>{etag}</ETag></Part>"
        first.request("POST", "/parts/key", f"<CompleteMultipartUpload>{part}</CompleteMultipartUpload>".encode(),
                      query=upload)
        self.assertEqual(second.request("GET", "/parts/key").body, b"part")


class Python(unittest.TestCase):
    def test_every_call_of_the_client_is_documented(self) -> None:
        source = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "client/python/picket/client.py").read_text()
        client, = (node for node in ast.parse(source).body if isinstance(node, ast.ClassDef) and node.name == "Client")
        calls = [node for node in client.body if isinstance(node, ast.FunctionDef) and not node.name.startswith("_")]
        self.assertEqual({call.name for call in calls}, {call.name for call in calls if ast.get_docstring(call)})


if __name__ == "__main__":
    main()

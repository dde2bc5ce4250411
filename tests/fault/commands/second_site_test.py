"""Follows docs/operations/disasters.md through the loss of a site, and mirrors what S3 and the status show."""

import os
import pathlib
import pwd
import re
import signal
from typing import Any

from harness import MIB, Cluster, ClusterTest, background, eventually, freeze, main
from torture.s3.client import Client

PAGE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/operations/disasters.md").read_text()
EXIT_FENCED = 5


def blocks(heading: str) -> list[str]:
    return re.findall(r"```sh\n(.*?)```", PAGE.split(f"\n## {heading}\n")[1].split("\n## ")[0], re.S)


def files(cluster: Cluster, top: str = "/data") -> dict[str, bytes]:
    paths = cluster.ok("find", top, "-type", "f").out.split()
    return {path.removeprefix(f"{top}/"): cluster.ok("cat", path).raw for path in paths}


def mirrors_behind(cluster: Cluster) -> int:
    checks = cluster.run("cluster", "status", "--json").json["checks"]
    return int(next(check["failures"] for check in checks if check["name"] == "mirrors"))


class SecondSite(ClusterTest):
    chunkservers = 1
    settings: dict[str, Any] = {"gateways": 1, "master_default_replication": "1", "master_min_write_replicas": "1"}
    second: Cluster

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.second = cls._make("second", cls.addClassCleanup)

    def setUp(self) -> None:
        self.masters = {"10.0.0.1": self.cluster.status()["master"], "10.1.0.1": self.second.status()["master"]}

    def words(self, command: str) -> list[str]:
        return re.sub(r"(?<=picket://)[^/]+", lambda host: self.masters[host[0]], command).split()[1:]

    def follow(self, block: str) -> str:
        """Returns the warnings."""
        return "".join(self.cluster.ok(*self.words(line)).err for line in block.strip().splitlines())

    def test_lose_the_first_site_in_a_round_promote_work_and_fail_back(self) -> None:
        first, second = self.cluster, self.second
        mirror, = blocks("An off-site copy")
        first.ok("mkdir", "-p", "/data/d")
        for name in ("ledger", "d/moved", "obsolete"):
            first.ok("put", "-", f"/data/{name}", stdin=name.encode())
        metrics = pathlib.Path(self.scratch, "mirror.prom")
        service = [*self.words(mirror), f"--metrics-file={metrics}"]
        self.follow(mirror)
        first.ok(*service)
        complete = files(first)
        second.run("touch", "/data/early", code=EXIT_FENCED)

        first.ok("mv", "/data/d", "/data/e")
        first.ok("put", "-f", "-", "/data/ledger", stdin=b"not yet mirrored")
        first.ok("put", "-", "/data/video", stdin=os.urandom(3 * MIB))
        unmirrored = files(first)
        with background(first.start(*service, "--bwlimit=10", "-t1")) as paused:
            eventually(lambda: "/data/video" in second.ok("lease", "ls").out, "the round is under way")
            freeze(paused.pid)
            for name in first.processes():
                first.kill(name)
            self.assertNotEqual(files(second), complete)
            self.follow(*blocks("The first site is lost"))
            self.assertEqual(files(second), complete)
            second.ok("put", "-f", "-", "/data/ledger", stdin=b"a day of work")
            second.ok("rm", "/data/obsolete")
            work = files(second)
            self.follow(*blocks("The first site is lost"))
            first.up()
            paused.send_signal(signal.SIGCONT)
            self.assertNotEqual(paused.wait(180), 0)
        self.one_line(first.run(*service, "--overwrite", code=EXIT_FENCED), "promoted")
        second.run("lock", "/.data.mirror", "--", "true", code=EXIT_FENCED)  # as a mirror of release 0.4.0 would
        self.assertEqual(files(second), work)
        self.assertRegex(metrics.read_text(), r"(?ms)^picket_mirror_failing\S+ 1$.*^picket_mirror_timestamp_seconds")
        eventually(lambda: mirrors_behind(first) == 1, "the first site shows that its mirror fails")

        demote, copy_back, switch, resume = blocks("Fail back")
        self.follow(demote)
        kept, = re.findall(r"/data/\.snapshot/overwritten-\d+", self.follow(copy_back))
        second.ok("put", "-", "/data/late", stdin=b"late")
        self.follow(switch)
        self.assertEqual(files(first), work | {"late": b"late"})
        self.assertEqual(files(first, kept), unmirrored)
        second.run("touch", "/data/too-late", code=EXIT_FENCED)
        first.ok("snapshot", "restore", f"{kept}/video")
        first.ok("snapshot", "rm", "/data", kept.rpartition("/")[2])
        self.follow(resume.strip().splitlines()[-1])  # every_procedure_test.py follows the lines before it
        self.assertEqual(files(second), work | {"late": b"late", "video": unmirrored["video"]})
        eventually(lambda: mirrors_behind(first) + mirrors_behind(second) == 0, "no mirror is behind")
        first.ok("mirror", "forget", "/data")
        self.assertEqual(first.ok("guard", "marks", "--json").json["marks"], [])

    def test_a_bucket_keeps_its_keys_and_etags(self) -> None:
        user = pwd.getpwuid(os.getuid()).pw_name
        sites = [Client(site.status()["s3"].removeprefix("http://"), user, "x", 120)
                 for site in (self.cluster, self.second)]
        sites[0].request("PUT", "/bucket")
        self.cluster.ok("put", "-", "/bucket/native", stdin=b"native")
        for method, key in (("PUT", "/a/b/c"), ("PUT", "/a/b/d"), ("PUT", "/a/"), ("DELETE", "/a/")):
            sites[0].request(method, f"/bucket{key}", None if key.endswith("/") else b"hello", expected=(200, 204))
            self.follow("picket mirror /bucket picket://10.1.0.1/bucket")
            source, copy = (re.findall(rb"<(?:Key|ETag)>([^<]*)", s3.request("GET", "/bucket").body) for s3 in sites)
            self.assertIn(b"a/b/c", source)
            self.assertEqual(copy, source)

    def test_a_damaged_copy_is_sent_again(self) -> None:
        content = os.urandom(5 * MIB)  # too large for the put log
        mirror = "picket mirror --keep 1 /rot picket://10.1.0.1/rot"
        self.cluster.ok("mkdir", "/rot")
        self.cluster.ok("put", "-", "/rot/f", stdin=content)
        self.follow(mirror)
        replica, = pathlib.Path(self.second.directory).rglob(f"*{self.second.chunks('/rot/f')[0]['id']}*.data")
        with replica.open("r+b") as file:
            file.seek(MIB)
            file.write(b"ROTTEN")
        self.assertNotEqual(self.second.run("cat", "/rot/f").code, 0)
        eventually(lambda: "cannot be read" in self.follow(mirror), "a round notices the damage", 120)
        self.assertEqual(self.second.ok("cat", "/rot/f").raw, content)


if __name__ == "__main__":
    main()

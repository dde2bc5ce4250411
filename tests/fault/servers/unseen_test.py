"""What the status must notice on real servers: shared disks, removed files and a gateway that is cut off."""

import pathlib
import re
import shutil
import subprocess
import urllib.error
import urllib.request

from harness import CHUNKSERVER_PROGRAM, MIB, ClusterTest, background, eventually, main


class SharedDisk(ClusterTest):
    settings = {"gateways": 1, "master_heartbeat": "1s"}

    def test_it_counts_once_wherever_space_is_shown(self) -> None:
        size = shutil.disk_usage(self.scratch).total
        self.assertEqual(self.cluster.ok("df", "--json").json["total_bytes"], size)
        self.assertIn(f"Configured Capacity: {size} ", self.cluster.ok("dfsadmin", "-report").out.splitlines()[0])
        web = self.cluster.status()["webhdfs"].replace("webhdfs://", "http://").removesuffix("/webhdfs/v1")
        with urllib.request.urlopen(f"{web}/webhdfs/v1/?op=GETSTATUS", timeout=30) as response:
            self.assertRegex(response.read().decode(), rf'"capacity": ?{size}\b')

    def test_segments_that_are_removed_survive_a_restart(self) -> None:
        old, new = self.make_file("old", MIB // 16), self.make_file("new", MIB // 16)
        self.cluster.ok("put", old, "/old")

        def segments() -> list[pathlib.Path]:
            return list(pathlib.Path(self.cluster.directory).glob("**/puts/" + "?" * 16))

        self.assertEqual(len(segments()), 3)
        for segment in segments():
            segment.unlink()
        self.cluster.ok("put", new, "/new")
        content = pathlib.Path(old).read_bytes()
        eventually(lambda: sum(content in segment.read_bytes() for segment in segments()) == 3, "the rescue")
        self.cluster.ok("dev", "down")
        self.cluster.up()
        self.same_content(old, "/old")
        self.same_content(new, "/new")


class CutOffGateway(ClusterTest):
    chunkservers = 1
    settings = {"gateways": 1, "master_heartbeat": "1s"}

    def test_it_is_live_but_not_ready(self) -> None:
        def code(url: str, path: str) -> int:
            address = re.sub(r"^\w+://([^/]+).*", r"\1", self.cluster.status()[url])
            try:
                with urllib.request.urlopen(f"http://{address}{path}", timeout=30) as response:
                    return int(response.status)
            except urllib.error.HTTPError as error:
                return error.code

        self.assertEqual([code("webhdfs", "/healthz"), code("s3", "/minio/health/ready")], [200, 200])
        directory, master = self.cluster.data_dir("chunkserver-1"), self.cluster.processes()["master"]["address"]
        self.cluster.kill("chunkserver-1")
        # It sends heartbeats again, but nobody can connect to it.
        self.enterContext(background(subprocess.Popen(
            [CHUNKSERVER_PROGRAM, "--dir", directory, "--master", master, "--listen", "127.0.0.1:0", "--advertise",
             "127.0.0.1:1", "--socket-dir", "none"], stderr=subprocess.DEVNULL)))
        eventually(lambda: code("webhdfs", "/healthz") == 503, "the gateway is not ready")
        codes = [code("s3", "/minio/health/" + name) for name in ("live", "ready", "cluster")]
        self.assertEqual(codes, [200, 503, 503])
        self.assertIn("is not ready: it cannot reach 1 of the 1", self.cluster.run("cluster", "status").out)


if __name__ == "__main__":
    main()

"""What files take of each supported file system, as `df` counts it."""

import os
import pathlib
import shutil
import subprocess

from harness import MIB, ClusterTest, eventually, main


class SpaceTest(ClusterTest):
    chunkservers = 1
    settings = {"chunkserver_reserve": "0B", "master_default_replication": "1", "master_min_write_replicas": "1"}
    each = True

    def mount(self, kind: str) -> pathlib.Path:
        if os.geteuid() != 0:
            self.skipTest("needs root")
        if not shutil.which(f"mkfs.{kind}"):
            self.skipTest(f"no {kind} on a loop device: mkfs.{kind} is missing")
        image, point = pathlib.Path(self.scratch, f"{kind}.img"), pathlib.Path(self.scratch, kind)
        point.mkdir()
        with image.open("wb") as file:
            file.truncate(1024 * MIB)
        for command in ([f"mkfs.{kind}", "-q", str(image)], ["mount", "-o", "loop", str(image), str(point)]):
            if subprocess.run(command, capture_output=True).returncode != 0:
                self.skipTest(f"no {kind} on a loop device: {command[0]} failed")
        self.addCleanup(subprocess.run, ["umount", "--lazy", str(point)], check=True)
        return point

    def check(self, kind: str) -> None:
        point = self.mount(kind)

        def used() -> int:
            subprocess.run(["sync", "--file-system", str(point)], check=True)
            return shutil.disk_usage(point).used

        server = self.cluster.report()["servers"][0]["id"]
        self.cluster.ok("disk", "add", server, str(point / "data"))
        self.cluster.ok("disk", "rm", "--force", server, self.cluster.data_dir(self.cluster.server_name(server)))
        before = used()
        sizes = [5 * MIB, MIB - 1, MIB // 10] * 3
        for number, size in enumerate(sizes):
            self.cluster.ok("put", "--chunk-size=64M", self.make_file(f"{kind}{number}", size), f"/{number}")
        eventually(lambda: sum(sizes) <= used() - before < 2 * sum(sizes), "the files take about their size")

    def test_ext4(self) -> None:
        self.check("ext4")

    def test_xfs(self) -> None:
        self.check("xfs")

    def test_btrfs(self) -> None:
        self.check("btrfs")


if __name__ == "__main__":
    main()

"""What the kernel and the mount keep in memory: that it is current, and bounded."""

import errno
import os
import pathlib
import tempfile
import time

from harness import eventually
from mount.mount_case import QUICK, MountTest, free_port, main, metrics


class Caches(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def test_an_open_sees_what_another_mount_has_closed(self):
        mounts = self.mount(), self.mount()
        expected = b""
        for turn in range(6):
            with open(mounts[turn % 2] / "log", "ab") as file:
                file.write(b"%d" % turn)
            expected += b"%d" % turn
            self.assertEqual([(mount / "log").read_bytes() for mount in mounts], [expected] * 2)
        (mounts[0] / "new").write_bytes(b"SAME N")
        (mounts[0] / "new").replace(mounts[0] / "log")
        self.assertEqual((mounts[1] / "log").read_bytes(), b"SAME N")

    def test_a_name_that_was_missing_opens_at_once_and_shows_within_a_second(self):
        first, second = self.mount(), self.mount()
        for number in range(5):
            self.assertFalse(any((second / f"opened{number}").exists() for _ in range(10)))
            (first / f"opened{number}").write_bytes(b"closed")
            self.assertEqual((second / f"opened{number}").read_bytes(), b"closed")
        self.assertFalse(any((second / "examined").exists() for _ in range(10)))
        (first / "examined").touch()
        time.sleep(1)
        self.assertTrue((second / "examined").exists())

    def test_a_refused_write_leaves_nothing_in_the_page_cache(self):
        first, second = self.mount(), self.mount()
        (first / "file").write_bytes(b"aaaaaaaa")
        with open(first / "file", "r+b", buffering=0) as holder, open(second / "file", "r+b", buffering=0) as late:
            self.assertEqual(late.read(), b"aaaaaaaa")
            os.pwrite(holder.fileno(), b"b", 7)
            with self.assertRaises(OSError) as refused:
                os.pwrite(late.fileno(), b"LATE", 0)
            self.assertEqual(refused.exception.errno, errno.EBUSY)
            eventually(lambda: os.pread(late.fileno(), 4, 0) == b"aaaa", "the refused bytes are gone")
        self.assertEqual((second / "file").read_bytes(), b"aaaaaaab")

    def test_find_forgets_old_files_but_not_a_working_directory(self):
        local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for number in range(3000):
            (local / str(number % 10)).mkdir(exist_ok=True)
            (local / str(number % 10) / str(number)).touch()
        self.cluster.ok("put", str(local), f"{self.root}/tree")
        port = free_port()
        mount = self.mount("-o", f"max_nodes=1000,metrics=127.0.0.1:{port}")
        os.makedirs(mount / "home/work")
        program = self.program(mount / "home/work")
        program("(f := os.open('open', os.O_CREAT | os.O_RDWR))")
        self.assertEqual(self.command("find", mount / "tree", "-type", "f", "-printf", "%s"), "0" * 3000)
        eventually(lambda: metrics(port)["picket_mount_nodes"] <= 1000, "the kernel forgets")
        self.assertEqual(program("os.getcwd(), os.readlink(f'/proc/self/fd/{f}')"),
                         [str(mount / "home/work"), str(mount / "home/work/open")])


if __name__ == "__main__":
    main()

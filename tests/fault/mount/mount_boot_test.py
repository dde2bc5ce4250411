"""A mount from /etc/fstab that comes up before its master."""

import subprocess

from harness import EXIT_NOT_FOUND, EXIT_UNAVAILABLE, EXIT_USAGE, background
from mount.mount_case import Mount, main
from mount.volume_case import VolumeTest
from own_mounts import device_of


class Boot(VolumeTest):
    def setUp(self) -> None:
        super().setUp()
        self.place = self.install()
        self.master = self.cluster.status()["master"]
        self.cluster.ok("touch", f"{self.root}/file")

    def boot(self, mount: Mount, source: str, options: str = "") -> "subprocess.Popen[str]":
        fstab = self.place / "fstab"
        fstab.write_text(f"{source} {mount.path} picket _netdev,nodev,nosuid,{options} 0 0\n")
        command = ["mount", "--fstab", str(fstab), str(mount.path)]
        process = subprocess.Popen(command, env=self.cluster.environment, stderr=subprocess.PIPE, text=True)
        self.enterContext(background(process))
        return process

    def assert_waits(self, process: "subprocess.Popen[str]", cause: str) -> None:
        assert process.stderr
        self.assertRegex(process.stderr.readline(), f"waiting for the master: .*{cause}")
        self.assertIsNone(process.poll())

    def assert_mounts(self, process: "subprocess.Popen[str]", mount: Mount) -> None:
        self.assertEqual(process.wait(timeout=120), 0)
        (mount.adopt() / "new").write_text("written")
        mount.umount()

    def test_it_waits_for_a_master_that_is_down(self) -> None:
        self.create()
        self.cluster.ok("volume", "grant", self.name, "--to", "node", "--id", "boot")
        self.cluster.kill("master")
        self.addCleanup(self.cluster.up)
        waiting = []
        for path, options in (self.root, ""), (self.stored, "grant=boot"):
            mount = self.mount_point()
            process = self.boot(mount, f"{self.master}:{path}", options)
            self.assert_waits(process, "Connection refused")
            waiting.append((process, mount))
        self.cluster.up()
        for process, mount in waiting:
            self.assert_mounts(process, mount)
        for path in self.root, self.stored:
            self.assertEqual(self.cluster.ok("cat", f"{path}/new").out, "written")

    def test_it_waits_for_the_name_of_the_master(self) -> None:
        hosts, services = self.place / "hosts", self.place / "nsswitch.conf"
        hosts.write_text("127.0.0.1 localhost\n")
        services.write_text("passwd: files\ngroup: files\nhosts: files\n")  # no name server is asked
        self.cover("/etc/hosts", "--bind", hosts)
        self.cover("/etc/nsswitch.conf", "--bind", services)
        mount = self.mount_point()
        process = self.boot(mount, f"late.invalid:{self.master.rsplit(':', 1)[1]}:{self.root}")
        self.assert_waits(process, "cannot look up")
        hosts.write_text("127.0.0.1 localhost late.invalid\n")
        self.assert_mounts(process, mount)

    def test_safe_mode_does_not_keep_it_from_mounting(self) -> None:
        self.cluster.ok("admin", "safemode", "enter")
        self.addCleanup(self.cluster.ok, "admin", "safemode", "leave")
        mount = self.mount_point()
        process = self.boot(mount, f"{self.master}:{self.root}")
        self.assertEqual(process.wait(timeout=120), 0)
        self.assertTrue((mount / "file").exists())
        self.cluster.ok("admin", "safemode", "leave")
        self.assert_mounts(process, mount)

    def test_it_fails_for_a_mistake_and_when_its_time_is_over(self) -> None:
        for source, options, code, waits in ((f"{self.master}:/missing", "", EXIT_NOT_FOUND, False),
                                             (f"{self.master}:/", "trahs", EXIT_USAGE, False),
                                             (f"{self.master}:/", f"credentials={self.place}/none", None, False),
                                             ("127.0.0.1:1:/", "wait=6s", EXIT_UNAVAILABLE, True)):
            with self.subTest(source=source, options=options):
                mount = self.mount_point()
                process = self.boot(mount, source, options)
                _, said = process.communicate(timeout=60)
                self.assertNotEqual(process.returncode, 0, said)
                self.assertIn(code, (None, process.returncode), said)
                self.assertEqual(("waiting" in said, device_of(mount.path)), (waits, None), said)

    def test_it_stops_waiting_when_its_command_is_killed(self) -> None:
        command = [f"{self.place}/mount.picket", "127.0.0.1:1:/", str(self.mount_point().path), "-o", "nodev,nosuid"]
        process = subprocess.Popen(command, env=self.cluster.environment, stderr=subprocess.PIPE, text=True)
        self.enterContext(background(process))
        self.assert_waits(process, "Connection refused")
        process.kill()
        process.communicate(timeout=60)  # ends when the process in the background has closed the pipe too


if __name__ == "__main__":
    main()

"""picket mount, picket umount and /etc/fstab."""

import os
import pathlib
import shutil
import signal
import subprocess

from harness import (EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_UNAVAILABLE, EXIT_USAGE, PICKET, background,
                     eventually)
from mount.mount_case import EXIT_PERMISSION, QUICK, MountTest, as_user, free_port, main, metrics
from own_mounts import device_of


class Commands(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def test_a_subtree_is_mounted_listed_and_unmounted(self):
        self.cluster.ok("put", "-", f"{self.root}/old", stdin=b"from the store")
        mount = self.mount()
        self.assertEqual((mount / "old").read_bytes(), b"from the store")
        (mount / "new").write_bytes(b"from the mount")
        [listed] = [entry for entry in self.cluster.ok("mount", "--json").json["mounts"]
                    if entry["directory"] == str(mount.path)]
        self.assertEqual(listed["source"], f"{self.cluster.status()['master']}:{self.root}")
        self.assertLessEqual({"rw", "nosuid", "nodev"}, set(listed["options"].split(",")))
        self.assertGreater(os.statvfs(mount.path).f_bavail, 0)
        mount.umount()
        self.assertEqual(os.listdir(mount.path), [])
        self.assertEqual(self.cluster.ok("cat", f"{self.root}/new").out, "from the mount")
        self.assertIn("unmounted", mount.log.read_text())

    def test_a_read_only_mount_refuses_changes(self):
        self.cluster.ok("put", "-", f"{self.root}/file", stdin=b"kept")
        mount = self.mount("--read-only")
        for change in (lambda: (mount / "file").write_bytes(b""), (mount / "file").unlink, (mount / "new").mkdir):
            with self.fails_with("EROFS"):
                change()
        self.assertEqual((mount / "file").read_bytes(), b"kept")

    def test_each_refusal_names_its_cause(self):
        mounted, free, full = self.mount(), self.mount_point(), self.mount_point()
        (full / "file").touch()
        self.cluster.ok("touch", f"{self.root}/file")
        for code, args, *parts in (
                (EXIT_CONFLICT, [mounted.path], "already mounted", "picket umount"),
                (EXIT_CONFLICT, [full.path], "not empty", "nonempty"),
                (EXIT_NOT_FOUND, [free / "missing"], "no such directory", "mkdir"),
                (EXIT_FAILURE, [full / "file"], "not a directory"),
                (EXIT_NOT_FOUND, [free.path, "--root", "/missing"], "/missing"),
                (EXIT_FAILURE, [free.path, "--root", f"{self.root}/file"], "not a directory"),
                (EXIT_USAGE, [free.path, "--root", "relative"], "absolute"),
                (EXIT_USAGE, [free.path, "-o", "allow_others"], "no such option", "allow_other?"),
                (EXIT_USAGE, [free.path, "-o", "uid=1000"], "not supported", "chown"),
                (EXIT_USAGE, [free.path, "-o", "soft_limit=soon"], "1s to 24h"),
                (EXIT_USAGE, [free.path, "-o", "soft_limit=2m,hard_limit=1m"], "must not exceed"),
                (EXIT_USAGE, [free.path, "-o", "log"], "needs a value"),
                (EXIT_USAGE, [free.path, "-o", "trash=no"], "takes no value"),
                (EXIT_UNAVAILABLE, [free.path, "--master", "127.0.0.1:1"], "127.0.0.1:1")):
            with self.subTest(args=args):
                self.one_line(self.cluster.run("mount", *map(str, args), code=code), "picket mount: ", *parts)
                self.assertEqual((device_of(free.path), device_of(full.path)), (None, None))
        self.one_line(self.cluster.run("umount", str(free.path), code=EXIT_NOT_FOUND), "not a Picket mount")
        full.mount("-o", "nonempty").umount()

    def test_a_machine_without_fuse_is_told_what_to_do(self):
        point = self.mount_point()
        script = 'mount -t tmpfs none /dev && exec "$@"'
        done = subprocess.run(["unshare", "--mount", "sh", "-c", script, "sh", PICKET, "mount", point.path],
                              env=self.cluster.environment, capture_output=True, text=True)
        self.assertEqual(done.returncode, EXIT_FAILURE, done.stderr)
        self.assertRegex(done.stderr, "FUSE is not available: /dev/fuse: No such file.*modprobe fuse")

    def test_a_busy_mount_stays(self):
        mount = self.mount()
        program = self.program(mount.path)
        self.one_line(self.cluster.run("umount", str(mount.path), code=EXIT_CONFLICT), "is busy", "fuser")
        program("os.mkdir('still-works'), os.chdir('/')")
        mount.umount()

    def test_a_path_with_a_space_and_a_link(self):
        mount = self.mount_point()
        mount.path = mount.path.rename(mount.path.with_name("my files"))
        link = mount.path.with_name("link")
        link.symlink_to("my files")
        self.cluster.ok("mount", "link/", cwd=link.parent)
        mount.adopt()
        self.cluster.ok("umount", f"{link}/.")
        self.assertIsNone(device_of(mount.path))

    def test_a_signal_ends_a_foreground_mount_after_it_has_committed(self):
        mount = self.mount_point()
        with background(self.cluster.start("mount", "--foreground", "--root", self.root, str(mount.path))) as process:
            eventually(lambda: device_of(mount.path), "it is mounted")
            self.program(mount.path)("os.write(os.open('file', os.O_CREAT | os.O_WRONLY), b'never closed')")
            process.terminate()
            _, log = process.communicate(timeout=120)
        self.assertEqual((process.returncode, device_of(mount.path)), (0, None), log)
        self.assertEqual(self.cluster.ok("cat", f"{self.root}/file").out, "never closed")

    def test_after_a_kill_mounting_again_works_at_once(self):
        mount = self.mount("-o", "soft_limit=1h,hard_limit=1h")
        (mount / "closed").write_bytes(b"closed")
        self.program(mount.path)("(f := os.open('synced', os.O_CREAT | os.O_RDWR)), fcntl.flock(f, fcntl.LOCK_EX), "
                                 "os.write(f, b'synced'), os.fsync(f)")
        os.kill(mount.pid, signal.SIGKILL)
        mount.mount("--root", self.root)
        program = self.program(mount.path)
        program("(f := os.open('synced', os.O_WRONLY | os.O_APPEND)), fcntl.flock(f, fcntl.LOCK_EX), "
                "os.write(f, b', and more'), os.close(f), os.chdir('/')")
        self.assertEqual([(mount / name).read_text() for name in ("closed", "synced")], ["closed", "synced, and more"])
        os.kill(mount.pid, signal.SIGKILL)
        self.one_line(self.cluster.ok("umount", str(mount.path)), "warning", "had died")
        self.assertIsNone(device_of(mount.path))

    def test_metrics(self):
        port = free_port()
        mount = self.mount("-o", f"metrics=127.0.0.1:{port}")
        (mount / "file").write_bytes(b"x" * 1000)
        figures = metrics(port)
        self.assertEqual(figures["picket_mount_written_bytes_total"], 1000)
        self.assertEqual(figures['picket_mount_request_seconds_count{operation="create"}'], 1)
        self.assertEqual(figures["picket_mount_attached"], 1)
        self.assertGreater(figures['picket_mount_errors_total{errno="ENOENT"}'], 0)

    def test_an_ordinary_user_mounts_through_fusermount(self):
        if not shutil.which("fusermount3"):
            self.skipTest("not installed: fusermount3")
        picket, mount = self.install() / "picket", self.mount_point()
        shutil.chown(mount.path, "nobody")
        self.cluster.ok("chown", "nobody", self.root)
        user = {"env": {"PICKET_MASTER": self.cluster.status()["master"], "PATH": "/usr/bin:/bin"}, **as_user("nobody")}
        refused = subprocess.run([picket, "mount", "-o", "suid", mount.path], capture_output=True, text=True, **user)
        self.assertEqual(refused.returncode, EXIT_PERMISSION, refused.stderr)
        for _ in range(2):  # the second replaces a dead one
            if mount.pid:
                os.kill(mount.pid, signal.SIGKILL)
            self.command(picket, "mount", "--root", self.root, mount.path, **user)
            mount.adopt()
        program = self.program(mount.path, **as_user("nobody"))
        program("os.mkdir('mine')")
        self.assertEqual(self.cluster.ok("stat", "%u", f"{self.root}/mine").out, "nobody\n")
        with self.fails_with("EACCES"):
            os.listdir(mount.path)
        busy = subprocess.run([picket, "umount", mount.path], capture_output=True, text=True, **user)
        self.assertEqual(busy.returncode, EXIT_CONFLICT, busy.stderr)
        program("os.chdir('/')")
        self.command(picket, "umount", mount.path, **user)
        self.assertIsNone(device_of(mount.path))
        self.command(picket, "lock", "--mount", mount.path, f"{self.root}/lock", "--",
                     "rmdir", f"{mount.path}{self.root}/mine", **user)
        self.assertIsNone(device_of(mount.path))

    def test_fstab(self):
        fstab, mount = self.install() / "fstab", self.mount_point()
        self.cluster.ok("touch", f"{self.root}/file")
        fstab.write_text(f"127.0.0.1:1,{self.cluster.status()['master']}:{self.root} {mount.path} picket "
                         "defaults,_netdev,nofail,relatime,x-systemd.automount,allow_other,ro 0 0\n")
        for _ in range(2):  # the second finds it mounted
            self.command("mount", "--all", "--fstab", fstab, env=self.cluster.environment)
        mount.adopt()
        self.assertEqual(self.command("ls", mount.path, **as_user("nobody")), "file\n")
        self.assertIn("default_permissions,allow_other", pathlib.Path("/proc/self/mounts").read_text())
        self.command("umount", mount.path)

    def test_dev_and_suid_are_honoured_or_refused_aloud(self):
        place, mount = self.install(), self.mount_point()
        (place / "etc").mkdir()
        (place / "etc/fstab").touch()
        self.cover("/etc", "-t", "overlay", "-o", f"lowerdir={place}/etc:/etc", "none")
        fstab, source = place / "fstab", f"{self.cluster.status()['master']}:/"
        fstab.touch()
        self.cover("/etc/fstab", "--bind", fstab)
        for line, options, off, warns in (
                ("dev,suid", None, set(), False), ("suid", None, {"nodev"}, False),
                ("defaults", None, {"nodev", "nosuid"}, False), ("dev,suid", "nosuid", {"nosuid"}, False),
                (None, "dev,suid", {"nodev", "nosuid"}, True), (None, "with_suid,nodev", {"nodev"}, False)):
            fstab.write_text(f"{source} {mount.path} picket {line} 0 0\n" if line else "")
            words = [*(["-o", options] if options else []), *([] if line else ["-t", "picket", source]), mount.path]
            done = subprocess.run(["mount", *words], capture_output=True, text=True, env=self.cluster.environment)
            self.assertEqual(done.returncode, 0, done.stderr)
            flags = os.statvfs(mount.adopt().path).f_flag
            found = {name for name, bit in (("nodev", os.ST_NODEV), ("nosuid", os.ST_NOSUID)) if flags & bit}
            # Debian 12's mount(8) drops the two options, and Debian 13's passes them on.
            outcomes = [(off, warns), (set(), False)] if warns else [(off, warns)]
            self.assertIn((found, "with_suid" in done.stderr), outcomes, (line, options))
            mount.umount()

    def test_fstab_with_the_option_user(self):
        if not shutil.which("fusermount3"):
            self.skipTest("not installed: fusermount3")
        place, mount = self.install(), self.mount_point()
        shutil.chown(mount.path, "nobody")
        (place / "etc").mkdir()
        (place / "etc/fstab").write_text(f"{self.cluster.status()['master']}:/ {mount.path} picket noauto,user 0 0\n")
        self.cover("/etc", "-t", "overlay", "-o", f"lowerdir={place}/etc:/etc", "none")
        user = {"env": {"PATH": "/usr/bin:/bin"}, **as_user("nobody")}
        self.command("mount", mount.path, **user)
        mount.adopt()
        self.assertIn(self.root[1:], self.command("ls", mount.path, **user).split())
        self.command("umount", mount.path, **user)
        self.assertIsNone(device_of(mount.path))


if __name__ == "__main__":
    main()

"""Plain umount of a granted volume, which does not wait for the mount's last writes, and then a new mount."""

import contextlib
import os
import signal
import subprocess

from harness import background, freeze
from mount.mount_case import main
from mount.volume_case import VolumeTest

SECONDS_TO_ATTACH = 3


class Remount(VolumeTest):
    def test_the_next_mount_of_a_grant_finds_the_last_writes(self) -> None:
        self.create()
        self.cluster.ok("volume", "grant", self.name, "--to", "node", "--id", "pod")
        mount = self.mount_point()
        words = ("volume", "mount", self.name, "--id", "pod", str(mount.path), "-o", f"log={mount.log}")
        self.cluster.ok(*words)
        mount.adopt()

        writer = self.program(mount.path)
        chunkserver, = (p["pid"] for name, p in self.cluster.processes().items() if name != "master")
        freeze(chunkserver)
        try:
            writer("os.write(os.open('f', os.O_CREAT | os.O_WRONLY), b'accepted')")
            writer.process.kill()  # so that its close does not wait
            writer.process.wait(60)
            self.command("umount", mount.path)
            successor = self.enterContext(background(self.cluster.start(*words)))
            with contextlib.suppress(subprocess.TimeoutExpired):
                successor.wait(SECONDS_TO_ATTACH)
        finally:
            os.kill(chunkserver, signal.SIGCONT)

        self.assertEqual(successor.wait(60), 0)
        self.assertEqual((mount.adopt() / "f").read_text(), "accepted")

        os.kill(mount.pid, signal.SIGKILL)
        self.assertIn("neither synced nor closed", self.cluster.ok("umount", str(mount.path)).err)


if __name__ == "__main__":
    main()

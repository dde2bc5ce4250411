"""Runs the backup and the restore of docs/volumes.md."""

import os
import pathlib
import stat
import struct

from harness import PICKET
from hdfs.recipes import recipe
from mount.mount_case import main
from mount.volume_case import VolumeTest

PAGE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/volumes.md")
ACCESS, DEFAULT = "system.posix_acl_access", "system.posix_acl_default"
OWNER, USER, GROUP, MASK, OTHERS = 0x01, 0x02, 0x04, 0x10, 0x20
NO_ID = 0xFFFFFFFF
ENTRIES = ((OWNER, 6, NO_ID), (USER, 6, 2000), (GROUP, 0, NO_ID), (MASK, 6, NO_ID), (OTHERS, 0, NO_ID))
# As Linux stores it. The mode then shows 0660, although the group has no right.
ACL = struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in ENTRIES)
PATHS = ("share", "share/older", "share/pay")
DESCRIBE = ("[[(s := os.stat(p)).st_mode, s.st_uid, s.st_gid, {n: os.getxattr(p, n).hex() for n in os.listxattr(p)}]"
            f" for p in {PATHS}]")


class Manual(VolumeTest):
    def test_a_restored_volume_admits_the_same_users(self) -> None:
        self.cluster.ok("volume", "create", "demo", "--size", "1GiB")
        holder = self.hold(volume="demo")
        holder("os.mkdir('share')")
        holder("[os.close(os.open(f'share/{name}', os.O_CREAT, 0o640)) for name in ('older', 'pay')]")
        holder("os.chown('share/pay', 1234, 100)")
        for path, name, value in (("share/pay", ACCESS, ACL), ("share", DEFAULT, ACL), ("share", "trusted.id", b"7"),
                                  ("share/pay", "user.note", b"8")):
            holder(f"os.setxattr({path!r}, {name!r}, {value!r})")
        before = holder(DESCRIBE)
        self.assertEqual([sorted(attributes) for *_, attributes in before],
                         [[DEFAULT, "trusted.id"], [], [ACCESS, "user.note"]])
        self.assertEqual(holder.end(), 0)
        self.cluster.ok("volume", "snapshot", "demo", "monday")

        variables = {**self.cluster.environment, "PATH": f"{os.path.dirname(PICKET)}:{os.environ['PATH']}"}
        self.command("sh", "-ec", recipe("Back up and restore", page=PAGE), cwd=self.scratch, env=variables)
        self.assertEqual(self.hold(volume="restored")(DESCRIBE), before)
        self.assertEqual(stat.S_IMODE(os.stat(f"{self.scratch}/demo.tgz").st_mode), 0o600)


if __name__ == "__main__":
    main()

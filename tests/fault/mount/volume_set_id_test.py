"""The set-group-ID bit of a volume's file when its owner sets an ACL."""

import os
import stat
import struct

from mount.mount_case import main
from mount.volume_case import VolumeTest

OWNER, GROUP, OTHER_GROUP = 61001, 61002, 61003
ACL_VERSION, ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER = 2, 0x01, 0x04, 0x20
ALL_MAY_EXECUTE = struct.pack("<I", ACL_VERSION) + b"".join(
    struct.pack("<HHi", tag, 0o5, -1) for tag in (ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER))


class SetGroupId(VolumeTest):
    def test_an_acl_clears_it_unless_the_caller_is_root_or_in_the_group(self) -> None:
        self.create()
        mount = self.hold().mount
        for name, user, group, groups, mode in (("outsider", OWNER, OTHER_GROUP, [], 0o555),
                                                ("member", OWNER, GROUP, [], 0o2555),
                                                ("supplementary", OWNER, OTHER_GROUP, [GROUP], 0o2555),
                                                ("root", 0, OTHER_GROUP, [], 0o2555)):
            with self.subTest(name):
                (mount / name).touch()
                os.chown(mount / name, OWNER, GROUP)
                (mount / name).chmod(0o2600)
                caller = self.program(mount.path, user=user, group=group, extra_groups=groups)
                caller(f"os.setxattr({name!r}, 'system.posix_acl_access', {ALL_MAY_EXECUTE!r})")
                self.assertEqual(stat.S_IMODE((mount / name).stat().st_mode), mode)


if __name__ == "__main__":
    main()

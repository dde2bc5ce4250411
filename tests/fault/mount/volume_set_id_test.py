"""The set-ID bits of a volume's file when it is changed."""

import itertools
import os
import re
import stat
import struct

from mount.mount_case import main
from mount.volume_case import VolumeTest

OWNER, GROUP, OTHER_GROUP, WRITER = 61001, 61002, 61003, 61004
ACL_VERSION, ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER = 2, 0x01, 0x04, 0x20
ALL_MAY_EXECUTE = struct.pack("<I", ACL_VERSION) + b"".join(
    struct.pack("<HHi", tag, 0o5, -1) for tag in (ACL_USER_OBJ, ACL_GROUP_OBJ, ACL_OTHER))
CHANGES = {
    "fallocate": "os.posix_fallocate(f, 65536, 65536)",
    "punch": "__import__('ctypes').CDLL(None).fallocate(f, 3, 65536, 65536) == 0 or os.close(-1)",
    "write": "os.write(f, b'x')",
    "ftruncate": "os.ftruncate(f, 1)",
    "O_TRUNC": "os.close(os.open(name, os.O_WRONLY | os.O_TRUNC))",
}
# Before and after a change by somebody outside the file's group, and by a member.
MODES = [(0o6666, 0o666, 0o2666), (0o6676, 0o676, 0o676), (0o6766, 0o766, 0o2766), (0o2777, 0o777, 0o777)]
if [int(number) for number in re.findall(r"\d+", os.uname().release)[:2]] >= [6, 2]:
    MODES.append((0o2666, 0o666, 0o2666))  # older kernels keep that bit


class SetGroupId(VolumeTest):
    def test_changes_clear_the_bits_as_on_a_local_disk(self) -> None:
        """The cases of xfstests' generic/683 and 684, and the same for writes and truncations."""
        for options in ((), ("--shared",)):
            self.name += "x"
            self.create(*options)
            mount = self.hold().mount
            callers = [self.program(mount.path, user=user, group=OTHER_GROUP, extra_groups=groups)
                       for user, groups in ((0, []), (WRITER, []), (WRITER, [GROUP]))]
            for change, modes, who in itertools.product(CHANGES, MODES, range(len(callers))):
                name = f"{change}-{modes[0]:o}-{('root', 'outsider', 'member')[who]}"
                with self.subTest(name, options=options):
                    (mount / name).write_bytes(b"X" * 196608)
                    os.chown(mount / name, OWNER, GROUP)
                    (mount / name).chmod(modes[0])
                    callers[who](f"(f := os.open(name := {name!r}, os.O_RDWR)), {CHANGES[change]}, os.close(f)")
                    self.assertEqual(oct(stat.S_IMODE((mount / name).stat().st_mode)), oct(modes[who]))

    def test_it_stays_if_an_outsider_changes_no_content(self) -> None:
        self.create()
        mount = self.hold().mount
        outsider = self.program(mount.path, user=WRITER, group=OTHER_GROUP, extra_groups=[])
        for mode, call in ((0o2644, "os.chown('f', -1, -1)"), (0o2666, "os.utime('f')")):
            (mount / "f").touch()
            (mount / "f").chmod(mode)
            outsider.errno(call)
            self.assertEqual(stat.S_IMODE((mount / "f").stat().st_mode), mode)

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

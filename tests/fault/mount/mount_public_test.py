"""Public objects of S3, as programs on a mount see, copy and close them."""

import os
import subprocess
from typing import Any

from harness import eventually
from mount.mount_case import QUICK, MountTest, main
from public_bucket import PublicBucket


class Public(MountTest):
    chunkservers = 1
    settings: dict[str, Any] = {**QUICK, "gateways": 1, "master_default_replication": 1}

    def test_it_is_shown_and_closed_but_not_copied(self) -> None:
        bucket = PublicBucket(self.cluster, "site")
        mount = self.mount_point().mount("--root", bucket.path)
        self.assertNotIn("user.s3.public", os.listxattr(mount / "private"))
        for key, reason in (("acl", b"acl"), ("pub/policy", b"policy")):
            self.assertIn("user.s3.public", os.listxattr(mount / key))
            self.assertEqual(os.getxattr(mount / key, "user.s3.public"), reason)
            subprocess.run(["cp", "--preserve=mode,xattr", mount / key, mount / "copy"], check=True)
            self.assertEqual((bucket.unsigned(f"/{key}"), bucket.unsigned("/copy")), (200, 403))
            os.chmod(mount / key, 0o640)
            self.assertEqual(bucket.unsigned(f"/{key}"), 403)
            self.assertNotIn("user.s3.public", os.listxattr(mount / key))

        # The mode stays the same, and the file is still being written.
        program = self.program(mount.path)
        descriptor = program("os.open('pub/new', os.O_CREAT | os.O_WRONLY, 0o600)")
        for call in (f"os.write({descriptor}, b'x')", f"os.fchmod({descriptor}, 0o600)", f"os.close({descriptor})"):
            program(call)
        self.assertEqual(bucket.unsigned("/pub/new"), 403)

    def test_a_busy_mount_learns_of_a_new_policy_and_of_a_move_under_it(self) -> None:
        bucket = PublicBucket(self.cluster, "later")
        bucket.delete("?policy")
        bucket.put("/draft/page", b"x")
        mount = self.mount_point().mount("--root", bucket.path)

        def is_public(key: str) -> bool:
            return "user.s3.public" in os.listxattr(mount / key)
        for _ in range(3):
            self.assertEqual([is_public(key) for key in ("pub/policy", "draft/page", "private")], [False] * 3)
        bucket.allow("pub/*")
        eventually(lambda: not is_public("private") and is_public("pub/policy"), "the policy shows")
        bucket.allow("live/*")
        os.rename(mount / "draft", mount / "live")
        eventually(lambda: is_public("live/page"), "the move shows")


if __name__ == "__main__":
    main()

"""setfacl, and what the copying commands make of ACLs, as an ordinary user."""

import json

from copy_fixture import ORDINARY, CopyTest
from harness import EXIT_USAGE, main

SHARED = ["user::rw-", "user:bob:rw-", "group::---", "mask::rw-", "other::---"]
PRIVATE = ["user::rw-", "group::---", "other::---"]


class AclCommands(CopyTest):
    def setUp(self) -> None:
        self.begin(self.id().rpartition(".")[2], ORDINARY)
        (self.local / "new").write_text("new")
        self.run_lines("mkdir @/tree @/team", "put new @/tree/f", f"setfacl --set {','.join(SHARED)} @/tree/f",
                       "setfacl -m d:u:eve:rwx @/team")

    def run_lines(self, *lines: str, code: int = 0) -> str:
        return "".join(self.picket(*line.replace("@", self.remote).split(), code=code) for line in lines)

    def acl(self, path: str) -> list[str]:
        return list(json.loads(self.run_lines(f"getfacl --json {path}"))["entries"][0]["acl"])

    def test_a_copy_without_the_acl_does_not_give_the_mask_to_the_group(self) -> None:
        for number, verb in enumerate(("cp", "dfs -cp -p")):
            self.run_lines(f"{verb} @/tree/f @/{number}")
            self.assertEqual(self.acl(f"@/{number}"), PRIVATE, verb)
        self.run_lines("setfacl -m u:eve:-- @/tree", "getmerge @/tree merged")
        self.assertEqual((self.local / "merged").stat().st_mode & 0o777, 0o600)
        for number, verb in enumerate(("get", "get -p", "sync", "sync -p")):
            self.run_lines(f"{verb} @/tree ./{number}")
            modes = [(self.local / path).stat().st_mode & 0o777 for path in (f"{number}", f"{number}/f")]
            self.assertEqual(modes, [0o700, 0o600], verb)

    def test_a_plain_copy_stays_usable_under_a_default_acl(self) -> None:
        self.run_lines("cp @/tree/f @/team")
        self.assertEqual(self.acl("@/team/f"), ["user::rw-", "user:eve:rwx", "group::r-x", "mask::rw-", "other::---"])

    def test_preserving_replaces_what_is_inherited(self) -> None:
        self.run_lines("mkdir @/tree/sub", "touch @/tree/plain", "setfacl -m d:g:staff:rx @/tree/sub")
        for number, verb in enumerate(("cp -p", "dfs -cp -pa")):
            self.run_lines(f"{verb} @/tree @/team/{number}")
            for name in ("", "/f", "/plain", "/sub"):
                self.assertEqual(self.acl(f"@/team/{number}{name}"), self.acl(f"@/tree{name}"), (verb, name))

    def test_the_rights_of_a_group_that_cannot_be_kept_do_not_pass_to_another(self) -> None:
        if ORDINARY.pw_name != "nobody":
            self.skipTest("needs root")
        self.cluster.ok("chgrp", "foreign", f"{self.remote}/tree/f")
        self.run_lines("setfacl -m g::rw @/tree/f", "cp -p @/tree/f @/copy")
        self.assertEqual(self.acl("@/copy"), SHARED)

    def test_a_replaced_moved_or_restored_file_keeps_its_acl(self) -> None:
        self.run_lines("mv @/tree/f @/team/f", "rm @/team/f", "put new @/other")
        for command in ("trash restore", "put -f new", "dfs -put -f new", "cp -f @/other", "moveFromLocal -f new"):
            self.run_lines(f"{command} @/team/f")
            self.assertEqual(self.acl("@/team/f"), SHARED, command)

    def test_mistakes(self) -> None:
        for arguments, cause in (("@", "exactly one"), ("-b -k @", "exactly one"), ("-m u:bob:r", "path"),
                                 ("-m u:bob @", "user:ann:rw-"), ("-x u:bob:r @", "user:ann or"),
                                 ("-m u:bob:rwz @", "'u:bob:rwz'"), ("-m d:u:bob:r @/tree/f", "only directories")):
            self.assertIn(cause, self.run_lines(f"setfacl {arguments}", code=EXIT_USAGE))
        self.run_lines("admin new-file-group other", code=EXIT_USAGE)


if __name__ == "__main__":
    main()

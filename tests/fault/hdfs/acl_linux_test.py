"""Random ACLs, inheritance and access, compared with Linux. PICKET_ACL_SEEDS=N runs more seeds."""

import errno
import grp
import os
import pathlib
import pwd
import random
import struct

from harness import main
from web_case import WebTest

USERS = [pwd.getpwnam(name) for name in ("daemon", "bin", "sys", "nobody")]
# The tags of Linux's extended attributes, in their order.
OWNER, USER, OWNING_GROUP, GROUP, MASK, OTHER = 1, 2, 4, 8, 16, 32
TYPES = {OWNER: "user", USER: "user", OWNING_GROUP: "group", GROUP: "group", MASK: "mask", OTHER: "other"}
ATTRIBUTES = {"": "system.posix_acl_access", "default:": "system.posix_acl_default"}
Entry = tuple[int, int, int]  # tag, rights, ID


def letters(rights: int) -> str:
    return "".join(letter if rights & bit else "-" for letter, bit in zip("rwx", (4, 2, 1)))


def text(scope: str, entry: Entry) -> str:
    tag, rights, number = entry
    name = pwd.getpwuid(number).pw_name if tag == USER else grp.getgrgid(number).gr_name if tag == GROUP else ""
    return f"{scope}{TYPES[tag]}:{name}:{letters(rights)}"


def linux_acl(path: str) -> list[str]:
    mode = os.stat(path).st_mode
    scopes = {"": [(OWNER, mode >> 6, 0), (OWNING_GROUP, mode >> 3, 0), (OTHER, mode, 0)]}
    for scope, attribute in ATTRIBUTES.items():
        if attribute in os.listxattr(path):
            scopes[scope] = list(struct.iter_unpack("<HHI", os.getxattr(path, attribute)[4:]))
    return sorted(text(scope, entry) for scope, entries in scopes.items() for entry in entries)


def linux_allows(path: str, user: pwd.struct_passwd, rights: int) -> bool:
    groups = os.getgroups()
    os.setgroups(os.getgrouplist(user.pw_name, user.pw_gid))
    os.setresgid(user.pw_gid, -1, -1)
    os.setresuid(user.pw_uid, -1, -1)
    try:
        return os.access(path, rights)
    finally:
        os.setresuid(0, -1, -1)
        os.setresgid(os.getegid(), -1, -1)
        os.setgroups(groups)


class AgainstLinux(WebTest):
    """A path in the store has its twin below the scratch directory."""

    chunkservers = 1
    settings = {"master_default_replication": "1", "master_min_write_replicas": "1"}

    def set_random_acl(self, rng: random.Random, path: str, scope: str, least: int = 0) -> None:
        keys = [(USER, user.pw_uid) for user in rng.sample(USERS, rng.randrange(3))]
        keys += [(GROUP, user.pw_gid) for user in rng.sample(USERS, rng.randrange(3))]
        keys += [(MASK, 0)] if keys or rng.random() < 0.3 else []
        keys += [(OWNER, 0), (OWNING_GROUP, 0), (OTHER, 0)]
        entries = [(tag, rng.randrange(8) | least, number) for tag, number in sorted(keys)]
        try:
            os.setxattr(self.scratch + path, ATTRIBUTES[scope],
                        struct.pack("<I", 2) + b"".join(struct.pack("<HHI", *entry) for entry in entries))
        except OSError as error:
            if error.errno != errno.EOPNOTSUPP:
                raise
            self.skipTest("the file system has no ACLs")
        rng.shuffle(entries)
        self.ok("PUT", "SETACL", path, aclspec=",".join(text(scope, entry) for entry in entries))

    def give_away(self, rng: random.Random, path: str) -> None:
        owner, group = rng.choice(USERS), grp.getgrgid(rng.choice(USERS).pw_gid)
        os.chown(self.scratch + path, owner.pw_uid, group.gr_gid)
        self.ok("PUT", "SETOWNER", path, owner=owner.pw_name, group=group.gr_name)

    def create_in_every_way(self, rng: random.Random, top: str) -> None:
        mode, umask = 0o600 | rng.randrange(0o200), rng.choice((0o022, 0o027, 0o077))
        tree = pathlib.Path(f"{self.scratch}{top}-source")
        os.umask(0)
        for name in "ab":
            (tree / name).mkdir(parents=True)
            (tree / name / "f").touch(mode)
            (tree / name / "f").write_text(name)
        self.cluster.ok("put", str(tree), f"{top}-source")
        os.umask(umask)
        twin = pathlib.Path(self.scratch + top)
        for verb, source in (("put", str(tree)), ("sync", f"file:{tree}"), ("cp", f"{top}-source")):
            self.cluster.ok(verb, source, f"{top}/{verb}")
            for name in "ab":
                (twin / verb / name).mkdir(parents=True)
                (twin / verb / name / "f").touch(mode)
        for number, command in enumerate(("touch", "put -", "appendToFile -", "records append --lines")):
            self.cluster.ok(*command.split(), f"{top}/{number}", stdin=b"line\n")
            (twin / str(number)).touch()
        self.cluster.ok("mkdir", f"{top}/mkdir")
        (twin / "mkdir").mkdir()
        modes = {"permission": f"{mode & ~umask:o}", "unmaskedpermission": f"{mode:o}"}
        self.ok("PUT", "CREATE", f"{top}/create", b"x", **modes)
        (twin / "create").touch(mode)
        self.ok("PUT", "MKDIRS", f"{top}/mkdirs", **modes)
        (twin / "mkdirs").mkdir(mode)

    def compare_tree(self, top: str) -> None:
        entries = self.cluster.ok("getfacl", "-R", "--json", top).json["entries"]
        self.assertEqual(len(entries), 1 + len(list(pathlib.Path(self.scratch + top).rglob("*"))))
        for entry in entries:
            twin = pathlib.Path(self.scratch + entry["path"])
            self.assertEqual((sorted(entry["acl"]), entry["mode"], entry["group"]),
                             (linux_acl(str(twin)), f"{twin.stat().st_mode & 0o7777:04o}", twin.group()), twin)

    def compare_access(self, path: str) -> None:
        acl = linux_acl(self.scratch + path)
        if "mask::---" in acl:
            return  # Linux then ignores the named entries, unlike POSIX and HDFS
        for user in USERS:
            for rights in range(1, 8):
                response = self.gateway.call("GET", "CHECKACCESS", path, user=user.pw_name, fsaction=letters(rights))
                self.assertEqual(response.status, 200 if linux_allows(self.scratch + path, user, rights) else 403,
                                 (path, user.pw_name, letters(rights), acl))

    def test_random_acls(self) -> None:
        if os.geteuid() != 0:
            self.skipTest("needs root")
        self.addCleanup(os.umask, os.umask(0))
        os.chmod(self.scratch, 0o755)
        self.cluster.ok("admin", "new-file-group", "creator")
        for seed in range(int(os.environ.get("PICKET_ACL_SEEDS", 8))):
            rng, top = random.Random(seed), f"/seed-{seed}"
            os.mkdir(self.scratch + top)
            self.cluster.ok("mkdir", top)
            self.give_away(rng, top)
            if seed % 2:
                os.chmod(self.scratch + top, 0o2755)
                self.cluster.ok("chmod", "g+s", top)
            self.set_random_acl(rng, top, "", least=1)
            if seed % 4 != 3:
                self.set_random_acl(rng, top, "default:")
            self.create_in_every_way(rng, top)
            self.compare_tree(top)
            for path in (f"{top}/{name}" for name in ("0", "1", "create", "mkdir")):
                self.give_away(rng, path)
                if rng.random() < 0.6:
                    self.set_random_acl(rng, path, "")
                if rng.random() < 0.4:
                    mode = rng.randrange(0o1000)
                    os.chmod(self.scratch + path, mode)
                    self.ok("PUT", "SETPERMISSION", path, permission=f"{mode:o}")
                self.compare_access(path)
            self.compare_tree(top)


if __name__ == "__main__":
    main()

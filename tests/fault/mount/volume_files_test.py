"""Files in a volume: its size, several holders of a shared one, and grants to hosts that act for nobody."""

import os
from typing import Any

from harness import EXIT_CONFLICT, EXIT_USAGE, MIB, eventually
from mount.mount_case import EXIT_PERMISSION, Mount, main
from mount.volume_case import VolumeTest
from security.secure_case import Person, SecureTest

UNKNOWN_ID = 54321


class Files(VolumeTest):
    def test_a_full_volume_refuses_only_growth(self) -> None:
        self.create(size="4MiB")
        holder = self.hold()

        def df() -> list[int]:
            return list(map(int, self.command("df", "-B1", "--output=size,used,avail", holder.mount.path).split()[3:]))
        self.assertEqual(df(), [4 * MIB, 0, 4 * MIB])
        holder(f"(f := os.open('f', os.O_CREAT | os.O_RDWR)), [os.write(f, b'a' * {MIB}) for _ in range(3)]")
        self.assertEqual(df(), [4 * MIB, 3 * MIB, MIB])

        def listed_while_open() -> bool:
            holder("os.pwrite(f, b'a', 0)")
            return bool(self.listed()["used"] == 3 * MIB)
        eventually(listed_while_open, "ls counts the open chunk")
        self.assertEqual(holder.errno(f"os.posix_fallocate(f, 0, {5 * MIB})"), "ENOSPC")
        holder(f"os.posix_fallocate(f, 0, {4 * MIB})")
        self.assertEqual(holder.errno(f"os.pwrite(f, b'c', {4 * MIB})"), "ENOSPC")
        self.assertEqual(df(), [4 * MIB, 4 * MIB, 0])
        self.cluster.ok("volume", "snapshot", self.name)
        holder(f"os.pwrite(f, b'b' * {MIB}, {3 * MIB}), os.pwrite(f, b'B', 0), os.fsync(f)")
        self.assertTrue(self.cluster.ok("cat", f"{self.stored}/f").raw == b"B" + b"a" * (3 * MIB - 1) + b"b" * MIB)
        self.one_line(self.cluster.run("volume", "resize", self.name, "--size", "2MiB", code=EXIT_USAGE), "not fit")

        self.cluster.ok("volume", "resize", self.name, "--size", "5MiB")
        eventually(lambda: df()[0] == 5 * MIB, "df shows the new size")
        holder(f"os.pwrite(f, b'c' * {MIB}, {4 * MIB}), os.close(f), os.unlink('f')")
        eventually(lambda: df() == [5 * MIB, 0, 5 * MIB], "the deleted file takes no room")
        self.assertEqual(holder(f"open('g', 'wb', 0).write(bytes({5 * MIB}))"), 5 * MIB)
        self.assertEqual((holder.end(), self.listed()["used"]), (0, 5 * MIB))

    def test_a_snapshot_has_the_closed_files_with_their_modes_and_times(self) -> None:
        self.create()
        holder = self.hold()
        source = self.mount_point().path
        for number in range(20):
            (source / str(number)).write_bytes(os.urandom(5000))
            (source / str(number)).chmod(0o600 if number % 2 else 0o755)
        self.command("cp", "-a", source, holder.mount.path / "tree")
        self.cluster.ok("volume", "clone", self.name, f"{self.name}-copy")
        copy = self.hold(volume=f"{self.name}-copy").mount.path / "tree"
        for file in source.iterdir():
            wanted, found = ((path.read_bytes(), path.stat().st_mode, path.stat().st_mtime_ns)
                             for path in (file, copy / file.name))
            self.assertTrue(wanted == found, f"{file.name}: {wanted[1:]} and {found[1:]}")

    def test_a_write_that_does_not_append_lands_at_its_offset(self) -> None:
        self.create()
        no_append = 0x20  # RWF_NOAPPEND
        for writer in self.hold(), self.program(self.mount().path):
            writer("(f := os.open('f', os.O_CREAT | os.O_RDWR | os.O_APPEND)), os.write(f, b'0123456789')")
            # Linux has had the flag since 6.9.
            refusal = writer.errno(f"os.pwritev(f, [b'XX'], 2, {no_append})")
            self.assertIn(refusal, (None, "ENOTSUP", "EOPNOTSUPP"))
            writer("os.write(f, b'!'), os.close(f)")
            self.assertEqual(writer("open('f').read()"), "0123456789!" if refusal else "01XX456789!")

    def test_the_holders_of_a_shared_volume_share_files_locks_and_the_size(self) -> None:
        self.create("--shared", size="1MiB")
        one, two = self.hold("--id", "one"), self.hold("--id", "two", "--wait", "0")
        self.assertEqual(sorted(mount["id"] for mount in self.listed()["mounts"]), ["one", "two"])
        self.cluster.ok("volume", "grant", self.name, "--to", "node", "--id", "three")
        rows = [line.split() for line in self.cluster.ok("volume", "ls", self.name).out.splitlines()[1:]]
        self.assertEqual({row[-1]: word for row in rows for word in row if word.endswith(",shared")},
                         {"one": "mounted,shared", "two": "mounted,shared", "three": "granted,shared"})
        one("(f := os.open('f', os.O_CREAT | os.O_RDWR)), os.write(f, b'one'), os.close(f)")
        self.assertEqual(two("open('f').read()"), "one")
        one("(f := os.open('f', os.O_RDWR)), fcntl.flock(f, fcntl.LOCK_EX)")
        lock = "fcntl.flock(g := os.open('f', os.O_RDWR), fcntl.LOCK_EX | fcntl.LOCK_NB)"
        self.assertEqual(two.errno(lock), "EAGAIN")
        self.cluster.ok("volume", "revoke", self.name, "--id", "one")
        two(lock)
        self.assertEqual(two.errno(f"[os.write(g, bytes({MIB})) for _ in range(3)]"), "ENOSPC")
        self.cluster.run("volume", "run", self.name, "--token", "1", "--", "true", code=EXIT_USAGE)
        self.assertEqual(two.end(), 0)


class NodesTest(VolumeTest, SecureTest):
    def node(self, name: str) -> str:
        return self.enrol(name, "--role=host", "--mount-only")

    def mount_granted(self, credentials: str, grant: str, code: int = 0) -> Mount:
        mount = self.mount_point()
        host = Person(self.scratch)  # only the credentials name the master
        host.run("volume", "mount", self.name, "--id", grant, str(mount.path),
                 "-o", f"credentials={credentials},log={mount.log}", code=code)
        return mount if code else mount.adopt()


class Keys(NodesTest):
    def test_a_grant_to_a_key_admits_one_machine_also_after_its_renewals(self) -> None:
        def whoami(credentials: str) -> Any:
            return self.stranger(PICKET_CREDENTIALS=credentials).ok("whoami", "--json").json
        self.create()
        granted, other = self.node("nodes"), self.node("nodes")
        key = whoami(granted)["fingerprint"]
        self.assertNotEqual(whoami(other)["fingerprint"], key)
        self.one_line(self.cluster.run("volume", "grant", self.name, "--to", key[:-1], "--id", "pod", code=EXIT_USAGE),
                      "nor a fingerprint")
        self.cluster.ok("volume", "grant", self.name, "--to", key, "--id", "pod")
        self.assertIn(key, self.cluster.ok("volume", "ls", self.name).out)
        self.mount_granted(other, "pod", EXIT_PERMISSION)
        mount = self.mount_granted(granted, "pod")

        def all_have_renewed() -> bool:
            whoami(granted), whoami(other)
            return not self.cluster.ok("admin", "security", "status", "--json").json["authorities"][0]["holders"]
        for _ in range(2):  # the second renewal finds the fingerprint in the certificate, and not in its key
            serial = whoami(granted)["certificate"]["serial"]
            self.cluster.ok("admin", "security", "rotate-ca")
            eventually(all_have_renewed, "all have renewed")
            self.assertNotEqual(whoami(granted)["certificate"]["serial"], serial)
            (mount / serial).mkdir()
            mount.umount()
            self.cluster.ok("admin", "security", "retire-ca", "--force")
            self.mount_granted(other, "pod", EXIT_PERMISSION)
            mount = self.mount_granted(granted, "pod")
        self.assertEqual(whoami(granted)["fingerprint"], key)
        self.assertEqual(len(os.listdir(mount.path)), 2)


class Grants(NodesTest):
    def test_a_grant_moves_from_one_host_to_another(self) -> None:
        self.create()
        first, second = self.node("first"), self.node("second")
        self.mount_granted(first, "pod", EXIT_PERMISSION)
        self.cluster.ok("volume", "grant", self.name, "--to", "first", "--id", "pod")
        self.mount_granted(second, "pod", EXIT_PERMISSION)
        self.mount_granted(first, "other", EXIT_PERMISSION)
        self.cluster.run("volume", "run", self.name, "--wait", "0", "--", "true", code=EXIT_CONFLICT)
        old = self.mount_granted(first, "pod")
        self.assertEqual([(mount["id"], mount["user"]) for mount in self.listed()["mounts"]], [("pod", "first")])

        (old / "own").mkdir(0o700)
        os.chown(old / "own", UNKNOWN_ID, UNKNOWN_ID + 1)
        service = self.program(old / "own", user=UNKNOWN_ID, group=UNKNOWN_ID + 1, extra_groups=[])
        service("(f := os.open('f', os.O_CREAT | os.O_WRONLY, 0o600)), os.write(f, b'synced'), os.fsync(f)")
        other = self.program(old.path, user=UNKNOWN_ID + 2, group=UNKNOWN_ID + 2, extra_groups=[])
        self.assertEqual(other.errno("open('own/f')"), "EACCES")

        self.cluster.ok("volume", "revoke", self.name, "--id", "pod")
        self.assertEqual(self.listed()["state"], "free")
        self.assertEqual(service.errno("os.write(f, b' late'), os.fsync(f)"), "ESTALE")
        self.mount_granted(first, "pod", EXIT_PERMISSION)
        self.cluster.ok("volume", "grant", self.name, "--to", "second", "--id", "pod")
        new = self.mount_granted(second, "pod")
        self.assertEqual(self.command("stat", "-c", "%u %g %a", new / "own/f"), f"{UNKNOWN_ID} {UNKNOWN_ID + 1} 600\n")
        self.assertEqual(self.command("cat", new / "own/f"), "synced")
        new.umount()
        self.assertEqual(self.listed()["state"], "granted")

    def test_a_second_mount_of_a_grant_ends_the_first(self) -> None:
        self.create()
        node = self.node("node")
        self.cluster.ok("volume", "grant", self.name, "--to", "node", "--id", "pod")
        old = self.mount_granted(node, "pod")
        (old / "early").mkdir()
        new = self.mount_granted(node, "pod")
        with self.fails_with("ESTALE"):
            (old / "late").mkdir()
        self.assertEqual(os.listdir(new.path), ["early"])

    def test_a_node_reaches_nothing_without_its_mount(self) -> None:
        self.create()
        node = self.stranger(PICKET_CREDENTIALS=self.node("confined"))
        self.cluster.ok("volume", "grant", self.name, "--to", "confined", "--id", "pod")
        for words in (("ls", self.stored), ("mkdir", f"{self.root}/d"), ("volume", "revoke", self.name, "--id", "pod"),
                      ("volume", "create", "more", "--size", "1MiB")):
            with self.subTest(words):
                node.run(*words, code=EXIT_PERMISSION)

    def test_only_its_owner_uses_a_volume_until_the_modes_allow_more(self) -> None:
        ann, bob = self.user("ann"), self.user("bob")
        self.cluster.ok("mkdir", "-p", "/volumes")
        self.cluster.ok("chmod", "1777", "/volumes")
        ann.ok("volume", "create", self.name, "--size", "1MiB")
        write = ("volume", "run", self.name, "--", "sh", "-c", 'umask 077; echo x >>"$PICKET_VOLUME/f"')
        ann.ok(*write)
        for words in (write, ("cat", f"{self.stored}/f"), ("volume", "clone", self.name, "copy"),
                      ("volume", "rm", self.name)):
            bob.run(*words, code=EXIT_PERMISSION)
        self.assertEqual(bob.ok("volume", "ls", "--json").json["volumes"], [])
        ann.ok("chmod", "755", f"/volumes/{self.name}")
        self.assertEqual(bob.ok("cat", f"{self.stored}/f").out, "x\n")
        bob.run(*write, code=EXIT_PERMISSION)
        ann.ok("setfacl", "-m", "user:bob:rw-", f"/volumes/{self.name}/lock")
        bob.ok(*write)
        self.assertEqual(ann.ok("cat", f"{self.stored}/f").out, "x\nx\n")


if __name__ == "__main__":
    main()

"""git, SQLite, rsync and fio on a mount. A second mount checks the results, so that no cache can vouch for them."""

import os
import pathlib
import random
import shutil
import tempfile

from harness import MIB
from mount.mount_case import MountTest, main

TRANSFER = """[db.executescript('''
    begin immediate;
    update accounts set balance = balance - 1 where id = 1;
    update accounts set balance = balance + 1 where id = 2;
    insert into history values (randomblob(3000));
    commit;''') for _ in range(15)]"""


def make_tree(top, files):
    chance = random.Random(1)
    for number in range(files):
        path = top / f"directory{number % 5}" / f"file {number}"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(chance.randbytes(3 * MIB if number == 0 else chance.randrange(20_000)))
    (top / "symlink").symlink_to("directory0/file 0")


class Programs(MountTest):
    def setUp(self):
        super().setUp()
        self.local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        self.first, self.second = self.mount(), self.mount()

    def need(self, program):
        if not shutil.which(program):
            self.skipTest(f"not installed: {program}")

    def test_a_thin_image_and_its_discard(self):
        def data_files():
            return set(pathlib.Path(self.cluster.directory).rglob("replicas/*.data"))

        def stored():
            return sum(path.stat().st_blocks * 512 for path in data_files() - earlier)
        self.need("fallocate")
        earlier, data = data_files(), os.urandom(2 * MIB)
        with open(self.first / "image", "wb") as image:
            image.truncate(1 << 40)
            image.seek(20 * MIB)
            image.write(data)
        self.assertIn(stored() // MIB, (6, 7))
        self.command("fallocate", "--punch-hole", "--offset", 20 * MIB + 10, "--length", "2T", self.first / "image")
        self.assertLess(stored(), MIB)
        self.assertEqual((self.second / "image").stat().st_size, 1 << 40)
        with open(self.second / "image", "rb") as image:
            self.assertTrue(image.read(23 * MIB) == bytes(20 * MIB) + data[:10] + bytes(3 * MIB - 10))

    def test_git(self):
        self.need("git")

        def git(directory, *words):
            return self.command("git", "-C", directory, "-c", "user.name=Ann", "-c", "user.email=ann@picket.invalid",
                                *words, env={"PATH": os.environ["PATH"], "HOME": self.scratch})
        make_tree(self.local, 40)
        for words in (["init"], ["add", "."], ["commit", "-m", "first"]):
            git(self.local, *words)
        git(self.first.path, "clone", f"file://{self.local}", "clone")
        (self.first / "clone/directory1/file 1").write_text("changed")
        for words in (["mv", "directory2", "moved"], ["commit", "-am", "second"], ["gc", "--prune=now"]):
            git(self.first / "clone", *words)
        git(self.second / "clone", "fsck", "--full", "--strict")
        self.assertEqual(git(self.second / "clone", "status", "--porcelain"), "")
        self.assertEqual(git(self.second / "clone", "log", "--format=%s"), "second\nfirst\n")
        git(self.second.path, "clone", "--local", "clone", "linked")  # with hard links
        self.command("diff", "-r", "--no-dereference", "-x", ".git", self.first / "clone", self.first / "linked")

    def test_sqlite_from_two_mounts(self):
        programs = [self.program(mount.path) for mount in (self.first, self.second)]
        for program in programs:
            program("(db := __import__('sqlite3').connect('bank.db', timeout=200, isolation_level=None))")
        programs[0]("db.executescript('create table accounts (id, balance); create table history (entry); "
                    "insert into accounts values (1, 100), (2, 0);')")
        for program in programs:
            program.start(TRANSFER)
        for program in programs:
            self.assertIn("value", program.outcome())
        programs[1]("db.executescript('delete from history where rowid % 2; vacuum')")
        for program in programs:
            self.assertEqual(program("db.execute('pragma integrity_check').fetchall()"), [["ok"]])
            self.assertEqual(program("db.execute('select balance from accounts').fetchall()"), [[70], [30]])
            self.assertEqual(program("db.execute('select count(*) from history').fetchall()"), [[15]])

    def test_rsync(self):
        self.need("rsync")
        make_tree(self.local, 30)
        os.link(self.local / "directory1/file 1", self.local / "second name")
        os.mkfifo(self.local / "fifo")
        os.chown(self.local / "directory2/file 2", 54321, 54322)
        os.chmod(self.local / "directory3/file 3", 0o444)
        os.utime(self.local / "directory4/file 4", ns=(1, 1_234_567_890_123_456_789))
        with open(self.local / "sparse", "wb") as file:
            file.truncate(10 * MIB)
        try:
            os.setxattr(self.local / "second name", "user.origin", b"\0\1binary")
        except OSError:
            self.skipTest("the file system has no ACLs")
        self.command("rsync", "-aHXS", "--modify-window=-1", f"{self.local}/", self.first / "copy")
        self.assertEqual(self.command("rsync", "-aHXcni", "--modify-window=-1", "--delete", f"{self.local}/",
                                      self.second / "copy"), "")
        self.assertEqual((self.second / "copy/second name").stat().st_nlink, 2)

    def test_fio(self):
        self.need("fio")
        for name, *job in (("sequential", "--rw=write", "--bs=1M", "--size=16M"),
                           ("random", "--rw=randwrite", "--bsrange=1k-64k", "--size=4M", "--fsync=32"),
                           ("direct", "--rw=randwrite", "--bs=16k", "--size=1M", "--direct=1"),
                           ("mapped", "--rw=randwrite", "--bs=4k", "--size=1M", "--ioengine=mmap")):
            fio = ("fio", f"--name={name}", "--verify=crc32c", "--verify_fatal=1", "--verify_state_save=0", *job)
            with self.subTest(name):
                self.command(*fio, f"--directory={self.first.path}", cwd=self.local)
                self.command(*fio, f"--directory={self.second.path}", "--verify_only", cwd=self.local)


if __name__ == "__main__":
    main()

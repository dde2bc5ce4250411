"""Cached names on a mount that has a PID namespace of its own, as in a container: its requests, and getcwd."""

import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable

from harness import PICKET, background, eventually
from mount.mount_case import QUICK, Mount, MountTest, main, metrics

FILES = 200
GIT = ("git", "-c", "user.name=test", "-c", "user.email=test@picket.invalid", "-c", "gc.auto=0")
POLLS_PER_SECOND = 2
POLLS_AROUND_WORK = 4  # to get the lease, and those that were under way


class Names(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def mount_apart(self) -> Mount:
        mount = self.mount_point()
        process = subprocess.Popen(["unshare", "--pid", "--fork", "--kill-child", PICKET, "mount", "--foreground",
                                    "--root", self.root, "-o", f"allow_other,log={mount.log}", mount.path],
                                   env=self.cluster.environment)
        self.enterContext(background(process))
        eventually(lambda: os.path.ismount(mount.path), "the mount is there")
        return mount.adopt()

    def repository(self, files: int = FILES) -> pathlib.Path:
        top = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for number in range(files):
            path = top / f"src/part{number % 10}/lib/f{number}"
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(f"committed {number}\n")
        for words in (["init"], ["add", "."], ["commit", "-m", "first"]):
            self.command(*GIT, *words, cwd=top)
        return top

    def requests(self) -> Counter[str]:
        figures = metrics(int(self.cluster.processes()["master"]["http"].rpartition(":")[2]))
        methods = {name.split('"')[1]: int(count) for name, count in figures.items()
                   if name.startswith("picket_rpc_seconds_count{method=")}
        return Counter({name: count for name, count in methods.items()
                        if not re.match("HEARTBEAT|.*REPORT|RENEW|HELLO|REGISTER|PING", name)})

    def assert_requests(self, limit: float, name: str, work: Callable[[], object]) -> None:
        """Polls come by the clock, so they have a limit of their own."""
        before, begun = self.requests(), time.monotonic()
        work()
        made = self.requests() - before
        polls = made.pop("NAME_LEASE", 0)
        print(f"{name}: {made.total()} requests of at most {limit:g}, and {polls} polls: {dict(made)}", flush=True)
        with self.subTest(name):
            self.assertLessEqual(made.total(), limit, made)
            self.assertLessEqual(polls, POLLS_AROUND_WORK + POLLS_PER_SECOND * (time.monotonic() - begun))

    def test_repeated_work_asks_for_no_name(self) -> None:
        origin = self.repository()
        self.command(*GIT, "gc", cwd=origin)
        self.cluster.ok("put", str(origin), f"{self.root}/project")
        project = self.mount_apart() / "project"
        for _ in range(2):
            self.assertEqual(self.command(*GIT, "status", "--porcelain", cwd=project), "")
            listed = self.command("ls", "-lR", project)
            time.sleep(1.1)  # git takes a file for changed that is as new as its index
        self.assert_requests(0, "stat", lambda: [os.stat(project / "src/part1/lib/f1") for _ in range(500)])
        self.assert_requests(40, "git status", lambda: self.command(*GIT, "status", "--porcelain", cwd=project))

        listed = self.command("ls", "-lR", project)
        elsewhere = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for number in range(5000):
            (elsewhere / str(number)).mkdir()
        self.cluster.ok("put", str(elsewhere), "/elsewhere")
        self.assert_requests(4, "ls -lR", lambda: self.assertEqual(self.command("ls", "-lR", project), listed))

    def test_new_files_take_few_requests(self) -> None:
        origin, mount = self.repository(), self.mount_apart()
        archive = origin.with_suffix(".tar")
        self.command("tar", "-cf", archive, "-C", origin, "src")
        objects = sum(path.is_file() for path in (origin / ".git/objects").rglob("*"))
        for name in "unpacked", "made":
            (mount / name).mkdir()
        self.assert_requests(2.6 * FILES, "untar",
                             lambda: self.command("tar", "-xf", archive, "-C", mount / "unpacked"))
        self.assert_requests(100, "mkdir", lambda: [(mount / f"made/{number}").mkdir() for number in range(100)])
        self.assert_requests(3.5 * FILES, "clone by URL",
                             lambda: self.command(*GIT, "clone", f"file://{origin}", mount / "fetched"))
        self.assert_requests(4.5 * (FILES + objects), "clone by path",
                             lambda: self.command(*GIT, "clone", "--template=", origin, mount / "copied"))
        for name in "unpacked", "fetched", "copied":
            self.command("diff", "-r", origin / "src", mount / name / "src")

    def test_git_in_a_renamed_directory_leaves_its_successor_alone(self) -> None:
        origin, here, there = self.repository(files=1), self.mount_apart(), self.mount()
        for paused in False, True:
            self.command(*GIT, "clone", "--template=", origin, here / "project")
            shell = self.program(here / "project/src/part0")
            if paused:
                time.sleep(1.5)
                os.kill(here.pid, signal.SIGSTOP)
            (there / "project").rename(there / f"old-{paused}")
            self.command(*GIT, "clone", "--template=", origin, there / "project")
            (there / "project/src/part0/lib/f0").write_text("a day's work")
            os.kill(here.pid, signal.SIGCONT)
            if paused:
                eventually(lambda shell=shell: shell.errno("os.getcwd()"), "the mount has caught up")
            self.assertEqual(shell.errno("os.getcwd()"), "ENOENT")
            self.assertNotEqual(shell("os.system('git checkout .')"), 0)
            self.assertEqual((there / "project/src/part0/lib/f0").read_text(), "a day's work")
            self.assertEqual(shell("os.listdir('lib')"), ["f0"])
            os.stat(here / f"old-{paused}/src/part0")
            self.assertEqual(shell("os.getcwd()"), str(here / f"old-{paused}/src/part0"))
            shutil.rmtree(there / "project")


if __name__ == "__main__":
    main()

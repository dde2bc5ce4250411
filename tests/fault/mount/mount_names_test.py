"""Cached names on a mount that has a PID namespace of its own, as in a container: its requests, getcwd and parents."""

import functools
import os
import pathlib
import re
import shutil
import signal
import stat
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from typing import Any

from harness import PICKET, background, eventually
from mount.mount_case import QUICK, Mount, MountTest, Program, as_user, main, metrics
from public_bucket import PublicBucket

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
        for name in "unpacked", "restored", "made":
            (mount / name).mkdir()
        self.assert_requests(2.6 * FILES, "untar", lambda: self.command(
            "tar", "--no-same-owner", "--no-same-permissions", "-xf", archive, "-C", mount / "unpacked"))
        # As root, tar makes each file private at first, and its chmod is stored before it returns.
        self.assert_requests(3.6 * FILES, "untar with owners",
                             lambda: self.command("tar", "-xf", archive, "-C", mount / "restored"))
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
            self.await_path(shell, here / f"old-{paused}/src/part0")
            shell("open('lib/f0', 'w').write('experiment')")
            self.assertEqual(shell("os.system('git checkout -q .')"), 0)
            self.assertEqual((there / "project/src/part0/lib/f0").read_text(), "a day's work")
            self.assertEqual((there / f"old-{paused}/src/part0/lib/f0").read_text(), "committed 0\n")
            shutil.rmtree(there / "project")

    def await_path(self, shell: Program, path: pathlib.Path | None) -> None:
        """getcwd sends the mount no request. A rename waits for the mount only for a limited time."""
        def has_path() -> bool:
            shell.start("os.getcwd()")
            return bool(shell.outcome() == ({"value": str(path)} if path else {"errno": "ENOENT"}))
        eventually(has_path, f"getcwd gives {path}")

    def check_parents(self, here: Mount, **user: Any) -> None:
        def run(*words: str) -> None:
            self.cluster.ok(*(word.replace("@", self.root) for word in words))

        run("mkdir", "-p", "@/old/top/inner", "@/new/er", f"{self.root}-outside")
        run("touch", "@/who", "@/old/who", "@/new/er/who")
        run("chmod", "777", "@/old", "@/new/er", "@/old/top/inner")
        top, inner = self.program(here / "old/top", **user), self.program(here / "old/top/inner", **user)
        run("mv", "@/old/top", "@/new/er/top")
        self.await_path(inner, here / "new/er/top/inner")
        top("os.unlink('../who')")
        self.assertEqual(top(f"os.listdir('..'), os.listdir('{here / 'old'}')"), [["top"], ["who"]])

        run("mv", "@/old", "@/new/er/top/old")
        self.assertEqual(top("os.listdir('old')"), ["who"])
        run("mv", "@/new", "@/newer")
        self.await_path(top, here / "newer/er/top")

        run("mv", "@/newer/er/top", f"{self.root}-outside/top")
        for shell in inner, top:
            self.await_path(shell, None)
        for path in "../who", "../../who", "../../../who":
            self.assertEqual(top.errno(f"os.unlink('{path}')"), "EIO")
        inner("os.mkdir('made')")
        self.assertEqual(inner("os.listdir('../inner')"), ["made"])

        run("mv", f"{self.root}-outside/top", "@/back")
        top(f"os.stat('{here / 'back'}')")
        self.assertEqual(top("os.getcwd(), sorted(os.listdir('..'))"), [str(here / "back"), ["back", "newer", "who"]])

    def test_the_parent_follows_a_move_or_is_out_of_reach(self) -> None:
        self.check_parents(self.mount())

    def test_the_parent_in_a_pid_namespace(self) -> None:
        self.check_parents(self.mount_apart(), **as_user("nobody"))

    def test_the_parent_on_the_mount_of_an_ordinary_user(self) -> None:
        if not shutil.which("fusermount3"):
            self.skipTest("not installed: fusermount3")
        picket, mount = self.install() / "picket", self.mount_point()
        shutil.chown(mount.path, "nobody")
        self.command(picket, "mount", "--root", self.root, mount.path, **as_user("nobody"),
                     env={"PICKET_MASTER": self.cluster.status()["master"], "PATH": "/usr/bin:/bin"})
        self.check_parents(mount.adopt(), **as_user("nobody"))

    def test_a_call_that_waits_for_a_paused_mount_spares_the_old_parent(self) -> None:
        for number, here in enumerate((self.mount(), self.mount_apart())):
            top = f"{self.root}/{number}"
            self.cluster.ok("mkdir", "-p", f"{top}/old/work", f"{top}/new")
            self.cluster.ok("touch", f"{top}/old/who", f"{top}/new/who")
            shell = self.program(here / f"{number}/old/work")
            time.sleep(1.5)
            with here.stopped():
                self.cluster.ok("mv", f"{top}/old/work", f"{top}/new/work")
                shell.start("os.unlink('../who')")
                time.sleep(0.3)  # for the call to begin; it must be safe at any time
            self.assertIn(shell.outcome(), [{"value": None}, {"errno": "ESTALE"}, {"errno": "EIO"}])
            self.cluster.ok("stat", f"{top}/old/who")

    def test_a_removed_working_directory_is_empty(self) -> None:
        here, there = self.mount_apart(), self.mount()
        (there / "gone").mkdir()
        shell = self.program(here / "gone")
        (there / "gone").rmdir()
        self.await_path(shell, None)
        self.assertEqual(shell("os.listdir('.'), os.listdir('..'), os.stat('.').st_nlink"), [[], [], 0])


class Prefixes(MountTest):
    chunkservers = 1
    settings = {**QUICK, "gateways": 1, "master_default_replication": 1}

    def test_programs_work_in_a_prefix_that_has_lost_its_last_object(self) -> None:
        bucket = PublicBucket(self.cluster, "prefixes")
        mount = self.mount_point().mount("--root", bucket.path)
        commands = ["chmod 750 ."]
        if tuple(map(int, re.findall(r"\d+", os.uname().release)[:2])) >= (6, 18):
            commands.append("git init -q && git status --short")
        for number, command in enumerate(commands):
            bucket.put(f"/{number}/deep/key", b"x")
            shell = self.program(mount / f"{number}/deep")
            self.assertEqual(shell("os.listdir('.')"), ["key"])
            bucket.delete(f"/{number}/deep/key")
            if "git" in command:
                eventually(functools.partial(os.path.isdir, mount / f"{number}/deep"), "the path is found again")
            self.assertEqual(shell(f"os.system({command!r})"), 0, command)
        self.assertEqual(stat.S_IMODE((self.mount_point().mount() / "prefixes/0/deep").stat().st_mode), 0o750)


if __name__ == "__main__":
    main()

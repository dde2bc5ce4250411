"""Guarded trees on real mounts: flock in a shell, a given sequencer, and picket lock --mount."""

import errno
import os
import pathlib
import re
import signal
import socket
import subprocess

from harness import background, eventually, freeze
from mount.mount_case import QUICK, Mount, MountTest, main
from own_mounts import device_of

EXIT_FENCED = 5
EXIT_CONFLICT = 9


class Guards(MountTest):
    chunkservers = 1
    settings = {**QUICK, "master_default_replication": 1}

    def setUp(self) -> None:
        super().setUp()
        self.lock, self.out = f"{self.root}/lock", f"{self.root}/out"
        self.cluster.ok("mkdir", self.out)
        self.cluster.ok("guard", "set", "--lock", self.lock, self.out)
        programs = os.path.dirname(os.environ["PICKET"])
        self.variables = {**self.cluster.environment, "PATH": f"{programs}:{os.environ['PATH']}"}

    def shell(self, script: str, directory: object = "/") -> str:
        return self.command("sh", "-exc", script, cwd=directory, env=self.variables)

    def hold(self, *words: object, then: str = "") -> "subprocess.Popen[str]":
        """Returns when the command that takes the lock has started its shell, which waits for its input to end."""
        job = subprocess.Popen([*map(str, words), "sh", "-c", f"echo held; read end; true; {then}"], text=True,
                               stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=self.variables,
                               start_new_session=True)
        self.enterContext(background(job))
        assert job.stdout
        self.assertEqual(job.stdout.readline(), "held\n")
        return job

    def job(self, mount: Mount, *options: str, then: str = "") -> "subprocess.Popen[str]":
        job = self.hold("picket", "lock", "--mount", mount.path, "--writer-id", "job", *options, self.lock, "--",
                        then=then)
        mount.adopt()
        return job

    def test_the_recipes_of_the_manual(self) -> None:
        page = pathlib.Path(os.environ["PICKET_SOURCE_DIR"], "docs/fencing-jobs.md").read_text()
        section = page.split("## Programs that need a file system")[1].split("\n## ")[0]
        self.cluster.ok("mkdir", "-p", "/data/out")
        self.cluster.ok("guard", "set", "--lock", "/locks/etl", "/data/out")
        store = self.mount_point()
        store.path = store.path.with_name("store")
        self.shell("".join(re.findall(r"```sh\n(.*?)```", section, re.DOTALL)), store.path.parent)
        self.cluster.ok("ls", "/data/out/started", "/data/out/first", "/data/out/second")

    def test_flock_is_the_lock_for_its_holder_alone(self) -> None:
        mount = self.mount("-o", "allow_other")
        holder = self.hold("flock", mount / "lock", then=f"cd {mount / 'out'} && echo x >a && ln a b && mv a c && rm b")
        self.assertEqual(self.cluster.run("lock", self.lock, "--", "true").code, EXIT_CONFLICT)
        with self.fails_with("EACCES"):
            (mount / "out/stranger").touch()
        eventually(lambda: re.search(f"{self.out}.*{self.lock}.*--mount", mount.log.read_text()), "the log explains")
        holder.communicate()
        self.assertEqual(os.listdir(mount / "out"), ["c"])
        refusal = self.shell("touch outside; ! LC_ALL=C flock lock ln outside out/link 2>&1", mount.path)
        self.assertIn("cross-device", refusal)

    def test_a_shell_waits_for_picket_lock(self) -> None:
        mount = self.mount()
        holder = self.hold("picket", "lock", self.lock, "--")
        for flags in "-n", "-n -s", "-w 0.2":
            self.assertEqual(self.shell(f"exec 9>lock; flock -E 7 {flags} 9 || echo $?", mount.path), "7\n")
        self.shell(f"exec 9>lock; kill {holder.pid}; flock 9; echo x >out/a; flock -u 9; ! touch out/b", mount.path)
        self.assertEqual(os.listdir(mount / "out"), ["a"])

    def test_a_mount_that_is_given_a_sequencer(self) -> None:
        first, second = self.mount_point(), self.mount_point()
        sequencer = self.shell(f"""picket lock {self.lock} -- sh -ec '
            picket mount --root {self.out} -o sequencer=$PICKET_SEQUENCER,log={first.log} {first.path}
            PICKET_FENCE= picket --fence $PICKET_FENCE mount --root {self.out} -o log={second.log} {second.path}
            echo 1 >{first / "f"}; echo 2 >>{second / "f"}; echo $PICKET_SEQUENCER'""").strip()
        for mount in first.adopt(), second.adopt():
            with self.fails_with("ESTALE"):
                (mount / "f").write_text("late")
            self.assertEqual((mount / "f").read_text(), "1\n2\n")
            mount.umount()
            self.assertNotIn(sequencer, mount.log.read_text())
        for text, code in (sequencer, EXIT_FENCED), ("nonsense", 2):
            self.assertEqual(self.cluster.run("mount", "-o", f"sequencer={text}", str(first.path)).code, code)

    def test_a_private_mount_serves_only_its_job_and_ends_with_it(self) -> None:
        mount = self.mount_point()
        job = self.job(mount, then=f"echo done >{mount.path}{self.out}/f; exit 42")
        with self.fails_with("EACCES"):
            os.mkdir(f"{mount.path}{self.out}/stranger")
        self.program(mount.path)
        job.communicate()
        self.assertEqual((job.returncode, os.listdir(mount.path)), (42, []))
        self.assertEqual(self.shell(f"picket cat {self.out}/f"), "done\n")
        self.assertEqual(self.cluster.run("lock", "--mount", str(mount / "missing"), self.lock, "--", "true").code, 3)
        self.cluster.ok("lock", self.lock, "--", "true")

    def test_a_job_whose_write_is_refused_is_told_and_can_make_room(self) -> None:
        private, shared = self.mount_point(), self.mount()
        self.shell(f"echo yesterday | picket lock {self.lock} -- picket put - {self.out}/report")
        self.cluster.ok("quota", "set", "--bytes", "12B", self.out)
        publish = "echo today-today >new && mv new report"
        job = self.job(private, then=f"cd {private.path}{self.out} && {publish} || rm new")
        job.communicate()
        self.assertEqual(job.returncode, 0)
        self.shell(f"! test -e new && ! flock ../lock sh -c '{publish}'", shared / "out")
        self.assertEqual(self.shell(f"picket cat {self.out}/report"), "yesterday\n")
        self.shell("flock ../lock sh -c 'echo today >report'", shared / "out")
        self.assertEqual(self.shell(f"picket cat {self.out}/report"), "today\n")

    def test_a_job_whose_background_writer_is_stopped_fails(self) -> None:
        mount = self.mount_point()
        writer = f"(echo one; sleep 600; echo two) >{mount.path}{self.out}/f &"
        for own_code, code in (0, 1), (42, 42):
            # It returns only when the writer has closed its standard error too.
            job = self.cluster.run("lock", "--mount", str(mount.path), self.lock, "--",
                                   "sh", "-c", f"{writer} exit {own_code}")
            self.assertEqual((job.code, os.listdir(mount.path)), (code, []))
            self.assertIn("their files may be incomplete", job.err)

    def test_no_process_of_a_job_writes_to_the_local_directory(self) -> None:
        mount = self.mount_point()
        late = f"mkdir -p {mount.path}{self.out}/late"
        job = self.job(mount, then=f"trap 'sleep 1; {late}' TERM; echo trapped; sleep 60 & wait")
        assert job.stdout
        print(file=job.stdin, flush=True)
        self.assertEqual(job.stdout.readline(), "trapped\n")
        job.kill()
        job.communicate()
        eventually(lambda: not device_of(mount.path), "it is unmounted")
        self.assertEqual(os.listdir(mount.path), [])

    def test_a_private_mount_ends_after_a_kill(self) -> None:
        mount = self.mount_point()
        for kill, number in (os.kill, signal.SIGKILL), (os.killpg, signal.SIGKILL), (os.kill, signal.SIGTERM):
            kill(self.job(mount).pid, number)
            eventually(lambda: not device_of(mount.path), "it is unmounted")
        job = self.job(mount)
        os.kill(mount.pid, signal.SIGKILL)
        self.assertEqual((job.wait(), os.listdir(mount.path)), (1, []))

    def fill_control_backlog(self, mount: Mount) -> None:
        """Does to a suspended mount what many refused runs do."""
        for _ in range(1000):
            with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_NONBLOCK) as control:
                if control.connect_ex(f"\0picket-mount/{device_of(mount.path)}") == errno.EAGAIN:
                    return
        self.fail("the backlog never filled")

    def test_a_paused_job_keeps_its_directory_and_writes_nowhere(self) -> None:
        mount = self.mount_point()
        out = f"{mount.path}{self.out}"
        successor = ("lock", "--mount", str(mount.path), "--writer-id", "job", self.lock, "--", "mkdir", f"{out}/new")
        old = self.job(mount, then=f"echo $PPID; read go; mkdir -p {out}/old; echo $?")
        assert old.stdout
        print(file=old.stdin, flush=True)
        supervisor = int(old.stdout.readline())
        try:
            freeze(old.pid)
            freeze(supervisor)
            with mount.stopped():
                self.fill_control_backlog(mount)
                refused = self.cluster.run(*successor)
            print(file=old.stdin, flush=True)
            self.assertEqual(old.stdout.readline(), "1\n")
        finally:
            os.killpg(old.pid, signal.SIGCONT)
        self.assertEqual(refused.code, EXIT_CONFLICT)
        self.assertIn("use another directory", refused.err)
        self.assertEqual(old.wait(), EXIT_FENCED)
        self.cluster.ok(*successor)
        self.assertEqual((os.listdir(mount.path), os.listdir(self.mount() / "out")), ([], ["new"]))


if __name__ == "__main__":
    main()

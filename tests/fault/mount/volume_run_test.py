"""picket volume run: its exit codes, its standbys, and what ends a service and what does not."""

import os
import select
import signal
import time

from harness import EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, EXIT_USAGE, end_of, eventually, freeze
from mount.mount_case import EXIT_PERMISSION, main
from mount.volume_case import EXIT_FENCED, Holder, VolumeTest
from own_mounts import device_of


class Run(VolumeTest):
    def setUp(self) -> None:
        super().setUp()
        self.create()

    def standby(self, *options: str) -> Holder:
        standby = self.contend(*options)
        eventually(lambda: "is held by" in standby.mount.log.read_text(), "the standby says why it waits")
        return standby

    def assert_gone(self, holder: Holder) -> None:
        self.assertEqual((device_of(holder.mount.path), os.listdir(holder.mount.path)), (None, []))

    def test_the_exit_code_is_the_commands(self) -> None:
        for code, *command in ((42, "sh", "-c", "exit 42"), (137, "sh", "-c", "kill -KILL $$"), (127, "/missing"),
                               (126, "/dev/null")):
            self.cluster.run("volume", "run", self.name, "--wait", "0", "--", *command, code=code)
        self.one_line(self.cluster.run("volume", "run", "missing", "--", "true", code=EXIT_NOT_FOUND), "no volume")
        refused = self.cluster.run("volume", "run", self.name, "-o", "trash", "--", "true", code=EXIT_USAGE)
        self.one_line(refused, "trash")

    def test_what_was_not_synced_is_stored_at_the_end(self) -> None:
        script = 'echo $PICKET_VOLUME $PICKET_SEQUENCER $PICKET_FENCE; echo last >"$PICKET_VOLUME/f"'
        directory, = self.cluster.ok("volume", "run", self.name, "--", "sh", "-c", script).out.split()
        self.assertFalse(os.path.exists(directory))
        self.assertEqual(self.cluster.ok("cat", f"{self.stored}/f").out, "last\n")
        self.assertEqual((self.listed()["state"], self.listed()["used"]), ("free", 5))

    def test_nobody_else_changes_a_held_volume(self) -> None:
        holder = self.hold("--id", "first")
        holder.store("f", "mine")
        mount, = self.listed()["mounts"]
        self.assertEqual((mount["id"], mount["mount_point"]), ("first", str(holder.mount.path)))
        for words in (("run", self.name, "--wait", "0", "--", "true"),
                      ("run", self.name, "--wait", "300ms", "--", "true"),
                      ("rm", self.name), ("grant", self.name, "--to", "node", "--id", "g")):
            with self.subTest(words):
                self.assertIn("is held by", self.cluster.run("volume", *words, code=EXIT_CONFLICT).err)
        for words in ("rm", f"{self.stored}/f"), ("mkdir", f"{self.stored}/d"), ("guard", "clear", self.stored):
            with self.subTest(words):
                self.assertIn(self.cluster.run(*words).code, (EXIT_PERMISSION, EXIT_FENCED))
        self.assertEqual((holder("os.listdir()"), self.cluster.ok("cat", f"{self.stored}/f").out), (["f"], "mine"))

    def test_others_are_told_that_it_is_a_volume(self) -> None:
        holder = self.hold()
        holder.store("f", "mine")
        holder("os.write(f, b'more'), os.fsync(f)")
        self.assertRegex(self.cluster.ok("lease", "ls", "--path", self.stored).out, "no limit +no limit")
        self.assertIn("contains a volume",
                      self.cluster.run("guard", "set", "--lock", f"{self.root}/l", "/volumes", code=EXIT_USAGE).err)
        outside = self.mount_point().mount("--root", self.stored)
        reader = self.program(outside.path)
        self.assertEqual(reader.errno("fcntl.lockf(os.open('f', os.O_RDONLY), fcntl.LOCK_SH)"), "EPERM")
        eventually(lambda: "picket volume run" in outside.log.read_text(), "the log says where to lock the file")
        self.assertNotIn("picket lock", outside.log.read_text())

    def test_a_long_wait_for_the_last_writes_is_reported(self) -> None:
        self.assert_wait_is_reported("os.kill(os.getpid(), signal.SIGKILL)")

    def test_a_command_can_exit_while_its_last_writes_wait(self) -> None:
        self.assert_wait_is_reported("os._exit(0)")

    def assert_wait_is_reported(self, ending: str) -> None:
        holder = self.hold()
        chunkserver, = (p["pid"] for name, p in self.cluster.processes().items() if name != "master")
        freeze(chunkserver)
        try:
            holder("os.write(os.open('f', os.O_CREAT | os.O_WRONLY), b'late')")
            holder.start(ending)
            eventually(lambda: "still waits for the cluster" in holder.mount.log.read_text(), "run says why it stays")
        finally:
            os.kill(chunkserver, signal.SIGCONT)
        holder.process.wait(60)
        self.assertEqual(self.cluster.ok("cat", f"{self.stored}/f").out, "late")

    def test_a_standby_starts_after_a_stop_by_a_signal(self) -> None:
        holder = self.hold()
        holder("signal.signal(signal.SIGTERM, lambda *_: (open('saved', 'w').write('state'), sys.exit(7))) and 0")
        impatient, standby = self.standby(), self.standby()
        impatient.process.send_signal(signal.SIGINT)
        self.assertEqual(impatient.end(), 130)
        os.kill(holder.mount.pid, signal.SIGTERM)
        holder.process.terminate()
        self.assertEqual(holder.process.wait(60), 7)
        self.assertEqual(standby.begun()("open('saved').read()"), "state")
        self.assert_gone(holder)

    def test_a_killed_mount_stops_the_service_and_frees_the_volume(self) -> None:
        holder = self.hold("--ttl", "1h")
        holder.store("f", "synced")
        standby = self.standby()
        os.kill(holder.mount.pid, signal.SIGKILL)
        self.assertEqual(holder.process.wait(60), EXIT_FAILURE)
        self.assertEqual(standby.begun()("open('f').read()"), "synced")
        self.assert_gone(holder)

    def test_a_killed_mount_decides_the_exit_code_of_a_service_that_it_has_made_fail(self) -> None:
        holder = self.hold()
        with holder.unsupervised(), end_of(holder.mount.pid) as mount_end, end_of(holder.pid) as service_end:
            os.kill(holder.mount.pid, signal.SIGKILL)
            self.assertTrue(select.select([mount_end], [], [], 60)[0])
            holder.start("os._exit(42)")
            self.assertTrue(select.select([service_end], [], [], 60)[0])
        self.assertEqual(holder.process.wait(60), EXIT_FAILURE)

    def test_a_holder_that_was_paused_finds_its_volume_stale(self) -> None:
        old = self.hold("--ttl", "1s")
        old.store("f", "old")
        old("(f := os.open('f', os.O_RDWR)), fcntl.lockf(f, fcntl.LOCK_EX), os.pread(f, 3, 0)")
        with old.unsupervised():
            with old.mount.stopped():
                new = self.hold()
                new("(f := os.open('f', os.O_RDWR)), fcntl.lockf(f, fcntl.LOCK_EX | fcntl.LOCK_NB)")
                new("os.pwrite(f, b'new', 0), os.fsync(f)")
            self.assertEqual(old.errno("os.pwrite(f, b'bad', 0), os.fsync(f)"), "ESTALE")
            for call in "os.pread(f, 3, 0)", "open('f').read()", "os.listdir()", "os.mkdir('late')":
                eventually(lambda: old.errno(call) == "ESTALE", f"{call} fails with ESTALE", 20)
        self.assertEqual(old.process.wait(60), EXIT_FENCED)
        self.assertIn("the volume was lost", old.mount.log.read_text())
        self.assertEqual((new("os.listdir()"), self.cluster.ok("cat", f"{self.stored}/f").out), (["f"], "new"))
        self.assert_gone(old)

    def test_a_silent_holder_keeps_a_volume_that_nobody_wants(self) -> None:
        holder = self.hold("--ttl", "1s")
        holder.store("f", "one")
        with holder.mount.stopped():
            eventually(lambda: self.listed()["state"] == "silent", "the mount is listed as silent")
            self.cluster.ok("volume", "snapshot", self.name, "s")
        holder("os.write(f, b' two'), os.fsync(f)")
        self.assertEqual(holder.end(), 0)
        self.cluster.ok("volume", "clone", f"{self.name}@s", "silent-clone")
        self.assertEqual(self.hold(volume="silent-clone")("open('f').read()"), "one")
        self.assertEqual(self.cluster.ok("cat", f"{self.stored}/f").out, "one two")

    def test_a_higher_token_takes_the_volume_at_once(self) -> None:
        old = self.hold("--token", "5", "--ttl", "1h")
        old.store("f", "old")
        new = self.hold("--token", "6", "--wait", "1m")
        self.assertEqual(old.errno("os.mkdir('late')"), "ESTALE")
        self.assertEqual(old.process.wait(60), EXIT_FENCED)
        self.assertEqual((new("os.listdir()"), new.end()), (["f"], 0))
        for options in ("--token", "5"), ():
            self.cluster.run("volume", "run", self.name, *options, "--", "true", code=EXIT_FENCED)

    def test_a_service_outlasts_an_outage_of_the_master(self) -> None:
        holder = self.hold("--ttl", "1s")
        holder.store("before", "1")
        standby = self.standby()
        self.cluster.kill("master")
        holder.start("os.mkdir('during')")
        time.sleep(3)  # three times the ttl
        self.cluster.up()
        self.assertEqual(holder.outcome(), {"value": None})
        holder("os.write(f, b'2'), os.fsync(f)")
        self.assertEqual(holder.end(), 0)
        self.assertEqual(standby.begun()("sorted(os.listdir()), open('before').read()"), [["before", "during"], "12"])


if __name__ == "__main__":
    main()

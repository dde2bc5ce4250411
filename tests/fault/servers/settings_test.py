"""Configuration files and flags of the real programs: accepted forms, cross-checks, limits and causes."""

import json
from typing import Any

from harness import CHUNKSERVER_PROGRAM, EXIT_FAILURE, EXIT_USAGE, MASTER_PROGRAM, PICKET, main
from lone_server import LoneServerTest


class Settings(LoneServerTest):
    def check(self, program: str, *flags: Any, code: int = 0) -> str:
        return self.run_program(program, "--dir", self.dir / "none", "--check-config", *flags, code=code).stderr

    def file(self, text: str) -> str:
        (self.dir / "c.toml").write_text(text)
        return str(self.dir / "c.toml")

    def test_forms_that_people_type(self) -> None:
        text = ('cache = "64MB"\ndisk_reserve = "1.5G"\nhard_limit = "1h30m"\nsoft_limit = "10 min"\nhttp = ""\n'
                'trash_retention = "2w"\nsafemode_threshold = 0.99\nmetadata_scrub_period = 0\nadvertise = ""\n')
        self.assertEqual(self.check(MASTER_PROGRAM, "--config", self.file(text)), "")
        self.assertEqual(self.check(MASTER_PROGRAM, "--config", self.file("")), "")

    def test_a_small_size_needs_a_unit(self) -> None:
        for program, names in ((CHUNKSERVER_PROGRAM, "clone_bandwidth scrub_bandwidth capacity reserve"),
                               (MASTER_PROGRAM, "repair_bandwidth coding_bandwidth disk_reserve audit_log_size")):
            for name in names.split():
                said = self.check(program, "--config", self.file(f"{name} = 8192"), code=EXIT_USAGE)
                self.assertIn(f"{name} = 8192 has no unit; write one, as in 8192MiB", said)
                self.assertEqual(self.check(program, "--config", self.file(f'{name} = "8192MiB"')), "")

    def test_an_array_of_disks_finds_the_server(self) -> None:
        self.init("a")
        text = f'disks = {json.dumps([str(self.dir / "gone"), str(self.dir / "a")])}'
        server = self.spawn("server", CHUNKSERVER_PROGRAM, "--config", self.file(text), "--dir", self.dir / "none",
                            "--master", self.master().address)
        server.logged(" serves 0 replicas")

    def test_settings_that_contradict_each_other(self) -> None:
        master, chunkserver = MASTER_PROGRAM, CHUNKSERVER_PROGRAM
        for program, flags, cause in (
                (master, "--heartbeat=1m --dead-after=2s", "heartbeat (1m) must be shorter than dead_after (2s)"),
                (master, "--heartbeat=15s", "heartbeat (15s) must be shorter than suspect_after (15s)"),
                (master, "--dead-after=15s", "suspect_after (15s) must be shorter than dead_after (15s)"),
                (master, "--hard-limit=59s", "soft_limit (1m) must not be above hard_limit (59s)"),
                (master, "--default-chunk-size=3M", "must be a power of two, such as 2MiB"),
                (master, "--http=localhost:7400", "use the same port"),
                (chunkserver, "--listen=127.0.0.1:9 --http=0.0.0.0:9", "use the same port"),
                (chunkserver, "--listen=127.0.0.1:9 --master=127.0.0.1:9", "listen and master are both"),
                (chunkserver, "--listen=0.0.0.0:9", "set `advertise`"),
                (chunkserver, "--master=127.0.0.1:0", "master has port 0")):
            with self.subTest(flags):
                said = self.check(program, *flags.split(), code=EXIT_USAGE)
                self.assertIn(cause, said)
                start = self.run_program(program, "--dir", self.dir / "none", *flags.split(), code=EXIT_USAGE)
                self.assertEqual(start.stderr, said)

    def test_doubtful_settings_work_with_a_warning(self) -> None:
        for program, flags, warning in (
                (MASTER_PROGRAM, "--lease=3s", "lease (3s) is not longer than heartbeat (3s)"),
                (MASTER_PROGRAM, "--min-write-replicas=4", "above default_replication (3)"),
                (CHUNKSERVER_PROGRAM, "--disks=/a,//a/", "//a/ is named twice"),
                (CHUNKSERVER_PROGRAM, "--disks=/caf\udce9", r"/caf\xe9 is not UTF-8"),
                (CHUNKSERVER_PROGRAM, "--rack=a --rack-script=true", "rack is ignored")):
            self.assertIn(warning, self.check(program, *flags.split()))
        for flags in ("--default-replication=1", "--hard-limit=1m", "--http=127.0.0.2:7400"):
            self.assertEqual(self.check(MASTER_PROGRAM, flags), "")
        self.master("--min-write-replicas=2").logged("WARN .*min_write_replicas")

    def test_a_file_that_cannot_be_used_names_its_cause(self) -> None:
        (self.dir / "loop").symlink_to("loop")
        with open(self.dir / "huge", "wb") as huge:
            huge.truncate(100 << 20)
        for path, cause in ((self.dir, "Is a directory"), (self.dir / "loop", "symbolic links"),
                            (self.dir / "none", "No such file"), (self.dir / "huge", "limit of 1 MiB"),
                            ("/dev/zero", "limit of 1 MiB"), ("/" + "x" * 100_000, "too long")):
            for command in ((MASTER_PROGRAM, "--check-config"), (CHUNKSERVER_PROGRAM, "--check-config"),
                            (PICKET, "ls")):
                with self.subTest(cause=cause, program=command[0]):
                    said = self.run_program(command[0], "--config", path, command[1], code=EXIT_USAGE).stderr
                    self.assertIn(cause, said)
                    self.assertLess(len(said), 1000)
        said = self.run_program(CHUNKSERVER_PROGRAM, "init", "--dir", self.dir / "new", "--secret", self.dir / "huge",
                                code=EXIT_FAILURE).stderr
        self.assertIn("limit of 64 KiB", said)
        self.assertFalse((self.dir / "new").exists())

    def test_flags_are_never_echoed_raw(self) -> None:
        for text in ("\x1b[2J\x9b\u202e\nx", "\udcff", "x" * 100_000):
            for flags in ((f"--{text}",), ("--rack", text), ("--log-level", text), ("--reserve", text),
                          ("--advertise", f"{text}:1")):
                with self.subTest(text=text[:10], flag=flags[0][:12]):
                    said = self.check(CHUNKSERVER_PROGRAM, *flags, code=EXIT_USAGE)
                    self.assertTrue(said[:-1].isprintable(), said[:200])
                    self.assertLess(len(said), 1000)
        self.assertIn("UTF-8", self.check(MASTER_PROGRAM, "--supergroup", "\udcff", code=EXIT_USAGE))

    def test_the_clients_master_address(self) -> None:
        for address, cause in (("127.0.0.1:0", "port 0"), ("\udcff:1", "UTF-8"), ("h" * 100_000, "longer than 255")):
            said = self.picket(address, "ls", "/", code=EXIT_USAGE, env=self.shimmed).stderr
            self.assertIn(cause, said)
            self.assertLess(len(said), 1000)

    def test_a_sample_that_was_not_written_is_a_failure(self) -> None:
        with open("/dev/full", "wb") as full:
            said = self.run_program(CHUNKSERVER_PROGRAM, "--sample-config", stdout=full, code=EXIT_FAILURE).stderr
        self.assertIn("No space left", said)


if __name__ == "__main__":
    main()

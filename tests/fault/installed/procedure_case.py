"""The cluster that the procedures of every_procedure_test.py share, and the steps that many of them have."""

import contextlib
import pathlib
import shutil
import sys
import tempfile
import time
import unittest

from cluster_setup_test import Machine
from harness import eventually
from runbook import Section
from stored_state import State, differences, read_state
from whole_site import MARKS, WholeSite, as_leader

EXIT_FENCED = 5
# Short waits and small disks. The lease is longer, so that a busy machine causes no fail-over.
SETTINGS = {role: [f"--set={role}.{setting}" for setting in settings.split()] for role, settings in {
    "master": "heartbeat=500ms suspect_after=4s dead_after=6s repair_grace=1s safemode_extension=0s "
              "coding_interval=500ms default_chunk_size=2MiB lease_duration=4s",
    "chunkserver": "reserve=4MiB"}.items()}
LOCK = "/data/locks/out"


class ProcedureCase(unittest.TestCase):
    site: WholeSite
    expected: State
    next_machine = 5
    unfinished = ""  # the procedure that has failed

    @classmethod
    def setUpClass(cls) -> None:
        cleanup = cls.enterClassContext(contextlib.ExitStack())
        scratch = pathlib.Path(cleanup.enter_context(tempfile.TemporaryDirectory(prefix="picket-fault-")))
        cls.site = WholeSite(scratch, SETTINGS, cleanup)
        cls.site.start()
        cls.site.add_everything()
        for directory in ("safe", "nas"):
            (scratch / directory).mkdir()
        with cls.section("disasters.md", "Keep the keys") as keys:
            keys.run(cls.site.masters[0], "sudo cp")
            keys.run(cls.site.masters[0], "picket admin security confirm-key")
            keys.pass_over("SavedKeys in disaster_test.py rotates the CA", "picket-master new-ca",
                           "picket cluster status")
        schedules = cls.section("disasters.md", "Files were deleted")
        for name in ("hourly", "daily"):
            schedules.run(cls.site.masters[0], f"picket snapshot schedule /data --name {name}")
        eventually(lambda: cls.site.picket.ok("snapshot", "ls", "/data").out.count(" auto-") == 2, "both have begun")
        cls.site.picket.ok("snapshot", "create", "/data", "monday")
        cls.expected = read_state(cls.site.picket)

    @classmethod
    def section(cls, page: str, heading: str, words: dict[str, str] | None = None) -> Section:
        return Section(page, heading, {"/mnt": str(cls.site.scratch), **(words or {})})

    def run(self, result: unittest.TestResult | None = None) -> unittest.TestResult | None:
        assert result
        before, begun = len(result.failures + result.errors), time.monotonic()
        super().run(result)
        print(f"{self.id()}: {time.monotonic() - begun:.0f} s", file=sys.stderr)
        if len(result.failures + result.errors) > before and not self.unfinished:
            type(self).unfinished = self.id()
            print(self.site.ends_of_logs(), file=sys.stderr)
        return result

    def setUp(self) -> None:
        self.assertFalse(self.unfinished, "the cluster is in an unknown state")
        self.picket, self.here = self.site.picket, self.site.masters[0]
        self.prepare_disks()

    def prepare_disks(self) -> None:
        """Called before each procedure."""

    def new_machine(self) -> Machine:
        type(self).next_machine += 1
        return self.site.machine(self.next_machine - 1)

    def assert_all_is_kept(self) -> None:
        self.assertEqual(differences(self.expected, read_state(self.picket)), [])
        self.picket.run("touch", "/data/out/intruder", code=EXIT_FENCED)
        self.picket.run(*as_leader(LOCK, MARKS[LOCK] - 1), "true", code=EXIT_FENCED)
        self.picket.ok(*as_leader(LOCK, MARKS[LOCK]), "true")
        self.assertEqual(self.site.in_volume('cat "$PICKET_VOLUME/table"'), "rows\n")
        self.assertEqual(self.site.s3().request("GET", "/data/pub/by-acl").body, b"x")

    def move_away(self, machine: Machine, *names: str) -> None:
        for name in names:
            shutil.move(machine.root / "var/lib/picket" / name, tempfile.mkdtemp(dir=machine.root))

    def resume_locks(self) -> None:
        self.picket.run(*as_leader(LOCK, 99), "true", code=EXIT_FENCED)
        with self.section("disasters.md", "Guards and marks after a restore") as page:
            self.assertIn("/data/out", page.run(self.here, "picket guard ls").out)
            marks = page.run(self.here, "picket guard marks").out
            for lock, token in MARKS.items():
                self.assertIn(lock, marks)
                page.run(self.here, "picket guard reset --token", words={"N": str(token), "LOCK": lock})
            self.assertIn("common", page.run(self.here, "picket volume ls").out)
            page.run(self.here, "picket guard resume")
            page.pass_over("they only name the causes", "picket cluster restore", "picket admin adopt")
            page.pass_over("each lock here uses tokens", "picket guard reset LOCK")

    def back_up(self) -> str:
        shutil.rmtree(self.site.scratch / "nas")
        (self.site.scratch / "nas").mkdir()
        with self.section("master.md", "Back up the metadata") as page:
            page.run(self.here, "picket admin backup")
        return str(next((self.site.scratch / "nas").iterdir()))

"""Today's servers open the directories and the backups that the releases wrote (tests/compat/make-fixture)."""

import io
import json
import os
import shutil
import subprocess
import sys
import time
import unittest
from typing import Any

from harness import EXIT_CONFLICT, EXIT_FAILURE, EXIT_NOT_FOUND, main

sys.path.insert(0, os.environ["PICKET_SOURCE_DIR"] + "/tests/compat")

import guards  # noqa: E402
from fixtures import HERE, MOUNT_LISTING, digest, unpack, without_new_keys  # noqa: E402
from local_cluster import MASTER, LocalCluster, Programs, eventually  # noqa: E402
from mounts import Mount  # noqa: E402
from own_mounts import prepare_fuse  # noqa: E402

YEAR = 365 * 24 * 3600
EXIT_FENCED = 5
WITHOUT_CHUNKSERVERS = ("admin", "safemode", "force-exit")
EXIT_CURSOR_EXPIRED = 10
# A new master repairs nothing for dead_after plus repair_grace, which is 90 s by default.
EARLY_REPAIR = ("--suspect-after=8s", "--dead-after=12s", "--repair-grace=0s", "--coding-interval=500ms")
# Releases up to 0.4.0 recorded wrong checksums for files with holes. These are computed from the files' bytes.
CORRECTED_CHECKSUMS = {"/closed/sparse": "f022f5f1", "/mounted/sparse": "a1491594"}


def lost_fragments(chunk: Any) -> list[int]:
    return [fragment["index"] for fragment in chunk["coding"]["fragments"] if not fragment["servers"]]


class ReleasedData(unittest.TestCase):
    maxDiff = None
    release: str
    changed: tuple[str, ...] = ("/closed/small", "/closed/chunks", "/snapped/kept", "/open/synced", "/open/patched")

    def setUp(self) -> None:
        self.directory = unpack(self, f"{self.release}.tar.xz")
        self.manifest = json.loads((HERE / f"{self.release}-manifest.json").read_text())
        # A chunkserver with several disks remembers their absolute paths.
        for disks in self.directory.glob("*/disks"):
            disks.write_text(disks.read_text().replace(self.manifest["root"], str(self.directory)))
        self.programs = Programs.under_test()
        self.cluster = self.new_cluster()
        self.files = dict(self.manifest["files"])
        self.records = dict(self.manifest["records"])

    def new_cluster(self, *master_flags: str) -> LocalCluster:
        """Its clock is within a year after the fixture was made, so that the trash never expires."""
        cluster = self.enterContext(LocalCluster(self.directory, self.programs, *master_flags))
        made = (self.directory / "backup/manifest").stat().st_mtime
        if not made < time.time() < made + YEAR:
            cluster.set_clock(made + YEAR)
        return cluster

    def test_the_directories_of_a_killed_cluster_open(self) -> None:
        self.check_cluster()
        self.check_further_use()

    def test_the_backup_is_restored(self) -> None:
        shutil.rmtree(self.directory / MASTER)
        done = subprocess.run([self.programs.master, "restore", "--from", "backup", "--dir", self.directory / MASTER,
                               "--secret", "chunkserver-2/cluster-secret.toml"],
                              cwd=self.directory, capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.check_cluster()
        self.check_use_after_a_restore()

    def check_use_after_a_restore(self) -> None:
        self.check_further_use()

    def start_in_safe_mode(self) -> None:
        self.cluster.start(MASTER, self.programs)
        eventually(lambda: self.cluster.attempt("admin", "safemode", "enter").returncode == 0, "the master responds")
        self.start_chunkservers()

    def check_cluster(self) -> None:
        # Safe mode keeps the quarantined replicas, whose time ran out long ago, until they have been listed.
        self.start_in_safe_mode()
        self.check_metadata()
        self.cluster.run("admin", "safemode", "force-exit")
        self.check_locks()  # first, because nobody renews them, and they expire after a minute
        self.recover_open_files()
        self.check_content()

    def check_further_use(self) -> None:
        self.write_on()
        # The last appender's close returns once one replica is sealed. Another that is stopped before then is stale.
        eventually(lambda: all(replica["state"] == "sealed" for path in self.records
                               for chunk in self.cluster.json("chunk", "show", path)["chunks"]
                               for replica in chunk["replicas"]), "all replicas of the record files are sealed")
        for name in (*self.manifest["chunkservers"], MASTER):
            self.cluster.stop(name)
        self.cluster.start(MASTER, self.programs)
        self.start_chunkservers()
        self.check_content()
        self.check_every_replica()

    def start_chunkservers(self) -> None:
        for name in self.manifest["chunkservers"]:
            self.cluster.start(name, self.programs)
        self.cluster.wait_until_serving()
        for name in self.manifest["chunkservers"]:
            self.assertIn("format = 8\n", (self.directory / name / "picket.toml").read_text())

    def exits(self, code: int, *words: str) -> None:
        done = self.cluster.attempt(*words)
        self.assertEqual(done.returncode, code, done)

    def check_metadata(self) -> None:
        for query, recorded in self.manifest["queries"].items():
            for entry in recorded["entries"] if query.startswith("checksum") else ():
                entry["checksum"] = CORRECTED_CHECKSUMS.get(entry["path"], entry["checksum"])
            self.assertEqual(without_new_keys(self.cluster.json(*query.split()), recorded), recorded, query)
        for server, names in self.manifest["quarantine"].items():
            entries = self.cluster.json("quarantine", "ls", server)["entries"]
            self.assertEqual([entry["name"] for entry in entries], names)
        retired, = self.cluster.json("server", "show", self.manifest["retired"])["servers"]
        self.assertEqual(retired["duty"], "decommissioned")
        self.exits(EXIT_NOT_FOUND, "stat", "/deleted")

    def recover_open_files(self) -> None:
        for path in self.manifest["open"]:
            self.assertTrue(self.cluster.json("ls", path)["entries"][0]["open"], path)
            self.cluster.run("lease", "recover", "--wait", path)
            self.assertFalse(self.cluster.json("ls", path)["entries"][0]["open"], path)

    def check_content(self) -> None:
        content = io.BytesIO(self.cluster.run("cat", *self.files))
        self.assertEqual({path: digest(content.read(file["size"])) for path, file in self.files.items()}, self.files)
        self.assertEqual(len(content.read()), 0)
        for path, records in self.records.items():
            self.assertEqual(self.cluster.run("records", "cat", path).decode().splitlines(), records, path)

    def check_locks(self) -> None:
        for path in ("/locks/held", "/locks/shared", "/locks/delayed"):
            self.exits(EXIT_CONFLICT, "lock", path, "--", "true")
        self.cluster.run("lock", "--shared", "/locks/shared", "--", "true")
        # The release's lock fences changes, although its row has no sequencer.
        self.cluster.environment["PICKET_SEQUENCER"] = self.manifest["sequencer"]
        self.cluster.run("touch", "/locks/shared")
        generation = self.cluster.run("lock", "--no-fence", "--writer-id=holder", "/locks/held", "--", "sh", "-c",
                                      '"$0" sequencer show --json "$PICKET_SEQUENCER"', str(self.programs.picket))
        self.assertGreater(json.loads(generation)["generation"],
                           self.cluster.json("sequencer", "show", self.manifest["sequencer"])["generation"])
        self.exits(EXIT_FENCED, "sequencer", "check", self.manifest["sequencer"])
        self.exits(EXIT_FENCED, "touch", "/locks/shared")
        del self.cluster.environment["PICKET_SEQUENCER"]

    def write_on(self) -> None:
        """Changes files of each kind. The snapshot must keep its content."""
        for path in self.changed:
            content = b"new" + self.cluster.run("cat", path)[3:] + b"more"
            self.cluster.run("appendToFile", "-", path, stdin=b"more")
            self.cluster.run("write", "-", path, stdin=b"new")
            self.files[path] = digest(content)
        for path, records in self.records.items():
            self.cluster.run("records", "append", "--lines", path, stdin=b"one more\n")
            self.records[path] = [*records, "one more"]
        for path in self.manifest["trashed"]:
            entry, = self.manifest["queries"]["trash ls --user root"]["entries"]
            self.cluster.run("trash", "restore", "--user=root", entry["path"])
            self.files[path] = self.manifest["trashed"][path]
        self.cluster.run("put", "--chunk-size=1M", "-", "/quota/new", stdin=b"new" * 100_000)
        self.files["/quota/new"] = digest(b"new" * 100_000)
        self.exits(EXIT_FAILURE, "mkdir", "/quota/too-many")

    def check_every_replica(self) -> None:
        """A read needs only one good replica, so compare what each server holds, and have it verify its checksums."""
        for path in (*self.files, *self.records):
            for chunk in self.cluster.json("chunk", "show", path)["chunks"]:
                if "coding" in chunk:
                    self.assertEqual(lost_fragments(chunk), [], path)
                    continue
                self.assertEqual([(replica["state"], replica["length"]) for replica in chunk["replicas"]],
                                 [("sealed", chunk["length"])] * (1 if path == "/closed/one-replica" else 3), path)

        def scrubs() -> Any:
            return self.cluster.json("scrub", "status")["servers"]
        before = {server["server"]: server["last_ended"] for server in scrubs()}
        self.cluster.run("scrub", "now")
        eventually(lambda: all(server["last_ended"] != before[server["server"]] for server in scrubs()), "a full scrub")
        self.assertEqual([server["findings"] for server in scrubs()], [[]] * len(self.manifest["chunkservers"]))
        self.cluster.run("fsck", "/")


class FirstRelease(ReleasedData):
    release = "ff9bc61"

    def test_small_replicas_stay_in_their_log_and_get_an_index(self) -> None:
        logs = list(self.directory.glob("*/puts/*"))
        self.assertTrue(logs)
        self.cluster.start(MASTER, self.programs)
        self.start_chunkservers()
        eventually(lambda: all(log.with_suffix(".index").exists() or not log.exists() for log in logs), "indexes")
        for name in self.manifest["chunkservers"]:
            self.cluster.stop(name)
        self.start_chunkservers()
        chunk, = self.cluster.json("chunk", "show", "/closed/small")["chunks"]
        self.assertEqual(list(self.directory.glob(f"*/replicas/{chunk['id']}.*")), [])
        self.assertEqual(digest(self.cluster.run("cat", "/closed/small")), self.files["/closed/small"])

    def test_the_master_directory_is_raised_and_earlier_events_are_not_claimed(self) -> None:
        identity = self.directory / MASTER / "picket.toml"
        self.assertIn("format = 3\n", identity.read_text())
        self.cluster.start(MASTER, self.programs)
        eventually(lambda: self.cluster.attempt("ls", "/").returncode == 0, "the master responds")
        self.assertIn("format = 9\n", identity.read_text())
        cursor = self.cluster.json("watch", "--print-cursor", "/")["cursor"]
        self.cluster.stop(MASTER)
        self.cluster.start(MASTER, self.programs)
        eventually(lambda: self.cluster.attempt(*WITHOUT_CHUNKSERVERS).returncode == 0, "the master responds")
        self.cluster.run("mkdir", "/upgraded")
        self.assertEqual(self.cluster.json("watch", "/", "--no-follow", "--from", cursor)["path"], "/upgraded")
        self.exits(EXIT_CURSOR_EXPIRED, "watch", "/", "--no-follow", "--from", "1")

    def check_metadata(self) -> None:
        super().check_metadata()
        self.exits(EXIT_CURSOR_EXPIRED, "watch", "/", "--no-follow", "--from", "1")


class SinceSecondRelease(ReleasedData):
    changed = (*ReleasedData.changed, "/packed/indexed/largest", "/packed/recent/largest", "/shared/packed")

    def check_metadata(self) -> None:
        super().check_metadata()
        source, copy = ([chunk["id"] for chunk in self.cluster.json("chunk", "show", path)["chunks"]]
                        for path in ("/shared/source", "/shared/copy"))
        self.assertEqual(source, copy)

    def write_on(self) -> None:
        """The copies must outlive their source, and a quota that snapshots had exceeded must be usable again."""
        super().write_on()
        self.cluster.run("rm", "-skipTrash", "/shared/source")
        del self.files["/shared/source"]
        for name in ("first", "second"):
            self.cluster.run("snapshot", "rm", "/retained", name)
            del self.files[f"/retained/.snapshot/{name}/{name}"]
        content = bytes(900 << 10)
        eventually(lambda: self.cluster.attempt("put", "-", "/retained/new", stdin=content).returncode == 0,
                   "the quota has room")
        self.files["/retained/new"] = digest(content)
        self.exits(EXIT_FAILURE, "cp", "/retained/new", "/retained/too-much")


class SecondRelease(SinceSecondRelease):
    release = "3cc0c08"

    def test_the_format_is_raised_and_the_group_rule_waits_for_the_operator(self) -> None:
        def start() -> str:
            self.cluster.start(MASTER, self.programs)
            eventually(lambda: self.cluster.attempt(*WITHOUT_CHUNKSERVERS).returncode == 0, "the master responds")
            self.cluster.run("mkdir", "-p", "/team")
            return str(self.cluster.json("admin", "new-file-group")["new_file_group"])
        identity, backup = self.directory / MASTER / "picket.toml", self.directory / "new-backup"
        self.assertIn("format = 4\n", identity.read_text())
        self.assertEqual(start(), "creator")
        self.assertIn("format = 9\n", identity.read_text())
        self.cluster.run("admin", "new-file-group", "directory")
        self.cluster.run("setfacl", "-m", "user:bob:r--", "/closed/small")
        self.cluster.run("admin", "backup", str(backup))
        self.assertIn("format = 9\n", (backup / "manifest").read_text())
        self.cluster.stop(MASTER)
        shutil.rmtree(self.directory / MASTER)
        self.cluster.tool(self.programs.master, "restore", "--from", backup, "--dir", self.directory / MASTER,
                          "--secret", self.directory / "chunkserver-2/cluster-secret.toml")
        self.assertEqual(start(), "directory")
        self.assertIn(b"user:bob:r--", self.cluster.run("getfacl", "/closed/small"))


class SinceThirdRelease(SinceSecondRelease):
    changed = (*SinceSecondRelease.changed, "/coded/rs-3-2/file", "/coded/rs-2-1/file", "/mounted/sparse")

    def coded_chunks(self) -> dict[str, Any]:
        files = (self.cluster.json("chunk", "show", path) for path in self.files if "/coded/" in path)
        return {chunk["id"]: chunk for file in files for chunk in file["chunks"] if "coding" in chunk}

    def test_a_mount_shows_the_same_tree_and_respects_the_locks_of_the_killed_one(self) -> None:
        if reason := prepare_fuse():
            self.skipTest(reason)
        self.cluster.start(MASTER, self.programs)
        self.start_chunkservers()
        with Mount(self.cluster, self.programs, "new-mount") as mount:
            self.assertEqual(mount.run(MOUNT_LISTING).decode().splitlines(), self.manifest["listing"])
            for path in ("/mounted/sparse", "/links/second", "/coded/rs-3-2/file"):
                self.assertEqual(digest(mount.run(f"cat .{path}")), self.files[path], path)
            lock = "flock --conflict-exit-code 9 --nonblock open/mount-locked true"
            self.assertEqual(mount.attempt(lock).returncode, 9)
            self.detach()
            mount.run(lock)
            mount.unmount()

    def check_use_after_a_restore(self) -> None:
        """Without the restart and the scrub, which cost most with this many chunkservers."""
        self.write_on()
        self.files = {path: self.files[path] for path in (*self.changed, "/coded/copy", "/links/below/third")}
        self.check_content()

    def detach(self) -> None:
        attachment = self.manifest["mounts"]["mounts"][0]["attachment"]
        self.cluster.run("lease", "detach", str(attachment))
        eventually(lambda: all(mount["attachment"] != attachment
                               for mount in self.cluster.json("lease", "mounts")["mounts"]), "the attachment has ended")

    def check_metadata(self) -> None:
        super().check_metadata()
        self.assertEqual(self.coded_chunks().keys(), self.manifest["coded"].keys())
        found, recorded = self.cluster.json("lease", "mounts"), self.manifest["mounts"]
        recorded["mounts"][0]["renewed_ms_ago"] = found["mounts"][0]["renewed_ms_ago"]
        self.assertEqual(without_new_keys(found, recorded), recorded)

    def recover_open_files(self) -> None:
        super().recover_open_files()
        self.assertTrue(self.cluster.json("ls", "/open/mount-written")["entries"][0]["open"])
        self.detach()
        self.assertFalse(self.cluster.json("ls", "/open/mount-written")["entries"][0]["open"])

    def write_on(self) -> None:
        """Names of one file stay one file, and the default ACL still applies."""
        super().write_on()
        self.cluster.run("put", "-", "/acls/inherits/new")
        self.assertRegex(self.cluster.run("getfacl", "/acls/inherits/new"), rb"(?s)group: staff.*user:ann:rw-")
        content = self.cluster.run("cat", "/links/first") + b"more"
        self.cluster.run("appendToFile", "-", "/links/second", stdin=b"more")
        self.cluster.run("rm", "-skipTrash", "/links/first")
        del self.files["/links/first"]
        self.files |= dict.fromkeys(("/links/second", "/links/below/third"), digest(content))
        self.assertEqual(self.cluster.run("stat", "%h", "/links/below/third"), b"2\n")


class ThirdRelease(SinceThirdRelease):
    release = "2b339c78"

    def test_coded_files_are_read_without_some_fragments_which_are_then_rebuilt(self) -> None:
        """Each chunk loses as many data fragments as it has parity fragments, so all of those are needed."""
        lost = {chunk: coding["fragments"][:coding["parity"]] for chunk, coding in self.manifest["coded"].items()}
        for fragment in (fragment for fragments in lost.values() for fragment in fragments):
            for file in self.directory.glob(f"*/replicas/{fragment['id']}.*"):
                file.unlink()
        self.files = {path: recorded for path, recorded in self.files.items() if "/coded/" in path}
        self.records = {}
        self.cluster = self.new_cluster(*EARLY_REPAIR)
        self.start_in_safe_mode()
        self.check_content()
        self.assertEqual({name: lost_fragments(chunk) for name, chunk in self.coded_chunks().items()},
                         {name: [fragment["index"] for fragment in fragments] for name, fragments in lost.items()})
        self.cluster.run("admin", "safemode", "force-exit")
        new, content = "/coded/rs-3-2/new", bytes(3 << 20)
        self.cluster.run("put", "-", new, stdin=content)
        self.files[new] = digest(content)
        eventually(lambda: "coding" in self.cluster.json("chunk", "show", new)["chunks"][0], "the policy applies")
        eventually(lambda: not any(map(lost_fragments, self.coded_chunks().values())), "the fragments are rebuilt")
        self.check_content()


class SinceFourthRelease(SinceThirdRelease):
    changed = (*SinceThirdRelease.changed, "/closed/zeros")

    def check_locks(self) -> None:
        """A file that was opened under a lock is closed before the next holder gets the lock."""
        self.assertTrue(self.cluster.json("ls", "/open/fenced")["entries"][0]["open"])
        super().check_locks()
        listed = self.cluster.run("lock", "--writer-id=holder", "/locks/fencing", "--", str(self.programs.picket),
                                  "ls", "--json", "/open/fenced")
        self.assertFalse(json.loads(listed)["entries"][0]["open"])


class FourthRelease(SinceFourthRelease):
    release = "dc8070d2"


class SinceFifthRelease(SinceFourthRelease):
    def check_locks(self) -> None:
        """A file that was to appear at its close still reserves its name, and never appears."""
        self.exits(EXIT_CONFLICT, "put", "-", "/open/hidden")
        super().check_locks()
        self.exits(EXIT_NOT_FOUND, "stat", "/open/hidden")

    def check_further_use(self) -> None:
        guards.check_and_use(self.cluster)
        super().check_further_use()

    def check_use_after_a_restore(self) -> None:
        guards.check_and_use(self.cluster, restored=True)
        super().check_use_after_a_restore()


class FifthRelease(SinceFifthRelease):
    release = "0f9bdb2e"

    def test_its_put_log_takes_a_larger_record_and_keeps_the_old_ones(self) -> None:
        self.check_cluster()
        content = bytes(range(1, 256)) * 16_000
        (self.directory / "large").write_bytes(content)
        self.cluster.run("put", "--chunk-size=4M", str(self.directory / "large"), "/large")
        self.files["/large"] = digest(content)
        for name in self.manifest["chunkservers"]:
            self.cluster.stop(name)
        self.start_chunkservers()
        chunk, = self.cluster.json("chunk", "show", "/large")["chunks"]
        self.assertEqual(list(self.directory.glob(f"*/replicas/{chunk['id']}.*")), [])
        self.check_content()


class SixthRelease(SinceFifthRelease):
    release = "5dc86116"

    def write_on(self) -> None:
        """The volume stays closed to others until its grant is revoked, and its snapshot can be cloned."""
        super().write_on()
        self.exits(EXIT_FENCED, "touch", "/volumes/db/data/new")
        grant = ("volume", "grant", "--to=other", "--id=attach-8", "db")
        self.exits(EXIT_CONFLICT, *grant)
        self.cluster.run("volume", "revoke", "--id=attach-7", "db")
        self.cluster.run(*grant)
        self.cluster.run("volume", "clone", "db@monday", "again")
        self.assertEqual(self.cluster.run("cat", "/volumes/again/data/file"), b"before")
        self.cluster.run("volume", "snapshot", "--rm", "removed", "last")
        eventually(lambda: self.cluster.attempt("volume", "ls", "removed").returncode == EXIT_NOT_FOUND,
                   "the removed volume goes with its last snapshot")


# Only their subclasses are run.
del ReleasedData, SinceSecondRelease, SinceThirdRelease, SinceFourthRelease, SinceFifthRelease

if __name__ == "__main__":
    main()

"""The verbs of picket volume that need no mount, and the same calls in the C++ library."""

import os
import subprocess
from typing import Any

from harness import EXIT_CONFLICT, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_USAGE, GIB, MIB, ClusterTest, eventually, main
from torture import overrides

LIBRARY_VOLUMES = os.path.join(os.path.dirname(os.environ["PICKET_TORTURE_WORKER"]), "../../library-volumes")


class Verbs(ClusterTest):
    chunkservers = 1
    settings = overrides.ONE_SERVER.settings

    def volume(self, *words: str) -> Any:
        volume, = self.cluster.ok("volume", *words, "--json").json["volumes"]
        return volume

    def names(self, *options: str) -> list[str]:
        return [volume["name"] for volume in self.cluster.ok("volume", "ls", *options, "--json").json["volumes"]]

    def refused(self, code: int, line: str, reason: str) -> None:
        with self.subTest(line):
            result = self.cluster.run("volume", *line.split(), code=code)
            self.assertEqual(result.out, "")
            self.assertIn(reason, result.err)

    def test_create_list_resize_and_remove(self) -> None:
        made = self.volume("create", "a.b_c-1", "--size", "1GiB")
        self.assertTrue(made["owner"])
        self.assertEqual(made, {"name": "a.b_c-1", "path": "/volumes/a.b_c-1/data", "state": "free", "shared": False,
                                "owner": made["owner"], "size": GIB, "used": 0, "snapshots": 0, "grants": [],
                                "mounts": []})
        self.assertEqual(self.volume("resize", "a.b_c-1", "--size", "2MiB"), made | {"size": 2 * MIB})
        self.assertRegex(self.cluster.ok("volume", "ls", "a.b_c-1").out,
                         r"^NAME +SIZE +USED +SNAPSHOTS +STATE +HOLDER +ID\na.b_c-1 +2\.0 MiB +0 B .* free +- +-\n$")
        self.refused(EXIT_CONFLICT, "create a.b_c-1 --size 1GiB", "exists")
        self.cluster.run("volume", "rm", "missing", "a.b_c-1", code=EXIT_PARTIAL)
        self.assertNotIn("a.b_c-1", self.names("--all"))
        self.cluster.run("ls", "/volumes/a.b_c-1", code=EXIT_NOT_FOUND)

    def test_a_removed_volume_stays_for_its_snapshots(self) -> None:
        self.volume("create", "source", "--size", "8MiB")
        taken, = self.cluster.ok("volume", "snapshot", "source", "s", "--json").json["snapshots"]
        self.assertEqual((taken["volume"], taken["name"]), ("source", "s"))
        self.assertEqual(self.volume("clone", "source", "present", "--size", "9MiB")["size"], 9 * MIB)
        self.assertEqual(self.cluster.ok("volume", "snapshot", "--ls", "source", "--json").json["snapshots"], [taken])
        self.refused(EXIT_CONFLICT, "clone source@s present", "exists")
        self.refused(EXIT_NOT_FOUND, "clone source@missing new", "no snapshot")
        self.one_line(self.cluster.ok("volume", "rm", "source"), "hidden")
        self.assertEqual(("source" in self.names(), "source" in self.names("--all")), (False, True))
        self.refused(EXIT_CONFLICT, "create source --size 1MiB", "still has snapshots")
        self.refused(EXIT_NOT_FOUND, "grant source --to node --id g", "was removed")
        clone = self.volume("clone", "source@s", "past")
        self.assertEqual((clone["state"], clone["size"]), ("free", 8 * MIB))
        self.cluster.ok("volume", "snapshot", "--rm", "source", "s")
        eventually(lambda: "source" not in self.names("--all"), "the volume goes with its last snapshot")

    def test_grants(self) -> None:
        self.volume("create", "sole", "--size", "1MiB")
        for _ in range(2):
            granted = self.volume("grant", "sole", "--to", "node", "--id", "g")
            self.assertEqual((granted["state"], granted["grants"]), ("granted", [{"id": "g", "host": "node"}]))
        for line in "grant sole --to other --id g", "grant sole --to node --id h", "rm sole":
            self.refused(EXIT_CONFLICT, line, "picket volume revoke sole --id g")
        mistyped = self.cluster.run("volume", "revoke", "sole", "--id", "h", code=0)
        self.assertIn("still has the volume, with the ID g", mistyped.err)
        self.assertEqual(self.volume("ls", "sole"), granted)
        for _ in range(2):
            self.cluster.ok("volume", "revoke", "sole", "--id", "g")
        self.assertEqual(self.volume("ls", "sole")["state"], "free")
        self.volume("create", "shared", "--size", "1MiB", "--shared")
        self.volume("grant", "shared", "--to", "one", "--id", "1")
        self.assertEqual(len(self.volume("grant", "shared", "--to", "two", "--id", "2")["grants"]), 2)

    def test_a_clone_can_change_how_many_mounts_hold_it(self) -> None:
        self.volume("create", "for-one", "--size", "1MiB")
        self.assertTrue(self.volume("clone", "for-one", "for-many", "--shared")["shared"])
        self.assertTrue(self.volume("clone", "for-many", "alike")["shared"])
        self.assertFalse(self.volume("clone", "for-many", "for-one-again", "--exclusive")["shared"])
        self.refused(EXIT_USAGE, "clone for-one both --shared --exclusive", "--exclusive")

    def test_bad_input_changes_nothing(self) -> None:
        before = self.volume("create", "v", "--size", "1MiB"), self.names("--all")
        for line, reason in {
            "create": "name of a volume", "create n": "--size", "create n --size big": "not a size",
            "create n --size 0": "size",
            "create n --size 1023KiB": "1 MiB", "create n m --size 1MiB": "too many", "create a/b --size 1MiB": "name",
            "create .. --size 1MiB": "name", "create é --size 1MiB": "name", f"create {'n' * 300} --size 1MiB": "name",
            "create n --size 1MiB --replication 17": "--replication", "create n --size 1MiB -- true": "no command",
            "resize v": "--size", "resize v --size 1B": "1 MiB", "rm": "name of a volume", "rm v --size 1MiB": "--size",
            "clone v": "new volume", "clone v n --size 0": "1 MiB", "clone v a/b": "name", "snapshot v --rm": "--rm",
            "snapshot /volumes/v": "not a path", "grant v --id g": "--to", "grant v --to node": "--id",
            "grant v --to node --id a,b": "comma", "grant v --to é --id g": "host", "revoke v": "--id",
            "mount v --id g": "DIRECTORY", "mount v /mnt": "--id", "run v": "--", "run v true": "--",
            "run v --ttl 10ms -- true": "--ttl", "run v --wait soon -- true": "not a time",
            "run v --token -1 -- true": "not a number", "format v": "format",
            "clone v@ n": "snapshot is missing", "run v --ttl 0 -- true": "1s to 24h",
        }.items():
            self.refused(EXIT_USAGE, line, reason)
        for line in ("ls n", "rm n", "resize n --size 1MiB", "snapshot n", "clone n m", "grant n --to node --id g",
                     "revoke n --id g"):
            self.refused(EXIT_NOT_FOUND, line, "no volume")
        self.assertEqual((self.volume("ls", "v"), self.names("--all")), before)

    def test_the_library(self) -> None:
        done = subprocess.run([LIBRARY_VOLUMES], env={"PICKET_MASTER": self.cluster.status()["master"]}, text=True,
                              capture_output=True, timeout=180)
        self.assertEqual((done.returncode, done.stderr), (0, ""))
        self.assertEqual(self.volume("ls", "library-clone")["size"], 3 * MIB)


if __name__ == "__main__":
    main()

"""The calls of the Python package that manage volumes."""

from python_case import PythonTest

import picket
from harness import MIB, main


class Volumes(PythonTest):
    def test_the_life_of_a_volume(self) -> None:
        made = self.client.create_volume("v", MIB)
        self.assertEqual(made, picket.Volume("v", "/volumes/v/data", "ready", False, made.owner, MIB, 0, 0, (), ()))
        self.assertEqual((self.client.volume("v"), self.client.volumes()), (made, [made]))
        self.assertRaises(FileExistsError, self.client.create_volume, "v", MIB)
        self.assertRaises(OSError, self.client.mkdir, f"{made.path}/d")
        self.assertEqual(self.client.resize_volume("v", 2 * MIB).size, 2 * MIB)

        self.assertEqual(self.client.grant_volume("v", host="node", id="g").grants, (picket.VolumeGrant("g", "node"),))
        self.assertRaises(picket.LeaseHeldError, self.client.grant_volume, "v", host="node", id="h")
        self.assertRaises(picket.LeaseHeldError, self.client.remove_volume, "v")
        self.client.revoke_volume("v", id="g")

        self.client.snapshot(made.path, "s")
        self.assertEqual(self.client.clone_volume("v", "past", snapshot="s").size, 2 * MIB)
        self.assertEqual(self.client.clone_volume("v", "present", size=3 * MIB).size, 3 * MIB)
        self.assertTrue(self.client.create_volume("shared", MIB, shared=True).shared)
        for name in "v", "past":
            self.client.remove_volume(name)
        self.assertEqual([volume.name for volume in self.client.volumes()], ["present", "shared"])
        self.assertEqual([(each.name, each.state, each.snapshots) for each in self.client.volumes(removed=True)],
                         [("present", "ready", 0), ("shared", "ready", 0), ("v", "removed", 1)])

    def test_bad_arguments(self) -> None:
        for error, name, size in ((TypeError, b"n", MIB), (TypeError, "n", "1GiB"), (ValueError, "n", -1),
                                  (ValueError, "\udc80", MIB), (OSError, "n", 0), (OSError, "a/b", MIB),
                                  (OSError, "n\0", MIB)):
            with self.subTest(name=ascii(name), size=size):
                self.assertRaises(error, self.client.create_volume, name, size)
        self.assertRaises(TypeError, self.client.grant_volume, "n", host=None, id="g")
        for call in self.client.volume, self.client.remove_volume:
            self.assertRaises(FileNotFoundError, call, "n")


if __name__ == "__main__":
    main()

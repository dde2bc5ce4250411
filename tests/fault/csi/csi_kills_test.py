"""Each call of the CSI driver is killed before its first step, then before its second, and so on, and is repeated."""

import contextlib
import os
import stat
from collections.abc import Callable, Iterator

from csi.driver import Attachment, DriverTest, Part, Refused, capability, mounts_under, store
from harness import GIB
from mount import mount_case

MAX_STEPS = 100


class Kills(DriverTest):
    def rounds(self, part: Part) -> Iterator[Callable[[Callable[[], object]], None]]:
        """In round N, the function kills each call that it is given at step N. The rounds end when none gets so far."""
        killed = False

        def interrupted(call: Callable[[], object]) -> None:
            nonlocal killed
            if part is self.controller:
                part("ListVolumes", max_entries=1)  # connecting changes nothing
            part.die_at_step(step)
            with contextlib.suppress(Refused):
                call()
            if part.disarm():
                killed = True
                part.restart()
            call()

        for step in range(1, MAX_STEPS):
            killed = False
            yield interrupted
            if not killed:
                self.assertGreater(step, 2)
                return
        self.fail("the calls have no end")

    def test_the_controller(self) -> None:
        node = self.node()
        for interrupted in self.rounds(self.controller):
            name = self.new_name()
            interrupted(lambda: self.create(name=name))
            used = Attachment(self.controller, node, f"csi-{name}")
            interrupted(used.attach)
            target = used.stage().publish()
            store(target / "f", "synced")
            interrupted(lambda: self.controller("ControllerExpandVolume", volume_id=used.volume,
                                                capacity_range={"required_bytes": 2 * GIB}))
            interrupted(lambda: self.controller("CreateSnapshot", source_volume_id=used.volume, name=name))
            listed = self.listed(used.volume)
            self.assertEqual((len(listed["grants"]), listed["size"], listed["snapshots"]), (1, 2 * GIB, 1))
            interrupted(used.detach)
            self.assertEqual((self.listed(used.volume)["state"], self.stored(used.volume, "f")), ("free", "synced"))
            interrupted(lambda: self.controller("DeleteSnapshot", snapshot_id=f"{used.volume}@csi-{name}"))
            interrupted(lambda: self.controller("DeleteVolume", volume_id=used.volume))
            self.cluster.run("volume", "ls", used.volume, code=3)

    def test_a_clone(self) -> None:
        source = self.staged()
        store(source.publish() / "f", "content")
        for interrupted in self.rounds(self.controller):
            name = self.new_name()
            interrupted(lambda: self.create(name=name, volume_content_source={"volume": {"volume_id": source.volume}}))
            clone, origin = self.cluster.ok("volume", "ls", f"csi-{name}", source.volume, "--json").json["volumes"]
            self.assertEqual((clone["state"], origin["snapshots"], self.stored(clone["name"], "f")),
                             ("free", 0, "content"))

    def test_a_killed_clone_never_passes_for_one_of_another_source(self) -> None:
        first, second = self.staged(), self.staged()
        for source in (first, second):
            store(source.publish() / "f", source.volume)
        for step in range(1, MAX_STEPS):
            name = self.new_name()

            def clone(source: Attachment) -> str:
                return self.create(name=name, volume_content_source={"volume": {"volume_id": source.volume}})
            self.controller("ListVolumes", max_entries=1)
            self.controller.die_at_step(step)
            with contextlib.suppress(Refused):
                clone(first)
            if not self.controller.disarm():
                self.assertGreater(step, 2)
                return
            self.controller.restart()
            begun = self.cluster.run("volume", "ls", f"csi-{name}").code == 0
            if begun:
                with self.refused("ALREADY_EXISTS"):
                    clone(second)
            winner = first if begun else second
            self.assertEqual(self.stored(clone(winner), "f"), winner.volume)
        self.fail("the call has no end")

    def test_the_node_plugin(self) -> None:
        used = Attachment(self.controller, self.node(), self.create()).attach()
        for group, interrupted in enumerate(self.rounds(used.node.plugin), 1000):
            target, view = used.new_target(), used.new_target()
            interrupted(used.stage)
            interrupted(lambda: used.publish(target, volume_capability=capability(volume_mount_group=str(group))))
            interrupted(lambda: used.publish(view, readonly=True))
            self.assertEqual((target.stat().st_gid, stat.S_IMODE(target.stat().st_mode)), (group, 0o2777))
            self.assertEqual([len(mounts_under(path)) for path in (target, view)], [1, 1])
            self.assertTrue(os.statvfs(view).f_flag & os.ST_RDONLY)
            (target / "f").write_text(str(group))  # it is not synced
            for path in (target, view):
                interrupted(lambda: used.unpublish(path))
            interrupted(used.unstage)
            self.assertEqual((used.node.mount_pids(), list(used.staging.iterdir()), target.exists()), ([], [], False))
            self.assertEqual(self.stored(used.volume, "f"), str(group))

    def test_the_mounter(self) -> None:
        used = Attachment(self.controller, self.node(), self.create()).attach()
        for number, interrupted in enumerate(self.rounds(used.node.mounter)):
            interrupted(used.stage)
            target = used.publish()
            store(target / "f", str(number))
            used.unpublish(target)
            interrupted(used.unstage)
            self.assertEqual((used.node.mount_pids(), list(used.staging.iterdir())), ([], []))
            self.assertEqual(self.stored(used.volume, "f"), str(number))


if __name__ == "__main__":
    mount_case.main()

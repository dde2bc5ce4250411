"""Bugs that users have reported of other CSI drivers. Each test is named after its reports."""

import os
import signal
import stat

from csi.driver import Attachment, DriverTest, capability, mounts_under, store
from harness import freeze
from mount import mount_case

OPEN = "(f := os.open('ledger', os.O_CREAT | os.O_WRONLY | os.O_APPEND))"
COMMIT = "os.write(f, b'x'), os.fsync(f)"


class Peers(DriverTest):
    def test_seaweedfs_201_moosefs_30_ceph_792_a_restart_of_the_driver_breaks_no_mount(self) -> None:
        used = self.staged()
        target, pid = used.publish(), used.mount_pid
        writer = self.program(target)
        writer(OPEN)
        for how in (signal.SIGTERM, signal.SIGKILL):
            for part in (used.node.plugin, self.controller):
                self.assertEqual(part.stop(how), 0 if how == signal.SIGTERM else -how)
                writer(COMMIT)
                part.start()
            used.attach().stage().publish(target)
            writer(COMMIT)
        self.assertEqual((used.node.id, used.mount_pid, len(mounts_under(target))), (used.node_id, pid, 1))
        self.assertEqual(self.stored(used.volume, "ledger"), "x" * 6)

    def test_juicefs_1640_a_new_pod_recovers_after_its_mount_was_killed(self) -> None:
        used = self.staged()
        for kill in (used.kill_mount, used.node.mounter.restart):
            target = used.publish()
            store(target / "f", str(kill))
            kill()
            with self.refused("FAILED_PRECONDITION", "has died"):
                used.statistics(target)
            self.assertEqual((used.publish() / "f").read_text(), str(kill))
            self.assertEqual(used.troubles(volume_publish_path=str(target), staging_target_path=str(used.staging)),
                             [{"status": "INACCESSIBLE", "reason": "MountDied", "message": "the mount has died"}])
            self.assertEqual(used.troubles(staging_target_path=str(used.staging)), [])
            used.unpublish(target)

    def test_blob_2509_the_dead_mount_of_a_pod_is_never_replaced_in_silence(self) -> None:
        used = self.staged()
        target = used.publish()
        used.kill_mount()
        for _ in range(2):
            with self.refused("FAILED_PRECONDITION", "has died; delete the pod"):
                used.publish(target)
            used.stage()
        with self.fails_with("ENOTCONN"):
            (target / "f").touch()

    def test_seaweedfs_261_a_bare_directory_is_never_published(self) -> None:
        used = self.staged()
        mount_point, = used.staging.iterdir()
        used.node.mounter.stop(signal.SIGTERM)
        self.assertEqual((mounts_under(used.staging), mount_point.is_dir()), ([], True))
        target = used.new_target()
        with self.refused("UNAVAILABLE", "no mounter answers"):
            used.publish(target)
        self.assertFalse(target.exists())
        used.node.mounter.start()
        store(used.publish(target) / "f", "in the volume")
        self.assertEqual(self.stored(used.volume, "f"), "in the volume")

    def test_moosefs_34_nfs_319_unpublish_can_be_repeated_and_deletes_no_file(self) -> None:
        used = self.staged()
        target = used.publish()
        store(target / "f", "kept")
        neighbour = self.staged(used.node)
        with self.refused("FAILED_PRECONDITION", "holds another volume"):
            neighbour.unpublish(target)
        neighbour.staging = used.staging
        neighbour.unstage()  # it is not staged there
        store(target / "f", "kept")
        self.assertEqual(len(mounts_under(used.staging)), 1)
        freeze(used.mount_pid)  # a call on the mount would hang
        for _ in range(2):
            used.unpublish(target)
        target.mkdir()
        (target / "stray").write_text("kept too")
        with self.refused("FAILED_PRECONDITION", "holds files that are not in the volume"):
            used.unpublish(target)
        for _ in range(2):
            used.unstage()
        self.assertEqual((self.stored(used.volume, "f"), (target / "stray").read_text()), ("kept", "kept too"))

    def test_juicefs_540_1271_only_this_volume_is_deleted(self) -> None:
        volume, longer = self.create(name="pvc-1"), self.create(name="pvc-11")
        for name, owner in (("by-hand", "csi"), ("csi-of-another", "other")):
            self.cluster.ok("volume", "create", name, "--size=1M")
            self.cluster.ok("chown", owner, f"/volumes/{name}")
            self.cluster.ok("chmod", "755", f"/volumes/{name}")
            with self.refused("FAILED_PRECONDITION", "has not created"):
                self.controller("DeleteVolume", volume_id=name)
        self.cluster.ok("volume", "snapshot", longer, "by-hand")
        with self.refused("FAILED_PRECONDITION", "has not taken"):
            self.controller("DeleteSnapshot", snapshot_id=f"{longer}@by-hand")
        with self.refused("INVALID_ARGUMENT"):
            self.controller("DeleteVolume", volume_id="")
        for name in (".", "..", "/", "csi-pvc-*", f"{longer}/data", f"{volume}/../{longer}", volume, volume):
            self.controller("DeleteVolume", volume_id=name)
        left = {entry["name"]: entry["snapshots"] for entry in self.cluster.ok("volume", "ls",
                                                                               "--json").json["volumes"]}
        self.assertEqual([left.get(name) for name in (volume, longer, "by-hand", "csi-of-another")], [None, 1, 0, 0])

    def test_juicefs_1393_seaweedfs_2275_any_uid_can_write_and_the_top_can_be_given_away(self) -> None:
        target = self.staged().publish()
        self.program(target, user=54321, group=54321, extra_groups=[])("os.mkdir('own', 0o700)")
        self.assertEqual((target / "own").stat().st_uid, 54321)
        os.chown(target, 999, 998)
        owner = self.program(target, user=999, group=998, extra_groups=[])
        owner("os.chmod('.', 0o700), os.mkdir('data')")
        self.assertEqual((target.stat().st_uid, target.stat().st_gid, stat.S_IMODE(target.stat().st_mode)),
                         (999, 998, 0o700))

    def test_ceph_718_the_mount_group_needs_no_recursive_chown(self) -> None:
        used = self.staged()
        offers = [offer["rpc"]["type"] for offer in used.node.plugin("NodeGetCapabilities")["capabilities"]]
        self.assertIn("VOLUME_MOUNT_GROUP", offers)
        first = used.publish()
        store(first / "old", "")
        first.chmod(0o700)
        before = (first / "old").stat()
        target = used.publish(volume_capability=capability(volume_mount_group="2000"))
        self.assertEqual((target.stat().st_gid, stat.S_IMODE(target.stat().st_mode)), (2000, 0o2770))
        self.program(target, user=1000, group=1000, extra_groups=[2000])("os.mkdir('new')")
        self.assertEqual(((target / "new").stat().st_gid, (target / "old").stat()), (2000, before))

    def test_rook_1507_ceph_578_no_two_writers_when_a_kubelet_fails(self) -> None:
        old = self.staged()
        target = old.publish()
        writer = self.program(target)
        writer(f"{OPEN}, {COMMIT}")
        new = Attachment(self.controller, self.node(), old.volume)
        with self.refused("FAILED_PRECONDITION", "is granted to"):
            new.attach()
        old.node.plugin.stop()
        pid = old.mount_pid
        freeze(pid)
        old.detach()
        successor = self.program(new.attach().stage().publish())
        successor(f"{OPEN}, os.write(f, b'y'), os.fsync(f)")
        os.kill(pid, signal.SIGCONT)
        self.assertEqual(writer.errno(COMMIT), "ESTALE")
        old.node.plugin.start()
        with self.refused("FAILED_PRECONDITION", "no volume"):
            old.stage()
        old.unpublish(target)
        old.unstage()
        old.detach()
        successor("os.write(f, b'z'), os.fsync(f)")
        self.assertEqual(self.stored(old.volume, "ledger"), "xyz")


if __name__ == "__main__":
    mount_case.main()

"""The calls of the CSI driver, and what it does with wrong ones."""

import os
import signal
import subprocess

from csi.driver import PROGRAM, RWO, RWOP, RWX, Attachment, DriverTest, Json, capability, mounts_under, store
from harness import GIB, MIB, Cluster, eventually, freeze
from mount import mount_case


class Calls(DriverTest):
    def test_a_volume_from_its_creation_to_its_deletion(self) -> None:
        node = self.node()
        self.assertRegex(node.id, r"^node-0/key/[0-9a-f]{64}$")
        volume = self.create(size=4 * MIB, name="pvc-1", parameters={"replication": "1"})
        self.assertEqual(volume, "csi-pvc-1")
        used = self.staged(node, volume)
        target = used.publish()
        with self.fails_with("ENOSPC"):
            (target / "big").write_bytes(bytes(5 * MIB))
        for asked in (16 * MIB, 8 * MIB):
            grown = self.controller("ControllerExpandVolume", volume_id=volume,
                                    capacity_range={"required_bytes": asked})
            self.assertEqual(grown, {"capacity_bytes": str(16 * MIB)})
        (target / "big").write_bytes(b"x" * (5 * MIB))
        statistics = used.statistics(target)
        self.assertEqual(statistics["usage"][0],
                         {"unit": "BYTES", "total": str(16 * MIB), "used": str(5 * MIB), "available": str(11 * MIB)})
        self.assertEqual(statistics["usage"][1]["unit"], "INODES")
        self.assertEqual(used.troubles(), [])
        entries = {entry["volume"]["volume_id"]: entry for entry in self.controller("ListVolumes")["entries"]}
        self.assertEqual(entries[volume]["status"]["published_node_ids"], [node.id])
        with self.refused("FAILED_PRECONDITION", "is granted to"):
            self.controller("DeleteVolume", volume_id=volume)

        (target / "last").write_text("never synced")
        used.unpublish(target)
        used.unstage()
        used.detach()
        self.assertEqual((list(used.staging.iterdir()), target.exists(), node.mount_pids()), ([], False, []))
        self.assertEqual(self.stored(volume, "last"), "never synced")
        self.controller("DeleteVolume", volume_id=volume)
        self.cluster.run("volume", "ls", volume, code=3)
        used.detach()

    def test_a_snapshot_outlives_its_volume_and_clones_choose_their_own_size_and_access(self) -> None:
        used = self.staged()
        target = used.publish()
        store(target / "f", "monday")
        snapshot = self.controller("CreateSnapshot", source_volume_id=used.volume, name="monday")["snapshot"]
        self.assertEqual((snapshot["size_bytes"], snapshot["ready_to_use"]), (str(GIB), True))
        with self.refused("ALREADY_EXISTS", "another volume"):
            self.controller("CreateSnapshot", source_volume_id=self.create(), name="monday")
        store(target / "f", "tuesday")
        clone = self.create(volume_content_source={"volume": {"volume_id": used.volume}})
        self.assertEqual(self.stored(clone, "f"), "tuesday")
        used.unpublish(target)
        used.unstage()
        used.detach()
        for _ in range(2):
            self.controller("DeleteVolume", volume_id=used.volume)
        self.assertEqual(self.controller("ListSnapshots", snapshot_id=snapshot["snapshot_id"]),
                         {"entries": [{"snapshot": snapshot}]})
        with self.refused("NOT_FOUND"):
            used.attach()

        source = {"snapshot": {"snapshot_id": snapshot["snapshot_id"]}}
        restored = self.create(RWX, 2 * GIB, volume_content_source=source)
        self.assertEqual([self.listed(restored)[key] for key in ("shared", "size")], [True, 2 * GIB])
        self.assertEqual((self.staged(used.node, restored, RWX).publish() / "f").read_text(), "monday")
        for _ in range(2):
            self.controller("DeleteSnapshot", snapshot_id=snapshot["snapshot_id"])
        eventually(lambda: self.cluster.run("volume", "ls", used.volume).code == 3, "the hidden volume is deleted")
        with self.refused("NOT_FOUND"):
            self.create(volume_content_source=source)

    def test_listings_have_pages(self) -> None:
        volume = self.create()
        taken = [self.controller("CreateSnapshot", source_volume_id=volume, name=self.new_name()) for _ in range(3)]
        self.cluster.ok("volume", "snapshot", volume, "by-hand")
        self.create()
        by_hand, *own = self.controller("ListSnapshots", source_volume_id=volume)["entries"]
        self.assertEqual((by_hand["snapshot"]["snapshot_id"], own), (f"{volume}@by-hand", taken))
        self.assertIn(by_hand, self.controller("ListSnapshots")["entries"])
        for method in ("ListVolumes", "ListSnapshots"):
            whole = self.controller(method)["entries"]
            first = self.controller(method, max_entries=1)
            rest = self.controller(method, max_entries=len(whole) - 1, starting_token=first["next_token"])
            self.assertEqual((first["entries"] + rest["entries"], rest.get("next_token")), (whole, None))
            with self.refused("ABORTED", "starting token"):
                self.controller(method, starting_token="7")

    def test_read_write_many_is_shared_and_one_node_is_fenced_alone(self) -> None:
        one = self.staged(access=RWX)
        other = self.staged(volume=one.volume, access=RWX)
        here, there = one.publish(), other.publish()
        (here / "f").write_text("from one")
        self.assertEqual((there / "f").read_text(), "from one")
        one.detach()
        with self.fails_with("ESTALE"):
            store(here / "f", "late")
        store(there / "f", "from the other")
        self.controller("ControllerUnpublishVolume", volume_id=one.volume)
        self.assertEqual((self.listed(one.volume)["state"], self.stored(one.volume, "f")), ("free", "from the other"))

    def test_read_write_once_pod_has_one_target_and_read_only_reaches_the_kubelet(self) -> None:
        used = self.staged(access=RWOP)
        target = used.publish()
        with self.refused("FAILED_PRECONDITION", "for one pod at a time"):
            used.publish()
        with self.refused("ALREADY_EXISTS"):
            used.publish(target, readonly=True)
        used.unpublish(target)
        used.publish(target, readonly=True)
        with self.fails_with("EROFS"):
            (target / "f").touch()
        self.assertEqual(os.statvfs(target).f_flag & (os.ST_NOSUID | os.ST_NODEV), os.ST_NOSUID | os.ST_NODEV)

    def test_a_node_mounts_only_what_is_granted_to_its_own_key(self) -> None:
        used = self.staged()
        other = Attachment(self.controller, self.node(), used.volume)
        with self.refused("FAILED_PRECONDITION", "attachRequired"):
            other.stage()
        other.context = used.context
        with self.refused("FAILED_PRECONDITION", "is granted to the host 'nodes' or to key/"):
            other.stage()
        store(used.publish() / "f", "still its own")

    def test_a_pod_that_returns_gets_a_mount_of_the_present_grant(self) -> None:
        used = self.staged()
        old_target, old_context = used.publish(), used.context
        self.assertEqual(used.attach().context, old_context)
        used.detach()
        with self.refused("FAILED_PRECONDITION", "no volume"):
            used.publish()
        self.assertNotEqual(used.attach().context, old_context)
        target = used.publish()
        with self.refused("FAILED_PRECONDITION", "no volume"):
            used.publish(publish_context=old_context)
        store(target / "f", "new")
        with self.assertRaises(OSError):
            store(old_target / "f", "old")
        self.assertEqual((len(mounts_under(used.staging)), self.stored(used.volume, "f")), (1, "new"))

    def test_the_old_grant_of_a_node_with_a_new_key_is_found(self) -> None:
        old = self.staged(self.node("reborn"))
        new = Attachment(self.controller, self.node("reborn"), old.volume)
        self.assertNotEqual(old.node_id, new.node_id)
        new.detach()
        self.assertEqual(self.listed(old.volume)["state"], "free")
        old.attach()
        store(new.attach().stage().publish() / "f", "new key")

    def test_wrong_requests_get_clear_errors_and_change_nothing(self) -> None:
        used = Attachment(self.controller, self.node(), self.create(name="present"))
        before = self.controller("ListVolumes")
        for code, text, fields in (
            ("INVALID_ARGUMENT", 'unknown parameter "replicaton"; did you mean replication?',
             {"parameters": {"replicaton": "2"}}),
            ("INVALID_ARGUMENT", "there are only replication and failoverAfter", {"parameters": {"x\n" * 9000: ""}}),
            ("INVALID_ARGUMENT", "from 1 to 16", {"parameters": {"replication": "17"}}),
            ("INVALID_ARGUMENT", "such as 10s", {"parameters": {"failoverAfter": "true"}}),
            ("INVALID_ARGUMENT", "VolumeAttributesClass", {"mutable_parameters": {"iops": "1"}}),
            ("INVALID_ARGUMENT", "volumeMode", {"access": {"block": {}, "access_mode": RWO["access_mode"]}}),
            ("INVALID_ARGUMENT", "leave out fsType", {"access": capability(fs_type="ext4")}),
            ("INVALID_ARGUMENT", "belongs to the driver", {"access": capability(mount_flags=["noexec,log=/x"])}),
            ("INVALID_ARGUMENT", "did you mean write_buffer?", {"access": capability(mount_flags=["write_bufer=64M"])}),
            ("INVALID_ARGUMENT", "from 16M to 1T", {"access": capability(mount_flags=["noexec", "write_buffer=1"])}),
            ("INVALID_ARGUMENT", "a volume takes none of", {"access": capability(mount_flags=["trash"])}),
            ("INVALID_ARGUMENT", "NUL", {"access": capability(mount_flags=["noexec\0"])}),
            ("INVALID_ARGUMENT", "4 KiB", {"access": capability(mount_flags=["noexec"] * 1000)}),
            ("INVALID_ARGUMENT", "the ID of the source", {"volume_content_source": {"snapshot": {}}}),
            ("INVALID_ARGUMENT", "negative", {"size": -1}),
            ("OUT_OF_RANGE", "1 EiB", {"size": 1 << 62}),
            ("NOT_FOUND", "VOLUME@NAME", {"volume_content_source": {"snapshot": {"snapshot_id": "x"}}}),
            ("NOT_FOUND", "no snapshot", {"volume_content_source": {"snapshot": {"snapshot_id": "csi-present@x"}}}),
            ("NOT_FOUND", "no volume", {"volume_content_source": {"volume": {"volume_id": "../x"}}}),
            ("ALREADY_EXISTS", f"has {GIB} bytes", {"name": "present", "size": 2 * GIB}),
            ("ALREADY_EXISTS", "another access mode", {"name": "present", "access": RWX}),
        ):
            with self.subTest(text), self.refused(code, text):
                self.create(**fields)
        with self.refused("INVALID_ARGUMENT", "takes none"):
            self.controller("CreateSnapshot", source_volume_id=used.volume, name="s", parameters={"a": "b"})
        with self.refused("INVALID_ARGUMENT", "for one node at a time"):
            Attachment(self.controller, used.node, used.volume, RWX).attach()
        self.assertEqual(self.controller("ListVolumes"), before)
        used.attach().access = capability(mount_flags=["write_bufer=64M"])
        with self.refused("INVALID_ARGUMENT", "did you mean write_buffer?"):
            used.stage()
        self.assertEqual(list(used.staging.iterdir()), [])

    def test_any_name_and_kubernetes_own_parameters_are_accepted(self) -> None:
        volume = self.controller("CreateVolume", name="../Größe " + "x" * 110, volume_capabilities=[RWO],
                                 capacity_range={"required_bytes": 1},
                                 parameters={"csi.storage.k8s.io/pvc/name": "data", "failoverAfter": "10s"})["volume"]
        self.assertRegex(volume.pop("volume_id"), r"^csi\.[0-9a-f]{40}$")
        self.assertEqual(volume, {"capacity_bytes": str(MIB), "volume_context": {"failoverAfter": "10s"}})

    def test_a_wrong_command_line_is_one_line(self) -> None:
        plugin = ["--endpoint", f"unix://{self.scratch}/never.sock", "--master", self.master]
        for text, arguments in (("subcommand", []), ("--node-name", ["node", *plugin, "--node-name", "a/b"]),
                                ("Unix socket", ["controller", *plugin[2:], "--endpoint", "tcp://127.0.0.1:1"]),
                                ("run in a pod", ["controller", *plugin, "--kubernetes"])):
            done = subprocess.run([PROGRAM, *arguments], capture_output=True, text=True, env={}, timeout=60)
            self.assertEqual((done.returncode, done.stderr.count("\n"), text in done.stderr), (2, 1, True), done.stderr)

    def test_the_mounter_stores_all_writes_before_it_stops_and_has_no_twin(self) -> None:
        used = self.staged()
        twin = subprocess.run([PROGRAM, *used.node.mounter.arguments], capture_output=True, text=True, timeout=60)
        self.assertEqual((twin.returncode, "another mounter" in twin.stderr), (1, True))
        (used.publish() / "f").write_text("never synced")
        self.assertEqual(used.node.mounter.stop(signal.SIGTERM), 0)
        self.assertEqual(self.stored(used.volume, "f"), "never synced")
        with self.refused("UNAVAILABLE", "no mounter answers"):
            used.publish()


class Rules(DriverTest):
    """The tables of errors in the specification, version 1.14."""

    def snapshot(self, volume: str) -> Json:
        taken = self.controller("CreateSnapshot", source_volume_id=volume, name=self.new_name())["snapshot"]
        return {"snapshot": {"snapshot_id": taken["snapshot_id"]}}

    def test_a_name_has_one_source(self) -> None:
        one, other = self.create(), self.create()
        sources = [{}, *({"volume_content_source": source} for source in (
            {"volume": {"volume_id": one}}, {"volume": {"volume_id": other}},
            self.snapshot(one), self.snapshot(one), self.snapshot(other)))]
        names = [self.new_name() for _ in sources]
        for name, source in zip(names, sources):
            self.create(name=name, **source)
        self.controller.restart()
        for name, own in zip(names, sources):
            for source in sources:
                if source is not own:
                    with self.subTest(own=own, source=source), self.refused("ALREADY_EXISTS", "clone"):
                        self.create(name=name, **source)
        self.controller("DeleteVolume", volume_id=other)
        self.controller("DeleteSnapshot", **sources[-1]["volume_content_source"]["snapshot"])
        for name, source in zip(names, sources):
            self.assertEqual(self.create(name=name, **source), f"csi-{name}")

    def test_a_name_has_one_set_of_parameters(self) -> None:
        parameters = {"replication": "1", "failoverAfter": "10s"}
        sources: list[Json] = [{}, {"volume_content_source": {"volume": {"volume_id": self.create()}}}]
        for source in sources:
            name = self.new_name()
            self.create(name=name, parameters=parameters, **source)
            for other in ({"replication": "2"}, {"failoverAfter": "20s"}):
                with self.refused("ALREADY_EXISTS"):
                    self.create(name=name, parameters=parameters | other, **source)
            self.create(name=name, parameters=parameters | {"csi.storage.k8s.io/pvc/name": "data"}, **source)

    def test_a_restore_needs_the_size_that_the_volume_had_then(self) -> None:
        used = self.staged(volume=self.create(size=8 * MIB))
        store(used.publish() / "f", "x" * (3 * MIB))
        early = self.snapshot(used.volume)
        self.controller("ControllerExpandVolume", volume_id=used.volume, capacity_range={"required_bytes": 16 * MIB})
        late = self.snapshot(used.volume)
        self.cluster.ok("volume", "snapshot", used.volume, "by-hand")
        listed = self.controller("ListSnapshots", source_volume_id=used.volume)["entries"]
        self.assertEqual([entry["snapshot"].get("size_bytes") for entry in listed], [None, str(8 * MIB), str(16 * MIB)])
        for source, needed in ((early, 8 * MIB), (late, 16 * MIB), ({"volume": {"volume_id": used.volume}}, 16 * MIB),
                               ({"snapshot": {"snapshot_id": f"{used.volume}@by-hand"}}, 3 * MIB)):
            with self.subTest(source):
                name = self.new_name()
                for asked in ({"required_bytes": needed - MIB}, {"limit_bytes": needed - MIB}):
                    with self.refused("OUT_OF_RANGE", f"at least {needed} bytes"):
                        self.controller("CreateVolume", name=name, volume_capabilities=[RWO], capacity_range=asked,
                                        volume_content_source=source)
                self.cluster.run("volume", "ls", f"csi-{name}", code=3)
                restored = self.create(size=needed, name=name, volume_content_source=source)
                self.assertEqual(len(self.stored(restored, "f")), 3 * MIB)

    def test_a_repeated_attachment_has_the_same_access(self) -> None:
        used = Attachment(self.controller, self.node(), self.create()).attach()
        with self.refused("ALREADY_EXISTS", "another access mode"):
            used.attach(readonly=True)
        for access in (RWX, capability("SINGLE_NODE_READER_ONLY")):
            with self.refused("ALREADY_EXISTS", "another access mode"):
                Attachment(self.controller, used.node, used.volume, access).attach()
        with self.refused("FAILED_PRECONDITION", used.node_id):
            Attachment(self.controller, self.node(), used.volume).attach()
        used.detach()
        context = used.attach(readonly=True).context
        self.assertEqual(used.attach(readonly=True).context, context)
        with self.refused("ALREADY_EXISTS"):
            used.attach()
        with self.fails_with("EROFS"):
            (used.stage().publish() / "f").touch()

    def test_a_node_has_one_capability_for_a_volume(self) -> None:
        access = capability(mount_flags=["noexec", "write_buffer=64M"])
        used = self.staged(access=access)
        target, pid = used.publish(), used.mount_pid
        used.node.plugin.restart()
        for used.access in (RWO, capability(mount_flags=["noexec", "write_buffer=64M", "ro"]),
                            access | {"access_mode": RWOP["access_mode"]}):
            with self.refused("ALREADY_EXISTS", "other mount options"):
                used.stage()
            with self.refused("ALREADY_EXISTS"):
                used.publish(target)
            with self.refused("FAILED_PRECONDITION", "other mount options"):
                used.publish()
        used.access = access
        store(used.stage().publish(target) / "f", "undisturbed")
        self.assertEqual(used.mount_pid, pid)

    def test_the_older_modes_for_one_node_have_one_target(self) -> None:
        node = self.node()
        for mode in ("SINGLE_NODE_WRITER", "SINGLE_NODE_READER_ONLY"):
            used = self.staged(node, access=capability(mode))
            used.publish(used.publish())
            with self.refused("FAILED_PRECONDITION", "for one pod at a time"):
                used.publish()

    def test_the_codes_of_a_node(self) -> None:
        used = Attachment(self.controller, self.node(), self.create()).attach()
        with self.refused("FAILED_PRECONDITION", "staging path"):
            used.publish(staging_target_path="")
        with self.refused("NOT_FOUND", "not mounted"):
            used.troubles()
        for code, used.access in (("FAILED_PRECONDITION", {"block": {}, "access_mode": RWO["access_mode"]}),
                                  ("FAILED_PRECONDITION", capability(fs_type="ext4")),
                                  ("INVALID_ARGUMENT", {"mount": {}})):
            for call in (used.stage, used.publish):
                with self.refused(code):
                    call()

    def test_an_expansion_needs_a_capacity_and_a_capability_of_the_volume(self) -> None:
        volume = self.create()
        for fields in ({"capacity_range": {}},
                       {"capacity_range": {"required_bytes": 2 * GIB}, "volume_capability": RWX}):
            with self.refused("INVALID_ARGUMENT"):
                self.controller("ControllerExpandVolume", volume_id=volume, **fields)
        self.assertEqual(self.listed(volume)["size"], GIB)

    def test_only_what_a_volume_has_is_confirmed(self) -> None:
        volume = self.create(parameters={"replication": "1"})

        def validate(access: Json = RWO, **fields: Json) -> Json:
            return self.controller("ValidateVolumeCapabilities", volume_id=volume, volume_capabilities=[RWO, access],
                                   **fields)
        self.assertIn("confirmed", validate(capability(mount_flags=["noexec"]), parameters={"replication": "1"}))
        for response in (validate(RWX), validate(capability(fs_type="ext4")), validate(capability(mount_flags=["x"])),
                         validate(parameters={"replication": "2"}), validate(mutable_parameters={"iops": "1"})):
            self.assertEqual(list(response), ["message"])
        with self.refused("INVALID_ARGUMENT", "lacks an access mode"):
            validate({"mount": {}})


class Outages(DriverTest):
    def test_a_node_needs_the_cluster_only_for_its_first_key(self) -> None:
        used = self.staged()
        target, plugin = used.publish(), used.node.plugin
        self.cluster.kill("master")
        plugin.restart()
        self.assertEqual(used.node.id, used.node_id)
        used.unpublish(target)
        self.cluster.up()

        self.cluster.ok("user", "revoke", "nodes", "--role=host")
        self.invitation.unlink()
        plugin.stop()
        plugin.spawn()
        eventually(lambda: "waiting to log in" in plugin.log.read_text(), "it waits for the invitation")
        self.invite_nodes()
        eventually(lambda: plugin.log.read_text().count(" listens at ") == 3, "it has logged in again")
        self.assertNotEqual(used.node.id, used.node_id)
        store(self.staged(used.node, used.volume).publish() / "f", "with the new key")

    def test_writes_that_an_unmount_could_not_store_are_reported(self) -> None:
        used = self.staged(access=capability(mount_flags=["stop_timeout=1s"]))
        target = used.publish()
        writer = self.program(target)
        writer("(f := os.open('f', os.O_CREAT | os.O_WRONLY))")
        pid = self.cluster.pid("chunkserver-1")
        freeze(pid)
        self.addCleanup(os.kill, pid, signal.SIGCONT)
        writer("os.write(f, b'never stored')")
        writer.process.kill()  # so that its close does not wait
        writer.process.wait(60)
        used.unpublish(target)
        with self.refused("DATA_LOSS", "writes were lost"):
            used.unstage()
        used.unstage()


class WithoutSecurity(DriverTest):
    cluster_class = Cluster

    @classmethod
    def admit(cls) -> list[str]:
        return []

    def test_a_volume_is_granted_to_the_name_of_its_node(self) -> None:
        used = self.staged()
        store(used.publish() / "f", "plain")
        self.assertEqual(self.listed(used.volume)["grants"][0]["host"], "node-0")


if __name__ == "__main__":
    mount_case.main()

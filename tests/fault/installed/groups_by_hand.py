"""The procedures of failover.md for groups that are set up by hand. Each begins with a single master."""

import os
import re
import shutil
from typing import Any

from cluster_setup_test import Machine
from harness import eventually
from own_etcd import QUOTA, OwnEtcd
from procedure_case import ProcedureCase
from runbook import start_unit, systemctl


class GroupsByHand(ProcedureCase):
    def set_in_master_toml(self, machine: Machine, **settings: str | None) -> None:
        file = machine.root / "etc/picket/master.toml"
        lines = [line for line in file.read_text().splitlines() if line.partition(" =")[0] not in settings]
        file.write_text("\n".join([*lines, *(f'{key} = "{value}"' for key, value in settings.items() if value), ""]))

    def copy_master_toml(self, machine: Machine) -> None:
        """With that machine's address and paths."""
        text = (self.here.root / "etc/picket/master.toml").read_text().replace(str(self.here.root), str(machine.root))
        (machine.root / "etc/picket").mkdir(parents=True, exist_ok=True)
        (machine.root / "etc/picket/master.toml").write_text(
            text.replace(f"{self.here.address}:", f"{machine.address}:"))

    def listed_masters(self) -> list[dict[str, Any]]:
        listed = self.picket.run("admin", "masters", "--json")
        return list(listed.json["masters"]) if listed.out else []

    def await_masters(self, count: int) -> None:
        wanted = ["active", *["standby"] * (count - 1)]
        eventually(lambda: sorted(one["role"] for one in self.listed_masters() if not one["problem"]) == wanted,
                   f"{count} masters take part")

    def start_own_etcd(self, machines: list[Machine], words: dict[str, str]) -> OwnEtcd:
        with self.section("failover.md", "TLS", words) as page:
            page.run_text(self.here, page.blocks()[0])
            for machine in machines:
                (machine.root / "etc/picket").mkdir(parents=True, exist_ok=True)
                for file in self.here.root.glob("etcd-*.pem") if machine is not self.here else ():
                    shutil.copy(file, machine.root)
                for command in page.commands:
                    page.run(machine, command)
        etcd = OwnEtcd(machines)
        etcd.start_empty(machines, "first")
        return etcd

    def join_by_hand(self, machine: Machine, active: Machine) -> None:
        directory = active.root / "var/lib/picket/master"
        copies = [shutil.copy(directory / name, machine.root) for name in ("cluster.secret", "security/authority.pem")]
        (machine.root / "var/lib/picket").mkdir(parents=True, exist_ok=True)
        with self.section("failover.md", "3. Join the other members", {"10.0.0.1": active.address}) as page:
            page.run(machine, "picket-master group join")
        for copy in copies:
            os.unlink(copy)
        self.copy_master_toml(machine)
        start_unit(machine, "picket-master")

    def etcd_flags(self, etcd: OwnEtcd) -> str:
        return (f"--etcd {etcd.endpoints} --etcd-ca /etc/picket/etcd-ca.pem "
                "--etcd-identity /etc/picket/etcd-identity.pem")

    def free_full_etcd(self, etcd: OwnEtcd) -> None:
        etcd.fill("foreign")
        with self.section("failover.md", "etcd is at its quota") as page:
            page.environment = etcd.environment(etcd.machines)
            self.assertEqual(etcd.etcdctl(etcd.machines, "del", "--prefix", "foreign").returncode, 0)
            revisions = re.findall(r"\d+", page.run(self.here, "etcdctl endpoint status").out)
            done = page.run(self.here, "etcdctl compaction", words={"REVISION": max(revisions, key=int)}, code=None)
            self.assertTrue(done.code == 0 or "has been compacted" in done.err, done)
            page.run(self.here, "etcdctl defrag")
            page.run(self.here, "etcdctl alarm disarm")
        self.await_masters(len(etcd.machines))
        # The master learns of the free space at its next look at etcd.
        eventually(lambda: self.picket.run("touch", "/spare/after-the-quota").code == 0, "changes resume")
        self.picket.ok("rm", "/spare/after-the-quota")
        self.assert_all_is_kept()

    def take_back_separate_member(self, etcd: OwnEtcd) -> None:
        *others, apart = etcd.machines
        etcd.start_empty([apart], "apart")
        self.picket.ok("touch", "/spare/meanwhile")
        with self.section("failover.md", "A member forms a separate cluster") as page:
            page.environment = etcd.environment(others)
            etcd.wipe(apart)
            page.run(self.here, "etcdctl member remove", etcd.id_of(apart))
            add = f"etcdctl member add {apart.address} --peer-urls {etcd.peer_url(apart)}"
            # etcd takes a new member only when the others have been connected for some seconds.
            printed = eventually(lambda: page.run_text(self.here, add, code=None).out, "etcd adds the member")
            etcd.start(apart, dict(re.findall(r'^(ETCD_\w+)="(.*)"$', printed, re.M)))
        self.site.await_passing("etcd", "standbys")
        self.picket.ok("rm", "-skipTrash", "/spare/meanwhile")

    def replace_empty_etcd(self, etcd: OwnEtcd) -> None:
        etcd.start_empty(etcd.machines, "second")
        eventually(lambda: sum("HISTORY_LOST" in (one["problem"] or "") for one in self.listed_masters()) == 3,
                   "the masters notice it")
        address = max(self.listed_masters(), key=lambda master: master["applied"])["address"].partition(":")[0]
        best, *others = sorted(etcd.machines, key=lambda machine: machine.address != address)
        for machine in etcd.machines:
            systemctl(machine, ["stop", "picket-master"])
        words = {"DIR": f"{best.root}/var/lib/picket/master"}
        with self.section("failover.md", "etcd is empty or older", words) as page:
            page.run(best, "picket-master group create --anew", self.etcd_flags(etcd))
            start_unit(best, "picket-master")
            self.await_masters(1)
            for machine in others:
                self.move_away(machine, "master")
                self.join_by_hand(machine, best)
            self.await_masters(len(etcd.machines))
            self.assertNotIn("HISTORY_LOST", page.run(self.here, "picket admin report").out)
        self.site.await_passing("chunkservers")
        self.resume_locks()
        self.assert_all_is_kept()

    def follow_own_etcd(self) -> None:
        machines = [self.here, self.new_machine(), self.new_machine()]
        words = {f"10.0.0.{number}": machine.address for number, machine in enumerate(machines, 1)}
        etcd, files = self.start_own_etcd(machines, words), self.here.root / "etc/picket"
        self.back_up()
        systemctl(self.here, ["stop", "picket-master"])
        with self.section("failover.md", "2. Create the group", words) as page:
            page.run(self.here, "picket-master group create")
        self.set_in_master_toml(self.here, etcd=etcd.endpoints, etcd_ca=f"{files}/etcd-ca.pem",
                                etcd_identity=f"{files}/etcd-identity.pem", etcd_quota=f"{QUOTA}B")
        start_unit(self.here, "picket-master")
        self.await_masters(1)
        for machine in machines[1:]:
            self.join_by_hand(machine, self.here)
        self.await_masters(len(machines))
        self.picket.ok("admin", "failover")
        self.take_back_separate_member(etcd)
        self.free_full_etcd(etcd)  # a member that joined after this would replay the writes, and fill up again
        self.replace_empty_etcd(etcd)

        for machine in machines:
            systemctl(machine, ["stop", "picket-master"])
        with self.section("failover.md", "Return to a single master",
                          {"DIR": f"{self.here.root}/var/lib/picket/master"}) as page:
            page.run(self.here, "picket-master group dissolve", self.etcd_flags(etcd))
        self.set_in_master_toml(self.here, etcd=None, etcd_ca=None, etcd_identity=None, etcd_quota=None)
        for machine in machines:
            etcd.wipe(machine)
        start_unit(self.here, "picket-master")
        self.site.await_passing("chunkservers")
        self.resume_locks()
        self.assert_all_is_kept()

    def follow_managed_etcd(self) -> None:
        machines = [self.here, self.new_machine(), self.new_machine()]
        with self.section("failover.md", "Without `picket cluster`") as page:
            def run(machine: Machine, start: str, stdin: bytes = b"", without: str = "") -> None:
                state = machine.root / "var/lib/picket"
                state.mkdir(parents=True, exist_ok=True)
                page.run_text(machine, page.find(start).replace(without, ""), stdin=stdin, words={
                    "DIR": f"{state}/master", "HOST": machine.address, "DATA": f"{state}/etcd",
                    "FILE": f"{machine.root}/token"})

            systemctl(self.here, ["stop", "picket-master"])
            run(self.here, "picket-master group init-etcd")
            start_unit(self.here, "picket-etcd")
            run(self.here, "picket-master group create")
            start_unit(self.here, "picket-master")
            self.await_masters(1)
            for count, machine in enumerate(machines[1:], 2):
                run(machine, "picket-master group join", self.site.invite("master"))
                self.copy_master_toml(machine)
                systemctl(machine, ["start", "picket-etcd", "picket-master"])
                self.await_masters(count)
            self.site.await_passing("standbys", "etcd", "failover")

            moved = machines[-1]
            page.words = {"OLD": moved.address, "NEW": self.new_machine().address}
            moved.address = page.words["NEW"]
            systemctl(moved, ["stop", "picket-master", "picket-etcd"])
            run(moved, "picket-master move")
            start_unit(moved, "picket-etcd")
            run(moved, "picket-master move", without=" --prepare")
            self.copy_master_toml(moved)
            start_unit(moved, "picket-master")
        self.site.masters = machines
        self.await_masters(len(machines))
        self.site.await_passing("standbys", "etcd", "failover")
        self.assert_all_is_kept()

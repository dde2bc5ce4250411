"""Users, a chunkserver and a gateway that were told of one master go on without it, also after their own restart."""

import os
import pathlib
import subprocess
from typing import Any

from group.group_case import GroupCluster, GroupTest, require_etcd
from harness import CHUNKSERVER_PROGRAM, GATEWAY_PROGRAM, background, eventually, main
from security.secure_case import QUICK, Person


class SecureGroup(GroupCluster):
    def __init__(self, directory: str, chunkservers: int, **settings: Any) -> None:
        super().__init__(directory, chunkservers, **settings)
        self.settings.append("--secure")


class Plain(GroupTest):
    settings = {**GroupTest.settings, **QUICK, "masters": 2, "gateways": 1}

    def person(self, name: str, master: str) -> Person:
        return Person(self.scratch, master)

    def active_address(self) -> str:
        return str(eventually(lambda: self.cluster.masters()["active"], "a master is active"))

    def run_servers(self, master: str) -> None:
        """Runs the chunkserver and the gateway with that one address until the active master has accepted them."""
        for role, program, accepted in (("chunkserver", CHUNKSERVER_PROGRAM, "registered with master"),
                                        ("gateway", GATEWAY_PROGRAM, "lists this gateway")):
            (name, facts), = self.cluster.with_role(role).items()
            if facts["state"] == "running":
                self.cluster.kill(name)
            config, = pathlib.Path(self.cluster.directory).rglob(f"{name}.toml")
            known = pathlib.Path(self.cluster.directory, "data", name, "known_masters")
            flags = ["--state-dir", known.parent] if role == "gateway" else []
            log = pathlib.Path(self.scratch, f"{role}.log")
            with log.open("wb") as output, background(
                    subprocess.Popen([program, "--config", config, "--master", master, *flags], stderr=output)):
                eventually(lambda: accepted in log.read_text() and known.exists(), f"{role}: {accepted}")

    def test_a_command_that_waits_for_an_active_master_stores_the_list(self) -> None:
        self.cluster.await_standbys()
        carol = self.person("carol", self.active_address())
        rules = pathlib.Path(self.scratch, "rules")
        rules.write_text("fsync *masters* delay:300")  # longer than the rest of the command
        carol.variables.update(LD_PRELOAD=os.environ["PICKET_FAILPOINTS_LIBRARY"], PICKET_FAILPOINTS=str(rules))
        with self.cluster.paused("etcd-1"):
            eventually(lambda: not self.cluster.run("admin", "masters", "--json").json["active"], "no master is active")
            listing = self.enterContext(background(carol.start("ls", "/")))
            self.assertIn(b"waiting", listing.stderr.readline())
        self.succeeds(listing)
        home = pathlib.Path(carol.home)
        stored, = *home.rglob("known_masters*"), *home.rglob("masters-*")
        self.assertEqual(stored.suffix, "", "only the temporary file was written")
        self.assertRegex(stored.read_text(), r"(?m)^masters = .*127.0.0.1")

    def test_everybody_outlives_the_only_configured_master(self) -> None:
        self.cluster.await_standbys()
        active = self.cluster.active()
        (name, first), = [(name, facts["address"]) for name, facts in self.cluster.with_role("master").items()
                          if name != active]
        eventually(lambda: len(self.cluster.ok("--master", self.active_address(), "admin", "masters",
                                               "--json").json["masters"]) == 2, "the active master lists both")
        ann, bob = self.person("ann", first), self.person("bob", first)
        ann.ok("ls", "/")
        bob.ok("admin", "masters")
        self.run_servers(first)
        self.cluster.kill(name)
        bob.ok("ls", "/")
        self.assertNotIn(ann.ok("admin", "masters", "--json").json["active"], (first, "", None))
        self.run_servers(first)


class Secure(Plain):
    cluster_class = SecureGroup

    def person(self, name: str, master: str) -> Person:
        """Logs in at a standby, and then knows no more than if it had been a single master."""
        person = Person(self.scratch)
        person.ok("login", "--master", master, stdin=self.cluster.ok("user", "add", name).raw)
        pathlib.Path(person.credentials, "masters").write_text(master)
        pathlib.Path(person.credentials, "known_masters").unlink(missing_ok=True)
        return person


if __name__ == "__main__":
    require_etcd()
    main()

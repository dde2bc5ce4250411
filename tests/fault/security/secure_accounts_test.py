"""`picket token`, and `picket user modify`, `import` and `invite`, as an administrator and two ordinary users."""

import base64
import pathlib
from datetime import datetime, timedelta
from typing import Any
from unittest import mock

from harness import EXIT_CONFLICT, EXIT_NOT_FOUND, EXIT_PARTIAL, EXIT_USAGE, Result, main
from security.secure_case import QUICK, Person, SecureTest


def passwd(*names: str) -> str:
    return "".join(f"{name}:x:1000:50:A Person,,,:/home:/bin/sh\n" for name in names)


class Accounts(SecureTest):
    chunkservers = 1
    settings: dict[str, Any] = {**QUICK, "gateways": 1, "master_token_max_lifetime": "100d"}

    def row(self, name: str) -> Any:
        return self.cluster.ok("user", "ls", name, "--json").json["users"][0]

    def numbers(self, who: Any, *options: str) -> list[int]:
        return [token["number"] for token in who.ok("token", "ls", "--json", *options).json["tokens"]]

    def imported(self, users: str, *options: str, groups: str = "staff:x:50:\n") -> Result:
        file = pathlib.Path(self.scratch, "group")
        file.write_text(groups)
        return self.cluster.run("user", "import", "--json", *options, "-", str(file), stdin=users.encode("latin-1"))

    def test_an_import_refuses_quoted_lines(self) -> None:
        refused = self.imported('"carl:x:1001:50::/home/carl:/bin/sh"\n', "--prune")
        self.assertEqual(refused.code, 2)

    def test_hadoops_user_name_must_be_that_of_the_credentials(self) -> None:
        with mock.patch.dict("os.environ", HADOOP_USER_NAME="etl"):
            self.refused(self.cluster.run("dfs", "-ls", "/"), "the credentials are those of", code=EXIT_USAGE)

    def test_tokens_are_created_listed_and_cancelled(self) -> None:
        ann, bob = self.user("ann"), self.user("bob")
        file = pathlib.Path(self.scratch, "job.token")
        made = ann.ok("token", "create", f"--out={file}", "--url", "--json", "--lifetime=60d", "--nameservice=lake",
                      "--address=hdfs://127.0.0.9:8020").json
        self.assertEqual(datetime.fromisoformat(made["expires"]) - datetime.fromisoformat(made["issued"]),
                         timedelta(days=60))
        self.assertEqual(file.stat().st_mode & 0o777, 0o600)
        token, _, rest = base64.urlsafe_b64decode(made["url_string"] + "==").partition(b"\x13SWEBHDFS delegation")
        self.assertEqual((token[1:8], rest), (b"\x00\x03ann\x00\x00", b"\x00"))
        gateway = self.cluster.ok("gateway", "ls", "--json").json["gateways"][0]["webhdfs"].removeprefix("https://")
        for kind, service in (("HDFS_DELEGATION_TOKEN", "ha-hdfs:lake"), ("HDFS_DELEGATION_TOKEN", "127.0.0.9:8020"),
                              ("SWEBHDFS delegation", "ha-swebhdfs:lake"), ("SWEBHDFS delegation", gateway)):
            self.assertIn(token + f"{len(kind):c}{kind}{len(service):c}{service}".encode(), file.read_bytes())

        self.refused(ann.run("token", "create", f"--out={file}"), "-f", code=EXIT_CONFLICT)
        self.refused(ann.run("token", "create", f"--out={self.scratch}/missing/file"), "missing", code=EXIT_NOT_FOUND)
        self.refused(ann.run("token", "create", "--url", "--lifetime=101d"), "token_max_lifetime", code=EXIT_USAGE)
        self.assertEqual(self.numbers(ann), [made["number"]], "a failure leaves no token")
        self.assertIn(f"HADOOP_TOKEN_FILE_LOCATION={file}", ann.ok("token", "create", "-f", f"--out={file}").out)
        self.assertRegex(bob.ok("token", "create", "--url").out, r"^[\w-]+\n$")
        first, second = self.numbers(ann)
        self.assertLessEqual({first, second, *self.numbers(bob)}, set(self.numbers(self.cluster, "--all")))

        for command in ("ls --all", "ls --user=ann", "cancel --user=ann", f"cancel {first}"):
            self.refused(bob.run("token", *command.split()), "superuser")
        ann.run("token", "cancel", str(first), "999", code=EXIT_PARTIAL)
        self.refused(ann.run("token", "cancel", str(first)), "picket token ls", code=EXIT_NOT_FOUND)
        self.assertEqual(self.numbers(self.cluster, "--user=ann"), [second])
        ann.ok("token", "cancel", "--user=ann")
        self.assertEqual(self.numbers(ann), [])

        for options, left in ((["--keep-tokens"], 1), ([], 0)):
            self.cluster.ok("user", "add", "edge", "--role=host", "--acts-for=bob")
            self.cluster.ok("user", "revoke", "edge", "--role=host", *options)
            self.assertEqual(len(self.numbers(bob)), left)

    def test_modify_changes_only_what_is_named_and_a_user_enrols_her_second_machine(self) -> None:
        cora = self.user("cora", "--groups=staff,dev", "--acts-for=ann,@dev", "--from=10.1.0.0/24")
        laptop = Person(self.scratch)
        laptop.ok("login", stdin=cora.ok("user", "invite").raw)
        self.refused(cora.run("user", "invite", "ann"), "superuser")
        self.refused(cora.run("user", "modify", "cora", "--superuser"), "superuser")
        expected = self.row("cora")
        changes: dict[str, dict[str, Any]] = {
            "--add-groups=ops,dev --remove-groups=staff": {"groups": ["dev", "ops"]},
            "--superuser": {"superuser": True},
            "--from=fd00::/8,10.2.0.1": {"proxy_from": ["fd00::/8", "10.2.0.1"]},
            "--no-superuser --no-proxy": {"superuser": False, "acts_for": [], "proxy_from": []},
            "--groups=new": {"groups": ["new"]}}
        for options, change in changes.items():
            expected |= change
            self.assertEqual(self.cluster.ok("user", "modify", "cora", "--json", *options.split()).json["users"],
                             [expected])
        for machine in (cora, laptop):
            self.assertEqual(machine.ok("whoami", "--json").json["groups"], ["new"])
        self.refused(self.cluster.run("user", "modify", "cora", "--acts-for=ann"), "--from", code=EXIT_USAGE)
        self.refused(self.cluster.run("user", "modify", "nemo", "--superuser"), "nemo", code=EXIT_NOT_FOUND)
        me = self.cluster.ok("whoami", "--json").json["name"]
        self.refused(self.cluster.run("user", "modify", me, "--no-superuser"), "only superuser", code=EXIT_CONFLICT)
        self.cluster.ok("user", "revoke", "cora")
        self.refused(self.cluster.run("user", "modify", "cora", "--groups=a"), "revoked", code=EXIT_CONFLICT)

    def test_import_follows_a_directory(self) -> None:
        self.cluster.ok("user", "add", "manual", "--groups=own")
        crowd = passwd(*(f"u{i}" for i in range(600)))
        everybody = crowd + passwd("dora", "emil", "manual")
        everybody += "dora:x:1001:51:::\ndaemon:x:1:1:::\nfay:x:1002:77:::\r\n"
        groups = "staff:x:50:dora\ndev:x:51:emil,dora\n"
        for options, added in ((["--dry-run"], 603), ([], 603), ([], 0)):
            result = self.imported(everybody, "--min-uid=1000", *options, groups=groups)
            self.assertEqual((result.code, result.json["counts"]["added"]), (0, added))
        self.assertEqual([self.row(name)["groups"] for name in ("dora", "fay", "manual")],
                         [["staff", "dev"], ["77"], ["own"]])
        emil = Person(self.scratch)
        emil.ok("login", stdin=self.cluster.ok("user", "invite", "emil").raw)

        self.refused(self.imported(passwd("dora"), "--prune"), "602 of the 603", code=EXIT_CONFLICT)
        self.refused(self.imported("", "--prune", "--force"), "empty", code=EXIT_USAGE)
        self.refused(self.imported(crowd + "dora:x:10", "--prune"), "line 601", code=EXIT_USAGE)
        self.cluster.ok("user", "modify", "u0", "--superuser")
        result = self.imported(passwd("dora", "a/b", "caf\xe9"), "--prune", "--force")
        self.assertEqual((result.code, result.json["counts"]),
                         (EXIT_PARTIAL, {"added": 0, "updated": 1, "revoked": 601, "unchanged": 0, "skipped": 3}))
        self.refused(emil.run("ls", "/"), "revoked")
        self.cluster.ok("user", "modify", "manual", "--imported")
        self.assertEqual(self.imported(passwd("emil", "manual")).json["users"],
                         [{"name": "emil", "outcome": "unchanged", "reason": "revoked"},
                          {"name": "manual", "outcome": "updated", "reason": None}])

    def test_wrong_arguments_are_refused(self) -> None:
        for command, part in (("token create", "--out"), ("token create --url --lifetime=soon", "7d"),
                              ("token create --url --address=hdfs://name:1", "IP"), ("token ls ann", "options"),
                              ("token cancel", "numbers"), ("token cancel x", "numbers"),
                              ("token cancel 1 --user=ann", "either"), ("user modify x", "what to change"),
                              ("user import a", "two files"), ("user add a b", "one name"),
                              ("user revoke x --keep-tokens", "--role host"),
                              ("user add x --acts-for=a --from=10.0.0.1/8", "prefix")):
            with self.subTest(command):
                self.refused(self.cluster.run(*command.split()), part, code=EXIT_USAGE)


if __name__ == "__main__":
    main()

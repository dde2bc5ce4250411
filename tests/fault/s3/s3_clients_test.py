"""S3 over HTTP, on a cluster without security."""

import interpreter  # noqa: F401 (must be first)

import json
import pathlib

import api_cases
import client_cases
import fencing_cases
import guard_cases
from harness import EXIT_USAGE, main


class Plain(api_cases.ApiCases, client_cases.ClientCases, fencing_cases.FencingCases, guard_cases.GuardCases):
    def test_the_id_of_a_key_is_the_user(self) -> None:
        nobody = self.connect(self.cluster.ok("s3", "key", "create", "--user=nobody", "--json").json)
        with self.refused("AccessDenied"):
            nobody.put_object(Bucket=self.bucket, Key="k")
        self.cluster.ok("chown", "nobody", f"/{self.bucket}")
        nobody.put_object(Bucket=self.bucket, Key="k")
        self.assertEqual(self.cluster.ok("stat", "%u", f"/{self.bucket}/k").out, "nobody\n")

    def test_the_status_shows_s3(self) -> None:
        self.assertIn(self.endpoints[0], self.cluster.ok("dev", "status").out)
        listed = self.cluster.ok("gateway", "ls", "--json").json["gateways"]
        self.assertCountEqual([gateway["s3"] for gateway in listed], self.endpoints)
        self.assertIn("2 gateways are running, 2 with S3", self.cluster.run("cluster", "status").out)

    def test_a_gateway_of_an_earlier_release_gets_a_port(self) -> None:
        self.cluster.kill("gateway-2")
        file = pathlib.Path(self.cluster.directory, "picket-dev.json")
        state = json.loads(file.read_text())
        del state["members"][-1]["s3_port"]
        file.write_text(json.dumps(state))
        self.assertIsNone(self.cluster.processes()["gateway-2"]["s3"])
        self.cluster.up()
        self.endpoints[1] = self.cluster.processes()["gateway-2"]["s3"]
        self.assertEqual(self.connect(endpoint=self.endpoints[1]).list_objects_v2(Bucket=self.bucket)["KeyCount"], 0)

    def test_mistakes_in_the_command(self) -> None:
        for words, part in (("", "create, ls, rm"), ("create x", "only options"), ("create --format=x", "rclone"),
                            ("create --lifetime=0s", "at least 1s"), ("create --endpoint=node1", "URL"),
                            ("ls --all --user=a", "not both"), ("ls --comment=a", "goes with"), ("rm", "give IDs"),
                            ("create --allow=read", "--bucket"), ("create --bucket=/", "bucket's name"),
                            ("create --bucket=b --allow=all", "read, list"), ("import id secret", "standard input"),
                            ("rm 17", "malformed")):
            self.one_line(self.cluster.run("s3", "key", *words.split(), code=EXIT_USAGE), part)


if __name__ == "__main__":
    main()

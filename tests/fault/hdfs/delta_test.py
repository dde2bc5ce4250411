"""delta-rs, whose HDFS client hdfs-native shares no code with Java's or Go's."""

import json
import pathlib
from typing import Any

import conda_env
import kdc
from clients import run
from gateway_cluster import CHUNK, SUPERUSER, GatewayTest
from harness import main
from kerberos_case import KerberosTest

LARGE_ROWS = 600  # more than two chunks


def write_and_read(url: str, writers: int = 0, commits: int = 0, **variables: str) -> Any:
    return json.loads(run(str(conda_env.DELTA.find() / "bin/python"), "-B",
                          str(pathlib.Path(__file__).with_name("delta_client.py")), url,
                          *map(str, (writers, commits, LARGE_ROWS)), AWS_EC2_METADATA_DISABLED="true",
                          **variables).stdout)


class Delta(GatewayTest):
    def test_every_concurrent_commit_arrives(self) -> None:
        table = write_and_read(f"{self.hdfs}/table", writers=3, commits=2, HADOOP_USER_NAME=SUPERUSER)
        self.assertEqual(table, {"version": 6, "rows": list(range(LARGE_ROWS + 6))})


class SecureDelta(KerberosTest):
    """hdfs-native knows only 3DES for DIGEST-MD5."""

    settings: dict[str, Any] = {**KerberosTest.settings, "master_default_chunk_size": CHUNK}

    def check(self, method: str, **variables: str) -> None:
        self.shell(f"picket gateway config --auth {method} --dir {method}")
        table = write_and_read(f"hdfs://picket/user/ann/{method}", HADOOP_CONF_DIR=f"{self.home}/{method}", **variables)
        self.assertEqual(table, {"version": 0, "rows": list(range(LARGE_ROWS))})
        self.assertEqual(self.cluster.ok("stat", "%u", f"/user/ann/{method}").out, "ann\n")

    def test_with_kerberos(self) -> None:
        self.check("kerberos", **self.tickets["ann"])

    def test_with_a_token(self) -> None:
        self.shell("picket token create --out ann.token")
        self.check("token", HADOOP_TOKEN_FILE_LOCATION=f"{self.home}/ann.token")


if __name__ == "__main__":
    conda_env.require()
    kdc.require()
    main()

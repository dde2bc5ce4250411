"""The manual's recipes for Spark, with a separate executor, while a gateway and the active master are killed.

The job by Kerberos runs only with PICKET_SPARK_SECURE=1.
"""

import contextlib
import json
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
from typing import Any

import conda_env
import kdc
from clients import ENVIRONMENT
from group.group_case import GroupCluster, require_etcd
from harness import MIB, PICKET, Cluster, eventually, freeze, main
from recipes import recipe
from relayed_case import GATEWAYS, RelayedTest
from spark_test import JOB_SECONDS_MAX, digest, spark_environment, spark_settings, summary

ROWS = 300_000
JOB = """
import spark_job
from pyspark.sql import SparkSession

context = SparkSession.builder.getOrCreate().sparkContext
assert context.textFile("hdfs://picket{home}/words").collect() == ["one", "two"]
spark_job.main({rows}, "hdfs://picket{home}/salaries", "hdfs://picket{home}/salaries", "result.json")
"""


class SecureGroup(GroupCluster):
    def __init__(self, directory: str, chunkservers: int, **settings: Any) -> None:
        super().__init__(directory, chunkservers, **settings)
        self.settings.append("--secure")


class SecureSpark(RelayedTest):
    cluster: SecureGroup
    cluster_class: Any = SecureGroup
    realm: kdc.Kdc

    @classmethod
    def setUpClass(cls) -> None:
        cls.realm = cls.enterClassContext(kdc.Kdc(cls.enterClassContext(tempfile.TemporaryDirectory())))
        cls.settings = cls.settings | {f"gateway_{key}": value for key, value in cls.realm.gateway_settings().items()}
        super().setUpClass()

    def start_job(self, script: str, person: Cluster, home: str, variables: dict[str, str],
                  *java_flags: str) -> tuple["subprocess.Popen[bytes]", pathlib.Path]:
        work = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        shutil.copy(pathlib.Path(__file__).with_name("spark_job.py"), work)
        (work / "job.py").write_text(JOB.format(home=home, rows=ROWS))
        settings = spark_settings(work) | {"master": "local-cluster[1,1,1024]", "hadoop.dfs.replication": 2,
                                           "hadoop.dfs.client.failover.random.order.picket": "false"}
        (work / "spark-defaults.conf").write_text("".join(f"spark.{key} {value}\n" for key, value in settings.items()))
        path = f"{os.path.dirname(PICKET)}:{conda_env.spark_home()}/bin:{ENVIRONMENT['PATH']}"
        environment = {**ENVIRONMENT, **spark_environment(work, *java_flags), **variables, "PATH": path,
                       "HOME": person.home, "SPARK_CONF_DIR": str(work), "SPARK_SCALA_VERSION": "2.13"}
        with open(work / "log", "w") as log:
            job = subprocess.Popen(["bash", "-e", "-c", script], cwd=work, env=environment, stdin=subprocess.DEVNULL,
                                   stdout=log, stderr=log, start_new_session=True)

        def stop() -> None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(job.pid, signal.SIGKILL)
            job.wait()
        self.addCleanup(stop)
        return job, work / "log"

    def check_job(self, script: str, name: str, variables: dict[str, str], *java_flags: str) -> None:
        person, home = self.user(name), f"/user/{name}"
        person.ok("chmod", "700", home)
        person.ok("put", "-", "words", stdin=b"one\ntwo\n")
        self.cluster.await_standbys()
        pids = {gateway: self.cluster.pid(gateway) for gateway in GATEWAYS}
        job, log = self.start_job(script, person, home, variables, *java_flags)

        def receiving_gateway() -> str | None:
            if job.poll() is not None:
                self.fail(log.read_text()[-6000:])
            return next((gateway for gateway in GATEWAYS if len(self.relayed(gateway)) > MIB), None)
        victim = eventually(receiving_gateway, "the executor writes", JOB_SECONDS_MAX)
        freeze(pids[victim])
        self.assertLess(len(self.relayed()), 64 * ROWS, "the table was complete before the kill")
        self.cluster.kill(self.cluster.active())
        self.kill_gateway(victim)
        self.assertEqual(job.wait(JOB_SECONDS_MAX), 0, log.read_text()[-6000:])
        self.assertEqual(log.with_name("spark.token").stat().st_mode & 0o777, 0o600)
        result = json.loads(log.with_name("result.json").read_text())
        self.assertEqual(result, {"all": summary(range(ROWS)), "part 1": summary(range(1, ROWS, 3))})
        self.assertEqual(person.ok("stat", "%u", "salaries/part=1").out, f"{name}\n")

        sample = digest(ROWS // 2).encode()
        self.assertTrue(sample in person.ok("cat", "salaries/*/*.parquet").raw)
        self.assert_not_relayed(2 * 64 * ROWS, b"salaries", b".parquet", sample)
        token = self.token_file(self.user(f"not-{name}"))
        with self.token_jvm() as jvm:
            for claimed in (f"not-{name}", name, self.cluster.ok("whoami", "--json").json["name"]):
                for file, reason in ((token, f"Permission denied: user=not-{name}"), ("", "cannot authenticate")):
                    done = jvm.shell("-cat", f"{home}/salaries/*/*", user=jvm.user(claimed, file))
                    self.assertEqual((done.code, done.raw), (1, b""))
                    self.assertIn(reason, done.err)

    def test_by_token_alone(self) -> None:
        self.check_job(recipe("Spark"), "ann", {})

    if os.environ.get("PICKET_SPARK_SECURE"):
        def test_by_kerberos(self) -> None:
            self.check_job(recipe("Spark with Kerberos"), "kim", self.realm.login("kim"), self.realm.java_option)


if __name__ == "__main__":
    require_etcd()
    kdc.require()
    conda_env.require()
    main()

"""The recipes for fencing Spark: a job that is paused before its commit cannot replace the table of its successor."""

import contextlib
import json
import os
import pathlib
import signal
import subprocess

import conda_env
import native_jar
from clients import ENVIRONMENT
from guarded_job import GUARDED, LOCK, PAGE
from harness import PICKET, eventually, freeze, main
from recipes import recipe
from security.secure_case import SecureTest
from spark_test import spark_environment, spark_settings

JOB_SECONDS_MAX = 900
TABLE = f"{GUARDED}/table"
# A dynamic overwrite stages its files beside those of other jobs, and its commit deletes the partition. The second
# task waits and writes nothing, so the first change after the pause is the driver's commit.
JOB = """
import json, pathlib, time
from pyspark.sql import SparkSession, functions

work = pathlib.Path.cwd()

def is_kept(number):
    if number == 1:
        (work / "paused").touch()
        for _ in range({seconds} * 10):
            if not (work / "resume").exists():
                time.sleep(0.1)
    return number == 0

rows = SparkSession.builder.getOrCreate().range(0, 2, 1, 2)
rows = rows.filter(functions.udf(is_kept, "boolean", useArrow=False)("id"))
rows = rows.withColumn("writer", functions.lit(work.name))
errors = []
for mode in {modes}:
    try:
        rows.write.option("partitionOverwriteMode", mode).partitionBy("id").csv({url!r}, "overwrite")
    except Exception as error:
        errors.append(str(error))
(work / "partial").write_text(json.dumps(errors))
(work / "partial").rename(work / "errors")
"""


class GuardedSpark(SecureTest):
    settings = {**SecureTest.settings, "gateways": 1, "master_lock_delay": "0s"}

    def start_job(self, work: pathlib.Path, script: str, url: str, *modes: str) -> "subprocess.Popen[bytes]":
        work.mkdir()
        (work / "job.py").write_text(JOB.format(url=url, modes=modes, seconds=JOB_SECONDS_MAX))
        self.cluster.ok("gateway", "config", "--auth=token", "--dir", f"{work}/conf")
        # Like an executor on another machine, this JVM has only the recipe's setting.
        settings = spark_settings(work) | {
            "driver.extraClassPath": native_jar.JAR, "hadoop.fs.picket.inherit.locks": "false",
            "hadoop.fs.picket.credentials": self.cluster.status()["credentials"], "hadoop.fs.defaultFS": "file:///"}
        (work / "spark-defaults.conf").write_text("".join(f"spark.{key} {value}\n" for key, value in settings.items()))
        environment = {**ENVIRONMENT, **self.cluster.environment, "SPARK_SCALA_VERSION": "2.13",
                       **spark_environment(work, f"-Djava.security.krb5.conf={work}/conf/krb5.conf"),
                       "PATH": f"{os.path.dirname(PICKET)}:{conda_env.spark_home()}/bin:{ENVIRONMENT['PATH']}",
                       "SPARK_CONF_DIR": str(work)}
        if url.startswith("hdfs:"):
            environment["HADOOP_CONF_DIR"] = f"{work}/conf"
        job = subprocess.Popen(["bash", "-c", f"exec >log 2>&1 {script}"], cwd=work, env=environment,
                               stdin=subprocess.DEVNULL, start_new_session=True)

        def stop() -> None:
            with contextlib.suppress(ProcessLookupError):
                os.killpg(job.pid, signal.SIGKILL)
            job.wait()
        self.addCleanup(stop)
        eventually(lambda: (work / "paused").exists() or job.poll() is not None, "the job writes", JOB_SECONDS_MAX)
        self.assertIsNone(job.poll(), (work / "log").read_text()[-6000:])
        return job

    def resume(self, work: pathlib.Path) -> list[str]:
        """Returns the errors of the job's writes."""
        (work / "resume").touch()
        eventually((work / "errors").exists, "the job ends", JOB_SECONDS_MAX)
        return list(json.loads((work / "errors").read_text()))

    def test_a_job_cannot_commit_after_its_successor(self) -> None:
        self.addCleanup(self._keep_logs)
        self.cluster.ok("mkdir", "-p", GUARDED)
        self.cluster.ok("guard", "set", "--lock", LOCK, GUARDED)
        stale, successor = pathlib.Path(self.scratch, "stale"), pathlib.Path(self.scratch, "successor")
        job = self.start_job(stale, recipe("Spark and Hadoop", 0, PAGE),
                             f"picket://{self.cluster.status()['master']}{TABLE}", "dynamic", "static")
        self.assertIn(".csv", self.cluster.ok("ls", "-R", TABLE).out, "the first task has staged its file")
        # As on a paused machine, neither picket lock nor its supervisor can end the job.
        supervisor = int(subprocess.check_output(["pgrep", "-P", str(job.pid)]))
        freeze(supervisor)
        self.addCleanup(os.kill, supervisor, signal.SIGCONT)
        freeze(job.pid)
        self.cluster.ok("lease", "recover", "--wait", LOCK)

        job = self.start_job(successor, recipe("Spark and Hadoop", 1, PAGE), f"hdfs://picket{TABLE}", "dynamic")
        self.assertEqual(self.resume(successor), [])
        self.assertEqual(job.wait(JOB_SECONDS_MAX), 0, (successor / "log").read_text()[-6000:])
        committed = self.cluster.ok("ls", "-R", TABLE).out

        commit, overwrite = self.resume(stale)
        self.assertRegex(commit, "(?s)STALE_LOCK.*commitJob")
        self.assertIn("STALE_LOCK", overwrite)
        self.assertEqual(self.cluster.ok("ls", "-R", TABLE).out, committed)
        self.assertEqual(self.cluster.ok("cat", f"{TABLE}/id=0/*.csv").out, "successor\n")


if __name__ == "__main__":
    native_jar.require()
    main()

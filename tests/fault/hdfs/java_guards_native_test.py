"""Guarded directories over hdfs://, WebHDFS and picket://, with and without security."""

import getpass
import json
import os
import pathlib
import shutil
import subprocess
import tempfile
from collections.abc import Callable
from typing import Any

import conda_env
import hadoop
import native_jar
from guarded_job import GUARDED, LOCK, PAGE, holding, logs_with_a_sequencer
from hadoop import JavaObject
from harness import COMMAND_SECONDS_MAX, PICKET, Cluster, ClusterTest, main
from recipes import recipe
from security.secure_case import QUICK, SecureCluster, tls_context, web

ENDED = "STALE_LOCK|has ended with its lock"


def write(files: JavaObject, path: str, content: bytes) -> None:
    stream = files.create(path)
    stream.write(content)
    stream.close()


class GuardCase(ClusterTest):
    chunkservers = 3
    settings: dict[str, Any] = {**QUICK, "gateways": 1}
    cluster: Cluster
    jvm: hadoop.Jvm
    status: dict[str, Any]
    user = getpass.getuser()

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.status = cls.cluster.status()
        cls.cluster.ok("mkdir", "-p", GUARDED)
        cls.cluster.ok("guard", "set", "--lock", LOCK, GUARDED)
        config, secure = f"{cls.scratch}/conf", cls.cluster_class is SecureCluster
        cls.cluster.ok("gateway", "config", "--dir", config, *["--auth=token"] * secure)
        if secure:
            shutil.copy(f"{cls.status['credentials']}/ca.pem", cls.scratch)
            subprocess.run(["sh", "-ec", recipe("Java over HTTPS")], cwd=cls.scratch, check=True,
                           env={"PATH": f"{conda_env.prefix()}/bin:{os.defpath}"}, timeout=COMMAND_SECONDS_MAX)
        flags = (f"-Djava.security.krb5.conf={config}/krb5.conf",) * secure
        cls.jvm = cls.enterClassContext(hadoop.Jvm(config, flags=flags, more=(native_jar.JAR,)))

    def setUp(self) -> None:
        self.addCleanup(self._keep_logs)
        self.path = f"{GUARDED}/{self._testMethodName}"

    def tearDown(self) -> None:
        self.assertEqual(logs_with_a_sequencer(self.cluster), [])

    def check_jobs(self, connect: Callable[[str], JavaObject], advice: str) -> None:
        """`connect` takes a sequencer, or "" for a client without the lock."""
        path = self.path
        with holding(self.cluster) as sequencer:
            old = connect(sequencer)
            write(old, path, b"old")
            stream = old.create(path)
            stream.write(b"begun")
            stream.hflush()
        with holding(self.cluster) as sequencer:
            new = connect(sequencer)
            write(new, f"{path}.new", b"ne")
            self.assertTrue(new.delete(path, False) and new.rename(f"{path}.new", path))
            appended = new.append(path)
            appended.write(b"w")
            appended.close()
            with self.assertRaises(hadoop.JavaError):
                stream.write(b"late")
                stream.close()
            for files, reason in ((old, ENDED), (connect(""), f"{GUARDED}.*picket lock {LOCK} .*{advice}")):
                self.assertRaisesRegex(hadoop.JavaError, reason, write, files, path, b"late")
                self.assertRaisesRegex(hadoop.JavaError, reason, files.rename, path, f"{path}.moved")
                self.assertRaisesRegex(hadoop.JavaError, reason, files.delete, path, False)
                self.assertRaisesRegex(hadoop.JavaError, reason, files.mkdirs, f"{path}.made")
            self.assertRaisesRegex(hadoop.JavaError, "parent", new.delete, GUARDED, True)
            self.assertRaisesRegex(hadoop.JavaError, "guard", new.rename, "/data", "/moved")
        self.assertEqual(self.cluster.ok("cat", path).out, "new")
        self.assertEqual(self.cluster.ok("stat", "%u", path).out.strip(), self.user)

    def request(self, url: str, method: str = "PUT") -> tuple[int, bytes, str]:
        scheme, _, address, target = url.split("/", 3)
        tls = tls_context(self.status["credentials"]) if scheme == "https:" else None
        return web(address, f"/{target}", tls, method)

    def url(self, query: str) -> str:
        return f"{self.status['webhdfs']}/webhdfs/v1{self.path}?user.name={self.user}&{query}"

    def check_redirects(self, parameter: Callable[[str], str]) -> None:
        with holding(self.cluster) as sequencer:
            old = self.request(self.url(f"op=CREATE&overwrite=true&{parameter(sequencer)}"))[2]
            self.assertEqual(self.request(old)[0], 201)
        with holding(self.cluster) as sequencer:
            new = self.request(self.url(f"op=CREATE&overwrite=true&{parameter(sequencer)}"))[2]
            self.assertEqual(self.request(new)[0], 201)
            self.assertRegex(str(self.request(old)), rf"^\(403, .*({ENDED})")


class Plain(GuardCase):
    def name(self, sequencer: str) -> str:
        return f"{self.user}+{sequencer}" if sequencer else self.user

    def native(self, jvm: hadoop.Jvm, user: str | JavaObject = "", **settings: str) -> JavaObject:
        return jvm.file_system(f"picket://{self.status['master']}", user,
                               {f"fs.picket.{key.replace('_', '.')}": value for key, value in settings.items()})

    def test_hdfs(self) -> None:
        self.check_jobs(lambda lock: self.jvm.file_system("hdfs://picket", self.name(lock)), "HADOOP_USER_NAME")

    def test_webhdfs(self) -> None:
        settings = {"dfs.webhdfs.user.provider.user.pattern": ".+"}
        self.check_jobs(lambda lock: self.jvm.file_system("webhdfs://picket", self.name(lock), settings), "sequencer=")

    def test_picket(self) -> None:
        self.check_jobs(lambda lock: self.native(self.jvm, sequencer=lock) if lock else self.native(self.jvm),
                        "fs.picket.sequencer")

    def test_picket_inherits_the_lock(self) -> None:
        with holding(self.cluster) as sequencer:
            jvm = self.enterContext(hadoop.Jvm(variables={"PICKET_FENCE": sequencer}, more=(native_jar.JAR,)))
            self.assertTrue(self.native(jvm).mkdirs(self.path))
        self.assertRaisesRegex(hadoop.JavaError, ENDED, self.native(jvm).mkdirs, "/unguarded")
        self.assertTrue(self.native(jvm, inherit_locks="false").mkdirs("/unguarded"))

    def test_the_name_of_a_proxy_and_the_home_directory(self) -> None:
        with holding(self.cluster) as sequencer:
            named = self.jvm.user(self.name(sequencer))
            for user in (named, named.createProxyUser(self.user, named)):
                for files in (self.jvm.file_system("hdfs://picket", user), self.native(self.jvm, user)):
                    write(files, self.path, b"")
                    write(files, "relative", b"")
                    self.cluster.ok("rm", f"/user/{self.user}/relative")

    def test_parameters(self) -> None:
        self.check_redirects(lambda sequencer: f"sequencer={sequencer}")
        self.check_redirects(lambda sequencer: f"user.name={self.name(sequencer)}")
        self.path = "/not-made"
        for bad in ("sequencer=", "sequencer=x", f"user.name={self.user}+", f"doas={self.user}%2Bpicket1.x"):
            self.assertRegex(str(self.request(self.url(f"op=MKDIRS&{bad}"))), r"^\(403, .*is (empty|malformed)")

    def test_the_recipe(self) -> None:
        work = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        (work / "report.csv").write_text("a,b")
        java = hadoop.java_command(pathlib.Path(hadoop.__file__).with_name("Driver.java"), self.jvm.scratch)[:-1]
        (work / "hadoop").write_text(f'#!/bin/sh\nshift\nexec {" ".join(java)} org.apache.hadoop.fs.FsShell "$@"\n')
        (work / "hadoop").chmod(0o755)
        variables = {"PATH": f"{work}:{os.path.dirname(PICKET)}:{os.environ['PATH']}", "USER": self.user}
        subprocess.run(["sh", "-c", recipe("Spark and Hadoop", 2, PAGE)], cwd=work, check=True,
                       env=self.cluster.environment | variables, timeout=COMMAND_SECONDS_MAX)
        self.assertEqual(self.cluster.ok("cat", f"{GUARDED}/report.csv").out, "a,b")
        refused = self.cluster.run("lock", LOCK, "--", PICKET, "token", "create", "--fenced", "--url")
        self.assertIn("HADOOP_USER_NAME", refused.err)


class Secure(GuardCase):
    cluster_class = SecureCluster

    def token(self, sequencer: str, *options: str) -> str:
        fence = ("--fence", sequencer, "--fenced") if sequencer else ()
        return str(self.cluster.ok("token", "create", *fence, *options).out.strip())

    def connect(self, uri: str, sequencer: str) -> JavaObject:
        file = f"{tempfile.mkdtemp(dir=self.scratch)}/token"
        self.token(sequencer, "--out", file)
        return self.jvm.file_system(uri, self.jvm.user(self.user, file))

    def test_hdfs(self) -> None:
        self.check_jobs(lambda sequencer: self.connect("hdfs://picket", sequencer), "token create --fenced")

    def test_swebhdfs(self) -> None:
        self.check_jobs(lambda sequencer: self.connect("swebhdfs://picket", sequencer), "token create --fenced")

    def test_tickets(self) -> None:
        def fetched(sequencer: str) -> str:
            body = self.request(self.url(f"op=GETDELEGATIONTOKEN&sequencer={sequencer}"), "GET")[1]
            return f"delegation={json.loads(body)['Token']['urlString']}"
        self.check_redirects(lambda sequencer: f"delegation={self.token(sequencer, '--url')}")
        self.check_redirects(lambda sequencer: f"delegation={self.token('', '--url')}&sequencer={sequencer}")
        self.check_redirects(fetched)

    def test_the_list_names_the_lock(self) -> None:
        with holding(self.cluster) as sequencer:
            token = json.loads(self.token(sequencer, "--url", "--json"))
            self.assertEqual((token["locks"], token["real_user"]), ([LOCK], None))
            self.assertIn(LOCK, self.cluster.ok("token", "ls").out)
        self.assertNotIn(LOCK, self.cluster.ok("token", "ls").out)


if __name__ == "__main__":
    native_jar.require()
    main()

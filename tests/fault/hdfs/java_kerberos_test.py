"""Java, Go and Python clients against gateways with a keytab, and the manual's recipes for them."""

import json
import os
import pathlib
import shlex
import signal
from typing import Any

import conda_env
import hadoop
import kdc
from harness import eventually, main
from kerberos_case import KerberosTest
from recipes import recipe

NAME_RULES = pathlib.Path(__file__).parents[2] / "contract/kerberos/name_rules.json"
UGI = "org.apache.hadoop.security.UserGroupInformation"


class Kerberos(KerberosTest):
    jvm: hadoop.Jvm

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        case = cls()
        case.shell("picket gateway config --auth kerberos --dir conf\n" + recipe("Java over HTTPS"),
                   os.path.dirname(os.path.realpath(conda_env.program("java"))))
        cls.jvm = cls.enterClassContext(
            hadoop.Jvm(f"{case.home}/conf", variables=cls.tickets["ann"], flags=(cls.kdc.java_option,)))

    def restart_gateway(self, protection: str = "privacy", clear_requests: str = "false") -> None:
        self.cluster.kill("gateway-1", signal.SIGTERM)
        self.cluster.ok("dev", "up", f"--set=gateway.hadoop_protection={protection}",
                        f"--set=gateway.hadoop_clear_requests={clear_requests}")

    def login(self, principal: str) -> Any:
        """A new user object, which has connections of its own."""
        return self.jvm.java_class(UGI).loginUserFromKeytabAndReturnUGI(principal, str(self.kdc.keytab(principal)))

    def write_and_read(self, files: hadoop.JavaObject, name: str) -> None:
        content = os.urandom(200_000)
        stream = files.create(f"/user/ann/{name}")
        stream.write(content)
        stream.close()
        self.assertTrue(files.open(f"/user/ann/{name}").readAllBytes() == content)
        self.assertEqual(self.cluster.ok("stat", "%u", f"/user/ann/{name}").out, "ann\n")

    def test_java_at_each_protection_level(self) -> None:
        names = [f"/user/ann/many/{number:0200}" for number in range(800)]  # a listing of 200 KB
        self.people["ann"].ok("mkdir", "-p", *names)
        uri = f"hdfs://{self.address('address')}"
        self.restart_gateway("authentication")
        for level in ("authentication", "integrity", "privacy"):
            with self.subTest(level):
                files = self.jvm.file_system(uri, self.login("ann"), {"hadoop.rpc.protection": level})
                self.write_and_read(files, level)
                self.assertEqual(len(files.listStatus("/user/ann/many")), len(names))
        self.restart_gateway()
        with self.assertRaisesRegex(hadoop.JavaError, "No common protection layer"):
            self.jvm.file_system(uri, self.login("ann"), {"hadoop.rpc.protection": "integrity"}).exists("/")

    def test_java_users_and_proxy_users(self) -> None:
        hive, bob, proxy = self.login("hive/db1"), self.login("Robert"), self.jvm.java_class(UGI).createProxyUser
        for scheme in ("hdfs", "swebhdfs"):
            with self.subTest(scheme):
                uri = f"{scheme}://picket"
                self.write_and_read(self.jvm.file_system(uri, hadoop.LOGIN_USER), scheme)
                self.write_and_read(self.jvm.file_system(uri, proxy("ann", hive)), f"{scheme}-by-hive")
                for user, refusal in ((bob, "Permission denied: user=bob"), (proxy("ann", bob), "bob.*ann"),
                                      (proxy("bob", hive), "hive.*bob")):
                    with self.assertRaisesRegex(hadoop.JavaError, refusal):
                        self.jvm.file_system(uri, user).listStatus("/user/ann")

    def test_java_gets_renews_and_cancels_tokens(self) -> None:
        for scheme in ("hdfs", "swebhdfs"):
            with self.subTest(scheme):
                files = self.jvm.file_system(f"{scheme}://picket", hadoop.LOGIN_USER)
                token = files.getDelegationToken("ann@PICKET.TEST")
                holder = self.jvm.java_class(UGI).createRemoteUser("somebody")
                holder.addToken(token)
                self.write_and_read(self.jvm.file_system(f"{scheme}://picket", holder), f"{scheme}-by-token")
                self.assertGreater(token.renew(files.getConf()), 0)
                token.cancel(files.getConf())
                with self.assertRaisesRegex(hadoop.JavaError, "InvalidToken"):
                    token.renew(files.getConf())

    def test_java_replaces_a_cancelled_token_over_https(self) -> None:
        files = self.jvm.file_system("swebhdfs://picket", hadoop.LOGIN_USER)
        token = files.getDelegationToken("ann")
        token.cancel(files.getConf())
        files.setDelegationToken(token)
        self.assertTrue(files.exists("/user/ann"))

    def test_hadoop_maps_names_as_the_table_says(self) -> None:
        names = self.jvm.java_class("org.apache.hadoop.security.HadoopKerberosName")
        self.jvm.java_class(UGI).getLoginUser()  # which would otherwise set the rules later
        self.addCleanup(names.setRules, names.getRules())

        def mapped(rules: str, principal: str) -> Any:
            try:
                names.setRules(rules)
                return names.new(principal).getShortName()
            except hadoop.JavaError:
                return ""

        table = json.loads(NAME_RULES.read_text())
        for rules, users in table["users"].items():
            self.assertEqual([mapped(rules, principal) for principal in table["principals"]], users, rules)

    def test_go_clients_need_hadoop_clear_requests(self) -> None:
        (self.home / "photos").mkdir()
        photo = self.home / "photos/one"
        photo.write_bytes(os.urandom(1_500_000))
        variables = {**self.tickets["ann"], "RCLONE_RETRIES": "1", "RCLONE_LOW_LEVEL_RETRIES": "1"}
        self.assertIn("no available namenodes", self.shell("exec 2>&1\n" + recipe("rclone"), code=1, **variables))
        eventually(lambda: "hadoop_clear_requests" in self.gateway_logs(), "the gateway logs the cause")

        self.restart_gateway(clear_requests="true")
        self.addCleanup(self.restart_gateway)
        for directory in ("/usr/bin", os.path.dirname(conda_env.program("rclone"))):
            self.shell(recipe("rclone"), directory, **variables)
            self.same_content(photo, "/user/ann/photos/one")
            self.cluster.ok("rm", "-r", "/user/ann/photos")
        hdfs = "HADOOP_CONF_DIR=conf HADOOP_NAMENODE=node1:8020 hdfs"
        self.shell(f"{hdfs} put photos/one /user/ann/go; {hdfs} cat /user/ann/go | cmp photos/one", **variables)
        self.assertIn("permission denied", self.shell(f"{hdfs} cat /user/ann/go 2>&1", code=1, **self.tickets["bob"]))

    def test_the_recipe_for_the_hadoop_shell_also_serves_https(self) -> None:
        java = shlex.join([conda_env.program("java"), *hadoop.QUICK_START, *hadoop.loopback_flags(self.home)])
        launcher = f"""mkdir shell; cd shell; picket mkdir /user/ann/listed
            hadoop() {{
              cp ../conf/ssl-client.xml conf
              {java} $HADOOP_OPTS -cp "$HADOOP_CONF_DIR:{':'.join(hadoop.jars())}" org.apache.hadoop.fs.FsShell \
                "${{@:2}}" swebhdfs://picket/user/ann
            }}
            """
        listing = self.shell(launcher + recipe("The Hadoop shell"))
        for scheme in ("hdfs", "swebhdfs"):
            self.assertIn(f" {scheme}://picket/user/ann/listed", listing)

    def test_the_recipes_for_python(self) -> None:
        by_kerberos = recipe("pandas").replace('"token": os.environ["TOKEN"]', '"kerberos": True')
        script = recipe("pandas") + recipe("python-hdfs") + 'del os.environ["TOKEN"]\n' + by_kerberos
        # After reading any Python file, pyarrow can hang at exit: https://github.com/apache/arrow/issues/50482
        script += "os._exit(0)\n"
        output = self.shell(shlex.join([conda_env.program("python"), "-uc", script]), TOKEN=self.token,
                            **self.tickets["ann"])
        self.assertRegex(output, "(?s)Oslo.*Lima.*a note.*Oslo.*Lima")
        self.assertEqual(self.cluster.ok("stat", "%u", "/user/ann/cities.parquet").out, "ann\n")


if __name__ == "__main__":
    kdc.require()
    conda_env.require()
    main()

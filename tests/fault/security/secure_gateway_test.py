"""The gateway of a secure cluster: WebHDFS by certificate, and Hadoop RPC only for the networks and users named."""

import contextlib
import http.client
import json
import os
import signal
import subprocess
from typing import Any

from harness import GATEWAY_PROGRAM, eventually, main
from security.secure_case import SecureTest, tls_context, web
from torture.group import pki
from torture.hdfs import rpc, transfer


def address_of(text: str) -> tuple[str, int]:
    host, port = text.split(":")
    return host, int(port)


class Gateway(SecureTest):
    settings: dict[str, Any] = {**SecureTest.settings, "gateways": 1}

    @property
    def gateway(self) -> Any:
        return self.cluster.processes()["gateway-1"]

    def restart_gateway(self, networks: str, users: str) -> None:
        self.cluster.kill("gateway-1", signal.SIGTERM)
        self.cluster.ok("dev", "up", f"--set=gateway.hadoop_networks={networks}", f"--set=gateway.hadoop_users={users}")

    def test_webhdfs_takes_the_user_from_the_certificate(self) -> None:
        ann, bob = self.user("ann", "--groups=staff"), self.user("bob", "--groups=dev")
        at, as_ann, as_bob = self.gateway["http"], tls_context(ann.credentials), tls_context(bob.credentials)
        self.cluster.ok("admin", "new-file-group", "creator")  # so that the group comes from the user table
        self.addCleanup(self.cluster.ok, "admin", "new-file-group", "directory")
        data = os.urandom(3 << 20)
        code, _, location = web(at, "/webhdfs/v1/user/ann/file?op=CREATE&permission=640&user.name=bob", as_ann, "PUT")
        self.assertEqual(code, 307)
        self.assertTrue(location.startswith(f"https://{at}/"), location)
        self.assertEqual(web(at, location.removeprefix(f"https://{at}"), as_ann, "PUT", data)[0], 201)
        self.assertEqual(ann.ok("stat", "%u %g", "file").out, "ann staff\n")

        issue = "/webhdfs/v1/?op=GETDELEGATIONTOKEN"
        self.assertIn(b"urlString", web(at, issue, as_ann)[1])
        self.assertEqual(web(at, issue + "&renewer=rm/host@OTHER.TEST", as_ann)[:2], (200, b'{"Token":null}'))

        read = "/webhdfs/v1/user/ann/file?op=OPEN&datanode=true"
        self.assertEqual(web(at, read, as_ann)[:2], (200, data))
        superuser = self.cluster.ok("whoami", "--json").json["name"]
        for claim in ("", "&user.name=ann", "&user.name=bob&doas=ann", f"&user.name={superuser}"):
            self.assertEqual(web(at, read + claim, as_bob)[0], 403, claim)
        check = "/webhdfs/v1/user/ann/file?op=CHECKACCESS&fsaction=r--"
        self.assertEqual(web(at, check, as_bob)[0], 403)
        self.cluster.ok("chgrp", "dev", "/user/ann/file")
        self.assertEqual(web(at, check, as_bob)[0], 200)

        cluster = self.cluster.report()["cluster_id"]
        forged = pki.issue(f"{ann.home}/forged", pki.make_ca(f"{ann.home}/ca", "foreign"),
                           f"URI:picket://{cluster}/user/ann")
        for tls, reason in ((None, "requires TLS"), (tls_context(ann.credentials, ""), "no certificate"),
                            (tls_context(ann.credentials, forged), "not authenticated"),
                            (tls_context(self.enrol("ann", "--role=monitor")), "needs the role user")):
            code, body, _ = web(at, read + "&user.name=ann", tls)
            self.assertEqual(code, 403)
            self.assertIn(reason, json.loads(body)["RemoteException"]["message"])

    def test_revocation_closes_an_open_connection(self) -> None:
        tls, at = tls_context(self.user("carl").credentials), self.gateway["http"]
        with contextlib.closing(http.client.HTTPSConnection(at, timeout=60, context=tls)) as connection:
            connection.request("GET", "/webhdfs/v1/?op=GETHOMEDIRECTORY")
            self.assertEqual(json.load(connection.getresponse()), {"Path": "/user/carl"})
            self.cluster.ok("user", "revoke", "carl")
            with contextlib.suppress(ConnectionResetError):
                self.assertEqual(connection.sock.recv(1), b"")
        code, body, _ = web(at, "/webhdfs/v1/?op=GETHOMEDIRECTORY", tls)
        self.assertEqual(code, 403)
        self.assertIn(b"revoked", body)

    def test_hadoop_rpc_serves_only_the_networks_and_users_named(self) -> None:
        for name in ("spark", "dora"):
            person = self.user(name)
            person.ok("put", "-", "file", stdin=name.encode())
            person.ok("chmod", "600", "file")
        superuser = self.cluster.ok("whoami", "--json").json["name"]

        def client(user: str) -> rpc.Client:
            made = rpc.Client(rpc.Settings([address_of(self.gateway["address"])], user, 60, 0), "test")
            self.addCleanup(made.close)
            return made

        def locate(user: str) -> Any:
            found = client(user).call("getBlockLocations", {1: f"/user/{user}/file", 2: 0, 3: 100})
            block, nodes = transfer.located(found.message(1).message(2))
            return block, nodes[0]

        for listed in (self.cluster.ok("gateway", "ls", "--json").json["gateways"][0], self.cluster.status()):
            self.assertEqual((listed["hdfs"], listed["secure_hdfs"]), (None, f"hdfs://{self.gateway['address']}"))
        files = self.cluster.ok("gateway", "config", "--json").json
        self.assertCountEqual(files, ("core-site.xml", "hdfs-site.xml"))
        self.assertIn(">swebhdfs://picket", files["core-site.xml"])
        self.assertIn("hadoop.ssl.require.client.cert", files["core-site.xml"])
        self.assertNotIn("hadoop.security.authentication", files["core-site.xml"])
        self.refused(self.cluster.run("gateway", "config", "--auth=simple"), "set hadoop_networks", code=1)
        self.refused(self.cluster.run("gateway", "config", "--auth=kerberos"), "set keytab", code=1)
        with self.assertRaisesRegex(rpc.RemoteError, "AccessControlException.*SIMPLE .*picket token create"):
            locate("spark")

        self.restart_gateway("10.0.0.0/8, 127.0.0.0/255.0.0.0", "spark,dora")
        doras = locate("dora")
        self.assertEqual(transfer.read_block(client("dora"), *doras), b"dora")
        # The gateway has cached her locations and read token, and uses them for nobody else.
        as_spark = doras[0]._replace(pool=doras[0].pool.replace(b"dora", b"spark"))
        with self.assertRaisesRegex(OSError, "PERMISSION_DENIED"):
            transfer.read_block(client("spark"), as_spark, doras[1])
        self.assertIn(">hdfs://picket", self.cluster.ok("gateway", "config").out)
        self.assertNotIn("hadoop.security.authentication", self.cluster.ok("gateway", "config").out)

        self.restart_gateway("127.0.0.1", "spark")
        sparks = locate("spark")
        self.assertEqual(transfer.read_block(client("spark"), *sparks), b"spark")
        for user in ("dora", superuser):
            with self.assertRaisesRegex(rpc.RemoteError, "hadoop_users"):
                client(user).call("getFileInfo", {1: "/"})
        block, node = doras
        for user, reason in (("dora", "hadoop_users"), (superuser, "hadoop_users"), ("spark", "PERMISSION_DENIED")):
            renamed = block._replace(pool=block.pool.replace(b"dora", user.encode()))
            for ask in (transfer.read_block, transfer.visible_length):
                with self.assertRaisesRegex(OSError, reason):
                    ask(client("spark"), renamed, node)

        self.restart_gateway("10.0.0.0/8,::1,127.0.1.0/255.255.255.0", "spark")
        with self.assertRaisesRegex(rpc.RemoteError, "hadoop_networks"):
            locate("spark")
        with self.assertRaisesRegex(transfer.OperationFailed, "hadoop_networks"):
            transfer.read_block(client("spark"), *sparks)

    def test_a_host_acts_only_for_its_users_and_for_no_superuser_by_default(self) -> None:
        superuser = self.cluster.status()["credentials"]
        emil, fay, at = self.user("emil"), self.user("fay"), self.gateway["http"]
        grant = ("user", "add", "gateway-1", "--role=host", "--names=127.0.0.1,localhost")
        self.addCleanup(self.cluster.ok, *grant, "--acts-for=*", "--superuser")
        for users, codes in (("*", [200, 200, 403]), ("emil", [200, 403, 403])):
            self.cluster.ok(*grant, f"--acts-for={users}")
            eventually(lambda: codes == [web(at, "/webhdfs/v1/?op=LISTSTATUS", tls_context(who))[0]
                                         for who in (emil.credentials, fay.credentials, superuser)],
                       f"{users}: {codes}", 10)

    def test_wrong_settings_are_refused(self) -> None:
        host = f"--credentials={self.cluster.directory}/data/gateway-1"
        base = [GATEWAY_PROGRAM, "--master", self.cluster.status()["master"],
                *(f"--{port}=127.0.0.1:0" for port in ("listen", "data", "http"))]
        for flags, code, part in (([host, "--hadoop-networks=10.0.0.0/8"], 2, "set both"),
                                  ([host, "--hadoop-networks=10.0.0.1/8", "--hadoop-users=a"], 2, "beyond its prefix"),
                                  ([host, "--hadoop-networks=10.0.0.0/33", "--hadoop-users=a"], 2, "not a network"),
                                  ([host, "--hadoop-networks=1.0.0.0/0.0.0.3", "--hadoop-users=a"], 2, "not a network"),
                                  ([host, "--hadoop-networks=office", "--hadoop-users=a"], 2, "not a network"),
                                  ([host, "--hadoop-networks=::1", "--hadoop-users=*"], 2, "superusers"),
                                  (["--hadoop-networks=::1", "--hadoop-users=a"], 2, "need `credentials`"),
                                  ([f"--credentials={self.scratch}"], 4, "holds no credentials"),
                                  ([f"--credentials={self.cluster.status()['credentials']}"], 4, "--role host")):
            with self.subTest(flags):
                done = subprocess.run(base + flags, capture_output=True, text=True, timeout=60)
                self.assertEqual(done.returncode, code, done.stderr)
                self.assertIn(part, done.stderr.splitlines()[-1])


if __name__ == "__main__":
    main()

"""Hadoop's Java client on a secure cluster, by delegation token and without a KDC."""

import base64
import pathlib
import random
import threading
import time
from collections.abc import Callable
from typing import Any
from unittest import mock

import conda_env
from hadoop import JavaError, JavaObject, Jvm
from harness import MIB, eventually, main
from relayed_case import GATEWAYS, RelayedTest

DATA = random.Random(1).randbytes(2 * MIB + 70_001)
RECHECK_SECONDS = 5


class JavaTokens(RelayedTest):
    settings: dict[str, Any] = {**RelayedTest.settings, "gateway_hadoop_protection": "authentication"}
    jvm: Jvm

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.jvm = cls.enterClassContext(cls.token_jvm())

    def files(self, token_file: str, settings: dict[str, str] | None = None) -> JavaObject:
        files = self.jvm.file_system("hdfs://picket", self.jvm.user("anybody", token_file), settings)
        self.addCleanup(files.close)
        return files

    def token(self, token_file: str) -> JavaObject:
        token: JavaObject = self.jvm.call("Driver", "credentials", token_file).getAllTokens()[0]
        return token

    def logs(self) -> str:
        return "".join(self.cluster.log(name) for name in self.cluster.processes())

    def fails(self, java_class: str, reason: str, call: Callable[..., object], *arguments: object) -> None:
        with self.assertRaises(JavaError) as caught:
            call(*arguments)
        self.assertRegex(f"{caught.exception.name}: {caught.exception.message}", f"{java_class}: .*{reason}")

    def write_and_read_while_open(self, files: JavaObject, path: str) -> None:
        stream = files.create(path)
        stream.write(DATA)
        stream.hflush()
        self.assertFalse(self.cluster.chunks(path)[-1]["sealed"])
        self.assertTrue(files.open(path).readAllBytes() == DATA)
        stream.close()

    def restart_gateways(self, networks: str, users: str) -> None:
        for name in GATEWAYS:
            self.cluster.kill(name)
        self.cluster.ok("dev", "up", f"--set=gateway.hadoop_networks={networks}", f"--set=gateway.hadoop_users={users}")

    def test_trusted_networks_work_beside_tokens(self) -> None:
        self.user("etl")
        self.addCleanup(self.restart_gateways, "", "")
        self.restart_gateways("127.0.0.1", "etl")
        self.write_and_read_while_open(self.files(self.token_file(self.user("ida"))), "/user/ida/file")
        self.assert_not_relayed(2 * len(DATA), DATA[:16])
        with Jvm() as unconfigured:
            files = unconfigured.file_system(f"hdfs://{self.relays[GATEWAYS[0]][0].address}", "etl")
            self.write_and_read_while_open(files, "/user/etl/file")
        self.assertTrue(DATA[:16] in self.relayed())

    def test_a_token_works_with_the_default_configuration(self) -> None:
        token, config = self.token_file(self.user("jan")), f"{self.scratch}/default-config"
        with mock.patch.dict("os.environ", HADOOP_TOKEN_FILE_LOCATION=token):
            self.assertEqual(self.cluster.ok("gateway", "config").out,
                             self.cluster.ok("gateway", "config", "--auth=token").out)
        self.assertIn("--auth token", self.cluster.ok("gateway", "config", "--dir", config).err)
        with Jvm(config) as jvm:
            self.write_and_read_while_open(jvm.file_system("hdfs://picket", jvm.user("jan", token)), "/user/jan/file")
        self.assert_not_relayed(2 * len(DATA), b"/user/jan", DATA[:16])

    def test_open_streams_wait_for_a_master_that_cannot_recheck_them(self) -> None:
        files = self.files(self.token_file(self.user("kay")), {"dfs.blocksize": str(MIB)})
        self.write_and_read_while_open(files, "/user/kay/old")
        reader, writer = files.open("/user/kay/old"), files.create("/user/kay/new")
        start = reader.readNBytes(1000)
        writer.write(start)
        writer.hflush()
        self.cluster.kill("master")
        time.sleep(RECHECK_SECONDS)
        restart = threading.Timer(2, self.cluster.up)
        restart.start()
        self.addCleanup(restart.join)
        writer.write(DATA[len(start):])  # Java sends it in the background
        self.assertTrue(start + reader.readAllBytes() == DATA)
        writer.close()
        self.assertTrue(files.open("/user/kay/new").readAllBytes() == DATA)

    def test_the_shell_acts_as_the_owner_of_the_token_and_shows_the_network_nothing(self) -> None:
        ann = self.user("ann")
        anns, bobs = self.token_file(ann), self.token_file(self.user("bob"))
        path = "/user/ann/salaries"

        def shell(*arguments: str, stdin: bytes = b"") -> bytes:
            user = self.jvm.user("bob", anns)
            done = self.jvm.shell("-D", f"dfs.blocksize={MIB}", *arguments, user=user, stdin=stdin)
            self.assertEqual(done.code, 0, done.err + self.jvm.log())
            return done.raw

        shell("-put", "-", path, stdin=DATA[:-100])
        shell("-appendToFile", "-", path, stdin=DATA[-100:])
        shell("-chmod", "600", path)
        self.assertTrue(shell("-cat", path) == ann.ok("cat", path).raw == DATA)
        self.assertIn(b"CRC32C", shell("-checksum", path))
        for name in GATEWAYS:
            self.assertEqual(shell("-stat", "%u", f"hdfs://{self.relays[name][0].address}{path}"), b"ann\n")
        for claimed in ("ann", self.cluster.ok("whoami", "--json").json["name"]):
            done = self.jvm.shell("-cat", path, user=self.jvm.user(claimed, bobs))
            self.assertEqual((done.code, done.raw), (1, b""))
            self.assertIn("Permission denied: user=bob", done.err)
        password = self.token(anns).getPassword()
        self.assert_not_relayed(2 * len(DATA), b"salaries", DATA[:16], DATA[-16:], password, base64.b64encode(password))

    def test_large_answers_and_open_files_at_each_level(self) -> None:
        carl = self.user("carl")
        token = self.token_file(carl)
        names = [f"{number:04}".ljust(250, "x") for number in range(700)]
        carl.ok("mkdir", "-p", *(f"many/{name}" for name in names))
        for level in ("privacy", "integrity", "authentication"):
            with self.subTest(level):
                files = self.files(token, {"hadoop.rpc.protection": level})
                listing = files.listStatus("/user/carl/many")
                self.assertEqual((len(listing), listing[-1].getPath().getName()), (len(names), names[-1]))
                path = f"/user/carl/{level}"
                self.write_and_read_while_open(files, path)
                self.assertEqual(path.encode() in self.relayed(), level != "privacy")
        self.assert_not_relayed(6 * len(DATA), DATA[:16])
        rpc, data = (b"".join(bytes(seen) for name in GATEWAYS for seen in self.relays[name][port].streams)
                     for port in (0, 1))
        self.assertEqual([b'cipher="3des"' in seen for seen in (rpc, data)], [False, True], "only for the AES keys")

    def test_a_writer_outlives_its_gateway(self) -> None:
        files = self.files(self.token_file(self.user("dora")))
        stream = files.create("/user/dora/file", True, 4096, 3, 4 * MIB)
        stream.write(DATA[:MIB + 1000])
        stream.hflush()
        first = stream.getWrappedStream().getPipeline()[0].getXferAddr()
        self.kill_gateway(next(name for name in GATEWAYS if self.relays[name][1].address == first))
        stream.write(DATA[MIB + 1000:])
        stream.close()
        self.assertTrue(files.open("/user/dora/file").readAllBytes() == DATA)

    def test_bad_credentials_are_refused_and_logged(self) -> None:
        emil, fay, gus = self.user("emil"), self.user("fay"), self.user("gus")
        good, expired = self.token_file(emil), self.token_file(emil, "--lifetime=1s")
        cancelled, revoked = self.token_file(fay), self.token_file(gus)
        token, files = self.token(good), self.files(good)
        as_fay = self.jvm.user("fay", cancelled)
        fays = self.jvm.file_system(f"hdfs://{self.relays[GATEWAYS[0]][0].address}", as_fay,
                                    {"ipc.client.connection.maxidletime": "600000"})
        self.addCleanup(fays.close)
        connected = [fays, self.files(revoked)]
        for earlier in connected:
            self.assertIsNotNone(earlier.getClient().newDataEncryptionKey())
        self.cluster.ok("token", "cancel", "--user=fay")
        self.cluster.ok("user", "revoke", "gus")
        effective = time.monotonic() + RECHECK_SECONDS

        def altered(old: bytes, new: bytes) -> str:
            path = pathlib.Path(f"{good}-{new.hex()}")
            path.write_bytes(pathlib.Path(good).read_bytes().replace(old, new))
            return str(path)

        self.fails("AccessControlException", "token", files.getDelegationToken, "emil")
        self.fails("AccessControlException", "token", files.getClient().getNamenode().renewDelegationToken, token)
        self.fails("AccessControlException", "token", files.getClient().getNamenode().cancelDelegationToken, token)
        self.fails("IOException", r"cannot authenticate via:\[TOKEN\]", self.files("").exists, "/")
        eventually(lambda: "check that it has a token" in self.logs(), "the client without a token is logged")

        time.sleep(max(0, effective - time.monotonic()))
        for file, user, reason in ((expired, "emil", "expired"), (cancelled, "fay", "cancelled"),
                                   (revoked, "gus", "revoked|cancelled"),
                                   (altered(token.getPassword(), bytes(32)), "emil", "wrong password"),
                                   (altered(b"\4emil", b"\4hugo"), "hugo", "cluster")):
            with self.subTest(reason):
                self.fails("InvalidToken", f"({reason})", self.files(file).exists, "/")
                self.assertRegex(self.logs(), f"as '{user}' failed.*({reason}).*picket token create")
        for earlier in connected:
            self.fails("InvalidToken", "", earlier.exists, "/")
        self.assertTrue(files.exists("/"))

        # With a new token, Java replaces the data key that was cancelled with the old one.
        self.jvm.user(as_fay, self.token_file(fay))
        self.write_and_read_while_open(fays, "/user/fay/file")
        self.assertIn("the data key was cancelled", self.logs())
        for form in (token.getPassword().hex(), base64.b64encode(token.getPassword()).decode()):
            self.assertNotIn(form, self.logs())


if __name__ == "__main__":
    conda_env.require()
    main()

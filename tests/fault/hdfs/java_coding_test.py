"""Erasure coding policies through Hadoop's client: the calls that `hdfs ec` makes, over RPC and WebHDFS."""

import os

import conda_env
from gateway_cluster import JavaTest
from harness import KIB, MIB, main
from java_api_test import read, write

POLICIES = {"RS-6-3-1024k": "rs-6-3", "RS-3-2-1024k": "rs-3-2", "XOR-2-1-1024k": "rs-2-1", "RS-10-4-1024k": "rs-10-4"}


class JavaCoding(JavaTest):
    settings = {"gateways": 1, "master_heartbeat": "200ms", "master_coding_interval": "1s", "master_lease": "2s",
                "master_suspect_after": "6s", "master_dead_after": "8s", "master_repair_grace": "1s"}

    def setUp(self) -> None:
        super().setUp()
        self.top = "/" + self.id().rpartition(".")[2]
        self.files = self.jvm.file_system(self.hdfs)
        self.files.mkdirs(f"{self.top}/below")

    def policy(self, path: str) -> str | None:
        code: str | None = self.cluster.ok("attr", "show", "--json", path).json["entries"][0]["coding"]["value"]
        return code

    def test_policies_are_those_of_picket(self) -> None:
        below = f"{self.top}/below"
        for url in (self.hdfs, self.webhdfs):
            with self.subTest(url=url):
                files = self.jvm.file_system(url)
                listed = files.getAllErasureCodingPolicies()
                self.assertEqual([(one.getPolicy().getName(), one.isEnabled()) for one in listed],
                                 [(name, True) for name in POLICIES])
                self.assertEqual(files.getAllErasureCodingCodecs(), {"rs": "picket", "xor": "picket"})
                for name, code in POLICIES.items():
                    (files.enableErasureCodingPolicy if url == self.hdfs else files.enableECPolicy)(name)
                    files.setErasureCodingPolicy(self.top, name)
                    self.assertEqual((self.policy(below), files.getErasureCodingPolicy(below).getName()), (code, name))
                    self.assertEqual(files.getContentSummary(below).getErasureCodingPolicy(), name)
                files.setErasureCodingPolicy(below, "replication")
                self.assertEqual((self.policy(below), self.files.getErasureCodingPolicy(below)), ("none", None))
                files.unsetErasureCodingPolicy(below)
                self.raises("NoECPolicySetException", files.unsetErasureCodingPolicy, below)
                files.unsetErasureCodingPolicy(self.top)
                self.assertIsNone(self.policy(below))
        self.files.setErasureCodingPolicy(self.top, None)
        self.assertEqual(self.policy(self.top), "rs-6-3")

    def test_refusals(self) -> None:
        files = self.files
        for call, *arguments in ((files.setErasureCodingPolicy, self.top), (files.enableErasureCodingPolicy,)):
            error = self.raises("HadoopIllegalArgumentException", call, *arguments, "RS-LEGACY-6-3-1024k")
            self.assertIn("RS-6-3-1024k", error.message)
        self.raises("UnsupportedOperationException", files.disableErasureCodingPolicy, "RS-6-3-1024k")
        self.raises("FileNotFoundException", files.getErasureCodingPolicy, f"{self.top}/missing")
        ann = self.jvm.file_system(self.hdfs, "ann")
        self.raises("AccessControlException", ann.setErasureCodingPolicy, self.top, "RS-3-2-1024k")
        files.setOwner(self.top, "ann", None)
        self.raises("AccessControlException", ann.setErasureCodingPolicy, self.top, "XOR-2-1-1024k")
        self.assertIsNone(self.policy(self.top))

        ann.setErasureCodingPolicy(self.top, "RS-3-2-1024k")
        new = f"{self.top}/new/file"
        self.raises("UnsupportedOperationException", ann.createFile(new).recursive().ecPolicyName("RS-6-3-1024k").build)
        self.assertFalse(files.exists(new))
        ann.createFile(new).recursive().ecPolicyName("RS-3-2-1024k").build().close()

    def test_the_cluster_setup_is_verified(self) -> None:
        self.assertTrue(self.files.getECTopologyResultForPolicies(["XOR-2-1-1024k"]).isSupported())
        result = self.files.getECTopologyResultForPolicies(["XOR-2-1-1024k", "RS-6-3-1024k"])
        self.assertFalse(result.isSupported())
        self.assertRegex(result.getResultMessage(), "^RS-6-3-1024k: .*9")

    def test_a_coded_file_is_an_ordinary_one(self) -> None:
        path, content = f"{self.top}/file", os.urandom(2 * MIB)
        self.cluster.ok("attr", "set", "--coding=rs-2-1", "--coding-after=0s", self.top)
        self.cluster.ok("attr", "set", "--coding=none", f"{self.top}/below")
        write(self.files, path, content)
        write(self.files, f"{self.top}/below/small", b"small")
        self.cluster.ok("attr", "wait", "--timeout=2m", self.top)
        self.assertIn("coding", self.cluster.chunks(path)[0])

        self.assertFalse(self.files.getFileStatus(path).isErasureCoded())
        self.assertIsNone(self.files.getClient().getLocatedBlocks(path, 0).getErasureCodingPolicy())
        self.assertEqual(self.files.getContentSummary(path).getSpaceConsumed(), 3 * (MIB + 64 * KIB))
        for line in (["-ls", "-e", self.top], ["-ls", "-e", f"{self.top}/below"], ["-ls", "-e", "-d", "/"],
                     ["-count", "-e", "-v", self.top, path, f"{self.top}/below", f"{self.top}/below/small", "/"],
                     ["-du", "-s", path]):
            self.assertEqual(self.cluster.ok("dfs", *line).out, self.jvm.shell(*line).out)

        self.assert_bytes(read(self.files, path), content)
        stream = self.files.append(path)
        stream.write(b"more")
        stream.hflush()
        self.assert_bytes(read(self.files, path), content + b"more")
        stream.close()


if __name__ == "__main__":
    conda_env.require()
    main()

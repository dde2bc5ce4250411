"""The clients that deploy/install-deps installs: hdfs-cli, curl, rclone and fsspec."""

import json
import os
import pathlib
import random
import subprocess

import checksums
from clients import ENVIRONMENT, Curl, HdfsCli, Rclone, check_exchange, debian_clients, run
from gateway_cluster import CHUNK, GatewayTest
from harness import COMMAND_SECONDS_MAX, EXIT_NOT_FOUND, background, eventually, main


class DebianClients(GatewayTest):
    def stat(self, path: str) -> dict:
        return self.cluster.ok("stat", "--json", path).json["entries"][0]

    def test_every_client_reads_what_every_client_wrote(self) -> None:
        check_exchange(self, debian_clients(self))

    def test_hdfs_cli_commands(self) -> None:
        hdfs = HdfsCli(self.hdfs).run
        content = random.Random(1).randbytes(CHUNK + 70_001)
        hdfs("mkdir", "-p", "/cli/a/b")
        hdfs("put", "-", "/cli/a/f", stdin=content)
        self.assertEqual(hdfs("ls", "/cli/a").stdout.split(), [b"b", b"f"])
        self.assertEqual(hdfs("head", "-c", "10", "/cli/a/f").stdout, content[:10])
        self.assertEqual(hdfs("tail", "-c", "10", "/cli/a/f").stdout, content[-10:])
        self.assertEqual(int(hdfs("du", "-s", "/cli").stdout.split()[0]), len(content))
        self.assertGreater(int(hdfs("df").stdout.splitlines()[1].split()[1]), 0)
        self.assertEqual(self.stat("/cli/a/b")["mode"], "0755")  # it sends Go's directory bit with the mode
        hdfs("touch", "/cli/empty")
        self.assert_content("/cli/empty", b"")
        hdfs("mv", "/cli/a/f", "/cli/g")
        hdfs("chmod", "600", "/cli/g")
        hdfs("chown", "ann:staff", "/cli/g")
        self.assertEqual([self.stat("/cli/g")[key] for key in ("mode", "owner", "group")], ["0600", "ann", "staff"])
        self.assertIn(b"AccessControlException", HdfsCli(self.hdfs, "bob").run("cat", "/cli/g", code=1).stderr)
        hdfs("truncate", "1000", "/cli/g")
        self.assert_content("/cli/g", content[:1000])
        self.assertIn(b"does not exist", hdfs("cat", "/cli/a/f", code=1).stderr)
        hdfs("rm", "-r", "/cli")
        self.cluster.run("ls", "/cli", code=EXIT_NOT_FOUND)

    def test_a_fenced_rclone_fails(self) -> None:
        """hdfs-cli cannot show this: its `put` exits with 0 after any write error."""
        content = random.Random(2).randbytes(CHUNK // 2)
        rclone = Rclone("/usr/bin/rclone", self.hdfs)
        command = [*rclone.command, "rcat", "--buffer-size=0", rclone.remote + "/fenced"]
        writer = self.enterContext(background(
            subprocess.Popen(command, env=ENVIRONMENT, stdin=subprocess.PIPE, stderr=subprocess.PIPE)))
        writer.stdin.write(content)
        writer.stdin.flush()
        eventually(lambda: self.cluster.run("cat", "/fenced").raw == content, "the first bytes are stored")
        self.cluster.ok("lease", "recover", "--wait", "/fenced")
        self.cluster.ok("mv", "/fenced", "/recovered")  # rclone deletes a failed upload
        _, errors = writer.communicate(content, timeout=COMMAND_SECONDS_MAX)
        self.assertEqual(writer.returncode, 1, errors)
        self.assert_content("/recovered", content)

    def test_rclone_fails_beyond_a_quota(self) -> None:
        self.cluster.ok("mkdir", "/limited")
        self.cluster.ok("quota", "set", f"--bytes={CHUNK}B", "/limited")
        rclone = Rclone("/usr/bin/rclone", self.hdfs)
        done = rclone.run("copy", self.make_file("large", 3 * CHUNK), rclone.remote + "/limited", code=1)
        self.assertIn(b"QuotaExceededException", done.stderr)

    def test_a_quota_does_not_stop_a_stream_within_a_block(self) -> None:
        """The first flush alone exceeds the quota. Only the refusal of the next block can name the cause."""
        self.cluster.ok("mkdir", "/tiny")
        self.cluster.ok("quota", "set", "--bytes=100B", "/tiny")
        command = ["/usr/bin/hdfs", "put", "-", "/tiny/f"]
        environment = {**ENVIRONMENT, **HdfsCli(self.hdfs).variables}
        put = subprocess.Popen(command, stdin=subprocess.PIPE, env=environment)
        with background(put):
            put.stdin.write(bytes(100_000))
            put.stdin.flush()
            eventually(lambda: self.cluster.run("cat", "/tiny/f").raw, "the first packet is stored")
            put.communicate(bytes(2 * CHUNK), timeout=COMMAND_SECONDS_MAX)  # `put -` reports no failed write
        self.assertEqual(self.stat("/tiny/f")["length"], CHUNK)

    def test_checksums(self) -> None:
        curl = Curl(self.http)
        for size in (0, 513, 2 * CHUNK + 700):
            with self.subTest(size=size):
                path, content = f"/checksum-{size}", random.Random(size).randbytes(size)
                self.cluster.ok("put", "-", path, stdin=content)
                name, value = checksums.md5_of_md5(content, CHUNK)
                self.assertEqual(HdfsCli(self.hdfs).run("checksum", path).stdout.split()[0].decode(), value[-16:].hex())
                answer = json.loads(run(*curl.COMMAND, curl.url(path, "GETFILECHECKSUM")).stdout)["FileChecksum"]
                # HDFS pads `bytes` with zeros; only the first `length` count.
                self.assertEqual((answer["algorithm"], answer["length"], answer["bytes"][:56]), (name, 28, value.hex()))

    def test_rclone_sync_replaces_moves_and_deletes(self) -> None:
        rclone = Rclone("/usr/bin/rclone", self.hdfs)
        local, remote = pathlib.Path(self.scratch, "synced"), rclone.remote + "/synced"
        (local / "sub").mkdir(parents=True)
        for name in ("kept", "changed", "sub/removed"):
            (local / name).write_text(name)
        os.utime(local / "kept", (1_600_000_000, 1_600_000_000))
        rclone.run("sync", str(local), remote)
        kept = self.stat("/synced/kept")
        (local / "changed").write_text("other content")
        (local / "sub/removed").unlink()
        rclone.run("sync", str(local), remote)
        rclone.run("check", "--download", str(local), remote)
        self.assertEqual(self.stat("/synced/kept"), kept, "an unchanged file was copied again")
        self.assertEqual(self.cluster.ok("stat", "%Y", "/synced/kept").out.strip(), "1600000000000")
        rclone.run("moveto", f"{remote}/changed", f"{remote}/kept")
        self.assert_content("/synced/kept", b"other content")
        self.assertGreater(json.loads(rclone.run("about", "--json", remote).stdout)["free"], 0)


if __name__ == "__main__":
    main()

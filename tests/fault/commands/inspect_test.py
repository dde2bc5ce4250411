"""What an operator is told at three in the morning: fsck, explain, figures and health, of real processes."""

import glob
import http.client
import os
import re
import signal
import socket

from harness import (EXIT_CORRUPT, EXIT_NOT_FOUND, EXIT_OK, EXIT_PARTIAL, EXIT_USAGE, MIB, ClusterTest, eventually, main)

QUICK = {
    "master_heartbeat": "200ms",
    "master_suspect_after": "4s",
    "master_dead_after": "5s",
    "master_repair_grace": "1s",
    "master_stale_settle": "1s",
    "master_lease": "2s",
    "master_safemode_extension": "0s",
}


class InspectTest(ClusterTest):
    settings = QUICK

    def put(self, path, mib, *options):
        self.cluster.ok("put", "--chunk-size=1M", *options, self.make_file(path.strip("/").replace("/", "."), mib * MIB), path)

    def fsck(self, path, *options, code=EXIT_OK):
        return self.cluster.run("fsck", path, "--json", *options, code=code).json

    def get(self, name, path):
        host, port = self.cluster.processes()[name]["http"].split(":")
        connection = http.client.HTTPConnection(host, int(port), timeout=30)
        try:
            connection.request("GET", path)
            answer = connection.getresponse()
            return answer.status, answer.read().decode()
        finally:
            connection.close()

    def figure(self, name, what):
        text = self.get(name, "/metrics")[1]
        found = re.search(rf"^{re.escape(what)} (\S+)$", text, re.MULTILINE)
        return float(found[1]) if found else None

    def holders(self, path):
        return [[r["server"] for r in chunk["replicas"] if r["counted"]] for chunk in self.cluster.chunks(path)]


class Health(InspectTest):
    each = True

    def test_from_healthy_to_corrupt_and_back(self):
        self.cluster.ok("mkdir", "/d")
        self.put("/d/goal3", 3)
        self.put("/d/only", 2, "--replication=1")
        healthy = self.cluster.ok("fsck", "/d")
        self.assertIn("Status: HEALTHY", healthy.out)
        self.assertTrue(healthy.out.endswith("The filesystem under path '/d' is HEALTHY\n"), healthy.out)
        self.assertEqual(len(self.fsck("/d", "--files")["files"]), 2)
        self.assertEqual([len(f["chunks"]) for f in self.fsck("/d", "--chunks")["files"]], [3, 2])
        self.assertEqual(self.cluster.ok("fsck", "/d", "--locations").out.count("sealed"), 11)
        self.cluster.run("fsck", "/none", code=EXIT_NOT_FOUND)
        self.cluster.run("fsck", "/d", "--dry-run", code=EXIT_USAGE)

        # A server without any replica of /d/only goes: degraded. One that has a chunk of it: missing.
        [[first], [second]] = self.holders("/d/only")
        spare = next(s["id"] for s in self.cluster.report()["servers"] if s["id"] not in (first, second))
        self.cluster.kill(self.cluster.server_name(spare))
        eventually(lambda: self.cluster.run("fsck", "/d").code == EXIT_PARTIAL, "it is degraded")
        degraded = self.cluster.run("fsck", "/d", code=EXIT_PARTIAL)
        self.assertIn("is DEGRADED", degraded.out)
        self.assertIn("2 of 3 replicas", degraded.out)
        name = self.cluster.server_name(first)
        self.cluster.kill(name)
        eventually(lambda: self.cluster.run("fsck", "/d").code == EXIT_CORRUPT, "it is corrupt")
        corrupt = self.cluster.run("fsck", "/d", code=EXIT_CORRUPT)
        self.assertIn(f"possibly on {first}", corrupt.out)
        self.assertIn("is CORRUPT", corrupt.out)
        explained = self.cluster.ok("explain", "/d/only").out
        self.assertIn("missing", explained)
        self.assertIn(f"picket explain {first}", explained)
        self.assertIn("its replicas are considered lost", self.cluster.ok("explain", first).out)

        # Nothing is given up for a server that is merely away.
        left = self.cluster.run("fsck", "/d", "--delete-corrupt", code=EXIT_CORRUPT)
        self.assertIn("skipped", left.err)
        self.assertIn("--gone", left.err)
        address = self.cluster.processes()[name]["address"]
        self.assertIn("would go to the trash", self.cluster.run("fsck", "/d", "--delete-corrupt", "--dry-run", "--gone", address).out)
        self.cluster.ok("test", "-e", "/d/only")
        self.cluster.up()
        eventually(lambda: self.cluster.run("fsck", "/d").code == EXIT_OK, "all is well again")

    def test_what_is_lost_is_given_up(self):
        self.put("/only", 3, "--replication=1")
        chunk = self.cluster.chunks("/only")[1]
        server = chunk["replicas"][0]["server"]
        name = self.cluster.server_name(server)
        self.cluster.kill(name)
        for file in glob.glob(f"{self.cluster.data_dir(name)}/replicas/{chunk['id']}.*"):
            os.unlink(file)
        self.cluster.up()
        report = eventually(lambda: (r := self.cluster.run("fsck", "/only", "--json").json)["chunks_by_health"]["lost"] and r,
                            "the loss is noticed")
        self.assertEqual(report["status"], "CORRUPT")
        self.assertEqual([c["id"] for c in report["files"][0]["chunks"]], [chunk["id"]])
        self.cluster.run("admin", "safemode", "force-exit")
        dry = self.fsck("/only", "--delete-corrupt", "--dry-run", code=EXIT_CORRUPT)
        self.assertTrue(dry["dry_run"])
        [would] = dry["given_up"]
        self.assertEqual((would["lost_ranges"], would["lost_bytes"], would["readable_bytes"]),
                         (f"{MIB}-{2 * MIB - 1}", MIB, 2 * MIB))
        self.cluster.ok("test", "-e", "/only")
        done = self.cluster.ok("fsck", "/only", "--delete-corrupt")
        self.assertIn(f"bytes {MIB}-{2 * MIB - 1} are permanently lost", done.out)
        self.cluster.run("fsck", "/only", code=EXIT_NOT_FOUND)
        trash = re.search(r"is now (/\.Trash/\S+):", done.out)[1]
        self.cluster.ok("test", "-e", trash)

    def test_replicas_in_quarantine_are_named(self):
        self.cluster.ok("put", "--chunk-size=8M", "--replication=1", self.make_file("only", 5 * MIB), "/only")
        [chunk] = self.cluster.chunks("/only")
        server = chunk["replicas"][0]["server"]
        name = self.cluster.server_name(server)
        self.cluster.kill(name)
        [data] = glob.glob(f"{self.cluster.data_dir(name)}/replicas/{chunk['id']}.data")
        with open(data, "r+b") as file:
            file.truncate(1000)
        self.cluster.up()
        # Whoever reads it finds out; then it goes to quarantine or stays, and is not forgotten.
        def found():
            self.cluster.run("get", "-f", "/only", f"{self.scratch}/got")
            return self.cluster.run("fsck", "/only").code == EXIT_CORRUPT
        eventually(found, "the rot is noticed", 90)
        text = self.cluster.run("fsck", "/only", code=EXIT_CORRUPT).out
        self.assertRegex(text, "corrupt|quarantine restore")


class Monitoring(InspectTest):
    def test_figures_and_health(self):
        self.put("/f", 2)
        status = self.cluster.ok("dev", "status").out
        for name, process in self.cluster.processes().items():
            self.assertIn(f"http://{process['http']}", status)
            code, text = self.get(name, "/healthz")
            self.assertEqual(code, 200, text)
            code, text = self.get(name, "/metrics")
            self.assertEqual(code, 200)
            for line in text.splitlines():
                self.assertRegex(line, r'^(# (HELP|TYPE) [a-z_]+ .+|[a-z_]+(\{([a-z]+="[^"]*",?)+\})? [-+0-9.e]+|.*\+Inf.*)$')
        self.assertEqual(self.figure("master", 'picket_chunkservers{state="live"}'), 3)
        self.assertGreaterEqual(self.figure("master", "picket_lease_grants_total"), 2)
        self.assertGreater(self.figure("master", "picket_metadata_write_seconds_count"), 0)
        eventually(lambda: self.figure("master", 'picket_chunks{health="healthy"}') == 2, "the chunks are counted")
        written = [self.figure(f"chunkserver-{i}", 'picket_rpc_received_bytes_total{method="WRITE_PACKET"}') for i in (1, 2, 3)]
        self.assertEqual(written, [2 * MIB] * 3)
        self.assertGreater(self.figure("chunkserver-1", "picket_file_sync_seconds_count"), 0)
        self.cluster.run("stat", "/none", code=EXIT_NOT_FOUND)
        self.assertGreaterEqual(self.figure("master", 'picket_rpc_refusals_total{code="NOT_FOUND",method="STAT"}'), 1)

        # What is not well is said with its reason.
        self.cluster.ok("admin", "safemode", "enter")
        self.addCleanup(self.cluster.run, "admin", "safemode", "leave")
        self.cluster.ok("admin", "safemode", "force-exit", "--dry-run")
        self.one_line(self.cluster.run("admin", "safemode", "leave", "--dry-run"), "--dry-run goes with")
        code, text = self.get("master", "/healthz")
        self.assertEqual(code, 503)
        self.assertIn("SAFE_MODE", text)
        self.assertEqual(self.figure("master", "picket_healthy"), 0)
        self.cluster.ok("admin", "safemode", "leave")
        self.cluster.kill("master", signal.SIGKILL)
        eventually(lambda: self.get("chunkserver-1", "/healthz")[0] == 503, "a chunkserver without a master says so")
        self.assertIn("master", self.get("chunkserver-1", "/healthz")[1])
        self.cluster.up()
        eventually(lambda: self.get("chunkserver-1", "/healthz")[0] == 200, "it is registered again")

    def test_garbage_disturbs_nobody(self):
        for name in ("master", "chunkserver-1"):
            eventually(lambda: self.get(name, "/healthz")[0] == 200, "its start is over")
            host, port = self.cluster.processes()[name]["http"].split(":")
            for data in (os.urandom(200_000), b"GET " * 50_000, b"\0" * 10_000, b"POST /metrics HTTP/1.1\r\nContent-Length: 99999999\r\n\r\n"):
                with socket.create_connection((host, int(port)), timeout=30) as connection:
                    try:
                        connection.sendall(data)
                        connection.shutdown(socket.SHUT_WR)
                        while connection.recv(65536):
                            pass
                    except OSError:
                        pass
            self.assertEqual(self.get(name, "/healthz")[0], 200)
        self.cluster.ok("ls", "/")


if __name__ == "__main__":
    main()

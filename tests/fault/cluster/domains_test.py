"""Hosts as failure domains, unique identities, and what commands say about locks, repair and decommissioning."""

import contextlib
import shutil
import subprocess

from harness import CHUNKSERVER_PROGRAM, EXIT_PARTIAL, EXIT_UNAVAILABLE, ClusterTest, background, eventually, main

EXIT_FENCED = 5


def copy_if_present(source: str, target: str) -> None:
    with contextlib.suppress(FileNotFoundError):  # a running server renames its temporary files
        shutil.copy2(source, target)


class TwoHosts(ClusterTest):
    each = True
    settings = {"master_heartbeat": "300ms", "master_suspect_after": "4s", "master_dead_after": "5s",
                "master_repair_grace": "1s", "master_excess_settle": "1s", "master_safemode_extension": "1s"}

    def init(self, name: str) -> str:
        directory = f"{self.cluster.directory}.{name}"
        secret = f"{self.cluster.data_dir('master')}/cluster.secret"
        subprocess.run([CHUNKSERVER_PROGRAM, "init", "--dir", directory, "--secret", secret], check=True,
                       stdout=subprocess.DEVNULL)
        return directory

    def serve(self, directory: str, host: str) -> subprocess.Popen:
        master = self.cluster.processes()["master"]["address"]
        with open(f"{directory}.log", "ab") as log:
            process = subprocess.Popen([CHUNKSERVER_PROGRAM, "--dir", directory, "--master", master, "--listen",
                                        f"{host}:0"], stdout=log, stderr=log)
        return self.enterContext(background(process))

    def hosts(self) -> list[str]:
        return sorted(s["address"].split(":")[0] for s in self.cluster.report()["servers"] if s["state"] == "live")

    def test_fsck_reports_a_chunk_on_one_host_and_repair_spreads_it(self) -> None:
        self.cluster.ok("put", "-", "/f", stdin=b"text")
        self.cluster.ok("fsck", "/")
        self.cluster.ok("admin", "safemode", "enter")
        self.serve(self.init("second"), "127.0.0.2")
        # The chunk is misplaced once the host is known, but is counted here only when the host can take a replica.
        eventually(lambda: self.cluster.run("fsck", "/", "--json").json["chunks_on_one_host"], "fsck reports it")
        self.assertEqual(self.cluster.run("fsck", "/").code, EXIT_PARTIAL)
        said = self.cluster.run("fsck", "/").out
        for part in ("/f ", "all its replicas are on one host", "DEGRADED"):
            self.assertIn(part, said)
        report = self.cluster.run("fsck", "/", "--json").json
        self.assertEqual((report["chunks_on_one_host"], report["chunks_misreplicated"]), (1, 1))

        self.cluster.ok("admin", "safemode", "leave")

        def holders() -> list[str]:
            return sorted(r["address"].split(":")[0] for r in self.cluster.chunks("/f")[0]["replicas"] if r["counted"])
        eventually(lambda: holders() == ["127.0.0.1", "127.0.0.1", "127.0.0.2"], "the chunk is spread")
        self.cluster.ok("fsck", "/")

    def test_a_copied_directory_is_refused_and_a_moved_one_is_admitted(self) -> None:
        directory = self.init("original")
        original = self.serve(directory, "127.0.0.2")
        eventually(lambda: "127.0.0.2" in self.hosts(), "the original registers")
        shutil.copytree(directory, f"{directory}-copy", copy_function=copy_if_present)
        copy = self.serve(f"{directory}-copy", "127.0.0.3")

        def refused() -> bool:
            with open(f"{directory}-copy.log") as log:
                return any("cannot register at 127.0.0.3" in line and "at 127.0.0.2" in line for line in log)
        eventually(refused, "the copy is told why")
        self.assertEqual(self.hosts()[3:], ["127.0.0.2"])

        for process in (copy, original):
            process.kill()
            process.wait()
        self.serve(directory, "127.0.0.4")
        eventually(lambda: self.hosts()[3:] == ["127.0.0.4"], "the original has moved")


class NewCluster(ClusterTest):
    settings = {"master_repair_grace": "9m"}

    def test_repair_says_when_it_begins(self) -> None:
        self.assertTrue(0 < self.cluster.ok("admin", "repair", "status", "--json").json["starts_in_ms"] <= 600_000)
        self.assertRegex(self.cluster.ok("admin", "repair", "status").out,
                         r"starts in \d+ s.*dead_after \+ repair_grace")

    def test_a_decommission_that_cannot_end_says_why(self) -> None:
        self.cluster.ok("put", "-", "/f", stdin=b"text")
        server = self.cluster.report()["servers"][0]["id"]
        self.addCleanup(self.cluster.ok, "server", "recommission", server)
        result = self.cluster.run("server", "decommission", "--wait", server, code=EXIT_UNAVAILABLE, seconds=60)
        self.one_line(result, "replication factor of 3", "2 other chunkservers remain", "picket setrep")

    def test_the_command_of_a_renamed_lock_is_stopped(self) -> None:
        script = "echo held; exec sleep 600"
        with background(self.cluster.start("lock", "--ttl=6s", "/a/lock", "--", "sh", "-c", script)) as holder:
            self.assertEqual(holder.stdout.readline(), b"held\n")
            self.cluster.ok("mv", "/a", "/b")
            self.assertEqual(holder.wait(60), EXIT_FENCED)
            self.assertIn(b"was renamed", holder.stderr.read())

    def test_a_rename_since_the_last_renewal_is_reported_at_the_end(self) -> None:
        script = "echo held; read line"
        process = self.cluster.start("lock", "/c/lock", "--", "sh", "-c", script, stdin=subprocess.PIPE)
        with background(process) as holder:
            self.assertEqual(holder.stdout.readline(), b"held\n")
            self.cluster.ok("mv", "/c", "/d")
            _, err = holder.communicate(b"end\n", timeout=60)
            self.assertEqual(holder.returncode, EXIT_FENCED, err)


if __name__ == "__main__":
    main()

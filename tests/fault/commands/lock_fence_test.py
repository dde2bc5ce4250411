"""Commands inside `picket lock` carry its sequencer, so a job that has lost the lock changes nothing."""

import contextlib
import pathlib
import subprocess
import tempfile

from harness import EXIT_OK, EXIT_USAGE, PICKET, Cluster, ClusterTest, background, eventually, main

EXIT_PERMISSION, EXIT_FENCED = 4, 5


class Fenced(ClusterTest):
    chunkservers = 1
    settings = {"master_heartbeat": "500ms", "master_default_replication": 1}

    @contextlib.contextmanager
    def job(self, *lock, cluster=None):
        """Yields the variables that `picket lock ARGS` gives its command, while it holds the lock."""
        script = 'echo "$PICKET_SEQUENCER"; echo "$PICKET_FENCE"; read _ || true'
        process = (cluster or self.cluster).start("lock", *lock, "--", "sh", "-c", script, stdin=subprocess.PIPE)
        with background(process):
            yield {name: process.stdout.readline().decode().strip() for name in ("PICKET_SEQUENCER", "PICKET_FENCE")}
            process.stdin.close()
            self.assertEqual(process.wait(60), EXIT_OK)
            process.stdin = None

    def picket(self, variables, *args, stdin=b"late\n"):
        return subprocess.run([PICKET, *args], env=self.cluster.environment | variables, input=stdin,
                              capture_output=True, timeout=120)

    def exits(self, code, variables, *args):
        done = self.picket(variables, *args)
        self.assertEqual(done.returncode, code, done)
        return done

    def test_every_command_that_changes_something_is_refused(self):
        local = pathlib.Path(tempfile.mkdtemp(dir=self.scratch))
        for name, size in (("small", 10), ("large", 3 << 20)):
            (local / name).write_bytes(bytes(size))
        self.cluster.ok("mkdir", "-p", "/out/empty")
        with self.job("/lock") as variables:
            for name in ("result", "other", "deleted"):
                self.exits(EXIT_OK, variables, "put", "-", f"/out/{name}")
            self.exits(EXIT_OK, variables, "rm", "/out/deleted")
            self.exits(EXIT_OK, variables, "snapshot", "create", "/out", "first")
        before = self.cluster.ok("ls", "-R", "--json", "/").json
        for command in (f"put -f {local}/small /out/result", f"put -f {local}/large /out/result", f"put {local} /out",
                        "put - /out/new", f"sync --delete {local} picket:/out", "appendToFile - /out/result",
                        "write - /out/result", "records append --lines /out/log", "truncate 1 /out/result",
                        "cp -f /out/other /out/result", "mv /out/result /out/moved", "rm -f /out/result",
                        "rm -r -skipTrash /out/empty", "rmdir /out/empty", "mkdir -p /out/a/b", "touch /out/result",
                        "ln /out/result /out/link", "ln -s result /out/link", "chmod 600 /out/result",
                        "chown ann /out/result", "setrep 2 /out/result", "setfacl -m user:ann:r-- /out/result",
                        "setfattr -n user.a -v 1 /out/result", "concat /out/result /out/other",
                        "quota set --names 9 /out", "attr set --replication 2 /out", "snapshot create /out second",
                        "snapshot rm /out first", "trash restore /out/deleted", "lease recover /out/result",
                        "dfs -rm /out/result", "lock /another -- true"):
            with self.subTest(command):
                self.assertIn(b"STALE_LOCK", self.exits(EXIT_FENCED, variables, *command.split()).stderr)
        self.assertEqual(self.cluster.ok("ls", "-R", "--json", "/").json, before)
        self.assertEqual(self.exits(EXIT_OK, variables, "cat", "/out/result").stdout, b"late\n")

    def test_the_variable_of_an_older_lock_command_counts_too(self):
        with self.job("/older") as variables:
            del variables["PICKET_FENCE"]
            self.exits(EXIT_OK, variables, "mkdir", "/in-time")
        self.exits(EXIT_FENCED, variables, "mkdir", "/late")

    def test_no_fence(self):
        with self.job("/fenced") as variables:
            pass
        self.exits(EXIT_OK, variables, "--no-fence", "mkdir", "/before")
        self.exits(EXIT_OK, variables, "mkdir", "--no-fence", "/after")
        with self.job("--no-fence", "/unfenced") as variables:
            self.assertTrue(variables["PICKET_SEQUENCER"])
        self.exits(EXIT_OK, variables, "mkdir", "/by-its-command")

    def test_nested_locks(self):
        with self.job("/outer", "--", PICKET, "lock", "/inner") as variables:
            self.exits(EXIT_OK, variables, "mkdir", "/nested")
            outer, inner = variables["PICKET_FENCE"].split()
            self.assertEqual(inner, variables["PICKET_SEQUENCER"])
            self.exits(EXIT_USAGE, {"PICKET_FENCE": f"{outer} " * 16}, "lock", "/deep", "--", "true")
        with self.job("/inner") as variables:
            refused = self.exits(EXIT_FENCED, {"PICKET_FENCE": f"{outer} {variables['PICKET_FENCE']}"}, "mkdir", "/no")
        self.assertIn(b"/outer", refused.stderr)

    def test_a_damaged_sequencer_allows_no_change(self):
        with self.job("/damaged") as variables:
            variables["PICKET_FENCE"] = variables["PICKET_FENCE"][:-5]
            self.exits(EXIT_PERMISSION, variables, "mkdir", "/unchecked")
            self.exits(EXIT_OK, variables, "ls", "/")

    def test_a_lock_of_another_cluster_is_left_out(self):
        other = Cluster(tempfile.mkdtemp(dir=self.scratch), chunkservers=1)
        self.addCleanup(other.destroy)
        other.up()
        with self.job("/foreign", cluster=other) as variables:
            self.exits(EXIT_OK, variables, "mkdir", "/beside")

    def test_a_stream_is_closed_before_the_next_holder_runs(self):
        with self.job("/streaming") as variables:
            writer = self.enterContext(background(subprocess.Popen(
                [PICKET, "appendToFile", "-", "/stream"], env=self.cluster.environment | variables, bufsize=0,
                stdin=subprocess.PIPE, stderr=subprocess.PIPE)))
            writer.stdin.write(b"in time\n")
            eventually(lambda: self.cluster.run("cat", "/stream").raw == b"in time\n", "the line is flushed")
        self.cluster.ok("lock", "/streaming", "--", PICKET, "appendToFile", "-", "/stream", stdin=b"successor\n")
        writer.communicate(b"late\n", timeout=60)
        self.assertEqual(writer.returncode, EXIT_FENCED)
        self.assertEqual(self.cluster.ok("cat", "/stream").raw, b"in time\nsuccessor\n")


if __name__ == "__main__":
    main()

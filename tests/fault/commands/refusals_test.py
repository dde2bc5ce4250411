"""What a refusal says, whoever is refused: the object, the token that was brought, the mark it was compared with,
the holder, and the next step. Each with real processes, as the command line prints it."""

import re
import signal
import subprocess

from harness import EXIT_CONFLICT, EXIT_OK, ClusterTest, background, eventually, freeze, main

EXIT_PERMISSION, EXIT_FENCED = 4, 5

# "picket COMMAND: OBJECT: CODE: cause (token …, current token …, holder …); next step"
REFUSAL = re.compile(r"^picket [a-zA-Z]+: (?P<object>.*?): (?P<code>[A-Z_]+): (?P<cause>.*?)"
                     r"(?: \((?=token|current token)(?:token (?P<token>\d+\.\d+))?(?:(?:, )?current token (?P<mark>\d+\.\d+))?"
                     r"(?:, holder (?P<holder>[^)]+)|, no holder)?\))?; (?P<next_step>.+)$")


MASTER = "0000000000000001"  # as the holder of a session in recovery


def spelled(token):
    return f"{token >> 32}.{token & 0xFFFFFFFF}"


class RefusalTest(ClusterTest):
    def refused(self, err, code, path, token=None, mark=None, holder=None, next_step=""):
        """The line's parts; token and mark are numbers, or None where none is judged."""
        lines = [line for line in err.splitlines() if "warning: " not in line]
        self.assertEqual(len(lines), 1, err)
        said = REFUSAL.match(lines[0])
        self.assertTrue(said, lines[0])
        self.assertEqual(said["code"], code, lines[0])
        self.assertIn(path, said["object"] + said["cause"], lines[0])
        for name, expected in ("token", token), ("mark", mark):
            if isinstance(expected, int):
                expected = spelled(expected)
            self.assertEqual(said[name], expected, lines[0])
        if holder is not None:
            self.assertEqual(said["holder"] or "nobody", holder, lines[0])
        self.assertIn(next_step, said["next_step"], lines[0])

    def stat(self, path):
        return self.cluster.ok("stat", path, "--json").json["entries"][0]

    def lease(self, path):
        lease = self.cluster.ok("lease", "show", path, "--json").json["lease"]
        return lease["generation"], lease["holders"][0]["client"]

    def write(self, path, text=b"x"):
        self.cluster.ok("put", "-f", "-", path, stdin=text)

    def begin(self, *command):
        """A writer in the background that holds its file: the process, its generation, its client."""
        path = command[-1]
        process = self.enterContext(background(self.cluster.start(*command, stdin=subprocess.PIPE)))
        self.addCleanup(lambda: process.poll() is None and process.send_signal(signal.SIGCONT))
        process.stdin.write(b"first\n")
        process.stdin.flush()
        def held():
            shown = self.cluster.run("lease", "show", path, "--json")
            return shown.code == EXIT_OK and shown.json["open"]
        eventually(lambda: process.poll() is not None or held(), f"{path} is held")
        self.assertIsNone(process.poll(), "the writer ended")
        return process, *self.lease(path)

    def end(self, process, late=b"late\n"):
        process.send_signal(signal.SIGCONT)
        _, err = process.communicate(late, timeout=60)
        return process.returncode, err.decode()


class Refusals(RefusalTest):
    settings = {"master_heartbeat": "500ms"}

    def test_a_file_that_another_one_writes(self):
        self.write("/held-f")
        self.write("/held-other")
        _, generation, holder = self.begin("appendToFile", "-", "/held-f")
        for command in (["appendToFile", "-", "/held-f"], ["write", "--offset=0", "/held-f"], ["truncate", "0", "/held-f"],
                        ["records", "append", "/held-f"], ["concat", "/held-f", "/held-other"], ["lock", "/held-f", "--", "true"]):
            with self.subTest(command):
                result = self.cluster.run(*command, stdin=b"x\n", code=EXIT_CONFLICT)
                self.refused(result.err, "LEASE_CONFLICT", "/held-f", None, generation, holder,
                             "picket lease recover /held-f")
        result = self.cluster.run("put", "-", "/held-f", stdin=b"x")
        self.refused(result.err, "ALREADY_EXISTS", "/held-f", None, generation, holder, "put -f")

    def test_a_writer_that_was_taken_over(self):
        for name, command in {"append": ["appendToFile", "-"], "write": ["write", "--offset=0"],
                              "records": ["records", "append"]}.items():
            with self.subTest(name):
                path = f"/fenced-{name}"
                self.cluster.ok(*(["records", "append"] if name == "records" else ["put", "-"]), path, stdin=b"zero\n")
                old, generation, _ = self.begin(*command, path)
                freeze(old.pid)
                self.cluster.ok("lease", "recover", "--wait", path)
                _, newer, holder = self.begin(*command, path)
                code, err = self.end(old)
                self.assertEqual(code, EXIT_FENCED, err)
                if f"current token {spelled(newer - 1)}" in err:  # the answer to a renewal in flight: fenced by the recovery itself
                    newer, holder = newer - 1, MASTER
                self.refused(err, "STALE_GENERATION", path, generation, newer, holder, "open the file again")

    def test_a_writer_whose_file_is_closed_or_gone(self):
        for name, end in {"closed": ["lease", "recover", "--wait"], "gone": ["rm", "-skipTrash"]}.items():
            with self.subTest(name):
                path = f"/over-{name}"
                old, generation, _ = self.begin("appendToFile", "-", path)
                freeze(old.pid)
                self.cluster.ok(*end, path)
                code, err = self.end(old)
                if name == "closed":
                    self.assertEqual(code, EXIT_FENCED, err)
                    holder = MASTER if f"holder {MASTER}" in err else "nobody"  # a request was in flight during the recovery
                    self.refused(err, "STALE_GENERATION", path, generation, self.stat(path)["generation"], holder, "open")
                else:
                    self.refused(err, "NOT_FOUND", path, generation, None, next_step="stop writing")

    def hold(self, *options):
        script = "echo $PICKET_SEQUENCER; exec sleep 600"
        process = self.enterContext(background(self.cluster.start("lock", *options, "--", "sh", "-c", script)))
        self.addCleanup(lambda: process.poll() is None and process.send_signal(signal.SIGCONT))
        sequencer = process.stdout.readline().decode().strip()
        self.assertTrue(sequencer, "no sequencer")
        return process, sequencer, *self.lease(options[-1])

    def test_locks(self):
        _, _, generation, holder = self.hold("/locks-held")
        result = self.cluster.run("lock", "/locks-held", "--", "true", code=EXIT_CONFLICT)
        self.refused(result.err, "LEASE_CONFLICT", "/locks-held", None, generation, holder, "picket lease recover")

        killed, *_ = self.hold("--ttl=10s", "--lock-delay=60s", "/locks-delayed")
        killed.kill()
        killed.wait()
        refused = eventually(lambda: (r := self.cluster.run("lock", "/locks-delayed", "--", "true")) and
                             ("LOCK_DELAYED" in r.err and r), "the lock is delayed")
        self.assertEqual(refused.code, EXIT_CONFLICT)
        self.refused(refused.err, "LOCK_DELAYED", "/locks-delayed", next_step="wait")

        late, _, generation, _ = self.hold("--writer-id=job", "/locks-lost")
        _, _, newer, holder = self.hold("--writer-id=job", "/locks-lost")
        self.assertEqual(late.wait(60), EXIT_FENCED)
        self.refused(late.stderr.read().decode(), "STALE_GENERATION", "/locks-lost", generation, newer, holder,
                     "stop using what it protects")

    def test_sequencers(self):
        _, sequencer, generation, holder = self.hold("--writer-id=job", "/sequencers-f")
        middle = len(sequencer) // 2
        forged = sequencer[:middle] + ("A" if sequencer[middle] != "A" else "B") + sequencer[middle + 1:]
        result = self.cluster.run("sequencer", "check", forged, code=EXIT_PERMISSION)
        self.assertIn("forged: ", result.out)
        _, _, newer, successor = self.hold("--writer-id=job", "/sequencers-f")
        result = self.cluster.run("sequencer", "check", sequencer, code=EXIT_FENCED)
        for part in ("stale: ", "/sequencers-f", spelled(generation), f"the newest generation is {spelled(newer)}",
                     f"held by {successor}"):
            self.assertIn(part, result.out)

    def test_a_condition_that_does_not_hold(self):
        self.write("/condition")
        revision = self.stat("/condition")["mod_revision"]
        self.write("/condition", b"newer")
        result = self.cluster.run("put", f"--if-version={revision}", "-", "/condition", stdin=b"x", code=EXIT_CONFLICT)
        # Revisions are told as such, not as tokens.
        self.refused(result.err, "CONFLICT", "/condition", next_step="read it again")
        for number in (revision, self.stat("/condition")["mod_revision"]):
            self.assertIn(str(number), result.err)

    def test_too_few_servers(self):
        servers = [name for name in self.cluster.processes() if name != "master"][:2]
        try:
            for name in servers:
                self.cluster.kill(name)
            result = eventually(lambda: (r := self.cluster.run("put", "-f", "-", "/few", stdin=b"x", seconds=300)) and
                                ("NOT_ENOUGH_REPLICAS" in r.err and r), "too few servers", seconds=300)
            self.refused(result.err, "NOT_ENOUGH_REPLICAS", "/few")
        finally:
            self.cluster.up()


class ExpiredKeys(RefusalTest):
    """Keys that are retired after two seconds."""

    settings = {"master_heartbeat": "200ms", "master_token_key_rotation": "1s"}

    def sequencer(self, path):
        script = "echo $PICKET_SEQUENCER; exec sleep 600"
        process = self.enterContext(background(self.cluster.start("lock", path, "--", "sh", "-c", script)))
        return process.stdout.readline().decode().strip()

    def test_a_sequencer_whose_key_is_retired(self):
        sequencer = self.sequencer("/l")
        expired = eventually(lambda: (r := self.cluster.run("sequencer", "check", sequencer)) and
                             (r.out.startswith("expired: ") and r), "the key is retired", seconds=60)
        self.assertNotEqual(expired.code, EXIT_OK)
        self.assertIn("/l", expired.out)

    def test_a_writer_hears_nothing_of_it(self):
        """TOKEN_EXPIRED costs a token, and nobody an error."""
        process, *_ = self.begin("appendToFile", "-", "/w")
        eventually(lambda: self.cluster.ok("cat", "/w").raw == b"first\n", "its first bytes are there")
        sequencer = self.sequencer("/age")
        eventually(lambda: self.cluster.run("sequencer", "check", sequencer).out.startswith("expired: "), "keys are retired")
        version = self.cluster.chunks("/w")[0]["version"]
        code, err = self.end(process, b"second\n")
        self.assertEqual((code, err), (EXIT_OK, ""))
        self.assertEqual(self.cluster.ok("cat", "/w").raw, b"first\nsecond\n")
        self.assertEqual(self.cluster.chunks("/w")[0]["version"], version, "no number was minted")


if __name__ == "__main__":
    main()

"""picket guard, and the option --fence."""

import subprocess

from harness import EXIT_CONFLICT, EXIT_NOT_FOUND, EXIT_USAGE, PICKET, ClusterTest, background, eventually, main

EXIT_FENCED = 5
PRINT_FENCE = ("--", "sh", "-c", 'echo "$PICKET_FENCE"; cat')


class Guard(ClusterTest):
    chunkservers = 1
    settings = {"master_default_replication": 1}

    def setUp(self) -> None:
        self.top = f"/{self._testMethodName}"
        self.out, self.lock = f"{self.top}/out", f"{self.top}/locks/lock"
        self.cluster.ok("mkdir", "-p", self.out)

    def guards(self) -> list[tuple[str, str, bool]]:
        listed = self.cluster.ok("guard", "ls", "--json", self.top).json["guards"]
        return [(guard["path"], guard["lock"], guard["held"]) for guard in listed]

    def test_set_list_and_clear(self) -> None:
        for _ in range(2):
            self.cluster.ok("guard", "set", "--lock", self.lock, self.out)
        self.assertEqual(self.guards(), [(self.out, self.lock, False)])
        self.one_line(self.cluster.run("touch", f"{self.out}/f", code=EXIT_FENCED), self.out, self.lock, "--fence")
        self.cluster.run("lock", "--shared", self.lock, "--", PICKET, "touch", f"{self.out}/f", code=EXIT_FENCED)
        self.cluster.run("mv", self.top, "/elsewhere", code=EXIT_FENCED)
        self.assertIn(self.lock, self.cluster.ok("explain", self.out).out)
        self.assertIn(self.lock, self.cluster.run("explain", f"{self.out}/f", code=EXIT_NOT_FOUND).err)
        self.cluster.run("touch", f"{self.top}/unguarded", f"{self.out}/f", code=EXIT_FENCED)
        nested = self.cluster.run("lock", "--lock-delay=0s", self.lock, "--", PICKET, "lock", self.lock, "--", "true")
        self.assertIn("holds this lock already", nested.err)
        self.cluster.ok("guard", "clear", self.out)
        self.assertEqual(self.guards(), [])
        self.cluster.ok("touch", f"{self.out}/f")

    def test_wrong_input_creates_nothing(self) -> None:
        self.cluster.run("guard", "set", self.out, code=EXIT_USAGE)
        self.cluster.run("guard", "set", "--lock", self.lock, f"{self.top}/missing", code=EXIT_NOT_FOUND)
        self.cluster.run("guard", "set", "--lock", f"{self.out}/lock", self.out, code=EXIT_USAGE)
        self.cluster.run("guard", "reset", "--token", "-1", self.lock, code=EXIT_USAGE)
        self.assertEqual(self.cluster.ok("find", self.top).out.split(), [self.top, self.out])

    def test_a_writer_from_before_is_named_or_fenced(self) -> None:
        path = f"{self.out}/log"
        writer = self.enterContext(background(self.cluster.start("appendToFile", "-", path, stdin=subprocess.PIPE)))
        eventually(lambda: path in self.cluster.ok("lease", "ls").out, "the file is open")
        self.assertIn(path, self.cluster.run("guard", "set", "--lock", self.lock, self.out, code=EXIT_CONFLICT).err)
        self.cluster.ok("guard", "set", "--force", "--lock", self.lock, self.out)
        writer.communicate(b"late", timeout=180)
        self.assertEqual((writer.returncode, self.cluster.ok("cat", path).out), (EXIT_FENCED, ""))

    def test_the_option_carries_a_lock_until_it_ends(self) -> None:
        self.cluster.ok("guard", "set", "--lock", self.lock, self.out)
        holder = self.enterContext(background(
            self.cluster.start("lock", self.lock, *PRINT_FENCE, stdin=subprocess.PIPE)))
        fence = holder.stdout.readline().decode().strip()
        self.assertEqual(self.guards(), [(self.out, self.lock, True)])
        self.cluster.ok("--fence", fence, "touch", f"{self.out}/a")
        self.cluster.ok("touch", f"--fence={fence}", f"{self.out}/b")
        holder.communicate(timeout=180)
        self.cluster.run("--fence", fence, "touch", f"{self.top}/unguarded", code=EXIT_FENCED)

    def test_a_fence_that_cannot_be_honoured_is_an_error(self) -> None:
        foreign = self._make("other", self.addCleanup).ok("lock", "/lock", *PRINT_FENCE).out.strip()
        for text, cause in (("", "is empty"), ("nonsense", "--fence"), (foreign, "another cluster")):
            self.assertIn(cause, self.cluster.run("--fence", text, "touch", f"{self.out}/f").err)
        self.cluster.run("stat", f"{self.out}/f", code=EXIT_NOT_FOUND)

    def test_a_mark_is_listed_and_reset(self) -> None:
        highest = str(2**64 - 1)
        self.cluster.ok("lock", "--token", highest, self.lock, "--", "true")
        self.cluster.run("lock", "--token", "7", self.lock, "--", "true", code=EXIT_FENCED)
        marks = [{"lock": self.lock, "token": highest, "suspended": False}]
        self.assertEqual(self.cluster.ok("guard", "marks", "--json", self.top).json["marks"], marks)
        self.assertIn("--token", self.cluster.ok("explain", self.lock).out)
        reset = self.cluster.ok("guard", "reset", "--json", "--token=6", self.lock)
        self.assertEqual(reset.json["former_marks"], marks)
        self.cluster.ok("lock", "--token", "7", self.lock, "--", "true")


if __name__ == "__main__":
    main()

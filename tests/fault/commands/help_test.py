"""The help of every command and subcommand, and the options that each accepts. No cluster runs."""

import pathlib
import re
import shlex
import subprocess
import tempfile
import unittest

from harness import CHUNKSERVER_PROGRAM, EXIT_USAGE, MASTER_PROGRAM, Cluster, main

COLUMNS = 100
USAGE_HINT = "see: picket help"
Topic = tuple[str, ...]


def terms(page: str, title: str) -> list[str]:
    """The first word of each entry in a section."""
    return re.findall(r"^  (\S+)", page.partition(f"\n{title}:\n")[2].partition("\n\n")[0], re.M)


class Help(unittest.TestCase):
    scratch: pathlib.Path
    picket: Cluster
    overview: str
    pages: dict[Topic, str]

    @classmethod
    def setUpClass(cls) -> None:
        cls.scratch = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))
        (cls.scratch / "broken.toml").write_text("[")
        cls.picket = Cluster(str(cls.scratch / "no-cluster"))
        cls.overview = cls.picket.ok("help").out
        cls.pages = {}
        for command in re.findall(r"^  ([a-z]\w+)", cls.overview, re.M):
            cls.visit((command,))

    @classmethod
    def visit(cls, topic: Topic) -> None:
        cls.pages[topic] = cls.picket.ok("help", *topic).out
        for name in terms(cls.pages[topic], "Subcommands"):
            cls.visit((*topic, name))

    def errors(self, line: str) -> str:
        """The broken configuration stops a command after it has parsed its arguments, before it connects."""
        return str(self.picket.run("--config=broken.toml", *shlex.split(line), cwd=self.scratch).err)

    def test_the_overview_has_groups_and_all_exit_codes(self) -> None:
        groups = re.findall(r"^(\S.*):$", self.overview.partition("Global options")[0], re.M)
        self.assertEqual(len(groups), len(set(groups)))
        self.assertLessEqual(max(len(terms(self.overview, group)) for group in groups), 12)
        codes = re.findall(r"\d+", self.overview.partition("Exit codes:")[2])
        self.assertEqual(list(map(int, codes)), [*range(11), 25, 130])
        self.assertLessEqual(max(map(len, self.overview.splitlines())), COLUMNS)

    def test_the_overview_begins_with_dev_and_lists_s3_beside_the_gateway(self) -> None:
        self.assertEqual(next(iter(self.pages)), ("dev",))
        self.assertEqual(terms(self.overview, "HDFS and S3 clients"), ["gateway", "s3"])

    def test_each_has_a_page_of_its_own_that_fits(self) -> None:
        self.assertIn(("admin", "security", "rotate-ca"), self.pages)
        for topic, page in self.pages.items():
            with self.subTest(topic):
                self.assertRegex(page, rf"^Usage: picket {' '.join(topic)}\s")
                self.assertLessEqual(max(map(len, page.splitlines())), COLUMNS)
                self.assertEqual(self.picket.ok(*topic, "--help").out, page)
        self.assertEqual(self.picket.ok("help", "dfsadmin", "-report").out, self.pages["dfsadmin", "report"])

    def test_each_has_an_example_that_parses(self) -> None:
        for topic, page in self.pages.items():
            with self.subTest(topic):
                example, = re.findall(r"^Example:\n  picket (.*)$", page, re.M)
                self.assertEqual(tuple(word.lstrip("-") for word in example.split()[:len(topic)]), topic)
                if topic[0] in ("dev", "demo", "cluster"):  # they would start a cluster
                    self.assertLessEqual(set(re.findall(r"--\S+", example)), set(terms(page, "Options")))
                else:
                    self.assertNotIn(USAGE_HINT, self.errors(example))

    def test_a_subcommand_shows_only_its_own_options(self) -> None:
        for name, options in {"admin": "", "admin report": "", "admin backup": "--force", "trash ls": "--user",
                              "admin safemode wait": "--timeout", "trash restore": "--user --to --within",
                              "mirror promote": "--lock --target-credentials",
                              "dev down": "--dir", "server maintenance": "--wait --for --timeout"}.items():
            self.assertEqual(terms(self.pages[tuple(name.split())], "Options"), options.split(), name)

    def test_admin_subcommands_state_their_own_effects(self) -> None:
        effects = {"backup": "older backup", "security require": "no certificate", "security retire-ca": "old CA",
                   "security rotate-ca": "next-authority.pem", "adopt": "HISTORY_LOST"}
        for name, own in effects.items():
            page = " ".join(self.pages[("admin", *name.split())].split())
            self.assertEqual([effect for effect in effects.values() if effect in page], [own])

    def test_the_pages_of_the_servers_fit_and_have_examples(self) -> None:
        commands = [[MASTER_PROGRAM], [CHUNKSERVER_PROGRAM]]
        for command in commands:
            page = subprocess.check_output([*command, "--help"], text=True)
            self.assertLessEqual(max(map(len, page.splitlines())), COLUMNS, page)
            self.assertNotRegex(page, "--(anew|accept-loss|secure) VALUE")
            commands += [[*command, name] for name in terms(page, "Subcommands")]
            if not terms(page, "Subcommands"):
                example, = re.findall(r"^Example:\n  (.*)$", page, re.M)
                self.assertLessEqual(set(re.findall(r"--\S+", example)), set(terms(page, "Options")))
        self.assertIn([MASTER_PROGRAM, "group", "create"], commands)

    def test_a_mistake_points_to_the_help_of_its_subcommand(self) -> None:
        self.assertIn(f"--to goes with failover; {USAGE_HINT} admin backup", self.errors("admin backup d --to x"))
        self.assertIn("it can be: get, wait, enter, leave, force-exit", self.errors("admin safemode off"))
        self.assertIn("no such subcommand", self.picket.run("help", "admin", "safemode", "off", code=EXIT_USAGE).err)

    def test_released_and_habitual_forms_are_accepted(self) -> None:
        for line in ("admin --dry-run adopt", "admin -report", "admin safemode", "admin repair", "dfsadmin report",
                     "admin security --timeout 1s", "admin safemode --timeout 1s wait",
                     "ls -l /", "cp -r /a /b", "put -r a /b", "get -r /a b"):
            self.assertNotIn(USAGE_HINT, self.errors(line), line)


if __name__ == "__main__":
    main()

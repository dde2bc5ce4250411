"""tests/lint/new-code on small trees: each tool fails the run for a new file, and none looks at a released one."""

import json
import os
import pathlib
import runpy
import shutil
import subprocess
import sys
import tempfile
import unittest

HERE = pathlib.Path(__file__).resolve().parent

# tool: (path, text, a part of the finding)
FAULTY = {
    "clang-format": ("tests/a_test.cc", "int  Zero( ) {return 0;}\n", "clang-format-violations"),
    "clang-tidy": ("master/a.cc", "int* Null() { return 0; }\n", "modernize-use-nullptr"),
    "flake8": ("tests/a_test.py", "import os\n", "F401"),
    "mypy": ("bench/command", "#!/usr/bin/env python3\ndef f(x):\n    return x\n", "no-untyped-def"),
    "shellcheck": ("deploy/script", "#!/bin/sh\nrm $1\n", "SC2086"),
}
SOURCE = '#include "common/name.h"\nint Size(Name name) { return name.size; }\n'
COSTLY = "#pragma once\nstruct Name { Name(const Name&); int size; };\n"  # to copy
CHEAP = "#pragma once\nstruct Name { int size; };\n"


class NewCodeTest(unittest.TestCase):
    def lint(self, files: dict[str, str], released: list[str], *arguments: str) -> tuple[int, str]:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            listing = "".join("{}: {}\n".format(*path.split("/")) for path in released)
            command = f"c++ -I{root} -include {root}/build/cmake_pch.hxx -o a.o"
            commands = [{"file": f"{root}/{path}", "command": command} for path in files if path.endswith(".cc")]
            tree = {**files, "tests/lint/released-files.txt": listing, "build/cmake_pch.hxx": "// shared\n",
                    "build/release/compile_commands.json": json.dumps(commands)}
            for path, text in tree.items():
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(text)
            for name in (".clang-format", ".clang-tidy"):
                shutil.copy(HERE.parents[1] / name, root)
            done = subprocess.run([HERE / "new-code", "--root", root, *arguments], capture_output=True, text=True,
                                  env=os.environ | {"XDG_CACHE_HOME": f"{root}/cache"})
        return done.returncode, done.stdout + done.stderr

    def test_each_tool_fails_a_new_file(self) -> None:
        for tool, (path, text, finding) in FAULTY.items():
            with self.subTest(tool):
                code, output = self.lint({path: text}, [], "--only", tool)
                self.assertEqual(code, 1, output)
                self.assertIn(finding, output)

    def test_javascript_is_checked_against_its_comments(self) -> None:
        files = {"client/jsconfig.json": (HERE.parents[1] / "client/gateway/console/jsconfig.json").read_text(),
                 "client/assets/a.js": '/** @type {number} */\nexport const a = "text";\n'}
        code, output = self.lint(files, [], "--only", "tsc")
        self.assertEqual(code, 1, output)
        self.assertIn("TS2322", output)

    def test_files_that_do_not_compile_together_are_all_checked(self) -> None:
        null = "int* Null() { return 0; }\n"
        for text, splits in ((f"namespace {{\n{null}}}  // namespace\n", False), (null, True)):
            with self.subTest(text):
                code, output = self.lint({"master/a.cc": text, "master/b.cc": text}, [], "--only", "clang-tidy")
                self.assertEqual(code, 1, output)
                self.assertRegex(output, "a.cc.*modernize-use-nullptr")
                self.assertRegex(output, "b.cc.*modernize-use-nullptr")
                self.assertEqual("splitting" in output, splits, output)

    def test_a_compile_error_is_a_finding(self) -> None:
        code, output = self.lint({"master/a.cc": "int a = b;\n", "client/c.cc": "int c;\n"}, [], "--only", "clang-tidy")
        self.assertEqual(code, 1, output)

    def test_released_files_are_exempt(self) -> None:
        files = {path: text for path, text, _ in FAULTY.values()}
        code, output = self.lint(files, list(files))
        self.assertEqual(code, 0, output)

    def test_a_released_header_is_exempt_where_a_new_file_includes_it(self) -> None:
        files = {"common/a.h": "#pragma once\ninline int* Null() { return 0; }\n",
                 "master/b.cc": '#include "common/a.h"\n'}
        for released, expected in ((["common/a.h"], 0), ([], 1)):
            code, output = self.lint(files, released, "--only", "clang-tidy")
            self.assertEqual(code, expected, output)
            self.assertEqual("modernize-use-nullptr" in output, not released, output)

    def test_a_released_file_that_is_gone_must_leave_the_list(self) -> None:
        code, output = self.lint({}, ["master/gone.cc"])
        self.assertEqual(code, 1, output)
        self.assertIn("master/gone.cc is gone", output)


class ChangedTest(unittest.TestCase):
    """Each test begins after a run without findings. A script in front of clang-tidy counts its runs."""

    def setUp(self) -> None:
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.root = self.home / "checkout"
        name = runpy.run_path(str(HERE / "new-code"))["versioned"]("tidy")
        self.tidy = pathlib.Path(shutil.which(name) or self.fail(f"{name} is not installed")).resolve()
        self.write("tests/lint/released-files.txt", "common: name.h\n")
        self.write(".clang-tidy", "Checks: -*,performance-unnecessary-value-param\n")
        self.write("common/name.h", f"#ifdef COSTLY\n{COSTLY}#else\n{CHEAP}#endif\n")
        self.write("master/a.cc", SOURCE)
        self.compile_with("")
        self.tool = self.home / "bin" / name
        self.install_tool("")
        (self.home / "bin/clang++").symlink_to(self.tidy.with_name("clang++"))
        self.assertEqual(self.lint(), (0, 1), "nothing is known at first")

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def compile_with(self, flags: str) -> None:
        command = {"file": f"{self.root}/master/a.cc",
                   "command": f"c++ -I{self.root}/client -I{self.root} {flags} -o a.o"}
        self.write("build/release/compile_commands.json", json.dumps([command]))

    def install_tool(self, first: str) -> None:
        self.write(str(self.tool), f'#!/bin/sh\necho >> runs\n{first}\nexec {self.tidy} "$@"\n')
        self.tool.chmod(0o755)

    def lint(self, tool: str = "clang-tidy") -> tuple[int, int]:
        """The exit code, and the number of runs of clang-tidy."""
        self.write("runs", "")
        done = subprocess.run([sys.executable, HERE / "new-code", "--root", self.root, "--changed", "--only", tool],
                              env=os.environ | {"PATH": f"{self.home}/bin:{os.environ['PATH']}",
                                                "XDG_CACHE_HOME": f"{self.home}/cache"},
                              capture_output=True, text=True)
        self.assertEqual(done.stderr, "")
        self.assertNotIn("clang-diagnostic-error", done.stdout)
        return done.returncode, (self.root / "runs").read_text().count("\n")

    def test_only_a_run_that_has_passed_is_left_out(self) -> None:
        self.assertEqual([self.lint(), self.lint()], [(0, 0), (0, 0)])
        self.write("common/name.h", COSTLY)  # the finding is in a.cc, which has not changed
        self.assertEqual([self.lint(), self.lint()], [(1, 1), (1, 1)])

    def test_another_checkout_repeats_only_what_differs(self) -> None:
        self.root = self.root.rename(self.home / "other")
        self.compile_with("")
        self.assertEqual(self.lint(), (0, 0))
        self.write("common/name.h", COSTLY)
        self.assertEqual(self.lint(), (1, 1))

    def test_without_a_usable_cache_every_run_is_repeated(self) -> None:
        shutil.rmtree(self.home / "cache")
        (self.home / "cache").touch()
        self.assertEqual([self.lint(), self.lint()], [(0, 1), (0, 1)])

    def test_a_new_header_that_hides_another(self) -> None:
        self.write("client/common/name.h", COSTLY)
        self.write("tests/lint/released-files.txt", "common: name.h\nclient/common: name.h\n")
        self.assertEqual(self.lint(), (1, 1))

    def test_a_comment(self) -> None:
        self.write("common/name.h", COSTLY)
        self.write("master/a.cc", SOURCE.replace("}\n", "}  // NOLINT\n"))
        self.assertEqual(self.lint(), (0, 1))
        self.write("master/a.cc", SOURCE)
        self.assertEqual(self.lint(), (1, 1))

    def test_other_options_of_the_compiler(self) -> None:
        self.compile_with("-DCOSTLY")
        self.assertEqual(self.lint(), (1, 1))

    def test_other_rules(self) -> None:
        self.write(".clang-tidy", "Checks: -*,modernize-use-trailing-return-type\n")
        self.assertEqual(self.lint(), (1, 1))

    def test_another_version_of_the_tool(self) -> None:
        self.install_tool("exit 1")
        self.assertEqual(self.lint(), (1, 1))

    def test_a_file_that_is_mended_during_the_run(self) -> None:
        self.install_tool("test ! -e mended || mv mended common/name.h")
        (self.root / "common/name.h").rename(self.root / "mended")
        for code in (0, 1):
            self.write("common/name.h", COSTLY)
            self.assertEqual(self.lint(), (code, 1))

    def test_nothing_is_known_without_the_compiler(self) -> None:
        (self.home / "bin/clang++").unlink()
        self.assertEqual([self.lint(), self.lint()], [(0, 1), (0, 1)])

    def test_a_commit_hides_no_finding(self) -> None:
        self.write("tests/new_test.py", "import os\n")
        self.write("common/name.h", COSTLY)
        self.assertEqual(self.lint("flake8"), (1, 0))
        subprocess.run("git init -q && git add . && git -c user.name=a -c user.email=a@a.invalid commit -qm a",
                       shell=True, cwd=self.root, check=True)
        self.assertEqual([self.lint("flake8"), self.lint()], [(1, 0), (1, 1)])


if __name__ == "__main__":
    unittest.main()

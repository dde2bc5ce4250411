"""tests/lint/new-code on small trees: each tool fails the run for a new file, and none looks at a released one."""

import json
import pathlib
import re
import shutil
import subprocess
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


class NewCodeTest(unittest.TestCase):
    def lint(self, files: dict[str, str], released: list[str], *arguments: str) -> tuple[int, str]:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            listing = "".join("{}: {}\n".format(*path.split("/")) for path in released)
            commands = [{"file": f"{root}/{path}", "command": f"c++ -include {root}/build/cmake_pch.hxx -o a.o"}
                        for path in files if path.endswith(".cc")]
            tree = {**files, "tests/lint/released-files.txt": listing, "build/cmake_pch.hxx": "// shared\n",
                    "build/release/compile_commands.json": json.dumps(commands)}
            for path, text in tree.items():
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(text)
            for name in (".clang-format", ".clang-tidy"):
                shutil.copy(HERE.parents[1] / name, root)
            done = subprocess.run([HERE / "new-code", "--root", root, *arguments], capture_output=True, text=True)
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
                code, output = self.lint({"master/a.cc": text, "client/b.cc": text}, [], "--only", "clang-tidy")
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

    def test_a_released_file_that_is_gone_must_leave_the_list(self) -> None:
        code, output = self.lint({}, ["master/gone.cc"])
        self.assertEqual(code, 1, output)
        self.assertIn("master/gone.cc is gone", output)

    def test_changed_lints_what_differs_from_the_last_commit_without_findings(self) -> None:
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        for folder in ("tests/lint", "build/release"):
            (root / folder).mkdir(parents=True)
        (root / "tests/lint/released-files.txt").touch()
        (root / "build/release/compile_commands.json").write_text("[]")

        def commit() -> None:
            subprocess.run("git init -q && git add tests && git -c user.name=a -c user.email=a@a.invalid commit -qm a",
                           shell=True, cwd=root, check=True)

        def faulty_files() -> list[str]:
            done = subprocess.run([HERE / "new-code", "--root", root, "--changed"], capture_output=True, text=True)
            self.assertEqual(done.stderr, "")
            return re.findall(r"tests/(\w+)_test.py.*F401", done.stdout)

        (root / "tests/old_test.py").write_text("import os\n")
        self.assertEqual(faulty_files(), ["old"], "without git, every file counts as changed")
        commit()
        self.assertEqual(faulty_files(), [])
        (root / "tests/new_test.py").write_text("import os\n")
        self.assertEqual(faulty_files(), ["new"])
        commit()
        self.assertEqual(faulty_files(), ["new"], "a commit must not hide a finding")


if __name__ == "__main__":
    unittest.main()

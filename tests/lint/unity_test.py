"""usage: unity_test.py COMPILER. Each file of a unit that deploy/unity.py writes means what it means alone."""

import pathlib
import subprocess
import sys
import tempfile
import unittest

UNITY = pathlib.Path(__file__).resolve().parents[2] / "deploy/unity.py"


def private(text: str) -> str:
    return f"namespace {{\n{text}\n}}  // namespace\n"


class UnityTest(unittest.TestCase):
    def compiles(self, header: str, *sources: str) -> None:
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            (root / "a.h").write_text(f"#pragma once\n{header}\n")
            paths = [root / f"{number}.cc" for number in range(len(sources))]
            for path, text in zip(paths, sources):
                path.write_text(f'#include "a.h"\n{text}')
            subprocess.run([sys.executable, UNITY, root / "unit.cc", *paths], check=True)
            done = subprocess.run([sys.argv[1], "-std=c++23", "-fsyntax-only", root / "unit.cc"],
                                  capture_output=True, text=True)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_files_may_declare_the_same_private_names(self) -> None:
        self.compiles("", *(private(f"constexpr int kA = {n}, kB = {n};\nstruct Box {{ int v = kA + kB; }};\n"
                                    f"constexpr int Get() {{ return Box().v; }}\nstatic_assert(Get() == 2 * {n});")
                            for n in (1, 2)))

    def test_a_private_name_does_not_hide_a_public_one_from_the_next_file(self) -> None:
        self.compiles("constexpr int kSize = 1;", private("constexpr int kSize = 2;\nstatic_assert(kSize == 2);"),
                      private("static_assert(kSize == 1);"))

    def test_members_and_public_functions_keep_their_names(self) -> None:
        self.compiles("struct S { static constexpr int Size() { return 1; } };",
                      private("constexpr int Size() { return S().Size(); }") + "const int* Find(char) { return 0; }\n",
                      private("static_assert(sizeof(Size()) && sizeof(Find('a')));"))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])

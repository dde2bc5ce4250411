"""What CMake configures for a user, a packager and an editor, and the build's progress. Nothing is compiled."""

import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

SOURCE = pathlib.Path(os.environ["PICKET_SOURCE_DIR"])


class BuildSetup(unittest.TestCase):
    def setUp(self) -> None:
        self.build = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))

    def configure(self, *arguments: str, code: int = 0, **variables: str) -> str:
        """Returns the warnings and errors. The driver is left out, because pkg-config takes half a minute for gRPC."""
        inherited = {key: value for key, value in os.environ.items() if key not in ("CXX", "CXXFLAGS")}
        options = ("-GNinja", "-DBUILD_TESTING=OFF", "-DPICKET_CSI=OFF")
        done = subprocess.run(["cmake", "-S", SOURCE, "-B", self.build, *options, *arguments],
                              env=inherited | variables, capture_output=True, text=True)
        self.assertEqual(done.returncode, code, done.stderr)
        return " ".join(done.stderr.split())

    def commands(self) -> dict[str, str]:
        entries = json.loads((self.build / "compile_commands.json").read_text())
        return {entry["file"]: entry["command"] for entry in entries}

    def assert_optimised(self) -> None:
        self.assertEqual({tuple(re.findall(r" (-O\w|-inline)", line)) for line in self.commands().values()}, {("-O2",)})

    def gcc(self, major: int) -> pathlib.Path:
        """A g++ that claims this version."""
        compiler = self.build / f"gcc-{major}/g++"
        compiler.parent.mkdir()
        compiler.write_text(f'#!/bin/sh\n[ "$1" != -dumpfullversion ] || exec echo {major}.2.0\n'
                            f'exec {shutil.which("g++")} -U__GNUC__ -D__GNUC__={major} "$@"\n')
        compiler.chmod(0o755)
        return compiler

    def test_an_old_gcc_is_refused_and_the_next_attempt_is_optimised(self) -> None:
        old = str(self.gcc(15))
        self.assertRegex(self.configure(CXX=old, code=1), r"at least g\+\+ 16 or clang 22, but \S+ is GNU.* unset CXX")
        self.configure()
        self.assert_optimised()
        self.assertIn(f"CXX={old} is not used", self.configure(CXX=old))

    def chosen(self, gcc: pathlib.Path, *definitions: str) -> str:
        """The compiler that is chosen where this is the only g++."""
        (gcc.parent / "clang++").unlink(missing_ok=True)
        (gcc.parent / "clang++").symlink_to(gcc)
        script = self.build / "choose.cmake"
        script.write_text(f"cmake_minimum_required(VERSION 4.4)\nset(CMAKE_PROGRAM_PATH {gcc.parent})\n"
                          "set(CMAKE_FIND_USE_SYSTEM_ENVIRONMENT_PATH OFF)\n"
                          f"include({SOURCE}/deploy/compiler.cmake)\nmessage(STATUS ${{CMAKE_CXX_COMPILER}})\n")
        output = subprocess.check_output(["cmake", *definitions, "-P", script], env={"PATH": os.environ["PATH"]})
        return pathlib.Path(output.decode().split()[-1]).name

    def test_gcc_is_chosen_unless_the_build_needs_clang(self) -> None:
        new = self.gcc(16)
        self.assertEqual(self.chosen(new), "g++")
        for definition in ("-DPICKET_CLANG=ON", "-DPICKET_SANITIZE=address", "-DPICKET_PROFILE=use"):
            self.assertEqual(self.chosen(new, definition), "clang++")
        self.configure(CXX=str(new))
        self.assertIn(" -foptimize-sibling-calls ", self.commands()[f"{SOURCE}/common/base/mutation.cc"])

    def test_clang_uses_the_library_of_gcc_and_programs_contain_it(self) -> None:
        self.configure("-DPICKET_CLANG=ON")
        command = self.commands()[f"{SOURCE}/common/base/mutation.cc"]
        (directory,) = re.findall(r" --gcc-install-dir=(\S+)", command)
        self.assertGreaterEqual(int(pathlib.Path(directory).name.split(".")[0]), 16)
        self.assertIn(" -static-libstdc++ ", (self.build / "build.ninja").read_text())

    def test_gcc_is_refused_with_a_sanitizer_or_a_profile(self) -> None:
        gcc = ("--fresh", f"-DCMAKE_CXX_COMPILER={self.gcc(16)}")
        for option, reason in (("-DPICKET_SANITIZE=address", "Sanitizers need clang"),
                               ("-DCMAKE_CXX_FLAGS=-fsanitize=undefined", "Sanitizers need clang"),
                               ("-DPICKET_PROFILE=generate", "dist and train needs clang")):
            self.assertIn(reason, self.configure(*gcc, option, code=1))

    def test_the_image_and_pip_are_optimised_and_cxx_is_used(self) -> None:
        (image,) = re.findall(r"ARG PRESET=(\w+)", (SOURCE / "deploy/container/Containerfile").read_text())
        self.assertIn(f'"--preset={image}"', (SOURCE / "client/python/build_backend.py").read_text())
        own = pathlib.Path(os.environ["PICKET_MASTER_PROGRAM"]).parents[1] / "compile_commands.json"
        compiler = self.build / "site-compiler"
        compiler.write_text(f'#!/bin/sh\nexec {json.loads(own.read_text())[0]["command"].split()[0]} "$@"\n')
        compiler.chmod(0o755)
        self.configure("--preset", image, "-DPICKET_CSI=AUTO", CXX=str(compiler))
        self.assert_optimised()
        self.assertEqual({line.split()[0] for line in self.commands().values()}, {str(compiler)})

    def test_an_editor_finds_every_file_of_the_product(self) -> None:
        self.configure("--preset", "editor", "-DPICKET_CSI=AUTO")
        files = {str(path) for top in ("chunkserver", "client", "common", "master")
                 for path in (SOURCE / top).rglob("*.cc")}
        self.assertEqual(files - self.commands().keys(), {f"{SOURCE}/client/example/hello.cc"})  # a project of its own

    def test_a_conda_environment_supplies_no_library_unless_it_is_named(self) -> None:
        conda = self.build / "conda"
        for name in ("conda-meta", "lib"):
            (conda / name).mkdir(parents=True)
        library = conda / "lib/libprometheus-cpp-core.so"
        library.touch()
        for variable, is_used in (("CMAKE_SYSTEM_PREFIX_PATH", False), ("CMAKE_PREFIX_PATH", True)):
            self.configure("-UPROMETHEUS_CORE_LIBRARY", f"-D{variable}={conda}")
            self.assertEqual(str(library) in (self.build / "CMakeCache.txt").read_text(), is_used, variable)

    def test_generated_sources_lack_the_path_of_the_checkout_so_that_gcc_shares_its_cache(self) -> None:
        self.configure(CXX=str(self.gcc(16)))
        subprocess.run(["ninja", "-C", self.build, "picket_rpc_units"], check=True, capture_output=True)
        for pattern in ("cmake_pch.hxx", "Unity/*.cc"):
            texts = [path.read_text() for path in self.build.rglob(pattern)]
            self.assertTrue(texts, pattern)
            self.assertEqual([text for text in texts if f'"{SOURCE}/' in text], [])
        self.assertIn(f" CCACHE_BASEDIR={SOURCE} ", (self.build / "build.ninja").read_text())

    def test_a_silent_build_is_reported_and_keeps_its_output_and_exit_code(self) -> None:
        driver = "import runpy, sys; sys.exit(runpy.run_path(sys.argv[1])['run'](sys.argv[2:], 0.1))"
        options = "-dumpbase slow.cc.cc -dumpbase-ext .cc"  # as g++ gives them to its compiler
        build = f"timeout 300 sh -c 'read line' /folder/slow.cc {options}; echo ended; exit 3"
        with subprocess.Popen([sys.executable, "-c", driver, SOURCE / "deploy/progress", "sh", "-c", build], text=True,
                              stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
            self.assertTrue(any(line.endswith("still compiling slow.cc\n") for line in process.stdout))
            process.stdin.close()
            self.assertIn("ended\n", process.stdout.read())
        self.assertEqual(process.returncode, 3)


if __name__ == "__main__":
    unittest.main(verbosity=2)

"""What deploy/install-deps chooses. Scripts stand in for apt, dpkg and micromamba, so nothing is installed."""

import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(os.environ["PICKET_SOURCE_DIR"]) / "deploy/install-deps"
# Every word of the script, which includes the packages whose names have no version.
UNVERSIONED = re.findall(r"[\w.+-]+", SCRIPT.read_text())
STAND_INS = {
    "dpkg-query": "sed 's/^/installed /' installed",
    "apt-cache": "cat offered",
    "apt-get": 'echo "$*" >> calls',
    "sudo": 'exec "$@"',
    "cmake": "echo cmake version 4.10.0",
    "g++": "echo g++ 16.2.0",
}
OLD_CMAKE = "echo cmake version 3.31.6"
MICROMAMBA = """echo "$*" >> calls; mkdir -p "$5/bin"
printf '#!/bin/sh\\necho cmake version 4.4.0' > "$5/bin/cmake"; printf '#!/bin/sh\\necho g++ 16.2.0' > "$5/bin/g++"
chmod +x "$5"/bin/*
"""


def clang(major: int) -> list[str]:
    return [f"clang-{major}", f"lld-{major}"]


def boost(version: str) -> list[str]:
    return [f"libboost{version}-dev", f"libboost-filesystem{version}-dev"]


class InstallDeps(unittest.TestCase):
    def install(self, system: str, offered: list[str], installed: list[str], code: int = 0,
                stand_ins: dict[str, str] | None = None,
                more: tuple[str, ...] = ("clang-@clang", "lld-@clang")) -> list[str] | None:
        """The packages of clang and Boost that are installed for the image, or None if apt installs nothing."""
        directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="picket-fault-")))
        for name, text in (STAND_INS | (stand_ins or {})).items():
            (directory / name).write_text(f"#!/bin/sh\n{text}\n")
            (directory / name).chmod(0o755)
        for name in ("bash", "cat", "chmod", "dirname", "env", "ln", "mkdir", "rm", "sed", "sort", "tee"):
            (directory / name).symlink_to(shutil.which(name))
        (directory / "os-release").write_text("ID={}\nVERSION_ID={}\n".format(*system.split()))
        (directory / "offered").write_text("\n".join(UNVERSIONED + offered) + "\n")
        (directory / "installed").write_text("\n".join(installed) + "\n")
        (directory / "calls").touch()
        done = subprocess.run([SCRIPT, "--quickstart", *more], cwd=directory, capture_output=True, text=True,
                              env={"PATH": f"{directory}/bin:{directory}", "PICKET_TOOLS_PREFIX": str(directory),
                                   "PICKET_OS_RELEASE": str(directory / "os-release")})
        self.output, self.calls = done.stdout + done.stderr, (directory / "calls").read_text()
        self.assertEqual(done.returncode, code, self.output)
        return re.findall(r"(?:clang-|lld-|libboost)\S+", self.calls) if "install" in self.calls else None

    def test_the_oldest_versions_that_serve_are_chosen(self) -> None:
        offered = clang(19) + clang(23) + clang(22) + boost("1.74") + boost("1.81")
        self.assertEqual(self.install("debian 12", offered, clang(19)), boost("1.81") + clang(22))
        offered = clang(22) + boost("1.88") + boost("1.83")
        self.assertEqual(self.install("debian 13", offered, []), boost("1.83") + clang(22))
        self.assertNotIn("untested", self.output)

    def test_an_installed_version_is_completed_and_not_replaced(self) -> None:
        offered = clang(22) + clang(23) + boost("1.83") + boost("1.88")
        self.assertEqual(self.install("debian 13", offered, ["clang-23", "libboost1.88-dev"]),
                         ["libboost-filesystem1.88-dev", "lld-23"])

    def test_another_system_with_apt_gets_the_packages_and_a_notice(self) -> None:
        self.assertEqual(self.install("ubuntu 24.04", clang(22) + boost("1.83"), []), boost("1.83") + clang(22))
        self.assertIn("Picket is untested on ubuntu 24.04", self.output)

    def test_packages_that_apt_lacks_are_named(self) -> None:
        self.assertIsNone(self.install("ubuntu 22.04", clang(19) + boost("1.83"), [], code=1))
        self.assertIn("nothing was installed: clang-22 lld-22.", self.output)

    def test_apt_is_not_called_when_everything_is_there(self) -> None:
        self.install("debian 13", [], UNVERSIONED + clang(22) + boost("1.83"))
        self.assertEqual(self.calls, "")

    def test_the_quickstart_gets_no_clang_and_gcc_from_conda_forge_only_if_it_is_too_old(self) -> None:
        old = {"g++": "echo g++ 14.2.0", "micromamba": MICROMAMBA}
        self.assertEqual(self.install("debian 13", clang(22) + boost("1.83"), [], stand_ins=old, more=()),
                         boost("1.83"))
        self.assertIn("--channel conda-forge gxx=16", self.calls)
        self.install("debian 13", [], UNVERSIONED + boost("1.83"), stand_ins=old | {"g++-17": "echo 17.1.0"}, more=())
        self.assertEqual(self.calls, "")

    def test_an_old_cmake_is_named_or_gets_a_new_one_from_conda_forge(self) -> None:
        installed = UNVERSIONED + clang(22) + boost("1.83")
        self.install("debian 13", [], installed, code=1, stand_ins={"cmake": OLD_CMAKE})
        self.assertRegex(self.output, r"needs cmake 4.4 or newer, but \S+ is 3.31.6. Install it, or put micromamba")
        self.install("debian 13", [], installed, stand_ins={"cmake": OLD_CMAKE, "micromamba": MICROMAMBA})
        self.assertIn("--override-channels --channel conda-forge cmake>=4.4", self.calls)


if __name__ == "__main__":
    unittest.main(verbosity=2)

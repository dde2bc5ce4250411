"""What the gate keeps after a fix that follows the candidate, and the short steps that check the fix instead.

A change to a file that no component lists keeps nothing: it repeats every step that reads the file. That holds for the
servers, the gateway, the mount and the client library, which nearly all steps test.
"""

import dataclasses
import tomllib
from typing import Any

from .digests import select
from .release_steps import (CODE, HARNESS, ON_DIST, PACKAGE_TESTS, PARTS, ROOT, SANITIZED, SUITES_WITH_THREADS,
                            UNDER_ASAN, UNDER_TSAN, build)
from .schedule import HALF, Step
from .suites import Suites, any_of

SUITES = frozenset({"suite-core", *PARTS, "manual", "plain-cmake", "debian-12", "debian-13"})
ASAN, TSAN = frozenset({"asan", "asan-suite"}), frozenset({"tsan", "tsan-suite"})
TORTURE = frozenset({"torture", "torture-group"})
PACKAGES, IMAGE = frozenset({"packages"}), frozenset({"image", "image-source"})
WHEEL = frozenset({"wheel", "wheel-source", "python-versions"})
# These run nothing of the CLI, the Python package or the Java classes, except to set a cluster up.
BELOW_FRONT_ENDS = frozenset({"instructions", "seeds", "more-seeds", "ageing", "ageing-hour"})
FRONT_END = SUITES | ASAN | TSAN | TORTURE | PACKAGES | IMAGE | WHEEL | BELOW_FRONT_ENDS | {"mutants", "spark"}


@dataclasses.dataclass(frozen=True)
class Component:
    files: tuple[str, ...]  # patterns, as for a step's inputs
    keeps: frozenset[str]  # the steps that a fix need not repeat
    suites: str = ""  # patterns of its own suites; see Suites.matching
    tests: tuple[str, ...] = ()  # its other tests, by their ctest names
    unit_tests: tuple[str, ...] = ()  # their programs, in a build directory
    built: tuple[str, ...] = ()  # the outputs of steps that a fix changes


def in_cli(folders: str, suites: str, repeats: frozenset[str] = frozenset()) -> Component:
    return Component(tuple(f"client/cli/{folder}/*" for folder in folders.split()), FRONT_END - repeats, suites)


DEBS = "build/packages/*.deb"
# A file gets the tests of all components that list it, and keeps what the last of them keeps.
COMPONENTS = (
    Component(("client/cli/*", "tests/unit/cli/*"), FRONT_END,
              "commands/* readme cluster/compat_cli group/group_dev hdfs/dfs_verbs mount/mount_command "
              "security/secure_users", unit_tests=("tests/unit/cli/unit_cli", "tests/fuzz/unit_fuzz_corpus"),
              built=(DEBS, *(f"build/{preset}/client/cli/picket" for preset in ("dist", "address", "tsan")))),
    in_cli("admin", "cluster/* console/* group/group_tools hdfs/gateway_commands installed/monitoring s3/s3_secure "
                    "security/secure_operations servers/disks"),
    in_cli("fs hdfs transfer", "hdfs/acl_linux hdfs/shell_parity"),
    in_cli("security", "security/*"),
    in_cli("locks mount", "mount/*", TORTURE),  # which judges the jobs of `picket lock`
    in_cli("cluster dev launch", "console/cluster_status group/* installed/* security/secure_life_cycle",
           PACKAGES | IMAGE),
    Component(("client/python/*",), FRONT_END - WHEEL - PACKAGES, "python/* readme tools/build_setup",
              ("compat_bindings",), built=(DEBS,)),
    Component(("client/java/*",), FRONT_END - {"spark"}, "hdfs/*_native", ("compat_bindings",), built=(DEBS,)),
    Component(("docs/*", "deploy/man/*"), PACKAGES, built=(DEBS,)),
    # tests/packages/checks.py follows these pages.
    Component(tuple(f"docs/{page}.md" for page in (
        "install", "library", "python", "operations/manual-install", "operations/servers")), frozenset()),
    Component(("CHANGELOG.md",), PACKAGES | {"manual"}, built=(DEBS,)),
    Component(("*CMakeLists.txt", "*.cmake"), frozenset()),  # these can change any target
)


def components(suites: Suites) -> list[Component]:
    """Each suite is one too, because a fix comes with a test."""
    return [*COMPONENTS, *(Component((file,), SUITES | ASAN | TSAN, tests=(name,))
                           for name, file in suites.own_files().items())]


def with_untested(steps: list[Step], suites: Suites) -> list[Step]:
    def untested(name: str) -> tuple[str, ...]:
        if not any(name in part.keeps for part in parts):
            return ()
        return tuple(pattern for part in parts for pattern in (
            (*part.files, *part.built) if name in part.keeps else [f"!{file}" for file in part.files]))

    parts = components(suites)
    return [dataclasses.replace(step, untested=untested(step.name)) for step in steps]


def mutants_of(program: str) -> list[str]:
    table = tomllib.loads((ROOT / "tests/mutants.toml").read_text())["killed_by"]
    prefix = f"{program.rpartition('/')[2]}:"
    return [name for name, tests in table.items() if any(test.startswith(prefix) for test in tests)]


def short_steps(touched: list[str], suites: Suites) -> list[Step]:
    """The part of each kept step that tests the components of the touched files."""
    def step(name: str, stands_for: frozenset[str], commands: list[str], inputs: tuple[str, ...], after: str,
             **more: Any) -> list[Step]:
        needed = commands and any(stands_for & part.keeps for part in fixed)
        return [Step(name, " && ".join(commands), inputs, (after,), stands_for=tuple(sorted(stands_for)), **more)
                ] if needed else []

    def run(command: str, among: set[str]) -> list[str]:
        return [f"{command} -R {any_of(tests & among)}"] if tests & among else []

    fixed = [part for part in components(suites) if select(touched, part.files)]
    tests = {"docs_check"}.union(*(part.tests for part in fixed),
                                 *(suites.matching(pattern) for part in fixed for pattern in part.suites.split()))
    units = [program for part in fixed for program in part.unit_tests]
    with_bindings = suites.matching("python/*") | suites.matching("*/*_native")  # no build with a sanitizer has these
    return [
        *step("fix-packages", PACKAGES | IMAGE, ["tests/packages/unpacked build/packages build/dist"], PACKAGE_TESTS,
              "package", share=HALF),
        # One client of the torture goes through the CLI, Python and Java. These are the faults that it was written for.
        *step("fix-torture", TORTURE, [f"{ON_DIST} tests/torture --scenario interfaces --minutes 3"],
              (*HARNESS, "tests/torture"), "programs", share=HALF, exclusive="torture"),
        *step("fix-tests", SUITES | {"mutants"},
              [build("dist"), *(f"build/dist/{unit} --gtest_brief=1" for unit in units),
               *(f"{ON_DIST} tests/mutants --only {name}" for unit in units for name in mutants_of(unit)),
               *run("tests/run --preset dist --no-build -C gate -j 4", tests)],
              (*CODE, "CHANGELOG.md"), "test-programs"),
        *step("fix-asan", ASAN, [*(f"build/address/{unit} --gtest_brief=1" for unit in units),
                                 *run(UNDER_ASAN, suites.quick - with_bindings)], SANITIZED, "asan-build"),
        *step("fix-tsan", TSAN, run(UNDER_TSAN, SUITES_WITH_THREADS), SANITIZED, "tsan-build", share=HALF),
    ]

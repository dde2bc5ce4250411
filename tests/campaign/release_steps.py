"""The steps of tests/release. Where several could start, the first in the list does."""

import os
import pathlib
import runpy
import shutil

from .manual import MAN_PAGE, suites_with, tests_of_the_manual
from .schedule import HALF, SPARE, Step
from .suites import Suites, any_of

ROOT = pathlib.Path(__file__).resolve().parents[2]

NO_PROSE = ("!*.md", "!docs/*.png", "!docs/*.svg")
CODE = ("*", *NO_PROSE, "!deploy/man/*")
PRODUCT = ("CMake*", "deploy/*.cmake", "deploy/unity.py", "chunkserver/*", "client/*", "common/*", "master/*",
           "proto/*", *NO_PROSE)
COMPILED = (*PRODUCT, "*/CMakeLists.txt", "*.cc", "*.h", "*.def", "*.inc")
SHIPPED = (*PRODUCT, "*/CMakeLists.txt", "deploy/systemd/*", "tests/fault/torture/worker/*", "tests/fault/failpoints/*",
           "tests/sim/checkers/interface_*", *NO_PROSE)
PROFILED = (*PRODUCT, *(f"!client/{folder}/*" for folder in ("cli", "gateway", "java", "mount", "python")))
# Of the default suite, only the tests in the step `suite` read these.
NO_GATE = ("!tests/campaign/*", "!tests/mutants*", "!tests/packages/*", "!tests/sanitize*", "!tests/*.supp",
           "!tests/kubelets/*", "!bench/instructions*", "!deploy/debian/*", "!.github/*")
HARNESS = ("tests/fault/*", "!*_test.py", *NO_PROSE)
SANITIZED = ("tests/*", "!tests/mutants*", "!tests/packages/*", "!tests/kubelets/*", "!tests/campaign/*", *NO_PROSE)
PACKAGE_TESTS = ("tests/packages/*", *NO_PROSE)

PROGRAMS = ("client/cli/picket", "master/picket-master", "chunkserver/picket-chunkserver",
            "client/gateway/picket-gateway", "client/mount/picket-mount")
ON_DIST = 'PICKET_BUILD_DIR="$PWD/build/dist"'
TORTURE = f"{ON_DIST} tests/torture --minutes 10 --each-fault"
# Installed at the start, because two runs of apt must not overlap.
PACKAGING_TOOLS = ("debhelper dh-python dpkg-dev lintian debootstrap systemd-container "
                   "podman podman-compose runc netavark aardvark-dns iptables")
WITH_THREADS = ("picket picket-master picket-chunkserver picket-gateway picket-mount picket-failpoints picket-os-shim "
                "contract_posix contract_threads contract_prefetcher contract_gateway_loops unit_client_blocking "
                "daemon_example")
SUITES_WITH_THREADS = {"fault_cli", "fault_debian_clients", "fault_gateway_loops", "fault_group_dev",
                       "fault_mount_parallel", "fault_mount_programs", "fault_secure_users", "fault_transfer"}
# Recording fewer callers of each allocation shortens the reports, and finds the same errors.
UNDER_ASAN = "ASAN_OPTIONS=malloc_context_size=8 tests/sanitize address --no-build -j 3"
UNDER_TSAN = "tests/sanitize tsan --no-build -j 3"
# They read what NO_GATE removes, so the step `suite` runs them.
SUITES_OF_THE_GATE = {"fault_campaign", "fault_candidate", "fault_workflow"}
# The folders of tests/fault that each part of the default suite runs.
PARTS = {"suite-clients": "console hdfs mount python s3", "suite-servers": "group installed security servers",
         "suite-tools": "cluster commands tools"}

NEEDS_ROOT = "" if os.geteuid() == 0 else "needs root"
NEEDS_CONDA = "" if shutil.which("micromamba") else "needs micromamba"
NEEDS_IMAGES = "" if os.environ.get("PICKET_IMAGES") else "needs PICKET_IMAGES; see tests/kubelets/run --help"


def build(preset: str) -> str:
    return f'cmake --build --preset {preset} --parallel "$(nproc)"'


def programs_in(directory: str) -> tuple[str, ...]:
    return tuple(f"{directory}/{program}" for program in PROGRAMS)


def seeds(*ranges: str) -> str:
    """One process for each range. They share the ledger, from which they also resume."""
    return (f"echo {' '.join(ranges)} | xargs -P {len(ranges)} -n 1 build/dist/tests/sim/picket-sim --derive $SOURCES "
            "--commit $SOURCES --ledger build/release-checks/seeds-$SOURCES.ledger --seeds")


def default_suite(suites: Suites) -> list[Step]:
    """Its parts. The step `suite` reads all code, and runs every test that no other step does."""
    def part(name: str, selection: str, *inputs: str) -> Step:
        # The build compiles nothing, but finds new suites.
        return Step(name, f"{build('dist')} && tests/run --preset dist --no-build -C gate {selection}", inputs,
                    ("test-programs",))

    manual = set(tests_of_the_manual(ROOT))
    with_prose = manual.union(suites_with(ROOT, MAN_PAGE))
    parts = {name: suites.in_folders(folders.split()) - with_prose - SUITES_OF_THE_GATE
             for name, folders in PARTS.items()}
    # docs_check reads both the manual and all code.
    elsewhere = manual.union(["instructions"], *parts.values()) - {"docs_check"} - SUITES_OF_THE_GATE
    labels = any_of(("unit", "contract", "sim", "seeds", "model", "compat"))
    return [
        part("suite-core", f"-j 4 -L {labels}", *CODE, *NO_GATE, *suites.without_others(set())),
        *(part(name, f"-j 4 -R {any_of(tests)}", *CODE, *NO_GATE, *suites.without_others(tests))
          for name, tests in parts.items()),
        part("manual", f"-j 4 -R {any_of(manual)}", "*", *NO_GATE, "*.md", *suites.without_others(manual)),
        part("suite", f"-j 4 -LE {labels} -E {any_of(elsewhere)}", "*", *NO_PROSE),
    ]


def gate() -> list[Step]:
    suites = Suites(ROOT)
    last = runpy.run_path(str(ROOT / "tests/compat/releases.py"))["LAST_COMMIT"]
    other_linters = sorted(set(runpy.run_path(str(ROOT / "tests/lint/new-code"))["TOOLS"]) - {"clang-tidy"})
    tools, programs, tests = ("tools",), ("programs",), ("test-programs",)
    return [
        Step("tools", f"tests/run --install && deploy/install-deps {PACKAGING_TOOLS}",
             ("deploy/install-*", "tests/fault/hdfs/conda_env.py", "tests/lint/package*.json",
              "tests/lint/install-typescript")),
        Step("profile", "bench/train", (*PROFILED, "bench/train", "bench/*.py", "bench/load/*"), tools,
             ("build/dist/picket.proftext",)),
        Step("programs", f"cmake --preset dist -DPICKET_PYTHON=/usr/bin/python3 && {build('dist')} -t picket_shipped",
             SHIPPED, ("profile",), programs_in("build/dist")),
        # Early, because a failure means a new build. The test exists only where the stored counts apply.
        Step("instructions", f"{build('dist')} -t picket-micro && "
             "ctest --preset dist --verbose --no-tests=ignore -R '^instructions$'",
             ("bench/instructions*", "bench/micro/*", "tests/support/*", *NO_PROSE), programs),
        Step("test-programs", build("dist"), COMPILED, programs, ("build/dist/tests/sim/picket-sim",)),

        # These use the processor time that the other steps leave. A build also delays syncs by seconds, whatever its
        # priority. Busy chunks then keep losing their slowest replica, and a torture run never finds all at their goal.
        Step("last-release", "tests/upgrade --build-only", ("tests/upgrade", "tests/compat/releases.py"), tools,
             programs_in(f"build/{last}/build/release"), SPARE, "torture"),
        Step("asan-build", f"cmake --preset address && {build('address')} -t picket_quick", COMPILED, tools,
             programs_in("build/address"), SPARE, "torture"),
        # A whole build is cleaned first, because the step `tsan` runs all the unit and contract tests that it finds.
        Step("tsan-build", f"cmake --preset tsan && {build('tsan')} "
             f"$(test -e build/tsan/tests/sim/picket-sim && echo --clean-first) -t {WITH_THREADS}", COMPILED, tools,
             programs_in("build/tsan"), SPARE, "torture"),
        Step("lint", "tests/lint/new-code --build build/lint " + " ".join(f"--only {name}" for name in other_linters),
             CODE, tools, share=SPARE),
        Step("seeds", seeds("1..250", "251..500"), ("tests/sim/*", *NO_PROSE), tests, share=SPARE),

        # These have one thread, or mostly wait. They come before the default suite, which CI has already run.
        Step("mutants", f"{ON_DIST} tests/mutants", ("tests/*", "!*.py", "!tests/packages/*", *NO_PROSE), tests,
             share=HALF),
        Step("package", f"{ON_DIST} deploy/package",
             ("tests/fault/torture/*", *NO_PROSE, "deploy/*", "docs/*", "CHANGELOG.md", "LICENSE"), programs,
             ("build/packages/*.deb",), HALF, "build/dist"),
        Step("packages", "tests/packages/run --packages build/packages", PACKAGE_TESTS, ("package",), share=HALF,
             obstacle=NEEDS_ROOT),
        Step("torture", TORTURE, (*HARNESS, "tests/torture"), programs, share=HALF, exclusive="torture"),
        Step("torture-group", f"{TORTURE} --masters 3 --secure", (*HARNESS, "tests/torture"), programs, share=HALF,
             exclusive="torture"),
        Step("image", "tests/packages/image --build build/dist",
             (*PACKAGE_TESTS, "deploy/container/*", ".dockerignore", "LICENSE", "docs/install.md"), programs,
             share=HALF, obstacle=NEEDS_ROOT),
        Step("wheel", f"{ON_DIST} tests/packages/wheel build/dist",
             (*HARNESS, "tests/fault/python/*", "tests/packages/wheel", "pyproject.toml", "LICENSE", "docs/python.md"),
             programs, share=HALF, exclusive="build/dist"),
        Step("upgrade", f"tests/upgrade --old-build build/{last}/build/release --new-build build/dist",
             ("tests/compat/*", *HARNESS), ("last-release", *tests), share=HALF),

        *default_suite(suites),

        Step("asan", f"{UNDER_ASAN} -L '^(unit|contract|sim|quick)$' -LE lint",
             (*SANITIZED, "!tests/tsan.*", *suites.without_others(suites.quick)), ("asan-build",)),
        Step("tsan", f"{UNDER_TSAN} -L '^(unit|contract)$' && {UNDER_TSAN} -R {any_of(SUITES_WITH_THREADS)}",
             (*SANITIZED, *suites.without_others(SUITES_WITH_THREADS)), ("tsan-build",)),
    ]


def long_campaigns() -> list[Step]:
    tools, tests = ("tools",), ("test-programs",)
    return [
        Step("spark", "tests/run --preset dist -C long -R fault_spark_native", (*CODE, "docs/hdfs.md"), tests,
             obstacle=NEEDS_CONDA),
        Step("wheel-source", "tests/packages/wheel build/dist", CODE, ("programs",)),
        Step("python-versions", "tests/packages/python-versions build/dist", CODE, tests, exclusive="build/dist",
             obstacle=NEEDS_CONDA),
        Step("image-source", "tests/packages/image --only local", CODE, tools, obstacle=NEEDS_ROOT or NEEDS_CONDA),
        Step("kubelets", 'tests/packages/image --build build/dist --only local --save "$PICKET_IMAGES/picket.tar" && '
             'tests/kubelets/run "$PICKET_IMAGES"', CODE, ("programs",),
             obstacle=NEEDS_ROOT or NEEDS_CONDA or NEEDS_IMAGES),
        Step("plain-cmake", 'cmake -B build/plain && cmake --build build/plain -j "$(nproc)" && '
             "ctest --test-dir build/plain -j 6 --output-on-failure", CODE, tools),
        Step("debian-12", "tests/packages/fresh-debian --suite bookworm --quick", CODE, tools,
             obstacle=NEEDS_ROOT or NEEDS_CONDA),
        Step("debian-13", "tests/packages/fresh-debian --suite trixie --quick", CODE, tools,
             obstacle=NEEDS_ROOT or NEEDS_CONDA),
        Step("newer-tools", "tests/newer-tools", CODE, tools, obstacle=NEEDS_CONDA),
        Step("clang-tidy", "cmake --preset release -B build/lint && cmake --build build/lint -t picket_generated && "
             "tests/lint/new-code --build build/lint --only clang-tidy",
             (*COMPILED, "*.clang-tidy", "tests/lint/*", *NO_PROSE), tools, share=SPARE),
        Step("each-file", "tests/lint/each-file", (*COMPILED, "tests/lint/each-file"), tools, share=SPARE),
        Step("more-seeds", seeds("1..1000", "1001..2000"), ("tests/sim/*", *NO_PROSE), tests, share=SPARE),
        Step("ageing", f"{build('dist')} -t sim_ageing && build/dist/tests/sim/sim_ageing", COMPILED, tests),
        Step("ageing-hour", f"{ON_DIST} bench/ageing", CODE, tests),
        Step("asan-suite", "tests/sanitize asan", CODE, tools),
        Step("tsan-suite", "tests/sanitize tsan", CODE, ("tsan-build",)),
    ]

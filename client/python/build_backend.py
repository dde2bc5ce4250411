"""Builds the wheel for pip (PEP 517) with Debian's tools alone, so that no package index is needed.

CMake builds the package with the preset `optimized`, or in the configured directory that PICKET_BUILD_DIR names.
"""

import base64
import hashlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import sysconfig
import tempfile
import zipfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
LIBRARY_FOLDER = "picket.libs"
# A process must have only one copy of each of these.
SYSTEM_LIBRARIES = re.compile(r"(lib(c|m|dl|rt|pthread|gcc_s|stdc\+\+)\.so|ld-linux)")
NEXT_STEP = "run deploy/install-deps from a checkout of Picket, which installs the build tools"


class UnsupportedOperation(Exception):
    """PEP 517's name for a hook that cannot work."""


def _output(*command: str | pathlib.Path) -> str:
    return subprocess.check_output(command, text=True)


def _build_package() -> pathlib.Path:
    if sys.version_info < (3, 11):
        sys.exit(f"picket needs Python 3.11 or newer, and {sys.executable} is {sys.version.split()[0]}")
    if missing := [tool for tool in ("cmake", "ninja", "patchelf", "strip") if not shutil.which(tool)]:
        sys.exit(f"picket cannot be built without {', '.join(missing)}; {NEXT_STEP}")
    given = os.environ.get("PICKET_BUILD_DIR")
    build = ROOT / (given or "build/optimized")
    if given and not (build / "CMakeCache.txt").exists():
        sys.exit(f"PICKET_BUILD_DIR: {build} is not a configured build directory; unset the variable")
    jobs = os.environ.get("CMAKE_BUILD_PARALLEL_LEVEL") or str(len(os.sched_getaffinity(0)))
    for arguments in ([str(build) if given else "--preset=optimized", f"-DPICKET_PYTHON={sys.executable}"],
                      ["--build", str(build), "--parallel", jobs, "--target", "picket-python-package"]):
        if subprocess.run(["cmake", *arguments], cwd=ROOT).returncode != 0:
            sys.exit(f"cmake failed; see above. It needs Picket's libraries, pybind11 and Python.h: {NEXT_STEP}")
    return build / "client/python/package"


def _copy_notice(library: pathlib.Path, licenses: pathlib.Path) -> None:
    if shutil.which("dpkg-query"):
        owners = subprocess.run(["dpkg-query", "--search", f"*/{library.name}"], capture_output=True, text=True)
        package = owners.stdout.partition(":")[0]
        if (notice := pathlib.Path("/usr/share/doc", package, "copyright")).exists():
            shutil.copy(notice, licenses / package)


def _bundle_libraries(module: pathlib.Path, licenses: pathlib.Path) -> None:
    """As auditwheel does, gives each copy a name that no other package's build of that library has."""
    folder = module.parents[1] / LIBRARY_FOLDER
    folder.mkdir()
    names = {}
    for name, path in re.findall(r"(\S+) => (/.*) \(0x", _output("ldd", module)):
        if not SYSTEM_LIBRARIES.match(name):
            library = pathlib.Path(path).resolve()
            names[name] = name.replace(".so", f"-picket{hashlib.sha256(library.read_bytes()).hexdigest()[:8]}.so", 1)
            shutil.copyfile(library, folder / names[name])
            _output("patchelf", "--set-soname", names[name], folder / names[name])
            _copy_notice(library, licenses)
    for file in (module, *folder.iterdir()):
        for name in sorted(names.keys() & set(_output("patchelf", "--print-needed", file).split())):
            _output("patchelf", "--replace-needed", name, names[name], file)
        _output("patchelf", "--set-rpath", f"$ORIGIN/../{LIBRARY_FOLDER}", file)


def _write_archive(tree: pathlib.Path, record: str, wheel: pathlib.Path) -> None:
    lines = [f"{record},,\n"]
    with zipfile.ZipFile(wheel, "w", zipfile.ZIP_DEFLATED, strict_timestamps=False) as archive:
        for file in sorted(filter(pathlib.Path.is_file, tree.rglob("*"))):
            digest = base64.urlsafe_b64encode(hashlib.sha256(file.read_bytes()).digest()).decode().rstrip("=")
            lines.append(f"{file.relative_to(tree)},sha256={digest},{file.stat().st_size}\n")
            archive.write(file, file.relative_to(tree))
        archive.writestr(record, "".join(lines))


def build_wheel(wheel_directory: str, config_settings: object = None, metadata_directory: object = None) -> str:
    python = f"cp{sys.version_info.major}{sys.version_info.minor}"
    tag = f"{python}-{python}{sys.abiflags}-{sysconfig.get_platform().replace('-', '_')}"
    with tempfile.TemporaryDirectory() as scratch:
        tree = pathlib.Path(scratch)
        shutil.copytree(_build_package(), tree, ignore=shutil.ignore_patterns("__pycache__"), dirs_exist_ok=True)
        (module,), (metadata,) = tree.glob("picket/_native*.so"), tree.glob("*.dist-info")
        (metadata / "licenses").mkdir()
        shutil.copy(ROOT / "LICENSE", metadata / "licenses")
        _output("strip", "--strip-unneeded", module)
        _bundle_libraries(module, metadata / "licenses")
        (metadata / "WHEEL").write_text(f"Wheel-Version: 1.0\nGenerator: picket\nRoot-Is-Purelib: false\nTag: {tag}\n")
        name = f"{metadata.stem}-{tag}.whl"
        _write_archive(tree, f"{metadata.name}/RECORD", pathlib.Path(wheel_directory, name))
    return name


def build_sdist(sdist_directory: str, config_settings: object = None) -> str:
    raise UnsupportedOperation("picket has no source distribution; build a wheel, or install it from its git URL")

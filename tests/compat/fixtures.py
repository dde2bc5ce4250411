"""What make-fixture and the tests of its fixtures share."""

import hashlib
import pathlib
import tarfile
import tempfile
import unittest
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
ROOT = pathlib.Path("/mnt")  # where the fixtures' clusters ran

# What programs see through a mount. It leaves out owners, because their IDs depend on the machine.
MOUNT_LISTING = "find mounted links acls -printf '%p %M %n %s %i %T@ %C@ %A@ %l\\n' | sort; stat -c %t:%T links/device"


def digest(content: bytes) -> dict[str, Any]:
    return {"size": len(content), "sha256": hashlib.sha256(content).hexdigest()}


def without_new_keys(found: Any, recorded: Any) -> Any:
    if isinstance(found, dict) and isinstance(recorded, dict):
        return {key: without_new_keys(found[key], recorded[key]) for key in found if key in recorded}
    if isinstance(found, list) and isinstance(recorded, list) and len(found) == len(recorded):
        return list(map(without_new_keys, found, recorded))
    return found


def unpack(test: unittest.TestCase, archive: str) -> pathlib.Path:
    """Returns a directory that lasts as long as the test."""
    directory = pathlib.Path(test.enterContext(tempfile.TemporaryDirectory(prefix="picket-compat-"))).resolve()
    with tarfile.open(HERE / archive) as packed:
        packed.extraction_filter = lambda member, _: member  # newer versions of Python would change the modes
        packed.extractall(directory)
    return directory

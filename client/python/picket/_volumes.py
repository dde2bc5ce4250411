"""The calls of Client that manage volumes. A program gets the files of one with `picket volume run`."""

from typing import Any

from . import _native
from ._arguments import unsigned
from ._namespace import NamespaceCalls
from .values import Volume, VolumeGrant, VolumeMount

_STATES = ("ready", "cloning", "removed")


def _volume(fields: tuple[Any, ...]) -> Volume:
    name, path, state, shared, owner, size, used, snapshots, grants, mounts = fields
    return Volume(name, path, _STATES[state], shared, owner, size, used, snapshots,
                  tuple(VolumeGrant(*grant) for grant in grants), tuple(VolumeMount(*mount) for mount in mounts))


def _text(**arguments: str) -> None:
    for name, value in arguments.items():
        if not isinstance(value, str):
            raise TypeError(f"{name} must be a str, not {type(value).__name__}")
        value.encode()  # raises for a lone surrogate


class VolumeCalls(NamespaceCalls):
    def create_volume(self, name: str, size: int, *, shared: bool = False, replication: int = 0) -> Volume:
        """`size` is in bytes. Several mounts may hold a `shared` volume at once."""
        _text(name=name)
        options = _native.VolumeOptions(unsigned("size", size), bool(shared), unsigned("replication", replication, 32))
        return _volume(self._call(lambda native: native.create_volume(name, options)))

    def volume(self, name: str) -> Volume:
        """To take a snapshot of it, give its `path` to `snapshot`."""
        _text(name=name)
        return _volume(self._call(lambda native: native.get_volume(name)))

    def volumes(self, *, removed: bool = False) -> list[Volume]:
        """Those that the caller may enter, by name. With `removed`, also those that stay only for their snapshots."""
        found = self._pages(lambda native, cursor: native.list_volumes(cursor), "")
        return [volume for volume in map(_volume, found) if removed or volume.state != "removed"]

    def resize_volume(self, name: str, size: int) -> Volume:
        """It may be in use. It cannot become smaller than what it stores."""
        _text(name=name)
        return _volume(self._call(lambda native: native.resize_volume(name, unsigned("size", size))))

    def remove_volume(self, name: str) -> None:
        """Deletes it for good, as soon as it has no snapshots. Raises LeaseHeldError while it is held or granted."""
        _text(name=name)
        self._call(lambda native: native.remove_volume(name))

    def clone_volume(self, source: str, name: str, *, snapshot: str = "", size: int = 0) -> Volume:
        """A new volume that shares its chunks with a snapshot of `source`, or else with its present state."""
        _text(source=source, name=name, snapshot=snapshot)
        options = _native.VolumeCloneOptions(snapshot, unsigned("size", size))
        return _volume(self._call(lambda native: native.clone_volume(source, name, options)))

    def grant_volume(self, name: str, *, host: str, id: str) -> Volume:
        """Lets that host mount it with that ID, until `revoke_volume`. Raises LeaseHeldError if another has it.

        `host` is a name, or the fingerprint of one machine's key, as `picket whoami` prints it there.
        """
        _text(name=name, host=host, id=id)
        return _volume(self._call(lambda native: native.grant_volume(name, host, id)))

    def revoke_volume(self, name: str, *, id: str) -> None:
        """Ends the grant and the mounts with that ID, and returns when none of their writes can land any more."""
        _text(name=name, id=id)
        self._call(lambda native: native.revoke_volume(name, id))

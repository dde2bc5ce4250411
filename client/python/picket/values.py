"""What calls return. native/convert.h fills the fields in this order."""

import dataclasses


@dataclasses.dataclass(frozen=True, slots=True)
class FileStatus:
    """A file or a directory. While a file is open for writing, `size` counts only its sealed chunks."""

    path: str
    is_dir: bool
    size: int
    mode: int  # permission bits
    owner: str
    group: str
    mtime_ns: int
    inode: int
    version: int  # for `if_version`
    replication: int
    is_open: bool
    is_special: bool  # a symbolic link, FIFO, socket or device
    link_target: str
    public_by_acl: bool = False  # S3 serves it without a key, because it has the ACL public-read
    public_by_policy: bool = False  # the same, because of its bucket's policy
    has_acl: bool = False  # the group bits of `mode` are then the ACL's mask

    @property
    def name(self) -> str:
        """The last component of the path."""
        return self.path.rpartition("/")[2]


@dataclasses.dataclass(frozen=True, slots=True)
class Record:
    """A record, with the offset that appending it returned."""

    offset: int
    data: bytes


@dataclasses.dataclass(frozen=True, slots=True)
class Snapshot:
    """A snapshot of `path`, which can be read at the path `content`."""

    path: str
    name: str
    content: str
    time_ns: int


@dataclasses.dataclass(frozen=True, slots=True)
class Event:
    """A change. `kind` is create, close, truncate, attributes, rename or delete; new kinds may be added."""

    kind: str
    path: str
    to: str  # of a rename
    is_dir: bool
    size: int
    time_ns: int
    cursor: str  # resumes a watch after this event


@dataclasses.dataclass(frozen=True, slots=True)
class Guard:
    """Only the exclusive holder of `lock` can change the directory `path`."""

    path: str
    lock: str
    arming: bool  # it refuses new changes, but writers from before may remain
    set_by: str
    time_ns: int
    held: bool
    holder: str  # for people to read


@dataclasses.dataclass(frozen=True, slots=True)
class LockMark:
    """The highest `token` with which `lock` has been taken."""

    lock: str
    token: int
    suspended: bool  # it predates a restore, so nobody gets the lock until it is reset


@dataclasses.dataclass(frozen=True, slots=True)
class VolumeGrant:
    id: str
    host: str


@dataclasses.dataclass(frozen=True, slots=True)
class VolumeMount:
    id: str  # that of its grant, or else its own; `revoke_volume` ends either
    user: str  # or the host of its grant
    address: str
    mount_point: str
    silent: bool  # its lease has run out, so a standby may take over
    ending: bool  # it is fenced, and its files are being recovered


@dataclasses.dataclass(frozen=True, slots=True)
class Volume:
    """A directory that only the mount which holds it can change."""

    name: str
    path: str  # for reading it, and for its snapshots
    state: str  # "ready", "cloning" or "removed"
    shared: bool
    owner: str
    size: int  # in bytes of one replica, without snapshots
    used: int
    snapshots: int
    grants: tuple[VolumeGrant, ...]
    mounts: tuple[VolumeMount, ...]

"""Who may include whom.

base ← env ← {obs, rpc, identity} ← {master, chunkserver, client core}; the outermost ring (the servers'
mains, common/daemon, the blocking client, the CLI) may see the production environment; roles never see
one another.
"""

import re

# (prefix of the path, layer); the first that fits counts.
_PLACES = [
    ("common/base/", "base"),
    ("common/env/posix/", "posix"),
    ("common/env/", "env"),
    ("common/obs/", "obs"),
    ("common/rpc/", "rpc"),
    ("common/identity/", "identity"),
    ("common/security/", "security"),
    ("common/daemon/", "daemon"),
    ("common/pch/", "pch"),
    ("proto/", "proto"),
    ("master/main.cc", "master_main"),
    ("master/program/", "master_main"),
    ("master/", "master"),
    ("chunkserver/main.cc", "chunkserver_main"),
    ("chunkserver/", "chunkserver"),
    ("client/include/", "client_api"),
    ("picket/", "client_api"),
    ("client/core/", "client_core"),
    ("client/hadoop/", "hadoop"),
    ("client/gateway/main.cc", "gateway_main"),
    ("client/gateway/", "gateway"),
    ("client/mount/fuse/", "mount_main"),
    ("client/mount/", "mount"),
    ("client/cli/", "cli"),
    ("client/csi/", "csi"),
    ("client/java/", "java"),
    ("client/python/", "python"),
    ("client/", "client_blocking"),
    ("tests/", "tests"),
    ("bench/", "tests"),
    ("examples/", "examples"),
]

_SEAM = {"base", "env"}
_ROLE = _SEAM | {"obs", "rpc", "identity", "security", "proto"}
_ALLOWED = {
    "base": {"base"},
    "env": _SEAM,
    "posix": _SEAM | {"posix"},
    "obs": _SEAM | {"obs"},
    "rpc": _SEAM | {"obs", "proto", "rpc"},
    "identity": _SEAM | {"obs", "proto", "identity"},
    "security": _ROLE,
    "daemon": _SEAM | {"obs", "posix", "daemon"},
    "pch": _SEAM | {"proto", "pch", "rpc"},
    "proto": set(),
    "master": _ROLE | {"master"},
    "chunkserver": _ROLE | {"chunkserver"},
    "client_core": _ROLE | {"client_core"},
    "master_main": _ROLE | {"master", "master_main", "daemon", "posix"},
    "chunkserver_main": _ROLE | {"chunkserver", "daemon", "posix"},
    "hadoop": _ROLE | {"client_core", "hadoop"},
    "gateway": _ROLE | {"client_core", "hadoop", "gateway"},
    "gateway_main": _ROLE | {"client_core", "gateway", "daemon", "posix"},
    "mount": _ROLE | {"client_core", "mount"},
    "mount_main": _ROLE | {"client_core", "client_api", "client_blocking", "mount", "mount_main", "daemon", "posix"},
    "client_api": {"client_api"},
    "client_blocking": _ROLE | {"client_core", "client_api", "client_blocking", "hadoop", "posix"},
    "cli": _ROLE | {"client_core", "client_api", "client_blocking", "cli", "gateway", "posix"},
    "csi": _ROLE | {"client_api", "client_blocking", "csi", "posix"},
    "java": {"client_api", "java"},
    "python": {"client_api", "python"},
    "examples": {"client_api"},
    "tests": None,  # anything
}

# Layers whose code also runs in the simulator: they see the world through Env only.
SIMULATED = {"base", "env", "obs", "rpc", "identity", "security", "master", "chunkserver", "client_core", "gateway",
             "hadoop", "mount"}

# Headers that let a file reach around the seam.
_WORLD_HEADERS = re.compile(
    r"""^(?:
      unistd\.h | fcntl\.h | poll\.h | signal\.h | csignal | pthread\.h | dlfcn\.h | netdb\.h | ifaddrs\.h | time\.h
    | sys/.* | netinet/.* | arpa/.* | net/.* | linux/.*
    | thread | mutex | shared_mutex | condition_variable | future | semaphore | latch | barrier | stop_token
    | random | fstream | filesystem | iostream | ctime
    | boost/asio.* | boost/filesystem.* | boost/thread.*
    )$""",
    re.X,
)
# LevelDB calls it from threads of its own.
_WORLD_HEADERS_ALLOWED = {"master/metadata/database/deferred_env.h", "master/metadata/database/range_compactor.h",
                          "master/metadata/database/needed_files.h", "master/metadata/database/table_sums.h"}

_LEVELDB_ALLOWED = re.compile(
    r"^(?:master/metadata/database/meta_database\.cc"
    r"|master/metadata/database/(?:acknowledged_file|deferred_env|leveldb_support|range_compactor|recovery_files"
    r"|needed_files|removed_runs|table_sums)"
    r"\.(?:h|cc)"
    r"|common/env/posix/.*|tests/.*|bench/.*)$")

# The folders of each component, lowest first. A file may include its own folder and those before it; the files at the
# component's root may include all of them.
FOLDERS = {
    "master/": "options metadata chunks writing upkeep operations tools".split(),
    "master/metadata/": "database store txn tasks events namespace".split(),
    "master/chunks/": "servers state fragments".split(),
    "master/writing/": "files leases write recovery attachments service guards objects volumes mirrors".split(),
    "master/upkeep/": "gc replication coding".split(),
    "master/operations/": "health watch security gate admin archive disaster status audit etcd group machines".split(),
    "chunkserver/": "disk fence replica store coding data control archive maintenance".split(),
    "client/core/": "session read write records credentials".split(),
    "client/gateway/": "base auth http hadoop hdfs webhdfs s3 console".split(),
    "client/csi/": "base controller node kubernetes".split(),
    "client/cli/": "output shell engine transfer fs security admin hdfs launch locks dev mirror mount cluster demo".split(),
    "client/cli/engine/": "copy tree sync".split(),
    "tests/sim/": "world checkers workloads cluster runner fencing durability features group operations security attachments network mount coding s3 disaster snapshots rules locks guards volumes clocks status names ageing".split(),
}

# The gateway's folders that a front end for any protocol builds on. FOLDERS keeps hadoop/ and what follows out of them.
_WITHOUT_HADOOP = ("client/gateway/base/", "client/gateway/http/")
_HADOOP_HEADERS = re.compile(r"proto/hdfs/|client/hadoop/|.*/hadoop_|client/gateway/auth/authenticator\.h")


def check_folders(source, exists):
    """Includes that run against the order of a component's folders."""
    for component in FOLDERS:
        # A program's command line stands above its component.
        if source.path.startswith(component) and layer_of(source.path) != "master_main":
            yield from _check_order(source, exists, component)


def _check_order(source, exists, component):
    order = [*FOLDERS[component], ""]

    def folder_of(path):
        return path.removeprefix(component).rpartition("/")[0].partition("/")[0]

    own = folder_of(source.path)
    if own not in order:
        yield source.finding(1, "folder", f"{component}{own} has no place in the order: add it to layers.py")
        return
    for line, target in source.includes:
        if target.startswith(component) and exists(target) and folder_of(target) in order[order.index(own) + 1:]:
            yield source.finding(line, "folder", f"{component}{own} may not include {target}, which comes after it")


def layer_of(path):
    for prefix, layer in _PLACES:
        if path.startswith(prefix):
            return layer
    return None


def check(source, exists):
    """`exists(path)` tells whether a path is a file of the repository (generated ones included)."""
    layer = layer_of(source.path)
    if layer is None:
        yield source.finding(1, "layer", "the file belongs to no known layer: add its folder to layers.py")
        return
    allowed = _ALLOWED[layer]
    for line, target in source.includes:
        if target.startswith("leveldb/"):
            if not _LEVELDB_ALLOWED.match(source.path):
                yield source.finding(line, "leveldb", f"{target} belongs behind master/metadata/database/meta_database.cc or the environment")
            continue
        if layer in SIMULATED and _WORLD_HEADERS.match(target) and source.path not in _WORLD_HEADERS_ALLOWED:
            yield source.finding(line, "world", f"<{target}> reaches around the seam; go through Env")
        if layer == "client_api" and not exists(target) and ("/" in target or target.endswith((".h", ".hpp"))):
            yield source.finding(line, "public-header", f"{target} would become part of every user's build")
        if source.path.startswith(_WITHOUT_HADOOP) and _HADOOP_HEADERS.match(target):
            yield source.finding(line, "hadoop", f"{target} brings Hadoop into code that every front end uses")
        if allowed is None:
            continue
        to = layer_of(target) if "/" in target and exists(target) else None
        if to is not None and to not in allowed:
            yield source.finding(line, "layer", f"{layer} may not include {to} ({target})")

"""The checks of tests/upgrade, on two existing builds: upgrade.py OLD_BUILD NEW_BUILD [PART...]."""

import contextlib
import getpass
import pathlib
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

import bindings
import coding
import interface
import links
import mixed_sites
from gateways import WebHdfs, gateway
from load import STALL_SECONDS_MAX, Load
from local_cluster import MASTER, LocalCluster, Programs, eventually, expect
from machines import CHUNKSERVER_UNIT, ETCD_UNIT, FOUNDERS, GATEWAY_UNIT, MASTER_UNIT, Machines, master_of
from mounts import Mount, require_fuse
from releases import LAST_VERSION
from s3_client import S3Client
from secure_group import MASTERS, SecureGroup

MASTER_SETTINGS = ("suspect_after=8s", "dead_after=15s", "repair_grace=0s", "coding_interval=2s", "excess_settle=1s")
MASTER_FLAGS = [f"--{setting.replace('_', '-')}" for setting in MASTER_SETTINGS]
CHUNKSERVERS = [f"chunkserver-{i}" for i in (1, 2, 3, 4)]
EXIT_PERMISSION, EXIT_CONFLICT = 4, 9


def say(text: str) -> None:
    print(f"==> {text}", flush=True)


def is_built(path: pathlib.Path, user: str) -> bool:
    if not path.exists():
        say(f"SKIPPED: {user}, because there is no {path}")
    return path.exists()


def release_of(programs: Programs) -> str:
    """As refusals name it: 0.6 for version 0.6.0."""
    return programs.version().rpartition(".")[0]


@contextlib.contextmanager
def load_of(old: Programs, cluster: LocalCluster, with_gateway: bool = False) -> Iterator[Load]:
    """The release's clients. Its mount stays mounted and its gateway keeps running, until the load has finished."""
    with contextlib.ExitStack() as stack:
        mount: Mount | None = None
        web: WebHdfs | None = None
        s3: S3Client | None = None
        if is_built(old.mount, "the load on a mount"):
            mount = stack.enter_context(Mount(cluster, old))
        if with_gateway and is_built(old.gateway, "the load on a gateway"):
            s3 = S3Client(cluster, f"http://{cluster.address('gateway-s3')}", f"{getpass.getuser()}:unchecked")
            web = stack.enter_context(gateway(cluster, old, f"--s3={cluster.address('gateway-s3')}"))
        load = stack.enter_context(Load(cluster, coded=True, guarded=True, mount=mount, web=web, s3=s3))
        load.wait_for_progress()
        yield load
        load.finish()
        if mount:
            mount.unmount()


def verify(cluster: LocalCluster, load: Load, *clients: Programs) -> None:
    say(f"verifying; rounds of load: {load.rounds}")
    for client in clients:
        load.verify(client)
    eventually(lambda: cluster.attempt("fsck", "/", client=clients[-1]).returncode == 0, "fsck reports HEALTHY", 180)


def require_security(cluster: LocalCluster, old: Programs, new: Programs) -> None:
    """The last step ends the access of a client without credentials, and one that has them does not notice it."""
    say("requiring security under load")
    cluster.client = new
    cluster.environment["PICKET_CREDENTIALS"] = str(cluster.directory / "superuser")
    cluster.run("mkdir", "/secure")
    with Load(cluster, "/secure") as load:
        load.wait_for_progress()
        cluster.run("ls", "/", client=old)
        cluster.run("admin", "security", "require", "--force")
        load.wait_for_progress()
        load.finish()
    load.verify(new)
    credentials = cluster.environment.pop("PICKET_CREDENTIALS")
    refused = cluster.attempt("cat", "/overwritten", client=old)
    cluster.environment["PICKET_CREDENTIALS"] = credentials
    if refused.returncode != EXIT_PERMISSION or refused.stdout or len(refused.stderr.splitlines()) != 1:
        raise RuntimeError(f"the old client was not refused with one line and exit code 4: {refused!r}")


def check_early_client(cluster: LocalCluster, old: Programs, new: Programs) -> None:
    """Before the master is upgraded, a new client can only run the commands of the upgrade."""
    for command in (("mkdir", "/early"), ("put", "-", "/early"), ("ls", "/")):
        done = cluster.attempt(*command, client=new)
        named = [release_of(programs).encode() in done.stderr for programs in (old, new)]
        expect((done.returncode != 0, done.stdout, named), (True, b"", [True, True]), repr(done))
    expect(cluster.attempt("test", "-e", "/early").returncode, 1, "the test for what a refused client has made")
    for command in (("report",), ("repair", "status"), ("safemode", "wait"), ("backup", f"{cluster.directory}/backup")):
        cluster.run("admin", *command, client=new)
    status = cluster.attempt("cluster", "status", "--json", client=new)
    expect(b'"verdict"' in status.stdout, True, repr(status))


def parts_upgraded_too_early(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """A master that finds old chunkservers exits, and leaves its directory to the old release."""
    with LocalCluster(directory, old) as cluster:
        cluster.create(old, CHUNKSERVERS[:3])
        cluster.run("put", "-", "/file", stdin=b"content")
        check_early_client(cluster, old, new)
        cluster.stop(MASTER)
        (directory / f"{MASTER}.log").rename(directory / "old-master.log")
        cluster.start(MASTER, new)
        cluster.wait_for_refusal(MASTER, "chunkserver", release_of(old), release_of(new))
        cluster.start(MASTER, old)
        cluster.wait_until_serving()
        cluster.run("appendToFile", "-", "/file", stdin=b" and more")
        expect(cluster.run("cat", "/file"), b"content and more", "the file under the old master")


def upgrade_chunkservers(cluster: LocalCluster, load: Load, new: Programs) -> None:
    """With the new `picket`, which the package of a chunkserver brings with it."""
    for name in CHUNKSERVERS:
        say(f"upgrading {name} under load")
        cluster.run("server", "maintenance", "--wait", "--timeout=2m", cluster.addresses[name], client=new)
        cluster.stop(name)
        load.wait_for_progress()
        cluster.start(name, new)
        cluster.wait_until_serving()
        cluster.run("server", "recommission", cluster.addresses[name], client=new)
        load.wait_for_progress()


def upgrade_master(cluster: LocalCluster, load: Load, name: str, new: Programs) -> None:
    say(f"upgrading {name} under load")
    cluster.restart(name, new)
    load.wait_for_progress()


def rolling_upgrade(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """Follows docs/upgrading.md: one chunkserver at a time, in maintenance, then the master. Then security."""
    with LocalCluster(directory, old, *MASTER_FLAGS) as cluster:
        cluster.create(old, CHUNKSERVERS)
        with load_of(old, cluster, with_gateway=True) as load:
            upgrade_chunkservers(cluster, load, new)
            upgrade_master(cluster, load, MASTER, new)
            say("enabling security under load")
            cluster.run("admin", "security", "enable", f"--secret={directory / MASTER}/cluster.secret",
                        f"--out={directory / 'superuser'}", client=new)
            load.wait_for_progress()
            required = subprocess.run([new.picket, "admin", "security", "require"], capture_output=True,
                                      env=cluster.environment | {"PICKET_CREDENTIALS": str(directory / "superuser")},
                                      timeout=STALL_SECONDS_MAX)
            if required.returncode != EXIT_CONFLICT:
                raise RuntimeError("security was required although old clients are at work")
            load.wait_for_progress()
        verify(cluster, load, old, new)
        require_security(cluster, old, new)
        verify(cluster, load, new)


def rolling_upgrade_of_a_group(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """The standbys go first. The format is unchanged, so the old release can lead again after one of them."""
    group = SecureGroup(directory, old, *MASTER_FLAGS)
    with group:
        group.create(old, CHUNKSERVERS)
        check_early_client(group, old, new)
        with load_of(old, group) as load:
            upgrade_chunkservers(group, load, new)
            active = group.wait_for_group()
            first, second = (name for name in MASTERS if name != active)
            for standby in (first, second):
                upgrade_master(group, load, standby, new)
            for name in (first, active, second):
                say(f"failing over to {name}")
                group.wait_for_group()
                group.fail_over(name, new)
                load.wait_for_progress()
            group.stop(active)
            group.run("mkdir", "/meanwhile", client=new)
            group.start(active, new)
            group.wait_for_group()
            group.fail_over(active, new)
            group.wait_until_serving()
            group.run("test", "-d", "/meanwhile", client=new)
            load.wait_for_progress()
            say("rotating the CA under load")
            group.run("admin", "security", "rotate-ca", client=new)
            load.wait_for_progress()
        verify(group, load, old, new)


def rolling_upgrade_of_machines(old: Programs, new: Programs, directory: pathlib.Path) -> None:
    """Each server is stopped, and started by the new `picket cluster`. Then a new machine replaces a master."""
    with Machines(directory, old, *MASTER_SETTINGS) as machines:
        machines.found(old)
        machines.add_user("ann")
        machines.run("put", "-", "/by-token", stdin=b"content")
        web = machines.web(machines.token_of("ann"))
        invitation = machines.run("cluster", "invite", "master", "chunkserver")

        def restart(number: int, unit: str, program: pathlib.Path | None = None) -> None:
            say(f"restarting {unit} of machine {number} under load")
            machines.stop_unit(number, unit)
            machines.set_up(number, new)
            if program:
                expect(machines.program_of(number, unit), program, f"the program of {unit}")
            load.wait_for_progress()
            expect(web.call("GET", "/by-token?op=OPEN"), b"content", "a read with the release's token")

        with load_of(old, machines) as load:
            for number in FOUNDERS:
                restart(number, CHUNKSERVER_UNIT, new.chunkserver)
            active = machines.wait_for_group()
            standbys = [number for number in FOUNDERS if number != active]
            for number in standbys:
                restart(number, MASTER_UNIT, new.master)
            machines.wait_for_group()
            machines.fail_over_to(master_of(standbys[0]), new)
            restart(active, MASTER_UNIT, new.master)
            restart(1, GATEWAY_UNIT, new.gateway)
            say("replacing a master under load")
            machines.wait_for_group()
            machines.run("cluster", "remove", master_of(3), client=new)
            machines.set_up(4, new, invitation)
            machines.wait_for_group((1, 2, 4))
            restart(2, ETCD_UNIT)
        verify(machines, load, old, new)


def old_programs(old: Programs, new: Programs, _: pathlib.Path) -> None:
    """The released script and programs, with the old client, package and jar, on the new servers."""
    if is_built(old.gateway, "the script") and (lost := interface.lost_json_keys(old, new)):
        raise RuntimeError(f"JSON keys are missing: {', '.join(lost)}")
    if is_built(old.python_package, "the Python program"):
        bindings.run_python(old, new)
    if reason := bindings.java_skip_reason():
        say(f"SKIPPED: the Java program: {reason}")
    elif is_built(old.jar, "the Java program"):
        bindings.run_java(old, new)


# With the programs that each needs in the old build, besides `picket`, the master and the chunkserver.
PARTS: dict[str, tuple[Callable[[Programs, Programs, pathlib.Path], None], tuple[str, ...]]] = {
    "refusals": (parts_upgraded_too_early, ()),
    "rolling": (rolling_upgrade, ()),
    "group": (rolling_upgrade_of_a_group, ()),
    "machines": (rolling_upgrade_of_machines, ("gateway",)),
    "sites": (mixed_sites.old_clients_during_an_upgrade, ("gateway",)),
    "coding": (coding.coded_file_during_an_upgrade, ()),
    "links": (links.shared_links, ("gateway", "mount")),
    "programs": (old_programs, ()),
}


def main() -> None:
    if unknown := set(sys.argv[3:]) - set(PARTS):
        sys.exit(f"tests/upgrade: there is no part '{unknown.pop()}'; the parts are {', '.join(PARTS)}")
    directory = None
    try:
        old, new = (Programs.of_build(pathlib.Path(build)) for build in sys.argv[1:3])
        expect(old.version(), LAST_VERSION, f"the version of {old.picket}")
        if old.mount.exists():
            require_fuse()
        for name in sys.argv[3:] or PARTS:
            run, needed = PARTS[name]
            if all(is_built(getattr(old, program), f"the part '{name}'") for program in needed):
                say(f"the part '{name}'")
                directory = pathlib.Path(tempfile.mkdtemp(prefix="picket-upgrade-"))
                run(old, new, directory)
                shutil.rmtree(directory)
    except (RuntimeError, OSError, subprocess.SubprocessError) as error:
        sys.exit(f"tests/upgrade: {error}" + (f"\nThe servers' logs and data are in {directory}" if directory else ""))
    say("passed")


if __name__ == "__main__":
    main()

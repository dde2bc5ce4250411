"""What the driver costs. These scenes only print their figures, which depend on the machine."""

import pathlib
import re
import shutil
import statistics
import time

from cluster_scenes import Site
from driver_scenes import await_volumes, claim, existing, pod, pod_on
from kubelets import Node
from release import NAME
from torture.volumes.ledger import now

ROUNDS = 5
POSTGRES_OF_IMAGE = 999
PGBENCH = """
    PATH=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1):$PATH
    export PGHOST=@speed PGDATA=/run/speed/data PGDATABASE=postgres
    test -e $PGDATA || initdb
    pg_ctl start -l /dev/null -o "-k @speed -c listen_addresses="
    pgbench --initialize --quiet
    pgbench --time 10
    pg_ctl stop"""


def _spare_node(site: Site) -> Node:
    busy = site.kubernetes.node_of(site.database.pod())
    return next(each for each in site.kubernetes.nodes.values() if each != busy)


def _usage(directories: list[pathlib.Path], file: str, pattern: str) -> int:
    return sum(int(number) for each in directories for number in re.findall(pattern, (each / file).read_text(), re.M))


def costs(site: Site) -> None:
    node = _spare_node(site)
    starts = []
    for n in range(ROUNDS):
        begun = now()
        with existing(site, claim(f"new{n}"), pod(f"new{n}", node.name, f"new{n}")):
            starts.append(f"{now() - begun:.1f}")
    print(f"    a new claim's pod runs after {', '.join(starts)} s", flush=True)

    names = [f"idle{n}" for n in range(10)]
    with existing(site, *map(claim, names), pod("idle", node.name, *names)):
        pods = [pod_on(site, component, node) for component in ("csi-node", "csi-mounter")]
        cpu, memory = ([node.pod_cgroup(controller, each) for each in pods] for controller in ("cpuacct", "memory"))
        time.sleep(10)
        before = _usage(cpu, "cpuacct.usage", r"\d+")
        time.sleep(30)
        percent = (_usage(cpu, "cpuacct.usage", r"\d+") - before) / 30e7
        mib = _usage(memory, "memory.stat", r"^total_(?:rss|mapped_file) (\d+)") >> 20
        print(f"    the driver and ten idle mounts take {mib} MiB and {percent:.1f}% of a core", flush=True)
    await_volumes(site, 1)


def _rate(output: str) -> float:
    return float(re.findall(r"^tps = (\S+)", output, re.M)[0])


def speed(site: Site) -> None:
    """pgbench on a claim in a pod, and in turn under `picket volume run` on the same node, with the same programs."""
    node, release = _spare_node(site), site.release
    home = site.kubernetes.work / "speed"
    for name in ("picket", "picket-mount"):
        release.kubectl("cp", f"{NAME}-master-0:/usr/bin/{name}", home / name)
        (home / name).chmod(0o755)
    picket = "env", f"HOME={home}", "PICKET_SOCKET_DIR=/run/picket", home / "picket"
    (home / "invitation").write_text(release.picket("user", "add", "speed", "--superuser"))
    node.run(*picket, "login", home / "invitation")
    node.run(*picket, "volume", "create", "speed", "--size", "1GiB")
    database = pod("speed", node.name, "speed", user=POSTGRES_OF_IMAGE)
    database["spec"]["containers"][0]["volumeMounts"][0]["mountPath"] = "/run/speed"
    with existing(site, claim("speed"), database):
        rates = [(_rate(site.kubernetes.kubectl("exec", "speed", "--", "sh", "-ec", PGBENCH)),
                  _rate(node.run(*picket, "volume", "run", "speed", "--at", "/run/speed", "--", "setpriv",
                                 "--reuid=postgres", "--regid=postgres", "--init-groups", "sh", "-ec", PGBENCH)))
                 for _ in range(ROUNDS)]
    print(f"    pgbench in a pod has {statistics.median(a / b for a, b in rates):.2f} of its rate under volume run:",
          ", ".join(f"{a:.0f}/{b:.0f}" for a, b in rates), flush=True)
    node.run(*picket, "volume", "rm", "speed")
    shutil.rmtree(home)
    await_volumes(site, 1)

"""Named selections of faults, for --scenario."""

from .faults import ALL

SCENARIOS = {
    "everything": ("all faults that this machine and this build can have", lambda fault: True),
    "operations": ("a long life: operators drain, maintain, replace and restart servers; others die, fill and are emptied",
                   lambda fault: fault.__module__.endswith(".operations") or fault.name in (
                       "kill-chunkserver", "kill-master", "kill-all-servers", "disk-full", "emptied-directory")),
    "processes": ("processes die and stop", lambda fault: fault.__module__.endswith(".process")),
    "gateways": ("only gateways die and stop, which must cost the HDFS writer no error",
                 lambda fault: fault.name.endswith("-gateway")),
    "interfaces": ("gateways, masters, mounts and clients die and stop, so that clients time out and retry elsewhere",
                   lambda fault: fault.__module__.endswith(".process")
                   and fault.name.endswith(("-gateway", "-master", "-mount", "-client"))),
    "mounts": ("only mounts die and stop", lambda fault: fault.name.endswith("-mount")),
    "failover": ("masters and etcd die, stop and are cut off; for --masters 3",
                 lambda fault: fault.__module__.endswith(".group") or fault.name in (
                     "kill-master", "pause-master", "partition-master", "restart-master")),
    "late": ("everything that comes back late: pauses and partitions longer than a lease",
             lambda fault: fault.name.startswith(("pause-", "partition-", "one-way"))),
    "network": ("links alone", lambda fault: fault.__module__.endswith(".network")),
    "disks": ("disks that fail, fill, are slow and rot",
              lambda fault: fault.__module__.endswith((".disk", ".rot", ".scatter"))),
    "slow": ("links and disks are slow, and nothing fails",
             lambda fault: "slow" in fault.name.split("-") or fault.name == "greedy-user"),
    "metadata": ("older metadata, foreign and emptied directories", lambda fault: fault.__module__.endswith(".metadata")),
    "disaster": ("all masters are destroyed, and the cluster is restored", lambda fault: fault.name == "destroy-masters"),
    "clocks": ("wall clocks that jump", lambda fault: fault.__module__.endswith(".clock")),
}


def faults_of(name):
    return [fault.name for fault in ALL.values() if SCENARIOS[name][1](fault)]

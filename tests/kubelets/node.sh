#!/usr/bin/env bash
# node.sh DIRECTORY HIERARCHY...: the first process of a node, in namespaces of its own for everything but users.
# DIRECTORY has its configuration, and gets its files and logs. The node ends with this process, and can start again.
set -euo pipefail
(($$ == 1)) || { echo "node.sh: only tests/kubelets/run starts this" >&2; exit 2; }
cd "$1"
hostname "${PWD##*/}"

mount -t sysfs -o ro sysfs /sys
mount -t tmpfs tmpfs /sys/fs/cgroup
for controllers in "${@:2}"; do
  options=$controllers
  [[ $controllers != name=* ]] || options=none,$controllers
  mount --mkdir -t cgroup -o "$options" cgroup "/sys/fs/cgroup/${controllers#name=}"
done

# The kubelet would change these six for the whole machine, so it sees plain files with the values that it wants.
mount --bind /proc/sys/net /proc/sys/net
mount --rbind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
  kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
  file=${setting%=*}
  echo "${setting#*=}" >"sysctl-${file##*/}"
  mount --bind -o ro "sysctl-${file##*/}" "/proc/sys/$file"
done
[[ ! -w /proc/sys/kernel/pid_max && ! -w /sys/kernel ]] || { echo "node.sh: settings are writable" >&2; exit 1; }

mount -t tmpfs tmpfs /run
mount --bind lib /var/lib
mount --bind log /var/log
mount --make-rshared /

# The caller gives this namespace its interface.
: >started
read -r _

containerd --config containerd.toml 2>>containerd.log &
dbus-daemon --session --fork --address "$DBUS_SYSTEM_BUS_ADDRESS"
/usr/bin/python3 -I "${0%/*}/logind.py" "$DBUS_SYSTEM_BUS_ADDRESS" /run/logind-ready &
logind=$!
until [[ -e /run/logind-ready ]] && ctr version >/dev/null 2>&1; do
  kill -0 "$logind"
  sleep 0.2
done
if [[ ! -e imported ]]; then
  for image in images/*.tar; do ctr --namespace k8s.io images import "$image"; done
  : >imported
fi
kube-proxy --kubeconfig kubeconfig --cluster-cidr 10.244.0.0/16 --conntrack-max-per-core 0 --oom-score-adj 0 \
  2>>kube-proxy.log &
kubelet --kubeconfig kubeconfig --config kubelet.json --node-ip "$NODE_IP" --node-labels "$NODE_LABELS" 2>>kubelet.log &
wait "$logind"

# shellcheck shell=bash
# A container as a machine of a secure cluster. `picket cluster` runs only if its arguments or the container's name have
# changed, so an ordinary start needs neither the invitation nor any other machine.

CONFIG=$DATA/etc/picket
STATE=$DATA/var/lib/picket
ETCD_ENV=$STATE/master/etcd/etcd.env
ARGUMENTS_FILE=$DATA/setup-arguments # of the last setup that succeeded
HOST_FILE=$DATA/setup-host           # the address in the servers' configuration
INVITATION=/run/secrets/invitation
CHUNKSERVER_CONFIG=$CONFIG/chunkserver-disk1.toml
DISK_LOCK=/tmp/picket-replace-disk.lock
RESTART_SECONDS=10
next_restart=0

configured_host() { cat "$HOST_FILE" 2>/dev/null || true; }
has_configuration() { compgen -G "$CONFIG/*.toml" >/dev/null; }

# etcd cannot listen on a name, and the container's IP address changes.
let_etcd_listen_everywhere() {
  local text
  [[ -e $ETCD_ENV ]] || return 0
  text=$(sed -E 's|^(ETCD_LISTEN_[A-Z]+_URLS=https://)[^,]*(:[0-9]+)$|\10.0.0.0\2|' "$ETCD_ENV")
  replace_file "$ETCD_ENV" "$text"
}

# replace_file FILE TEXT: after a power failure, the file has either its old or its new content.
replace_file() {
  [[ ! -e $1 || $(<"$1") != "$2" ]] || return 0
  printf '%s\n' "$2" >"$1.new"
  sync "$1.new"
  mv "$1.new" "$1"
}

# The shell handles a signal only while it waits for a background process.
run_setup() {
  local pid code=0
  start_process setup picket cluster "$@" --root "$DATA"
  pid=$!
  wait "$pid" || code=$?
  unset "role_of[$pid]"
  return "$code"
}

# The first container's command stays `create`, and must not found a second cluster after its volume is lost.
check_may_create() {
  [[ -e $STATE/master || ! -e $INVITATION || $(<"$INVITATION") == new ]] ||
    fail 2 "$DATA holds no master, and $INVITATION does not say \"new\"; if this container has lost its volume, make it \
join its cluster again (see --help), or for a new cluster write that word to the file"
}

# set_up_machine create|join ARGUMENT...
set_up_machine() {
  local host masters changed="" address=()
  [[ $1 != create ]] || check_may_create
  host=$(flag_value --address "$@")
  masters=$(flag_value --master "$@")
  [[ -n $host ]] || address=(--address "${host:=$HOSTNAME}")
  [[ " $* " != *" --dry-run "* ]] || exec picket cluster "$@" "${address[@]}" --root "$DATA"
  let_etcd_listen_everywhere
  [[ -e $ARGUMENTS_FILE && $(<"$ARGUMENTS_FILE") == "${*@Q}" ]] || changed=yes
  if [[ $host != "$(configured_host)" || (-n $changed && -n $masters) ]] && has_configuration; then
    run_setup change-address --address "$host" ${masters:+--master "$masters"}
  fi
  replace_file "$HOST_FILE" "$host"
  if [[ -n $changed ]]; then
    [[ ! -e $ARGUMENTS_FILE ]] || say "repeating the setup, because the arguments are no longer $(<"$ARGUMENTS_FILE")"
    run_setup "$@" "${address[@]}"
    replace_file "$ARGUMENTS_FILE" "${*@Q}"
  fi
  stop_detached_servers
  let_etcd_listen_everywhere
}

# Lets replace-disk find and stop the chunkserver. The format is that of client/cli/launch/process.cc.
write_chunkserver_pid() {
  local ticks
  ticks=$(cut -d' ' -f22 "/proc/$1/stat" 2>/dev/null) || return 0
  printf '{"pid":%d,"start_ticks":%d,"boot_id":"%s"}\n' "$1" "$ticks" "$(</proc/sys/kernel/random/boot_id)" \
    >"$DATA/run/picket/picket-chunkserver@disk1.pid" || true # a full volume must not stop the servers
}

# A failed disk must not stop the master beside it. This also takes over from the server that replace-disk has started.
restart_chunkserver() {
  [[ -e $CHUNKSERVER_CONFIG ]] && ((SECONDS >= next_restart)) && flock --nonblock 8 || return 0
  next_restart=$((SECONDS + RESTART_SECONDS))
  stop_detached_servers
  start_process chunkserver picket-chunkserver --config "$CHUNKSERVER_CONFIG"
  write_chunkserver_pid $!
  flock --unlock 8
} 8>>"$DISK_LOCK"

start_etcd() {
  local variables
  [[ -e $CONFIG/master.toml && -e $ETCD_ENV ]] || return 0
  mapfile -t variables < <(grep '^[A-Z0-9_]*=' "$ETCD_ENV")
  start_process etcd env "${variables[@]}" etcd
}

start_machine() {
  local name
  start_etcd
  for name in master chunkserver-disk1 gateway; do
    [[ -e $CONFIG/$name.toml ]] || continue
    start_server "${name%-*}" --config "$CONFIG/$name.toml"
    [[ $name != chunkserver-* ]] || write_chunkserver_pid $!
  done
  has_configuration || fail 2 "$CONFIG has no server's configuration; remove $ARGUMENTS_FILE to repeat the setup"
}

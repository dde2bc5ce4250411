# shellcheck shell=bash
# A container as a machine of a secure cluster. `picket cluster` runs only if its arguments or the container's name have
# changed, so an ordinary start needs neither the invitation nor any other machine.

CONFIG=$DATA/etc/picket
STATE=$DATA/var/lib/picket
ETCD_ENV=$STATE/master/etcd/etcd.env
ARGUMENTS_FILE=$DATA/setup-arguments # of the last setup that succeeded
HOST_FILE=$DATA/setup-host           # the address in the servers' configuration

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
  local pid
  start_process setup picket cluster "$@" --root "$DATA"
  pid=$!
  wait "$pid"
  unset "role_of[$pid]"
}

# set_up_machine create|join ARGUMENT...
set_up_machine() {
  local host masters changed="" address=()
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
    run_setup "$@" "${address[@]}"
    replace_file "$ARGUMENTS_FILE" "${*@Q}"
  fi
  stop_detached_servers
  let_etcd_listen_everywhere
}

start_machine() {
  local variables name
  if [[ -e $CONFIG/master.toml && -e $ETCD_ENV ]]; then
    mapfile -t variables < <(grep '^[A-Z0-9_]*=' "$ETCD_ENV")
    start_process etcd env "${variables[@]}" etcd
  fi
  for name in master chunkserver-disk1 gateway; do
    [[ ! -e $CONFIG/$name.toml ]] || start_server "${name%-*}" --config "$CONFIG/$name.toml"
  done
  has_configuration || fail 2 "$CONFIG has no server's configuration; remove $ARGUMENTS_FILE to repeat the setup"
}

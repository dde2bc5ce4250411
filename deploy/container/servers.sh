# shellcheck shell=bash
# Runs servers as children of the entry point, so that they log to the container's output and stop in order.

# One line for each server: its role and its HTTP address. It exists once all have been started.
HEALTH_FILE=/tmp/picket-health
STOP_ORDER=(keeper gateway chunkserver master etcd)
ETCD_STOP_SECONDS=10
declare -A role_of=() # by process ID
health_entries=()

say() { printf 'picket-container: %s\n' "$1" >&2; }
fail() { say "$2"; exit "$1"; }

lock_volume() {
  [[ -w $DATA ]] || fail 1 "$DATA is not writable for user $EUID; give the volume to that user, or choose one with --user"
  exec 9>>"$DATA/container.lock"
  flock --nonblock 9 || fail 1 "$DATA is in use by another container; stop that one, or use another volume"
}

# flag_value FLAG ARGUMENT...: prints the flag's value among the arguments, if it has one.
flag_value() {
  local flag=$1
  while shift && (($# > 0)); do
    case $1 in
      "$flag") printf '%s' "${2:-}"; return ;;
      "$flag"=*) printf '%s' "${1#*=}"; return ;;
    esac
  done
}

# setting KEY FILE: prints a string from a server's configuration file, if it is there.
setting() { [[ ! -f $2 ]] || sed -En "s/^\s*$1\s*=\s*[\"']([^\"']*).*/\1/p" "$2"; }

# health_entry ROLE ARGUMENT...
health_entry() {
  local http
  http=$(flag_value --http "$@")
  [[ -n $http ]] || http=$(setting http "$(flag_value --config "$@")")
  [[ $1 != gateway || $http =~ :[0-9]+$ ]] || http=${http:-127.0.0.1}:9870
  echo "$1 $http"
}

# start_process ROLE COMMAND...: in a session of its own, because Ctrl-C would be a second signal, which aborts a server.
start_process() {
  setsid "${@:2}" &
  role_of[$!]=$1
}

# start_server ROLE ARGUMENT...
start_server() {
  health_entries+=("$(health_entry "$@")")
  start_process "$1" "picket-$1" "${@:2}"
}

# Stops the servers that `picket cluster` has left in the background.
stop_detached_servers() {
  local role file pid
  for role in "${STOP_ORDER[@]}"; do
    for file in "$DATA/run/picket/picket-$role"*.pid; do
      [[ -e $file ]] || continue
      pid=$(sed -En 's/.*"pid":([0-9]+).*/\1/p' "$file")
      rm "$file"
      if kill "$pid" 2>/dev/null; then tail --pid="$pid" --sleep-interval=0.1 -f /dev/null; fi
    done
  done
}

# kill_if_stuck PID: etcd's stop can wait for ever for a peer whose machine has vanished. Its log is on disk already.
kill_if_stuck() {
  timeout "$ETCD_STOP_SECONDS" tail --pid="$1" --sleep-interval=0.1 -f /dev/null && return 1
  say "etcd has not stopped within $ETCD_STOP_SECONDS s; killing it"
  kill -KILL "$1" 2>/dev/null
}

# The container's runtime limits how long this takes.
stop_and_exit() {
  local code=$? role pid ended
  trap '' TERM INT
  rm -f "$HEALTH_FILE"
  for role in setup "${STOP_ORDER[@]}"; do
    for pid in "${!role_of[@]}"; do
      [[ ${role_of[$pid]} == "$role" ]] || continue
      kill "$pid" 2>/dev/null || true
      if [[ $role == etcd ]] && kill_if_stuck "$pid"; then continue; fi
      wait "$pid" && ended=0 || ended=$?
      # etcd ends by the signal itself, and so does a server that has not yet installed its handler.
      if ((code == 0 && ended != 128 + 15)) && [[ $role != setup ]]; then code=$ended; fi
    done
  done
  stop_detached_servers
  exit "$code"
}

stop_servers_at_exit() {
  rm -f "$DATA"/run/picket/*.pid # of an earlier container
  trap stop_and_exit EXIT
  trap 'exit 0' TERM INT
}

# supervise TEXT [ROLE COMMAND]: prints the text once all servers are healthy, and fails when one exits. Only the server
# of that role may exit: the command then runs once a second, until it has started another.
supervise() {
  local pid code text
  printf '%s\n' "${health_entries[@]}" >"$HEALTH_FILE"
  (picket-health --wait && echo "$1") &
  # `wait -n` would miss a server that has exited before the call.
  while true; do
    for pid in "${!role_of[@]}"; do
      [[ ! -e /proc/$pid ]] || continue
      wait "$pid" && code=0 || code=$?
      text="the ${role_of[$pid]} has exited with code $code"
      ((code != 128 + 9)) || text+=" (killed; check the container's memory limit)"
      [[ ${role_of[$pid]} == "${2:-}" ]] || fail "$((code == 0 ? 1 : code))" "$text; stopping the container"
      text+=", and will be restarted"
      [[ $2 != chunkserver ]] || text+="; if its disk is lost, see replace-disk in picket-container --help"
      say "$text"
      unset "role_of[$pid]"
    done
    [[ -z ${2:-} || ${role_of[*]} == *"$2"* ]] || "$3"
    sleep 1 &
    wait $!
  done
}

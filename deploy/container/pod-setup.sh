# shellcheck shell=bash
# Makes a pod with an empty volume a machine of the cluster. A later start needs neither an invitation nor other pods.

POD_INVITATION=/tmp/picket-invitation
MOST_MASTERS=5 # as in the chart's values.schema.json

# Only the first master founds, and only until a keeper has recorded a cluster. Nobody is invited before that, so a
# founder that is interrupted or loses its volume leaves nothing behind.
is_founder() {
  local n code
  [[ $POD_NAME == "$RELEASE-master-0" ]] || return 1
  while true; do
    api GET "$RECORD" >/dev/null && return 1 || code=$?
    if ((code == NOT_FOUND)); then
      for ((n = 1; n < MOST_MASTERS; n++)); do
        timeout 5 bash -c ": <>/dev/tcp/$RELEASE-master-$n.$POD_DOMAIN/7400" 2>/dev/null && break
      done
      ((n < MOST_MASTERS)) || return 0
      say "$RELEASE-master-$n runs, so this pod founds no cluster; waiting for the ConfigMap $RELEASE-cluster"
    fi
    sleep 5
  done
}

# The keeper first removes the master that had this address, if it has lost its volume.
await_turn_to_join() {
  [[ ! -e $STATE/join-token ]] || return 0
  say "the volume is empty; waiting for the active master's leave to join"
  until write_note "$POD_NAME" "$POD_UID" empty; do sleep 2; done
  until [[ $(api GET "$NOTES") == *"\"join $POD_UID\""* ]]; do sleep 2; done
}

# The Secret is read through the API, because the kubelet updates a mounted one only about once a minute.
fetch_invitation() {
  local secret=$RELEASE-invitation-$1 text said=""
  until text=$(api GET "$CORE/secrets/$secret") && [[ $text =~ \"invitation\":\"([^\"]+) ]]; do
    [[ -n $said ]] || say "waiting for the active master to put an invitation into the Secret $secret"
    said=yes
    sleep 2
  done
  (umask 077 && base64 --decode <<<"${BASH_REMATCH[1]}" >"$POD_INVITATION")
}

# try_setup ROLE OPTION...
try_setup() {
  if [[ $1 == master ]] && is_founder; then
    run_setup create --address "$ADDRESS" "${@:2}"
  else
    [[ $1 != master ]] || await_turn_to_join
    fetch_invitation "$1"
    run_setup join "$POD_INVITATION" --address "$ADDRESS" --master "$MASTERS" "${@:2}"
  fi
}

# set_up_pod ROLE OPTION...
set_up_pod() {
  local code
  if [[ ! -e $HOST_FILE ]]; then
    let_etcd_listen_everywhere
    until try_setup "$@"; do
      code=$?
      ((code != 2)) || exit "$code"
      say "the setup has failed with code $code, and will be repeated"
      sleep 5
    done
    replace_file "$HOST_FILE" "$ADDRESS"
    rm -f "$POD_INVITATION"
    stop_detached_servers
  fi
  [[ $(configured_host) == "$ADDRESS" ]] ||
    fail 2 "the volume belongs to $(configured_host); install the chart with that name, namespace and clusterDomain"
  let_etcd_listen_everywhere
}

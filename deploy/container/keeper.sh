# shellcheck shell=bash disable=SC2153
# The keeper does for the Helm chart what an operator does with `picket cluster` and `picket server`. Each master has
# one, logged in as admin, and only that of the active master acts. It keeps no state, and every step can be repeated.

KEEPER=/tmp/picket-keeper
MASTER_DIR=$STATE/master
IDLE_SECONDS=10 BUSY_SECONDS=2 CHORES_SECONDS=60
MAINTENANCE=15m # for which a pod may be away before its chunks are copied
SECRET_DIR=$KEEPER/secret

admin() { timeout 120 picket --master "$MASTERS,$ADDRESS:7400" "$@"; }

log_in() {
  rm -rf "$KEEPER/login"
  picket-master credentials --dir "$MASTER_DIR" --user admin --out "$KEEPER/login" >/dev/null &&
    timeout 120 picket login --master "$MASTERS" "$KEEPER/login" >/dev/null
}

# The creation is conditional, so at most one cluster is recorded, and only that one invites.
record_cluster() {
  local id record
  id=$(setting cluster "$MASTER_DIR/picket.toml")
  record=$(api GET "$RECORD") || {
    (($? == NOT_FOUND)) &&
      record=$(api POST "${RECORD%/*}" <<<"{\"metadata\": {\"name\": \"${RECORD##*/}\"}, \"data\": {\"id\": \"$id\"}}")
  } || return
  [[ $record == *"\"id\":\"$id\""* ]] && return
  say "this master is of cluster $id, but the ConfigMap ${RECORD##*/} names another; delete the one that is wrong"
  return 1
}

# refresh SECRET STAMP COMMAND...: unless the Secret has that stamp or does not exist, unpacks it into SECRET_DIR, runs
# the command, and stores the files. Helm makes the Secrets, so that the masters need no right to create any.
refresh() {
  local path=$CORE/secrets/$RELEASE-$1 secret name value file
  secret=$(api GET "$path") || { (($? == NOT_FOUND)); return; }
  [[ $secret != *"\"picket/stamp\":\"$2\""* || $secret != *'"data":'* ]] || return 0
  rm -rf "$SECRET_DIR" && mkdir "$SECRET_DIR" || return
  while read -r name value; do
    base64 --decode <<<"$value" >"$SECRET_DIR/$name" || return
  done < <(jq -r '.data // {} | to_entries[] | "\(.key) \(.value)"' <<<"$secret")
  "${@:3}" || return
  for file in "$SECRET_DIR"/*; do echo "${file##*/} $(base64 --wrap=0 "$file")"; done |
    jq -Rn --arg stamp "$2" '{metadata: {annotations: {"picket/stamp": $stamp}},
                              data: ([inputs | split(" ") | {(.[0]): .[1]}] | add)}' | api PATCH "$path" >/dev/null
}

copy_recovery_key() { cp "$MASTER_DIR"/{cluster.secret,security/authority.pem} "$SECRET_DIR"; }
invite_machines() { admin --json cluster invite "$1" --count "$2" --expires 3d | jq -r .invitation >"$SECRET_DIR/invitation"; }
invite_nodes() { admin user add csi-nodes --role host --mount-only --reusable >"$SECRET_DIR/invitation"; }

# renew_login NAME OPTION...: any command renews a certificate that is due.
renew_login() {
  if [[ -e $SECRET_DIR/identity.pem ]]; then
    PICKET_CREDENTIALS=$SECRET_DIR admin whoami >/dev/null && return || (($? == REFUSED)) || return
    rm "$SECRET_DIR"/*
  fi
  admin user add "$@" | admin login --out "$SECRET_DIR" >/dev/null
}

renew_controller() {
  admin user add csi --superuser >/dev/null &&
    renew_login csi-controller --role host --mount-only --acts-for csi --superuser
}

publish_ca() { jq -Rs '{data: {"ca.pem": .}}' "$MASTER_DIR/security/ca.pem" | api PATCH "$RECORD" >/dev/null; }

# Once a day, and when the CA or the group has changed, which ends invitations.
refresh_secrets() {
  local stamp role code=0
  stamp=$((EPOCHSECONDS / 86400))-$(jq -r .group "$KEEPER/group" | cat - "$MASTER_DIR/security/ca.pem" | sha256sum)
  stamp=${stamp:0:24}
  refresh recovery-key "$stamp" copy_recovery_key && publish_ca || return
  refresh invitation-master "$stamp" invite_machines master 10 || code=1
  for role in chunkserver gateway; do
    refresh "invitation-$role" "$stamp" invite_machines "$role" 1000 || code=1
  done
  refresh csi-controller "$stamp" renew_controller || code=1
  refresh csi-node "$stamp" invite_nodes || code=1
  refresh monitor "$stamp" renew_login prometheus --role monitor || code=1
  return "$code"
}

# The status would miss the gateways that a scaling down has stopped. Their users' keys and tokens stay valid.
retire_gateways() {
  local name host
  admin --json user ls --role host | jq -r --arg set "$RELEASE-gateway" --arg domain "$POD_DOMAIN" \
    --slurpfile sets "$KEEPER/sets" --slurpfile pods "$KEEPER/pods" '
    ($sets[0].items[] | select(.metadata.name == $set) | .spec.replicas) as $replicas
    | .users[] | select(.revoked | not) | .name as $name | .names[] | . as $host
    | capture("^(?<pod>\($set)-(?<n>[0-9]+))\\.(?<domain>.*)$") | .pod as $pod
    | select(.domain == $domain and (.n | tonumber) >= $replicas and all($pods[0].items[]; .metadata.name != $pod))
    | "\($name) \($host)"' | while read -r name host; do
    if admin gateway forget "$host" || (($? == NOT_FOUND)); then admin user revoke --role host --keep-tokens "$name"; fi
  done
}

# release_master POD UID: a master may stop while the etcd members of all others serve.
release_master() {
  local member etcd=$MASTER_DIR/etcd
  for member in $(jq -r '.etcd[]' "$KEEPER/group"); do
    [[ $member != "$1".* ]] || continue
    curl --silent --fail --noproxy '*' --max-time 5 --cacert "$etcd/ca.pem" --cert "$etcd/member.pem" \
      "https://$member/health" >/dev/null && continue
    say "$1 may not stop while the etcd member $member does not serve"
    return 1
  done
  write_note "$1" "$2" stop
}

# delete_claim POD: a removed master's directory is useless, and has the CA's key.
delete_claim() { api DELETE "$CORE/persistentvolumeclaims/data-$1" >/dev/null || (($? == NOT_FOUND)); }

act() {
  case $1 in
    note) write_note "${@:2}" && echo "$2: $4" ;;
    server) admin "$@" ;;
    maintain) admin server maintenance --for "$MAINTENANCE" "$2" ;;
    await) jq -r --arg id "$2" '.servers[] | select(.id == $id) | "\(.address): \(.progress)"' "$KEEPER/duties" ;;
    await-contact) echo "$2 may not stop until it has contacted the master, or is dead; see picket admin report" ;;
    await-servers) echo "$2 stays in service until two other chunkservers can take writes; see picket admin report" ;;
    await-standby) echo "the active master may not stop, because no standby can take over; see picket admin masters" ;;
    fail-over) admin admin failover --to "$2" ;;
    release-master) release_master "${@:2}" && echo "$2: stop" ;;
    remove-master) admin cluster remove "$2" | sed -n 1p ;;
    retire-master) act remove-master "$2" && delete_claim "$3" ;;
    dismiss-master) delete_claim "$2" && act note "$2" "$3" stop ;; # in case the API server has failed retire-master
    soon) pause=$BUSY_SECONDS ;;
  esac
}

keeper_round() {
  local action selector=labelSelector=app.kubernetes.io/instance=$RELEASE
  [[ -e $KEEPER/logged-in ]] || { log_in && : >"$KEEPER/logged-in"; } || return
  admin --json admin masters >"$KEEPER/group" || { (($? != REFUSED)) || rm "$KEEPER/logged-in"; return 1; }
  [[ $(<"$KEEPER/group") =~ \"active\":\ *\"([^\"]*) ]] || return 1
  [[ ${BASH_REMATCH[1]} == "$ADDRESS:7400" ]] || return 0
  record_cluster &&
    api GET "$APPS/statefulsets" "$selector" >"$KEEPER/sets" &&
    api GET "$CORE/pods" "$selector" >"$KEEPER/pods" &&
    api GET "$NOTES" >"$KEEPER/notes" &&
    admin --json admin report >"$KEEPER/report" &&
    admin --json server show >"$KEEPER/duties" &&
    jq -rn --arg release "$RELEASE" --arg domain "$POD_DOMAIN" --from-file "$SHARE/keeper.jq" \
      "$KEEPER"/{sets,pods,notes,group,report,duties} >"$KEEPER/actions" || return
  if ((SECONDS >= next_chores)); then
    next_chores=$((SECONDS + IDLE_SECONDS))
    refresh_secrets && next_chores=$((SECONDS + CHORES_SECONDS))
    retire_gateways
    rm -rf "$SECRET_DIR"
  fi
  while read -ra action; do act "${action[@]}" </dev/null; done <"$KEEPER/actions"
  return 0
}

run_keeper() {
  local pause next_chores=0 said="" text
  umask 077
  mkdir -p "$KEEPER"
  while true; do
    pause=$IDLE_SECONDS
    keeper_round >"$KEEPER/output" 2>&1 || pause=$BUSY_SECONDS
    text=$(<"$KEEPER/output")
    [[ -z $text || $text == "$said" ]] || echo "keeper: ${text//$'\n'/$'\n'keeper: }" >&2
    said=$text
    sleep "$pause"
  done
}

# shellcheck shell=bash
# Holds a deleted pod until the keeper has noted that the cluster can do without it.

# `helm uninstall` deletes the pod's account and role, and then every request is refused. But an API server that is
# starting refuses too, until it has loaded the roles, and so does any server if the token has expired. So refusals mean
# an uninstallation only if they go on without a break, with a valid token, while the server says that it is ready.
# A server that does not tell an anonymous caller gets more time than any start takes.
READY_REFUSAL_SECONDS=20 BLIND_REFUSAL_SECONDS=600
refused_since="" ready_since=""

is_uninstalled() {
  local readiness=none
  if has_expired "$(token_file)"; then
    say "this pod's token has expired, so it cannot see its leave to stop. When the active master's log has given that \
leave, run: kubectl delete pod $POD_NAME --grace-period=0 --force"
  else
    readiness=$(call_api_server /readyz --output /dev/null --write-out '%{http_code}') || true
  fi
  case $readiness in
    200) : "${refused_since:=$SECONDS}" "${ready_since:=$SECONDS}" ;;
    401 | 403) ready_since="" refused_since=${refused_since:-$SECONDS} ;;
    *) ready_since="" refused_since="" ;;
  esac
  ((SECONDS - ${ready_since:-$SECONDS} >= READY_REFUSAL_SECONDS ||
    SECONDS - ${refused_since:-$SECONDS} >= BLIND_REFUSAL_SECONDS))
}

# shows PATH FILTER: returns 0 if the jq filter holds for that object, which is null if it does not exist; 1 if not; or
# the code of `api`.
shows() {
  local object code=0
  object=$(api GET "$1") || code=$?
  ((code == 0 || code == NOT_FOUND)) || return "$code"
  ((code == 0)) || object=null
  [[ $(jq --arg uid "$POD_UID" --arg name "$POD_NAME" "$2" <<<"$object") == true ]]
}

# Nobody decides for a pod that is not being deleted, or while the whole cluster stops.
# shellcheck disable=SC2016
has_leave() {
  shows "$CORE/pods/$POD_NAME" '. == null or (.metadata | objects
    | .uid != $uid or .deletionTimestamp == null or .annotations["picket/may-stop"] != null)' && return
  local code=$?
  ((code == 1)) || return "$code"
  shows "$APPS/statefulsets/${POD_NAME%-*}" '. == null or .metadata.deletionTimestamp != null or .spec.replicas == 0' &&
    return
  code=$?
  ((code == 1)) || return "$code"
  shows "$NOTES" '.data[$name] == "stop \($uid)"'
}

may_stop() {
  has_leave && return
  if (($? == REFUSED)); then is_uninstalled; return; fi
  ready_since="" refused_since=""
  return 1
}

# An upgraded master exits while a chunkserver of an earlier release runs. In a group, that halts the masters' rolling
# update, and the other masters see the chunkservers through theirs. A single master leaves nobody to do that: no
# chunkserver would get leave to stop, or become ready. The cluster is down meanwhile, so all are replaced at once.
replace_outdated_chunkservers() {
  local name uid selector=labelSelector=app.kubernetes.io/instance=$RELEASE
  { api GET "$APPS/statefulsets" "$selector" && api GET "$CORE/pods" "$selector"; } | jq -rn --arg release "$RELEASE" '
    [inputs] as [$sets, $pods] | def set($role): $sets.items[]? | select(.metadata.name == "\($release)-\($role)");
    select(set("master").spec.replicas == 1) | set("chunkserver") as $set | $pods.items[]?.metadata
    | select(.name | capture("^\($release)-chunkserver-(?<n>[0-9]+)$").n | tonumber < $set.spec.replicas)
    | select(.labels["controller-revision-hash"] != $set.status.updateRevision) | "\(.name) \(.uid)"' |
    while read -r name uid; do
      say "replacing $name, which is outdated, while the only master is down"
      write_note "$name" "$uid" stop && api DELETE "$CORE/pods/$name" >/dev/null
    done
}

await_leave_to_stop() {
  [[ -e $HEALTH_FILE ]] && ! may_stop || return 0
  say "waiting until the cluster can do without this server; the active master's log says what for. To stop it \
regardless: kubectl annotate pod $POD_NAME picket/may-stop=yes"
  until may_stop; do sleep 2; done
}

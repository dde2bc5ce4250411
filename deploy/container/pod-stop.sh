# shellcheck shell=bash
# Holds a deleted pod until the keeper has noted that the cluster can do without it.

# Nobody decides for a pod that is not being deleted, or while the whole cluster stops.
may_stop() {
  local path objects=""
  for path in "$CORE/pods/$POD_NAME" "$APPS/statefulsets/${POD_NAME%-*}" "$NOTES"; do
    objects+=$(api GET "$path") || { (($? != UNREACHABLE)); return; }
  done
  jq -es --arg uid "$POD_UID" '. as [{metadata: $pod}, $set, $notes]
    | $pod.uid != $uid or $pod.deletionTimestamp == null or $pod.annotations["picket/may-stop"] != null
      or $set.metadata.deletionTimestamp != null or $set.spec.replicas == 0 or $notes.data[$pod.name] == "stop \($uid)"
  ' <<<"$objects" >/dev/null
}

await_leave_to_stop() {
  [[ -e $HEALTH_FILE ]] && ! may_stop || return 0
  say "waiting until the cluster can do without this server; the active master's log says what for. To stop it \
regardless: kubectl annotate pod $POD_NAME picket/may-stop=yes"
  until may_stop; do sleep 2; done
}

# shellcheck shell=bash disable=SC2034
# A pod's place in its release, and its requests to the API server of Kubernetes.

ACCOUNT=/var/run/secrets/kubernetes.io/serviceaccount
NOT_FOUND=3 REFUSED=4 UNREACHABLE=6

find_pod() {
  local name
  for name in RELEASE POD_NAMESPACE POD_NAME POD_UID POD_DOMAIN NODE_NAME MASTERS KUBERNETES_SERVICE_HOST; do
    [[ -n ${!name:-} ]] || fail 2 "$name is not set; picket-pod runs only in the pods of Picket's Helm chart"
  done
  ADDRESS=$POD_NAME.$POD_DOMAIN
  CORE=/api/v1/namespaces/$POD_NAMESPACE
  APPS=/apis/apps/v1/namespaces/$POD_NAMESPACE
  RECORD=$CORE/configmaps/$RELEASE-cluster
  NOTES=$CORE/configmaps/$RELEASE-pods
}

# api METHOD PATH [QUERY]: prints the response, or returns one of the codes above. The body of a POST or a PATCH is on
# standard input, because other users of the node can see arguments.
api() {
  local answer status host=$KUBERNETES_SERVICE_HOST body=()
  [[ $host != *:* ]] || host=[$host]
  [[ $1 != POST ]] || body=(--data-binary @- --header "Content-Type: application/json")
  [[ $1 != PATCH ]] || body=(--data-binary @- --header "Content-Type: application/merge-patch+json")
  answer=$(curl --silent --show-error --globoff --noproxy '*' --max-time 15 --cacert "$ACCOUNT/ca.crt" "${body[@]}" \
    --header @<(echo "Authorization: Bearer $(<"$ACCOUNT/token")") --write-out '%{http_code}' --request "$1" \
    "https://$host:$KUBERNETES_SERVICE_PORT$2?pretty=false${3:+&$3}") || return "$UNREACHABLE"
  status=${answer: -3} answer=${answer%???}
  case $status in
    2??) printf '%s\n' "$answer"; return 0 ;;
    404) return "$NOT_FOUND" ;;
  esac
  say "the API server answers $1 $2 with $status: $(jq -r .message <<<"$answer" 2>/dev/null)"
  [[ $status != 40[13] ]] || return "$REFUSED"
  return "$UNREACHABLE"
}

# write_note POD UID WORD: see keeper.jq. With the UID, a note does not pass on to the next pod of that name.
write_note() { api PATCH "$NOTES" <<<"{\"data\": {\"$1\": \"$3 $2\"}}" >/dev/null; }

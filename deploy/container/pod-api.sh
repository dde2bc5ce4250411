# shellcheck shell=bash disable=SC2034
# A pod's place in its release, and its requests to the API server of Kubernetes.

ACCOUNT=/var/run/secrets/kubernetes.io/serviceaccount
# The kubelet does not renew the tokens of a pod that is being deleted. This one lasts as long as the pod may be held.
STOP_TOKEN=/var/run/secrets/picket/token
MOST_RETRY_SECONDS=300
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

# has_expired FILE: whether that token has expired, or would have by a clock that is five minutes ahead.
has_expired() {
  local claims
  IFS=. read -r _ claims _ <"$1" || true
  claims=$(basenc --base64url --decode <<<"$claims==" 2>/dev/null) || true # it minds only the padding
  [[ $claims =~ \"exp\":\ *([0-9]+) ]] && ((BASH_REMATCH[1] < EPOCHSECONDS + 300))
}

token_file() {
  if [[ -r $STOP_TOKEN ]] && has_expired "$ACCOUNT/token"; then echo "$STOP_TOKEN"; else echo "$ACCOUNT/token"; fi
}

# call_api_server PATH CURL-OPTION...
call_api_server() {
  local host=$KUBERNETES_SERVICE_HOST
  [[ $host != *:* ]] || host=[$host]
  curl --silent --show-error --globoff --noproxy '*' --max-time 15 --cacert "$ACCOUNT/ca.crt" "${@:2}" \
    "https://$host:$KUBERNETES_SERVICE_PORT$1"
}

# api METHOD PATH [QUERY]: prints the response, or returns one of the codes above, after the pause that Retry-After asks
# for. The body of a POST or a PATCH is on standard input, because other users of the node can see arguments.
api() {
  local answer status retry_after body=()
  [[ $1 != POST ]] || body=(--data-binary @- --header "Content-Type: application/json")
  [[ $1 != PATCH ]] || body=(--data-binary @- --header "Content-Type: application/merge-patch+json")
  answer=$(call_api_server "$2?pretty=false${3:+&$3}" --request "$1" "${body[@]}" \
    --header @<(echo "Authorization: Bearer $(<"$(token_file)")") \
    --write-out '\n%{http_code} %header{retry-after}') || return "$UNREACHABLE"
  read -r status retry_after <<<"${answer##*$'\n'}"
  answer=${answer%$'\n'*}
  if [[ $status == 2?? ]]; then printf '%s\n' "$answer"; return 0; fi
  # A 404 without JSON is a proxy's.
  [[ $status != 404 || $answer != "{"* || -n $retry_after ]] || return "$NOT_FOUND"
  say "the API server answers $1 $2 with $status: $(jq -r .message <<<"$answer" 2>/dev/null)"
  if [[ $retry_after =~ ^[1-9][0-9]{0,8}$ ]]; then
    sleep "$((retry_after < MOST_RETRY_SECONDS ? retry_after : MOST_RETRY_SECONDS))"
  elif [[ $status == 40[13] ]]; then
    return "$REFUSED"
  fi
  return "$UNREACHABLE"
}

# write_note POD UID WORD: see keeper.jq. With the UID, a note does not pass on to the next pod of that name.
write_note() { api PATCH "$NOTES" <<<"{\"data\": {\"$1\": \"$3 $2\"}}" >/dev/null; }

# The keeper's decisions, one action a line. The inputs are, in this order:
#   the release's StatefulSets, its pods, and the ConfigMap of notes, from the API server;
#   `admin masters`, `admin report` and `server show`, from Picket.
# A note is a word and a pod's UID. A master with an empty volume writes "empty", and the keeper all others:
#   join      this master may join
#   serving   this pod's chunkserver has been returned to service
#   stop      the cluster can do without this pod
[inputs] as [$sets, $pods, $notes, $group, $report, $duties]

| def address_of($role): capture("^(?<name>\($release)-\($role)-[0-9]+)\\.(?<domain>.*):[0-9]+$")
    | select(.domain == $domain) | .name;

  # A StatefulSet that is gone or has no replicas is only stopped.
  def is_surplus: capture("^(?<set>.*)-(?<n>[0-9]+)$") as {$set, $n}
    | any($sets.items[] | select(.metadata.name == $set) | .spec.replicas; 0 < . and . <= ($n | tonumber));

  def pods($role): $pods.items[] | .metadata as {$name, $uid} | select($name | test("^\($release)-\($role)-[0-9]+$"))
    | {$name, $uid, surplus: ($name | is_surplus), deleted: (.metadata.deletionTimestamp != null),
       ready: any(.status.conditions[]?; .type == "Ready" and .status == "True"),
       note: (($notes.data[$name] // "" | split(" ") | select(.[1] == $uid) | .[0]) // "")};

  def note($word): "note \(.name) \(.uid) \($word)";

  def chunkservers:
    [pods("chunkserver")] as $all
    | $report.servers[] | . as {$id, $address, $state, $duty} | (.address | address_of("chunkserver")) as $name
    | (first($all[] | select(.name == $name)) // null) as $pod
    | any($duties.servers[]; .id == $id and .may_stop) as $may_stop
    | if ($name | is_surplus) and ($duty | startswith("decommission") | not) then "server decommission \($id)"
      elif $pod == null then select($duty == "decommissioned" and $state == "dead" and ($name | is_surplus))
        | "server forget \($id)"
      elif $pod.note == "stop" then empty
      # Its disk or its node is lost. Maintenance would keep its chunks from being repaired. A new master also calls
      # a server dead until it has registered, and a replaced disk leaves a dead server with the same address.
      elif $state != "live" then
        select($pod.deleted and all($report.servers[]; .address != $address or .state != "live"))
        | if $state == "dead" and ($pod.ready | not) then $pod | note("stop") else "await-contact \($name)" end
      elif $pod.deleted and $may_stop then $pod | note("stop")
      elif $pod.deleted and ($pod.surplus or $duty == "maintenance") then "await \($id)"
      # A server in maintenance gets no new chunks, and by default a write needs two. Deleted pods go in order.
      elif $pod.deleted then
        [$report.servers[] | select(.id != $id and .state == "live" and .duty == "in service") | .address
          | (address_of("chunkserver") // "") as $other
          | select(all($all[]; .name != $other or (.deleted | not) or .name > $name))]
        | if length >= 2 then "maintain \($id)" else "await-servers \($name)" end
      # The server of a pod that has just stopped still counts as live for a while, and its successor may be pending.
      elif $pod.note == "serving" or $pod.surplus or ($pod.ready | not) then empty
      elif $duty != "in service" then "server recommission \($id)"
      else $pod | note("serving") end;

  # One step at a time.
  def masters:
    [pods("master")] as $all
    | [$group.masters[] | .name = (.address | address_of("master"))] as $members
    | def member: .name as $name | $members[] | select(.name == $name);
      # To the lowest ordinal, which a rolling update reaches last: old masters cannot follow a newer format.
      def fail_over(is_fit):
        [$all[] | select(is_fit and (.surplus | not)) | member | select(.role == "standby" and .problem == null)]
        | select(. != []) | "fail-over \(min_by(.name).address)";
      any($members[]; .role == "active" and (.name | is_surplus)) as $surplus_is_active
    | first(
        # Scaling down also updates the pods that stay, so all may be deleted. They serve until their note says "stop".
        (select($surplus_is_active) | fail_over(.deleted | not), fail_over(.note != "stop")),
        (select($surplus_is_active | not) | $members[] | select(.name | is_surplus)
          | "retire-master \(.address) \(.name)"),
        ($all[] | select(.note == "empty") | member | select(.role == "unreachable") | "remove-master \(.address)"),
        ($all[] | select(.deleted and .note != "stop" and [member] == [])
          | if .surplus then "dismiss-master \(.name) \(.uid)" else note("stop") end),
        (select(all($all[]; .note != "join" or .ready))
          | $all[] | select(.note == "empty" and (.deleted or .surplus | not) and [member] == []) | note("join")),
        (select(all($all[]; .note != "stop"))
          | [$all[] | select(.deleted and (.surplus | not))]
          | sort_by(member.role != "unreachable", member.role == "active")[]
          | if member.role == "active" and ($group.masters | length > 1)
            then fail_over(.deleted | not), "await-standby"
            else "release-master \(.name) \(.uid)" end),
        (select($surplus_is_active) | "await-standby"));

  chunkservers, masters,
  (select(any(pods("master"), pods("chunkserver"); .deleted or (.ready | not))) | "soon")

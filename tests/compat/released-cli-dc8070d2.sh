#!/usr/bin/env bash
# A script written against release dc8070d2: all of released-cli-2b339c78.sh, then what that release added. It must keep
# working unchanged. It runs like that script.
#
#   released-cli-dc8070d2.sh PICKET CHUNKSERVER_ADDRESS
# shellcheck source=/dev/null disable=SC2154  # the earlier scripts define the variables and functions
source "$(dirname "$0")/released-cli-2b339c78.sh"

# Changes under a lock.
ok mkdir -p /d/source/below /d/scheduled
ok lock /d/lock -- "$picket" put --chunk-size 3M small /d/source/file
ok lock /d/lock -- printenv PICKET_FENCE
ended=$(cat out)
PICKET_FENCE=$ended exits 5 rm /d/source/file
PICKET_SEQUENCER=$ended exits 5 put -f large /d/source/file
PICKET_FENCE=$ended prints hello cat /d/source/file
PICKET_FENCE=$ended ok --no-fence touch /d/unfenced
prints '/d/source /d/source/below' find /d/source -type d

# Schedules and mirrors.
ok snapshot schedule --every 1h --keep 2 /d/scheduled
for _ in {1..600}; do
  saves schedules snapshot schedule /d
  [[ "$(number snapshots schedules)" == 0 ]] || break
  sleep 0.2
done
ok snapshot schedule --off /d/scheduled
mirror=(mirror --keep 3 --bwlimit 100M -t 2 --lock /d/mirror.lock --metrics-file mirror.prom /d/source /d/copy)
saves mirror "${mirror[@]}"
prints hello cat "$(text content mirror)/file"
prints "$(text content mirror) (no change)" "${mirror[@]}"
grep -q '^picket_mirror_' mirror.prom || fail "mirror.prom has no metrics"
ok touch /d/copy/foreign
exits 9 "${mirror[@]}"
ok "${mirror[@]}" --overwrite
exits 1 test -e /d/copy/foreign
exits 3 cluster restore-report

# Salvage, of a file that needs none.
saves get-salvage get --salvage /d/source/file salvaged
same small salvaged
saves chunk-mend chunk mend /d/source/file small

# Access keys.
endpoint=https://127.0.0.1:9878
exits 6 s3 key create --user bea
saves key-create s3 key create --user bea --comment backups --lifetime 90d --endpoint $endpoint
for format in env:AWS_SECRET_ACCESS_KEY aws:aws_secret_access_key rclone:secret_access_key; do
  PICKET_CREDENTIALS=bea ok s3 key create --format "${format%:*}" --endpoint $endpoint
  grep -qw "${format#*:}" out || fail "the settings for ${format%:*} lack ${format#*:}"
done
saves keys s3 key ls --user bea
PICKET_CREDENTIALS=bea exits 4 s3 key ls --all
saves key-rm s3 key rm "$(text access_key_id key-create)"
exits 3 s3 key rm "$(text access_key_id key-create)"

((failures == 0))

#!/usr/bin/env bash
# A script written against the command line of release 0.6.0: its flags, output and exit codes. It must keep working
# unchanged. It runs in an empty directory, on a new cluster of three chunkservers named by PICKET_MASTER, and saves
# JSON documents there as NAME.json. It starts no server and no mount.
#
#   released-cli.sh PICKET CHUNKSERVER_ADDRESS
# shellcheck disable=SC2016  # the commands that run under a lock expand their own variables
set -uo pipefail
picket=$1
server=$2
failures=0
umask 022

fail() {
  printf 'FAILED: %s\n' "$*"
  failures=$((failures + 1))
}

# exits CODE ARGUMENTS...
exits() {
  "$picket" "${@:2}" >out 2>err
  local code=$?
  ((code == $1)) || fail "picket ${*:2}: exit code $code, expected $1: $(cat err)"
}

ok() { exits 0 "$@"; }

# prints TEXT ARGUMENTS...: runs of white space count as one space.
prints() {
  ok "${@:2}"
  local words
  read -r -d '' -a words <out
  [[ "${words[*]}" == "$1" ]] || fail "picket ${*:2}: printed '${words[*]}', expected '$1'"
}

# saves NAME ARGUMENTS...
saves() {
  ok --json "${@:2}"
  [[ -s out ]] || fail "picket --json ${*:2}: printed nothing"
  cp out "$1.json"
}

# number KEY NAME: the first number with that key in NAME.json.
number() { grep -o "\"$1\": *[0-9]*" "$2.json" | head -1 | grep -o '[0-9]*$'; }

# text KEY NAME: the first string with that key in NAME.json.
text() { grep -o "\"$1\": *\"[^\"]*" "$2.json" | head -1 | sed 's/.*"//'; }

same() { cmp -s "$1" "$2" || fail "$1 and $2 differ"; }

printf 'hello' >small
seq 400000 >large
head -c 1048576 large >mebibyte
mkdir -p tree/below && cp small tree/below/file && chmod 600 tree/below/file

# While the cluster is empty, so that the output does not depend on where chunks were placed.
ok server maintenance --for 10m "$server"
saves server server show "$server"
ok server recommission "$server"

# Transfers.
ok mkdir -p /a/b
saves put put small /a/small
ok put --replication 2 --chunk-size 1M --no-sync large /a/large
ok put -p -L -t 2 tree /a/tree
ok put -f --writer-id me --soft-limit 30s --hard-limit 5m - /a/small <small
saves get get -t 2 /a/large large.back
same large large.back
ok get -f -p /a/tree tree.back
same small tree.back/below/file
prints hello get /a/small -
prints hello -cat /a/small
prints hello --master "$PICKET_MASTER" -v tail /a/small
saves cp cp /a/small /a/copy
saves append appendToFile --no-create small /a/copy
ok append --sync - /a/copy <small
saves write write --offset 5 - /a/copy < <(printf 'HELLO')
saves truncate truncate -w 12 /a/copy
prints helloHELLOhe cat /a/copy
ok write --create -o 1K small /a/sparse
ok put --chunk-size 1M mebibyte /a/first
ok put --chunk-size 1M small /a/second
saves concat concat /a/first /a/second
prints 1048581 stat %b /a/first
ok records append --lines --sync /a/records <<<one
ok records append --length-prefixed /a/records < <(printf '\3\0\0\0two')
prints 'one two' records cat /a/records
prints onetwo records cat --raw /a/records
saves records records cat /a/records
sed -i 1q records.json  # one document per record

# The namespace.
ok mv /a/copy /a/b/moved
ok touch /a/b/empty
ok touch -c /a/b/never
prints '/a/b/empty /a/b/moved' ls -C /a/b
prints '/a/b/moved /a/b/empty' ls -C -S /a/b
prints '/a/b/moved /a/b/empty' -ls -C -r /a/b
prints /a/b/moved ls -C -d '/a/b/m*'
saves ls ls -R /a
saves chmod chmod -R u+rwX,go-rwx /a/b
saves chown chown ann:staff /a/b/moved
saves chgrp chgrp -R users /a/b
prints '600 12 users moved ann 3' stat '%a %b %g %n %u %r' /a/b/moved
saves stat stat /a/small
saves setrep setrep -R 2 /a/b
ok attr set --replication 2 --chunk-size 2M --trash 1d /a/b
saves attr attr show /a/b
ok setfattr -n user.colour -v blue /a/small
saves getfattr getfattr -d -e hex /a/small
ok setfattr -x user.colour /a/small
exits 3 getfattr -n user.colour /a/small
prints '12 24 /a/b' du -s /a/b
saves du du /a/b
prints '1 2 12 /a/b' count /a/b
saves df df
saves checksum checksum /a/large
saves quota-set quota set --names 3 --bytes 1G /a/b
saves quota quota ls /a/b
saves count count -q /a/b
exits 1 mkdir /a/b/too-many
ok quota clear /a/b
saves snapshot-create snapshot create /a/tree monday
saves rm rm -r /a/tree/below
prints hello cat /a/tree/.snapshot/monday/below/file
saves snapshot snapshot ls /a
ok snapshot rm /a/tree monday
saves trash trash ls
ok trash restore --to /a/restored /a/tree/below
ok test -d /a/restored
ok test -f /a/restored/file
ok test -z /a/b/empty
ok rm /a/sparse
ok trash empty /a/sparse
ok expunge -immediate
ok rm -f -skipTrash /a/never /a/first

# Conditions and exit codes.
exits 1 test -e /a/first
exits 2 ls --no-such-option
exits 2 no-such-command
exits 3 cat /a/never
exits 8 rm /a/never /a/b/empty
exits 9 put small /a/small
exits 9 mkdir --if-absent /a/b
saves stat stat /a/small
ok put --if-version "$(number mod_revision stat)" small /a/small
exits 9 put --if-version "$(number mod_revision stat)" small /a/small
exits 9 rm --if-revision 1 /a/small

# Locks.
ok lock --ttl 30s --lock-delay 1s --writer-id me /a/lock -- sh -c '
  echo "$PICKET_SEQUENCER" >sequencer && test "$PICKET_LOCK_PATH" = /a/lock && test -n "$PICKET_LOCK_GENERATION" &&
  "$0" sequencer check --json "$PICKET_SEQUENCER" >sequencer-check.json &&
  "$0" lease ls --path /a --json >lease-ls.json && "$0" lease show --json /a/lock >lease-show.json' "$picket"
exits 9 lock /a/lock -- "$picket" lock /a/lock -- true
ok lock --shared /a/lock -- "$picket" lock --shared --wait 5s /a/lock -- true
exits 42 lock /a/lock -- sh -c 'exit 42'
saves sequencer-show sequencer show "$(cat sequencer)"
exits 5 sequencer check "$(cat sequencer)"
exits 4 sequencer check forged
saves lease-recover lease recover --wait /a/small

# Operation.
saves version version
saves report admin report
saves repair admin repair status
saves chunk chunk show /a/large
saves fsck fsck --files --chunks --locations /a/large
saves explain explain /a/large
saves disk disk ls "$server"
for _ in {1..300}; do  # until the replicas of a deleted file have arrived there
  saves quarantine quarantine ls "$server"
  grep -q '"name"' quarantine.json && break
  sleep 0.2
done
ok quarantine purge --dry-run "$server"
saves scrub scrub status "$server"
saves balance balance --threshold 50 --dry-run
saves adopt admin adopt --dry-run
saves backup admin backup backup
exits 9 admin backup backup
ok admin backup --force backup
ok admin safemode enter
saves safemode admin safemode get
exits 6 mkdir /refused
ok admin safemode leave
ok admin safemode wait --timeout 1m

# The rest needs the superuser of a secure group.
[[ -n "${PICKET_CREDENTIALS:-}" ]] || exit $((failures > 0))

# Copies and the verbs of hdfs dfs.
ok mkdir /b
saves cursor watch --print-cursor /b
saves sync sync -p -t 2 ./tree /b/tree
saves sync-dry-run sync --dry-run --checksum --delete picket:/b/tree mirror
ok sync -c --delete /b/tree ./mirror
same small mirror/below/file
ok cp -p /a/large /b/shared
ok cp --no-reflink -ptopx /a/small /b/own
cp small moved && ok moveFromLocal moved /b/moved
[[ ! -e moved ]] || fail "moveFromLocal left its source"
ok getmerge -nl /b/own /b/moved merged
same merged <(printf 'hello\nhello\n')
ok put - /b/text.gz < <(gzip <small)
prints hello text /b/text.gz
prints hello dfs -head /b/own
prints /b/tree/below/file find /b -name 'f*' -print
ok --no-glob touchz '/b/*'
saves getfacl getfacl /b/own
ok test -r /b/own
ok mkdir /b/empty
ok rmdir /b/empty
ok rmdir --ignore-fail-on-non-empty /b/tree
ok createSnapshot /b/tree tuesday
ok deleteSnapshot /b/tree tuesday
ok dfsadmin -setQuota 100 /b
ok dfsadmin -report
saves watch watch --recursive --no-follow --from "$(text cursor cursor)" /b
sed -i 1q watch.json  # one document per event
saves gateways gateway ls
ok admin events --no-grants /a

# Users and certificates.
saves whoami whoami
saves user-add user add ann --groups staff,dev
ok user invite ann
cp out invitation
saves login login --out ann invitation
PICKET_CREDENTIALS=ann prints hello cat /b/own
PICKET_CREDENTIALS=ann exits 4 user add bob
ok user add node --role host --acts-for ann --names node,127.0.0.1
saves users user ls
saves server-invite server invite
ok admin security protection authenticate
ok admin security rotate-ca
saves security admin security status
exits 9 admin security retire-ca
ok user revoke ann
PICKET_CREDENTIALS=ann exits 4 cat /b/own

# The group.
saves masters admin masters
saves failover admin failover --timeout 2m
prints hello cat /b/own

# Erasure coding. The conversion runs beside the next sections.
ok mkdir -p /c/cold /c/wide
ok attr set --coding rs-2-1 --coding-after 0s /c/cold
ok put large /c/cold/large
ok attr set --coding rs-6-3 --coding-after 30d --coding-share-hosts --coding-ignore-racks /c/wide
saves attr-coding attr show /c/wide
ok attr wait --timeout 1m /c/wide
ok touch /c/wide/empty
ok attr set --coding none /c/wide
ok attr set --coding inherit /c/wide
exits 2 attr set --coding rs-1-1 /c/wide

# Links and exact copies.
mkdir exact && cp small exact/file && ln exact/file exact/hard && ln -s file exact/soft && mkfifo exact/pipe
truncate -s 3M exact/hole && touch exact/left.o
saves sync-archive sync -a --stats --bwlimit 100M --include file --exclude '*.o' ./exact picket:/c/exact
prints '/c/exact/file /c/exact/hard /c/exact/hole /c/exact/pipe /c/exact/soft' ls -C /c/exact
saves ls-links ls /c/exact
saves stat-link stat /c/exact/soft
ok ln /c/exact/file /c/third
prints '3 regular file' stat '%h %F' /c/third
ok ln -s -f exact/file /c/third
prints exact/file readlink /c/third
saves readlink readlink /c/third
exits 1 readlink /c/exact/file
exits 9 ln -s elsewhere /c/third
ok test -L /c/third
exits 1 test -f /c/third
prints '3145728 0 /c/exact/hole' du --apparent-size /c/exact/hole
ok sync -a picket:/c/exact ./exact.back
[[ exact.back/file -ef exact.back/hard && -p exact.back/pipe && "$(readlink exact.back/soft)" == file ]] ||
  fail "sync -a did not bring back the links"
mkdir nothing && exits 25 sync --delete --max-delete 1 ./nothing picket:/c/exact

# ACLs.
ok mkdir /c/acl
saves setfacl setfacl -R -m user:bea:r-x,default:group:staff:r-- /c/acl
ok put small /c/acl/file
ok setfacl --set user::rw-,user:bea:rw-,group::---,mask::r--,other::--- /c/acl/file
prints '# file: /c/acl/file # owner: admin # group: admin user::rw- user:bea:rw- #effective:r-- group::--- mask::r--'\
' other::---' getfacl /c/acl/file
saves getfacl-entries getfacl -R /c/acl
saves ls-acl ls -d /c/acl
ok user add bea --groups staff
cp out invitation && ok login --out bea invitation
PICKET_CREDENTIALS=bea prints hello cat /c/acl/file
PICKET_CREDENTIALS=bea exits 1 test -w /c/acl/file
PICKET_CREDENTIALS=bea exits 4 setfacl -b /c/acl/file
ok setfacl -x user:bea /c/acl/file
PICKET_CREDENTIALS=bea exits 4 cat /c/acl/file
ok setfacl -k /c/acl
ok setfacl -b /c/acl
saves new-file-group admin new-file-group creator
ok setfattr -n trusted.colour -v blue /c/acl/file

# Snapshots and quotas.
ok quota set --bytes 1G /c/acl
ok snapshot create /c/acl monday
ok mv /c/acl/file /c/acl/moved
ok snapshot rename /c/acl monday tuesday
ok renameSnapshot /c/acl tuesday wednesday
saves snapshot-diff snapshot diff /c/acl wednesday .
ok rm -skipTrash /c/acl/moved
saves quota-held quota ls /c/acl
ok dfsadmin -allowSnapshot /c/acl

# Users and delegation tokens.
saves user-modify user modify bea --add-groups dev --remove-groups staff
ok user add hive --acts-for bea,@dev --from 127.0.0.0/8
ok user add desk --role host --acts-for bea --mount-only
echo 'cyd:x:2000:2000::/home/cyd:/bin/sh' >passwd && echo 'dev:x:2000:' >group
saves user-import user import --min-uid 1000 --prune passwd group
saves users-extended user ls
PICKET_CREDENTIALS=bea saves token-create token create --out job.token --url --lifetime 1h --nameservice store \
  --address hdfs://127.0.0.1:8020
[[ "$(head -c 4 job.token)" == HDTS ]] || fail "job.token is not a token file of Hadoop"
PICKET_CREDENTIALS=bea ok token create -f --out job.token
PICKET_CREDENTIALS=bea exits 4 token ls --all
saves tokens token ls --user bea
saves token-cancel token cancel "$(number number tokens)"
exits 3 token cancel "$(number number tokens)"
ok token cancel --user bea
ok user revoke desk --role host --keep-tokens

# Machines, gateways and mounts.
saves cluster-invite cluster invite --count 2 --expires 1h chunkserver
text invitation cluster-invite >secret
saves cluster-invitations cluster invitations
mkdir -p machine/disk
machine=(--root machine --address 127.80.3.9 --disk machine/disk --rack r1 --set chunkserver.reserve=0B --dry-run)
saves cluster-create cluster create --gateway --superuser boss --port master=7500 "${machine[@]}"
saves cluster-join cluster join --role chunkserver "${machine[@]}" secret
saves cluster-withdraw cluster withdraw "$(text id cluster-invite)"
exits 4 cluster join "${machine[@]}" secret
saves cluster-remove cluster remove --dry-run "$(text previous failover)"
exits 3 gateway forget 127.80.3.9
saves lease-mounts lease mounts
exits 3 lease detach 1.1

for _ in {1..600}; do
  saves chunk-coded chunk show /c/cold/large
  grep -q '"coding"' chunk-coded.json && break
  sleep 0.2
done
ok get /c/cold/large coded.back
same large coded.back
saves ls-coding ls -e /c/cold
saves count-coding count -e /c/cold
saves du-coded du -s /c/cold
saves fsck-coded fsck --files --chunks --locations /c/cold
saves repair-coding admin repair status
saves report-coded admin report

# The verdict depends on what the script has left behind, such as the older CA.
"$picket" cluster status --json >cluster-status.json
case "$? $(text verdict cluster-status)" in
  '0 healthy' | '8 degraded') ;;
  *) fail "cluster status: $(cat cluster-status.json)" ;;
esac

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

# Guards and marks.
ok mkdir -p /e/guarded /e/source/below
saves guard-set guard set --force --lock /e/lock /e/guarded
exits 5 put small /e/guarded/file
exits 5 mv /e/guarded /e/moved
ok lock --wait 1m /e/lock -- "$picket" put --publish-at-close - /e/guarded/file <small
prints hello cat /e/guarded/file
saves guards guard ls /e
ok lock --token 7 /e/lock -- printenv PICKET_FENCE
ended=$(cat out)
exits 5 --fence "$ended" touch /e/late
exits 5 lock --token 6 /e/lock -- true
exits 5 lock /e/lock -- true
saves guard-marks guard marks /e
saves guard-reset guard reset --token 5 /e/lock
ok lock --token 6 /e/lock -- true
ok guard reset /e/lock
ok guard resume
saves guard-clear guard clear /e/guarded
ok touch /e/guarded/file

# Named schedules, and restores from a snapshot and from the trash.
ok put small /e/source/below/file
ok snapshot schedule --name hourly --every 1h --keep 3 /e/guarded
ok snapshot schedule --name daily --every 1d --keep 2 /e/guarded
ok snapshot schedule --name hourly --every 1h --keep 1 --prune /e/guarded
for _ in {1..600}; do
  saves schedules-named snapshot schedule /e
  grep -q '"snapshots": *0' schedules-named.json || break
  sleep 0.2
done
for name in hourly daily; do ok snapshot schedule --name $name --off /e/guarded; done
ok snapshot create /e/source monday
ok rm /e/source/below/file
saves trash-restore-within trash restore --within 1h /e/source
prints hello cat /e/source/below/file
ok truncate 2 /e/source/below/file
exits 9 snapshot restore /e/source/below/file monday
saves snapshot-restore snapshot restore --overwrite /e/source monday
ok snapshot restore --to /e/restored /e/source/.snapshot/monday/below/file
prints hellohello cat /e/source/below/file /e/restored

# The roles of a mirror.
ok mirror --guard --full --max-lag 1h /e/source /e/copy
exits 5 touch /e/copy/foreign
saves mirror-status mirror status /e
saves mirror-promote mirror promote /e/copy
ok touch /e/copy/foreign
exits 5 mirror --overwrite /e/source /e/copy
ok mirror demote --force /e/copy
ok mirror --overwrite --no-guard /e/source /e/copy
exits 1 test -e /e/copy/foreign
for end in source copy; do ok mirror forget /e/$end; done
prints 'No mirror.' mirror status /e

# Buckets, and keys and tokens that are limited.
saves bucket-create s3 bucket create --owner bea --root /e photos
prints 'bea 700' stat '%u %a' /e/photos
exits 9 s3 bucket create --root /e photos
saves buckets s3 bucket ls --root /e
scope=(--user bea --bucket photos/incoming --allow 'read,write' --root /e)
saves key-limited s3 key create "${scope[@]}" --endpoint "$endpoint"
saves key-import s3 key import "${scope[@]}" --lifetime 1d --comment moved webapp <<<'an old secret'
exits 9 s3 key import "${scope[@]}" webapp <<<'an old secret'
ok s3 key create --user bea --format go --endpoint "$endpoint"
grep -qw SSL_CERT_FILE out || fail "the settings for go lack SSL_CERT_FILE"
ok lock /e/lock -- "$picket" --json s3 key create --user bea --fenced --endpoint "$endpoint"
cp out key-fenced.json
ok lock /e/lock -- "$picket" --json token create --fenced --url
cp out token-fenced.json

# Limits of users, and the saved key.
saves user-limit user limit --weight 2 --requests 1000 --disk-percent 50 --streams 8 bea
for _ in {1..600}; do
  saves top admin top
  grep -Eq '"(master|disks)": *\[\]' top.json || break
  sleep 0.2
done
ok user limit --clear bea
ok admin security confirm-key ../master/security/authority.pem

# Volumes.
saves volume-create volume create --size 8MiB --replication 2 db
ok volume create --shared --size 1MiB common
ok volume resize --size 16MiB db
exits 5 touch /volumes/db/data/file
saves volume-snapshot volume snapshot db monday
ok volume snapshot --ls db
ok volume clone --size 32MiB --shared db@monday past
ok volume clone --exclusive common present
ok user add nodes --role host --mount-only --reusable
ok user invite --role host --reusable nodes
cp out invitation && ok login --out nodes invitation
PICKET_CREDENTIALS=nodes saves whoami-host whoami
saves volume-grant volume grant --to "$(text fingerprint whoami-host)" --id attach-7 db
exits 9 volume grant --to other --id attach-8 db
exits 9 volume rm db
ok volume revoke --id attach-7 db
ok volume rm db present
saves volumes volume ls --all
ok volume snapshot --rm db monday

# Public files, of which there are none, and the safe clock.
prints '' find /e -public
prints '' find /e -public-by acl
prints no stat %P /e/restored
saves clock admin clock show
saves clock-accept admin clock accept --force

((failures == 0))

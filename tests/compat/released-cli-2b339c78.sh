#!/usr/bin/env bash
# A script written against release 2b339c78: all of released-cli-3cc0c08.sh, then what that release added. It must keep
# working unchanged. It runs like that script, and starts no server and no mount.
#
#   released-cli-2b339c78.sh PICKET CHUNKSERVER_ADDRESS
# shellcheck source=/dev/null disable=SC2154  # the earlier scripts define the variables and functions
source "$(dirname "$0")/released-cli-3cc0c08.sh"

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

((failures == 0))

#!/usr/bin/env bash
# A script written against release 3cc0c08: all of released-cli.sh, then what that release added. It must keep working
# unchanged. It runs like that script, as the superuser of a secure group.
#
#   released-cli-3cc0c08.sh PICKET CHUNKSERVER_ADDRESS
# shellcheck source=/dev/null disable=SC2154  # released-cli.sh defines the variables and functions
source "$(dirname "$0")/released-cli.sh"

# text KEY NAME: the first string with that key in NAME.json.
text() { grep -o "\"$1\": *\"[^\"]*" "$2.json" | head -1 | sed 's/.*"//'; }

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

((failures == 0))

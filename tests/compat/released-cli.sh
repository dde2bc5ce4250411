#!/usr/bin/env bash
# A script written against the command line of release ff9bc61: its flags, output and exit codes. It must keep working
# unchanged. It runs in an empty directory, on a new cluster of three chunkservers named by PICKET_MASTER, and saves
# JSON documents there as NAME.json.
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

((failures == 0))

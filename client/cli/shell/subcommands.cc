#include "client/cli/shell/subcommands.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

namespace picket::cli {
namespace {

constexpr Subcommand kSubcommands[] = {
    {"mirror", "status", "[OPTIONS] [DIRECTORY]", "List the mirrors from and to the directories of a tree",
     "mirror status /data"},
    {"mirror", "promote", "[OPTIONS] DIRECTORY", "Make a copy writable, put its settings in force and fence its mirror",
     "mirror promote picket://10.1.0.1/data"},
    {"mirror", "demote", "[OPTIONS] DIRECTORY", "Make a directory read-only, so that a mirror may copy to it",
     "mirror demote --force /data"},
    {"mirror", "forget", "[OPTIONS] DIRECTORY", "Remove the guard and the status of a mirror that has ended",
     "mirror forget /data"},
    {"records", "append", "[OPTIONS] PATH [FILE]", "Append records from a local file or standard input",
     "records append /logs/events events.txt", "--sync --writer-id"},
    {"records", "cat", "[OPTIONS] PATH...", "Print the records of files", "records cat /logs/events", "--raw"},
    {"trash", "ls", "[OPTIONS] [PATH...]", "List deleted files and when they expire", "trash ls /data"},
    {"trash", "restore", "[OPTIONS] PATH...", "Restore the most recent deletion of each path",
     "trash restore --to /data/old.csv /data/a.csv", "--to --within"},
    {"trash", "empty", "[OPTIONS] [PATH...]", "Permanently delete the whole trash, or what came from these paths",
     "trash empty /data/tmp"},
    {"attr", "show", "PATH...", "Show the defaults in effect, and the directories that set them", "attr show /data"},
    {"attr", "get", "PATH...", "The same as show", "attr get /data"},
    {"attr", "set", "OPTIONS DIRECTORY...", "Set the defaults for everything below directories",
     "attr set --replication 2 --trash 7d /data",
     "--replication --chunk-size --trash --coding --coding-after --coding-share-hosts --coding-ignore-racks"},
    {"attr", "wait", "[OPTIONS] PATH...", "Wait until the files are converted as their erasure coding policies say",
     "attr wait --timeout 1h /archive", "--timeout"},
    {"quota", "ls", "[PATH...]", "Show the quotas above, at and below paths", "quota ls /user"},
    {"quota", "set", "[OPTIONS] DIRECTORY...", "Set the name quota or the space quota",
     "quota set --names 100000 --bytes 10T /user/ann", "--names --bytes"},
    {"quota", "clear", "DIRECTORY...", "Remove both quotas", "quota clear /user/ann"},
    {"snapshot", "create", "PATH [NAME]", "Take a read-only snapshot of a directory or file",
     "snapshot create /data monday"},
    {"snapshot", "ls", "[PATH]", "List the snapshots at and below a path", "snapshot ls /data"},
    {"snapshot", "diff", "PATH FROM [TO]", "List the changes between two snapshots, or since one",
     "snapshot diff /data monday tuesday"},
    {"snapshot", "rename", "PATH NAME NEW_NAME", "Rename a snapshot", "snapshot rename /data monday week1"},
    {"snapshot", "rm", "PATH NAME", "Delete a snapshot", "snapshot rm /data monday"},
    {"snapshot", "schedule", "[OPTIONS] [DIRECTORY]", "Have the master take snapshots regularly, or list the schedules",
     "snapshot schedule /data --every 1h --keep 24", "--every --keep --off --name --prune"},
    {"snapshot", "restore", "[OPTIONS] PATH [NAME]", "Bring back a file or a tree as a snapshot shows it",
     "snapshot restore /data/reports monday", "--to --overwrite"},
    {"chunk", "show", "PATH|ID", "Show the replicas of a file's chunks, or of one chunk", "chunk show /data/a.csv"},
    {"chunk", "mend", "PATH [LOCAL_FILE]", "Restore a file's lost chunks from a local copy, in its snapshots too",
     "chunk mend /data/a.csv a.csv"},
    {"lease", "ls", "[OPTIONS]", "List the files that are open for writing or locked", "lease ls --path /logs",
     "--path"},
    {"lease", "show", "PATH...", "Show a file's lease holder and the progress of its recovery",
     "lease show /logs/app.log"},
    {"lease", "recover", "[OPTIONS] PATH...", "Fence a stalled writer and close its file",
     "lease recover --wait /logs/app.log", "--wait"},
    {"lease", "mounts", "", "List the mounts, with their sessions and locks", "lease mounts"},
    {"lease", "detach", "ATTACHMENT", "Fence a mount, and release its files and locks", "lease detach 3.17"},
    {"guard", "ls", "[PATH...]", "Show the guards above, at and below paths", "guard ls /data"},
    {"guard", "set", "[OPTIONS] DIRECTORY...", "Refuse every change there that is not made under the lock",
     "guard set --lock /locks/etl /data/out", "--lock --force"},
    {"guard", "clear", "DIRECTORY...", "Remove the guard", "guard clear /data/out"},
    {"guard", "marks", "[PATH...]", "Show the highest outside token of each lock", "guard marks /locks"},
    {"guard", "reset", "[OPTIONS] LOCK...", "Lower or remove the highest outside token of a lock",
     "guard reset --token 1 /locks/etl", "--token"},
    {"guard", "resume", "", "After a restore, let the locks without a mark be taken again", "guard resume"},
    {"volume", "create", "[OPTIONS] NAME", "Create a volume", "volume create pg --size 10GiB",
     "--size --shared --replication"},
    {"volume", "ls", "[OPTIONS] [NAME...]", "List the volumes, with their holders", "volume ls", "--all"},
    {"volume", "run", "[OPTIONS] NAME -- COMMAND...", "Wait for the volume, mount it, and run a command",
     "volume run pg --at /srv/pg -- postgres -D /srv/pg/data", "--at --ttl --wait --token --id -o --options"},
    {"volume", "resize", "[OPTIONS] NAME", "Change the size, also while it is in use", "volume resize pg --size 20GiB",
     "--size"},
    {"volume", "snapshot", "[OPTIONS] NAME [SNAPSHOT]", "Take, list or delete snapshots", "volume snapshot pg monday",
     "--ls --rm"},
    {"volume", "clone", "[OPTIONS] NAME[@SNAPSHOT] NEW_NAME", "Create a volume from a snapshot or the present state",
     "volume clone pg@monday pg-test", "--size --shared --exclusive"},
    {"volume", "rm", "NAME...", "Delete a volume for good", "volume rm pg-test"},
    {"volume", "grant", "[OPTIONS] NAME", "Let a host mount it until the grant is revoked",
     "volume grant pg --to node2 --id attach-7", "--to --id"},
    {"volume", "revoke", "[OPTIONS] NAME", "End a grant, and fence the mounts with that ID",
     "volume revoke pg --id attach-7", "--id"},
    {"volume", "mount", "[OPTIONS] NAME DIRECTORY", "Mount a volume that is granted to this host",
     "volume mount pg --id attach-7 /srv/pg", "--id -o --options --foreground"},
    {"sequencer", "check", "[OPTIONS] TEXT", "Check that the lock is still held: exit code 0 valid, 5 stale, 4 forged",
     "sequencer check \"$PICKET_SEQUENCER\"", "--server"},
    {"sequencer", "show", "TEXT", "Print the fields of a sequencer without verifying it",
     "sequencer show \"$PICKET_SEQUENCER\""},
    {"quarantine", "ls", "SERVER", "List a chunkserver's quarantined replicas", "quarantine ls node1:7401"},
    {"quarantine", "restore", "SERVER NAME...", "Return replicas to service, by their names in quarantine ls",
     "quarantine restore node1:7401 \"$name\""},
    {"quarantine", "purge", "[OPTIONS] SERVER [NAME...]", "Permanently delete the named quarantined replicas, or all",
     "quarantine purge --dry-run node1:7401", "--force --dry-run"},
    {"scrub", "status", "[SERVER]", "Show the progress of checksum scans and the corruption found", "scrub status"},
    {"scrub", "now", "[SERVER]", "Start a full-speed scan on one chunkserver, or on all", "scrub now node1:7401"},
    {"disk", "ls", "SERVER", "List a chunkserver's data directories", "disk ls node1:7401"},
    {"disk", "add", "SERVER DIRECTORY", "Add a data directory on the chunkserver's machine",
     "disk add node1:7401 /mnt/disk2/picket"},
    {"disk", "rm", "[OPTIONS] SERVER DIRECTORY", "Stop using a data directory; its files stay in place",
     "disk rm node1:7401 /mnt/disk2/picket", "--force"},
    {"admin", "report", "", "Show the state of the cluster and its chunkservers", "admin report"},
    {"admin", "events", "[OPTIONS] [PATH]", "Print recent lease grants, takeovers and fenced requests",
     "admin events --no-grants /logs", "--follow --no-grants"},
    {"admin", "safemode", "[SUBCOMMAND]", "Show, enter or leave safe mode", "admin safemode get"},
    {"admin safemode", "get", "", "Show whether safe mode is on, and why (the default)", "admin safemode get"},
    {"admin safemode", "wait", "[OPTIONS]", "Wait until safe mode is off, for 10m by default",
     "admin safemode wait --timeout 5m", "--timeout"},
    {"admin safemode", "enter", "", "Make the cluster read-only", "admin safemode enter"},
    {"admin safemode", "leave", "", "Leave safe mode; after a start, only if no chunk is missing",
     "admin safemode leave"},
    {"admin safemode", "force-exit", "[OPTIONS]", "Leave safe mode even if chunks are missing",
     "admin safemode force-exit --dry-run", "--dry-run"},
    {"admin", "new-file-group", "[SUBCOMMAND]", "Show or choose the group of what Hadoop clients create",
     "admin new-file-group get"},
    {"admin new-file-group", "get", "", "Show the rule (the default)", "admin new-file-group get"},
    {"admin new-file-group", "directory", "", "Use the directory's group, as HDFS does",
     "admin new-file-group directory"},
    {"admin new-file-group", "creator", "", "Use the creator's primary group", "admin new-file-group creator"},
    {"admin", "clock", "[SUBCOMMAND]", "Show or set the safe clock, by which old data is deleted", "admin clock show"},
    {"admin clock", "show", "", "Compare it with the master's clock (the default)", "admin clock show"},
    {"admin clock", "accept", "[OPTIONS]", "Set it to the master's clock, as after an outage", "admin clock accept",
     "--force"},
    {"admin", "top", "", "Show which users keep the master, the disks and the gateways busy", "admin top"},
    {"admin", "repair", "[SUBCOMMAND]", "Show the progress of re-replication", "admin repair status"},
    {"admin repair", "status", "", "List queued, running and blocked repairs (the default)", "admin repair status"},
    {"admin", "backup", "[OPTIONS] DIRECTORY", "Copy the master's metadata to a local directory",
     "admin backup ./metadata-backup", "--force"},
    {"admin", "adopt", "[OPTIONS]",
     "After HISTORY_LOST, accept the loss of the changes that the master's metadata lacks; when run again, accept the "
     "replicas that are newer than that metadata",
     "admin adopt --dry-run", "--dry-run --chunk"},
    {"admin", "discard", "[OPTIONS]", "Quarantine replicas that are newer than the master's restored metadata",
     "admin discard --dry-run", "--dry-run --chunk"},
    {"admin", "masters", "", "List the masters with their roles and lag", "admin masters"},
    {"admin", "failover", "[OPTIONS]", "Make a standby the active master; waits 1m by default",
     "admin failover --to master2:7400", "--to --timeout"},
    {"admin", "security", "[SUBCOMMAND]", "Manage TLS and the certificate authority (CA); changes wait 1m by default",
     "admin security status", "--timeout"},
    {"admin security", "status", "[OPTIONS]", "Show the mode, the CAs and recent clients without TLS (the default)",
     "admin security status", "--timeout"},
    {"admin security", "enable", "--secret FILE [OPTIONS]",
     "Create a CA for a running cluster and log in as its superuser", "admin security enable --secret cluster.secret",
     "--timeout --secret --superuser --out"},
    {"admin security", "require", "[OPTIONS]", "Refuse connections without TLS from now on", "admin security require",
     "--timeout --force"},
    {"admin security", "protection", "[OPTIONS] encrypt|authenticate",
     "Encrypt everything, or send large payloads unencrypted", "admin security protection encrypt", "--timeout"},
    {"admin security", "rotate-ca", "[OPTIONS]",
     "Add a new CA, which signs from now on: the one in security/next-authority.pem in the active master's directory, "
     "or else a generated one",
     "admin security rotate-ca", "--timeout --leaked"},
    {"admin security", "confirm-key", "[OPTIONS] FILE", "Check that a copy of authority.pem can restore the cluster",
     "admin security confirm-key /mnt/safe/authority.pem", "--timeout"},
    {"admin security", "retire-ca", "[OPTIONS]", "Stop trusting the older CAs", "admin security retire-ca",
     "--timeout --force"},
    {"dfsadmin", "report", "[OPTIONS]", "Show the capacity and the chunkservers, as datanodes",
     "dfsadmin -report -live", "--live --dead --decommissioning --inmaintenance"},
    {"dfsadmin", "safemode", "get|wait|enter|leave|forceExit", "Show, enter or leave safe mode",
     "dfsadmin -safemode get"},
    {"dfsadmin", "setQuota", "N DIRECTORY...", "Limit the number of files and directories",
     "dfsadmin -setQuota 100000 /user/ann"},
    {"dfsadmin", "clrQuota", "DIRECTORY...", "Remove the name quota", "dfsadmin -clrQuota /user/ann"},
    {"dfsadmin", "setSpaceQuota", "SIZE DIRECTORY...", "Limit the bytes of all replicas",
     "dfsadmin -setSpaceQuota 10t /user/ann"},
    {"dfsadmin", "clrSpaceQuota", "DIRECTORY...", "Remove the space quota", "dfsadmin -clrSpaceQuota /user/ann"},
    {"dfsadmin", "allowSnapshot", "DIRECTORY", "Mark a directory as snapshottable for Hadoop",
     "dfsadmin -allowSnapshot /data"},
    {"dfsadmin", "disallowSnapshot", "DIRECTORY", "Remove the mark of -allowSnapshot",
     "dfsadmin -disallowSnapshot /data"},
    {"server", "show", "[SERVER]", "Show the progress of decommissioning or maintenance", "server show node1:7401"},
    {"server", "decommission", "[OPTIONS] SERVER", "Copy a chunkserver's data elsewhere, so that it can be removed",
     "server decommission --wait node1:7401", "--wait --timeout"},
    {"server", "maintenance", "[OPTIONS] SERVER",
     "Allow a chunkserver to be down for a while without full re-replication",
     "server maintenance --for 2h --wait node1:7401", "--wait --timeout --for"},
    {"server", "recommission", "SERVER", "Return a chunkserver to service", "server recommission node1:7401"},
    {"server", "forget", "SERVER", "Remove the record of a decommissioned chunkserver", "server forget node1:7401"},
    {"server", "invite", "[ID]", "Print an invitation for a new chunkserver, or for the one with this ID",
     "server invite"},
    {"server", "revoke", "ID", "Revoke a chunkserver's certificates", "server revoke 3f9c2a71d04b8e65"},
    {"cluster", "create", "[OPTIONS]", "Create a secure cluster, with this machine as its first master",
     "cluster create --address 10.0.0.1",
     "--address --disk --rack --name --set --port --etcd-ca --etcd-identity --root --timeout --dry-run --gateway "
     "--superuser --ca --etcd"},
    {"cluster", "invite", "[OPTIONS] ROLE...", "Print an invitation for machines as master, chunkserver or gateway",
     "cluster invite chunkserver --count 3", "--count --expires --dry-run"},
    {"cluster", "join", "[OPTIONS] [FILE]", "Set up this machine with an invitation from standard input or a file",
     "cluster join --disk /srv/disk1",
     "--address --disk --rack --name --set --port --etcd-ca --etcd-identity --root --timeout --dry-run --role"},
    {"cluster", "replace-disk", "[OPTIONS] [FILE]", "Set up this machine's chunkserver again after its disk was lost",
     "cluster replace-disk", "--disk --root --timeout --dry-run"},
    {"cluster", "change-address", "[OPTIONS]", "Move this machine's servers to its new address",
     "cluster change-address --address 10.0.0.7", "--address --root --timeout --dry-run"},
    {"cluster", "restore", "[OPTIONS]",
     "Bring back a cluster that has lost all masters, with this machine as its master",
     "cluster restore --chunkserver 10.0.0.11 --secret cluster.secret --ca authority.pem",
     "--chunkserver --secret --ca --from --backup-only --accept-loss --address --superuser --set --port --etcd "
     "--etcd-ca --etcd-identity --root --timeout --dry-run"},
    {"cluster", "restore-report", "", "Print the report of the last restore", "cluster restore-report"},
    {"cluster", "invitations", "", "List the valid invitations for machines", "cluster invitations"},
    {"cluster", "withdraw", "ID", "End an invitation for machines", "cluster withdraw 3f9c2a71d04b8e65"},
    {"cluster", "remove", "[OPTIONS] ADDRESS", "Remove a master, dead or alive, with its etcd member",
     "cluster remove 10.0.0.2", "--dry-run"},
    {"cluster", "status", "", "Check the whole cluster, and print a remedy for each problem", "cluster status"},
    {"gateway", "ls", "", "List the running gateways", "gateway ls"},
    {"gateway", "forget", "ADDRESS", "Remove the record of a retired gateway", "gateway forget node1:8020"},
    {"gateway", "config", "[OPTIONS]", "Print or write core-site.xml and hdfs-site.xml for Hadoop clients",
     "gateway config --dir ./hadoop-conf", "--dir --force --nameservice --auth"},
    {"user", "add", "[OPTIONS] NAME", "Create or update a user, host or monitor, and print an invitation",
     "user add --groups analysts ann",
     "--role --groups --superuser --acts-for --from --names --mount-only --reusable --force"},
    {"user", "modify", "[OPTIONS] NAME", "Change some attributes of a user or host", "user modify --add-groups dev ann",
     "--role --groups --add-groups --remove-groups --superuser --no-superuser --acts-for --from --no-proxy --names "
     "--mount-only --no-mount-only --imported --no-imported --keep-tokens --force"},
    {"user", "import", "[OPTIONS] PASSWD GROUP", "Add users and update their groups from the output of getent",
     "user import --min-uid 1000 /etc/passwd /etc/group", "--min-uid --prune --dry-run --force"},
    {"user", "invite", "[OPTIONS] [NAME]", "Print another invitation for yourself or an existing user",
     "user invite ann", "--role --reusable"},
    {"user", "ls", "[OPTIONS] [NAME]", "List users and their certificates", "user ls --role host", "--role"},
    {"user", "revoke", "[OPTIONS] NAME", "Revoke a user, or one certificate", "user revoke ann",
     "--role --serial --keep-tokens --force"},
    {"user", "limit", "[OPTIONS] [NAME]", "Show or set a user's weight and caps", "user limit --requests 500 ann",
     "--weight --requests --disk-percent --streams --clear"},
    {"token", "create", "[OPTIONS]", "Create a token with which other programs act as you",
     "token create --out job.token --lifetime 12h", "--out --url --force --fenced --lifetime --nameservice --address"},
    {"token", "ls", "[OPTIONS]", "List your tokens, or those of other users", "token ls", "--user --all"},
    {"token", "cancel", "[OPTIONS] [NUMBER...]", "Cancel tokens by number, or all of a user", "token cancel 17",
     "--user"},
    {"s3", "key", "SUBCOMMAND [ARGUMENTS]", "Create, import, list and remove access keys", "s3 key create"},
    {"s3 key", "create", "[OPTIONS]", "Create a key, and print the settings for S3 clients",
     "s3 key create --comment backups --format rclone",
     "--format --fenced --lifetime --comment --endpoint --user --bucket --allow --root"},
    {"s3 key", "ls", "[OPTIONS]", "List your keys, or those of other users", "s3 key ls", "--user --all"},
    {"s3 key", "rm", "ID...", "Remove keys", "s3 key rm PK000000018C41F07A2E"},
    {"s3 key", "import", "[OPTIONS] ID", "Keep an application's key; its secret is read from standard input",
     "s3 key import webapp --bucket photos", "--lifetime --comment --user --bucket --allow --root"},
    {"s3", "bucket", "SUBCOMMAND [ARGUMENTS]", "Create and list buckets", "s3 bucket ls"},
    {"s3 bucket", "create", "[OPTIONS] NAME", "Create a private bucket", "s3 bucket create photos --owner ann",
     "--owner --root"},
    {"s3 bucket", "ls", "[OPTIONS]", "List buckets, and show which are public", "s3 bucket ls", "--root"},
    {"demo", "fencing", "[OPTIONS]", "Show how stale writers, primaries, replicas and masters are refused",
     "demo fencing"},
    {"dev", "up", "[OPTIONS]", "Create the local cluster, or start its stopped processes",
     "dev up --chunkservers 4 --gateways 1",
     "--chunkservers --gateways --masters --etcd-members --secure --admit --set"},
    {"dev", "status", "[OPTIONS]", "List its processes, addresses and logs", "dev status"},
    {"dev", "down", "[OPTIONS]", "Stop the local cluster and keep its data", "dev down"},
    {"dev", "restore", "[OPTIONS]", "Replace its masters from the metadata archive on its chunkservers", "dev restore",
     "--from --backup-only --accept-loss"},
    {"dev", "wipe", "[OPTIONS]", "Delete a stopped local cluster with all its data", "dev wipe"},
};

// The outermost subcommands below `parent` that list `option`.
std::vector<std::string> SubcommandsListing(std::string_view parent, std::string_view option) {
  std::vector<std::string> names;
  for (const Subcommand* subcommand : SubcommandsOf(parent)) {
    if (subcommand->Lists(option)) {
      names.emplace_back(subcommand->name);
      continue;
    }
    for (const std::string& inner : SubcommandsListing(subcommand->FullName(), option)) {
      names.push_back(fmt::format("{} {}", subcommand->name, inner));
    }
  }
  return names;
}

}  // namespace

std::string Subcommand::FullName() const { return fmt::format("{} {}", parent, name); }

bool Subcommand::Lists(std::string_view option) const {
  return fmt::format(" {} ", options).contains(fmt::format(" {} ", option));
}

std::vector<const Subcommand*> SubcommandsOf(std::string_view parent) {
  std::vector<const Subcommand*> found;
  for (const Subcommand& subcommand : kSubcommands) {
    if (subcommand.parent == parent) found.push_back(&subcommand);
  }
  return found;
}

const Subcommand* FindSubcommand(std::string_view command, const std::vector<std::string>& words) {
  const Subcommand* found = nullptr;
  for (const std::string_view word : words) {
    const auto choices = SubcommandsOf(found != nullptr ? found->FullName() : std::string(command));
    const auto next = std::ranges::find(choices, word, &Subcommand::name);
    if (next == choices.end()) break;
    found = *next;
  }
  return found;
}

bool OptionApplies(std::string_view command, const Subcommand* subcommand, std::string_view option) {
  return (subcommand != nullptr && subcommand->Lists(option)) || SubcommandsListing(command, option).empty();
}

std::string SubcommandMistake(std::string_view command, const std::vector<std::string>& words,
                              const std::vector<std::string>& given) {
  const Subcommand* const found = FindSubcommand(command, words);
  const std::string name = found != nullptr ? found->FullName() : std::string(command);
  std::vector<std::string_view> choices;
  for (const Subcommand* choice : SubcommandsOf(name)) choices.push_back(choice->name);
  const auto matched = static_cast<size_t>(std::ranges::count(name, ' '));
  if (!choices.empty() && matched < words.size()) {
    return fmt::format("\"{}\" is not known; it can be: {}", words[matched], fmt::join(choices, ", "));
  }
  if (found == nullptr) {
    return fmt::format("{}{} is required", choices.size() == 1 ? "" : "one of ", fmt::join(choices, ", "));
  }
  for (const std::string& option : given) {
    if (OptionApplies(command, found, option)) continue;
    return fmt::format("{} goes with {}", option, fmt::join(SubcommandsListing(command, option), " or "));
  }
  return "";
}

}  // namespace picket::cli

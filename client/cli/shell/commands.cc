#include "client/cli/shell/commands.h"

#include <algorithm>

#include "common/obs/nearest.h"

namespace picket::cli {
namespace {

constexpr std::string_view kLearningGroup = "Try Picket";
constexpr std::string_view kTransferGroup = "Copy data";
constexpr std::string_view kContentGroup = "Read and write files";
constexpr std::string_view kNamespaceGroup = "Manage files and directories";
constexpr std::string_view kMountGroup = "Mount the store";
constexpr std::string_view kLinksGroup = "Links";
constexpr std::string_view kRetentionGroup = "Trash and snapshots";
constexpr std::string_view kAttributesGroup = "Permissions and attributes";
constexpr std::string_view kSpaceGroup = "Space";
constexpr std::string_view kLeasesGroup = "Leases and locks";
constexpr std::string_view kDiagnosisGroup = "Check health";
constexpr std::string_view kAdministrationGroup = "Administer the cluster";
constexpr std::string_view kGatewayGroup = "HDFS and S3 clients";
constexpr std::string_view kIdentityGroup = "Users of a secure cluster";

constexpr Command kCommands[] = {
    {kLearningGroup, "dev", "SUBCOMMAND [ARGUMENTS]", "Run a local cluster", "dev up", RunDev},
    {kLearningGroup, "demo", "SUBCOMMAND [ARGUMENTS]", "Demonstrate fencing on a temporary cluster", "demo fencing",
     RunDemo},
    {kLearningGroup, "help", "[COMMAND [SUBCOMMAND...]]", "Show the help of a command or subcommand",
     "help admin safemode", RunHelp},
    {kLearningGroup, "version", "", "Print the version", "version", RunVersion},
    {kTransferGroup, "put", "[OPTIONS] SOURCE... [DESTINATION]",
     "Copy local files, directories or standard input into the store", "put a.csv photos /data", RunPut},
    {kTransferGroup, "get", "[OPTIONS] SOURCE... [DESTINATION]", "Copy files or directories to the local file system",
     "get /data/photos .", RunGet},
    {kTransferGroup, "cp", "[OPTIONS] SOURCE... DESTINATION", "Copy files or directories within the store",
     "cp -p /data /backup", RunCp},
    {kTransferGroup, "sync", "[OPTIONS] SOURCE DESTINATION",
     "Copy what is missing or changed: into, out of, within or between stores",
     "sync --delete --dry-run ./photos /data/photos", RunSync},
    {kTransferGroup, "mirror", "[OPTIONS] SOURCE DESTINATION", "Keep a copy of a tree in another cluster, by snapshots",
     "mirror /data picket://10.1.0.1/data", RunMirror},
    {kTransferGroup, "moveFromLocal", "[OPTIONS] SOURCE... [DESTINATION]",
     "Like put, but remove each local file once it is stored", "moveFromLocal a.csv /data", RunMoveFromLocal},
    {kTransferGroup, "getmerge", "[-nl] [-skip-empty-file] SOURCE... DESTINATION",
     "Concatenate files into one local file", "getmerge /output result.txt", RunGetmerge},
    {kContentGroup, "cat", "PATH...", "Print files", "cat /data/a.csv", RunCat},
    {kContentGroup, "text", "PATH...", "Like cat, but decompress gzip and deflate files", "text /logs/app.log.gz",
     RunText},
    {kContentGroup, "head", "PATH", "Print the first KiB of a file", "head /data/a.csv", RunHead},
    {kContentGroup, "tail", "[-f] PATH", "Print the last KiB of a file", "tail -f /logs/app.log", RunTail},
    {kContentGroup, "checksum", "[-v] PATH...", "Print the checksums of files", "checksum /data/a.csv", RunChecksum},
    {kContentGroup, "appendToFile", "[OPTIONS] [SOURCE...] PATH",
     "Append local files or standard input to a file, creating it if needed", "appendToFile today.log /logs/app.log",
     RunAppendToFile},
    {kContentGroup, "write", "[OPTIONS] [SOURCE] PATH", "Write a local file or standard input into a file at an offset",
     "write --offset 1M patch.bin /data/disk.img", RunWrite},
    {kContentGroup, "truncate", "[-w] LENGTH PATH...", "Truncate files to a length", "truncate 64M /logs/app.log",
     RunTruncate},
    {kContentGroup, "concat", "[OPTIONS] TARGET SOURCE...",
     "Move the content of files to the end of another, and delete them", "concat /data/part0 /data/part1 /data/part2",
     RunConcat},
    {kContentGroup, "records", "SUBCOMMAND [ARGUMENTS]", "Append records from many clients at once, and read them",
     "records cat /logs/events", RunRecords},
    {kNamespaceGroup, "ls", "[OPTIONS] [PATH...]", "List files and directories", "ls -R -h /data", RunLs},
    {kNamespaceGroup, "find", "[PATH...] [EXPRESSION]", "Find files and directories by name",
     "find /data -name '*.csv'", RunFind},
    {kNamespaceGroup, "stat", "[FORMAT] PATH...", "Print attributes in a given format", "stat '%n %b %r' /data/a.csv",
     RunStat},
    {kNamespaceGroup, "test", "-e|-d|-f|-L|-s|-z|-r|-w PATH", "Test a path: exit code 0 if true, 1 if false",
     "test -e /output/_SUCCESS", RunTest},
    {kNamespaceGroup, "watch", "[--recursive] [--from CURSOR] PATH", "Print the changes at a path as they happen",
     "watch --recursive /data", RunWatch},
    {kNamespaceGroup, "mkdir", "[-p] PATH...", "Create directories", "mkdir -p /data/2026/12", RunMkdir},
    {kNamespaceGroup, "touch", "[-c] [-t TIME] PATH...", "Create empty files, or set the modification time",
     "touch /output/_SUCCESS", RunTouch},
    {kNamespaceGroup, "touchz", "[-c] PATH...", "Like touch, but fail on a directory or a non-empty file",
     "touchz /output/_SUCCESS", RunTouchz},
    {kNamespaceGroup, "mv", "[-f] SOURCE... DESTINATION", "Rename or move files and directories",
     "mv /incoming/a.csv /data", RunMv},
    {kNamespaceGroup, "rm", "[-r] [-f] [-skipTrash] PATH...", "Move files and directories to the trash",
     "rm -r /data/tmp", RunRm},
    {kNamespaceGroup, "rmdir", "[--ignore-fail-on-non-empty] DIRECTORY...", "Remove empty directories",
     "rmdir /data/tmp", RunRmdir},
    {kLinksGroup, "ln", "[-s] [-f] TARGET PATH", "Create a hard link, or with -s a symbolic link",
     "ln -s 2026-12 /data/latest", RunLn},
    {kLinksGroup, "readlink", "PATH...", "Print the targets of symbolic links", "readlink /data/latest",
     RunReadlink},
    {kMountGroup, "mount", "[OPTIONS] [DIRECTORY]", "Mount the store on a local directory, or list the mounts",
     "mount --root /data ~/data", RunMount},
    {kMountGroup, "umount", "DIRECTORY", "Unmount, and wait until everything is written", "umount ~/data", RunUmount},
    {kRetentionGroup, "trash", "SUBCOMMAND [ARGUMENTS]", "List, restore or permanently delete what is in the trash",
     "trash restore /data/a.csv", RunTrash},
    {kRetentionGroup, "expunge", "[-immediate]", "Empty your trash", "expunge -immediate", RunExpunge},
    {kRetentionGroup, "snapshot", "SUBCOMMAND [ARGUMENTS]", "Create, schedule, list, compare and delete snapshots",
     "snapshot create /data monday", RunSnapshot},
    {kRetentionGroup, "createSnapshot", "DIRECTORY [NAME]", "Take a snapshot, as in hdfs",
     "createSnapshot /data monday", RunCreateSnapshot},
    {kRetentionGroup, "deleteSnapshot", "DIRECTORY NAME", "Delete a snapshot, as in hdfs",
     "deleteSnapshot /data monday", RunDeleteSnapshot},
    {kRetentionGroup, "renameSnapshot", "DIRECTORY NAME NEW_NAME", "Rename a snapshot, as in hdfs",
     "renameSnapshot /data monday week1", RunRenameSnapshot},
    {kAttributesGroup, "chmod", "[-R] MODE PATH...", "Change permissions", "chmod -R g+rX /data", RunChmod},
    {kAttributesGroup, "chown", "[-R] [OWNER][:GROUP] PATH...", "Change the owner and group",
     "chown ann:analysts /user/ann", RunChown},
    {kAttributesGroup, "chgrp", "[-R] GROUP PATH...", "Change the group", "chgrp -R analysts /data", RunChgrp},
    {kAttributesGroup, "getfacl", "[-R] PATH...", "Print access control lists (ACLs)", "getfacl /data", RunGetfacl},
    {kAttributesGroup, "setfacl", "[-R] {-m|-x|--set ENTRIES | -k | -b} PATH...", "Change access control lists (ACLs)",
     "setfacl -m user:ann:r-x,default:user:ann:r-x /data", RunSetfacl},
    {kAttributesGroup, "getfattr", "[-R] -n NAME | -d [-e ENCODING] PATH...", "Print extended attributes",
     "getfattr -d /data/a.csv", RunGetfattr},
    {kAttributesGroup, "setfattr", "-n NAME [-v VALUE] | -x NAME PATH...", "Set or remove an extended attribute",
     "setfattr -n user.source -v billing /data/a.csv", RunSetfattr},
    {kAttributesGroup, "setrep", "[-R] [-w] NUMBER PATH...", "Set the replication factor of files", "setrep -w 2 /data",
     RunSetrep},
    {kAttributesGroup, "attr", "SUBCOMMAND [ARGUMENTS]",
     "Show or set a directory's replication, erasure coding, chunk size and trash retention", "attr show /data", RunAttr},
    {kSpaceGroup, "du", "[-s] [-h] [-v] [--apparent-size] [PATH...]", "Print the space used by files and directories",
     "du -s -h /data", RunDu},
    {kSpaceGroup, "df", "[-h] [PATH...]", "Print the capacity and free space of the cluster", "df -h", RunDf},
    {kSpaceGroup, "count", "[-q] [-u] [-h] [-v] PATH...", "Count directories, files and bytes", "count -q -v /data",
     RunCount},
    {kSpaceGroup, "quota", "SUBCOMMAND [ARGUMENTS]", "Show and set name and space quotas", "quota ls /user", RunQuota},
    {kLeasesGroup, "lease", "SUBCOMMAND [ARGUMENTS]", "List open files, and recover the lease of a stalled writer",
     "lease ls", RunLease},
    {kLeasesGroup, "lock", "[OPTIONS] PATH -- COMMAND...", "Run a command while holding the lock on a path",
     "lock --wait 1m /locks/nightly -- ./nightly.sh", RunLock},
    {kLeasesGroup, "guard", "SUBCOMMAND [ARGUMENTS]", "Let only the holder of a lock change a directory",
     "guard set --lock /locks/etl /data/out", RunGuard},
    {kLeasesGroup, "volume", "SUBCOMMAND [ARGUMENTS]", "Run a service on a directory that one machine holds at a time",
     "volume run pg --at /srv/pg -- postgres -D /srv/pg/data", RunVolume},
    {kLeasesGroup, "sequencer", "SUBCOMMAND [ARGUMENTS]",
     "Verify or decode a sequencer, the signed proof of holding a lock", "sequencer check \"$PICKET_SEQUENCER\"",
     RunSequencer},
    {kDiagnosisGroup, "fsck", "[OPTIONS] PATH", "Check the health of files: exit code 0 healthy, 8 degraded, 7 corrupt",
     "fsck --locations /data", RunFsck},
    {kDiagnosisGroup, "explain", "PATH|CHUNK|SERVER",
     "Explain the state of a file, chunk or chunkserver, and what to do about it", "explain /data/a.csv", RunExplain},
    {kDiagnosisGroup, "chunk", "SUBCOMMAND [ARGUMENTS]", "Show chunks (blocks, in HDFS terms) and their replicas",
     "chunk show /data/a.csv", RunChunk},
    {kDiagnosisGroup, "scrub", "SUBCOMMAND [ARGUMENTS]", "Show or start the background checksum scan of replicas",
     "scrub status", RunScrub},
    {kDiagnosisGroup, "quarantine", "SUBCOMMAND [ARGUMENTS]",
     "List, restore or purge the replicas that a chunkserver has quarantined", "quarantine ls node1:7401",
     RunQuarantine},
    {kDiagnosisGroup, "console", "[--port PORT]", "Serve the web console on this machine, with your permissions",
     "console --port 8080", RunConsole},
    {kAdministrationGroup, "cluster", "SUBCOMMAND [ARGUMENTS]", "Set up or restore a cluster, add machines and check its health",
     "cluster status", RunCluster},
    {kAdministrationGroup, "admin", "SUBCOMMAND [ARGUMENTS]",
     "Cluster report, safe mode, metadata backup, fail-over and TLS", "admin report", RunAdmin},
    {kAdministrationGroup, "dfsadmin", "SUBCOMMAND [ARGUMENTS]",
     "The commands of hdfs dfsadmin, with or without their leading dash", "dfsadmin -report", RunDfsAdmin},
    {kAdministrationGroup, "server", "SUBCOMMAND [ARGUMENTS]", "Decommission, maintain, invite and revoke chunkservers",
     "server decommission --wait node1:7401", RunServer},
    {kAdministrationGroup, "disk", "SUBCOMMAND [ARGUMENTS]",
     "List, add and remove the data directories of a chunkserver", "disk ls node1:7401", RunDisk},
    {kAdministrationGroup, "balance", "[OPTIONS]", "Move replicas to even out disk usage across chunkservers",
     "balance --threshold 5", RunBalance},
    {kGatewayGroup, "gateway", "SUBCOMMAND [ARGUMENTS]",
     "List the gateways, or print the configuration for Hadoop clients", "gateway ls", RunGateway},
    {kGatewayGroup, "s3", "SUBCOMMAND [ARGUMENTS]", "Manage S3 access keys and buckets", "s3 key create", RunS3},
    {kIdentityGroup, "login", "[--out DIR] [FILE|DIRECTORY]", "Exchange an invitation for credentials",
     "login invitation.txt", RunLogin},
    {kIdentityGroup, "logout", "[CLUSTER]", "Delete your credentials from this machine", "logout", RunLogout},
    {kIdentityGroup, "whoami", "", "Print your user name, role and groups", "whoami", RunWhoAmI},
    {kIdentityGroup, "user", "SUBCOMMAND [ARGUMENTS]", "Manage users, gateway hosts and monitors", "user add ann",
     RunUser},
    {kIdentityGroup, "token", "SUBCOMMAND [ARGUMENTS]", "Manage the tokens of Hadoop and WebHDFS clients",
     "token create --out job.token", RunToken},
};

constexpr size_t kMaxMisspellingBytes = 32;

struct Alias {
  std::string_view word;
  std::string_view name;
};

constexpr Alias kAliases[] = {
    {"copyFromLocal", "put"}, {"copyToLocal", "get"}, {"append", "appendToFile"}, {"--help", "help"},
    {"--version", "version"}, {"-h", "help"},         {"usage", "help"},
};

}  // namespace

std::span<const Command> Commands() { return kCommands; }

const Command* FindCommand(std::string_view word) {
  auto named = [](std::string_view name) -> const Command* {
    for (const Alias& alias : kAliases) {
      if (alias.word == name) name = alias.name;
    }
    const auto* found = std::find_if(std::begin(kCommands), std::end(kCommands),
                                     [name](const Command& command) { return command.name == name; });
    return found == std::end(kCommands) ? nullptr : found;
  };
  if (const Command* command = named(word)) return command;
  return word.size() > 1 && word[0] == '-' ? named(word.substr(1)) : nullptr;
}

std::string_view NearestCommand(std::string_view word) {
  while (word.starts_with('-')) word.remove_prefix(1);
  std::string_view nearest;
  if (word.size() > kMaxMisspellingBytes) return nearest;
  // Two slips in a long word, one in a short one.
  size_t best = word.size() > 3 ? 3 : 2;
  for (const Command& command : kCommands) {
    const size_t distance = EditDistance(word, command.name);
    if (distance < best) {
      best = distance;
      nearest = command.name;
    }
  }
  return nearest;
}

}  // namespace picket::cli

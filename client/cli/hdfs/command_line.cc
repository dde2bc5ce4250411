#include "client/cli/hdfs/command_line.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <bit>

#include "client/cli/hdfs/environment.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/uri.h"
#include "common/base/number.h"

namespace picket::cli {
namespace {

constexpr size_t kShownOptionBytes = 120;
constexpr uint32_t kMostReplicas = 16;
constexpr uint64_t kSmallestChunkBytes = uint64_t{1} << 20;
constexpr uint64_t kLargestChunkBytes = uint64_t{1} << 30;

// Keys that only tune Hadoop's own client or its jobs.
constexpr std::string_view kClientKeyPrefixes[] = {"dfs.client.", "dfs.datanode.socket.", "io.file.", "ipc.",
                                                   "mapred.",     "mapreduce.",           "yarn."};

struct Equivalent {
  std::string_view word;
  std::string_view advice;
};

constexpr Equivalent kRefusedOptions[] = {
    {"-conf", "settings are not taken from XML files; use --config FILE, --master HOST:PORT or -D KEY=VALUE"},
    {"-jt", "it is for MapReduce jobs; leave it out"},
    {"-files", "it is for MapReduce jobs; leave it out"},
    {"-libjars", "it is for MapReduce jobs; leave it out"},
    {"-archives", "it is for MapReduce jobs; leave it out"},
    {"-tokenCacheFile", "there are no delegation tokens; leave it out"},
};

constexpr Equivalent kRefusedCommands[] = {
    {"moveToLocal", "hdfs does not implement it either; use picket get, then picket rm"},
    {"lsSnapshot", "use picket snapshot ls"},
    {"lsSnapshottableDir", "every directory can have snapshots; picket snapshot ls lists them"},
    {"snapshotDiff", "use picket snapshot diff"},
    {"balancer", "use picket balance"},
    {"distcp", "use picket cp within a cluster, and Hadoop's distcp with a gateway between clusters"},
    {"getconf", "use picket gateway config or picket attr show"},
};

constexpr struct {
  std::string_view word;
  std::string_view command;
  std::string_view option;
} kDeprecatedCommands[] = {{"lsr", "ls", "-R"}, {"dus", "du", "-s"}, {"rmr", "rm", "-r"}};

std::string_view WithoutDash(std::string_view word) { return word.starts_with('-') ? word.substr(1) : word; }

}  // namespace

std::string HdfsPrefix::Take(std::vector<std::string>& args) {
  if (!args.empty() && (args.front() == "dfs" || args.front() == "fs")) {
    options_.hadoop_shell = true;
    args.erase(args.begin());
  }
  if (std::string mistake = TakeGenericOptions(args, 0); !mistake.empty() || args.empty()) return mistake;
  if (args.front() == "dfsadmin") options_.hadoop_shell = true;
  if (args.front() == "dfsadmin" || args.front() == "fsck") return TakeGenericOptions(args, 1);
  for (const auto& [word, command, option] : kDeprecatedCommands) {
    if (WithoutDash(args.front()) != word) continue;
    args.front() = option;
    args.emplace(args.begin(), command);
  }
  return "";
}

std::string HdfsPrefix::TakeEnvironment() {
  if (!options_.hadoop_shell) return "";
  const std::string mistake = TakeHadoopUser(options_);
  return !mistake.empty() || has_umask_ ? mistake : AddHadoopUmask();
}

std::string HdfsPrefix::TakeGenericOptions(std::vector<std::string>& args, size_t at) {
  while (at < args.size()) {
    const auto first = args.begin() + static_cast<ptrdiff_t>(at);
    const std::string& option = *first;
    for (const auto& [word, advice] : kRefusedOptions) {
      // fsck has an option -files of its own.
      if (option == word && (at == 0 || word != "-files")) return fmt::format("{} is not supported: {}", word, advice);
    }
    const bool separate = option == "-fs" || option == "-D";
    if (!separate && !option.starts_with("-D")) break;
    if (separate && at + 1 == args.size()) return fmt::format("{} needs a value; see: picket help", option);
    const std::string value = separate ? args[at + 1] : option.substr(2);
    if (const std::string mistake = option == "-fs" ? SetFileSystem(value) : Define(value); !mistake.empty()) {
      return fmt::format("{} {}: {}", option == "-fs" ? "-fs" : "-D", Abbreviated(value, kShownOptionBytes), mistake);
    }
    args.erase(first, first + (separate ? 2 : 1));
  }
  return "";
}

std::string HdfsPrefix::SetFileSystem(const std::string& text) {
  const auto uri = ParseUri(text);
  if (!uri || !uri->in_store()) return "expected hdfs://HOST:PORT of a gateway, or picket://HOST:PORT of a master";
  if (uri->is_picket() && options_.master.empty()) options_.master = uri->authority;
  options_.file_systems.push_back(text);
  return "";
}

std::string HdfsPrefix::Define(const std::string& definition) {
  const size_t equals = definition.find('=');
  if (equals == std::string::npos) return "expected KEY=VALUE";
  const std::string key = definition.substr(0, equals);
  const std::string value = definition.substr(equals + 1);
  if (key == "fs.defaultFS" || key == "fs.default.name") return SetFileSystem(value);
  if (key == "dfs.replication") {
    const uint32_t replicas = ParseNumber<uint32_t>(value).value_or(0);
    if (replicas < 1 || replicas > kMostReplicas) return fmt::format("expected a number from 1 to {}", kMostReplicas);
    options_.replication = replicas;
  } else if (key == "dfs.blocksize" || key == "dfs.block.size") {
    const uint64_t bytes = ParseBytes(value).value_or(0);
    if (bytes == 0) return "expected a size such as 128m";
    // The nearest valid chunk size above, as through a gateway.
    options_.chunk_size = std::bit_ceil(std::clamp(bytes, kSmallestChunkBytes, kLargestChunkBytes));
  } else if (key == "fs.permissions.umask-mode") {
    const auto mask = ParseNumber<uint32_t>(value, 8);
    if (!mask || *mask > 0777) return "expected an octal umask such as 022";
    umask(*mask);
    has_umask_ = true;
  } else if (key == "fs.trash.interval") {
    return "the key is not supported; use rm -skipTrash, or picket attr set --trash TIME DIRECTORY";
  } else if (std::ranges::any_of(kClientKeyPrefixes, [&](std::string_view start) { return key.starts_with(start); })) {
    ignored_keys_.push_back(key);
  } else {
    return "the key is not supported; these are: dfs.replication, dfs.blocksize, fs.defaultFS, "
           "fs.permissions.umask-mode";
  }
  return "";
}

std::string HdfsCommandRefusal(std::string_view word) {
  for (const auto& [command, advice] : kRefusedCommands) {
    if (WithoutDash(word) == command) return fmt::format("{} is not supported: {}", word, advice);
  }
  return "";
}

}  // namespace picket::cli

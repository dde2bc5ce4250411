#include <fmt/format.h>

#include "client/cli/output/coding_text.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/erasure/code.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;
using client::FileType;

class SpaceReport {
 public:
  SpaceReport(Context& context, Client& client, bool human, bool apparent, bool header)
      : context_(context), client_(client), human_(human), apparent_(apparent) {
    if (header) table_.Add({"SIZE", "DISK_SPACE_CONSUMED_WITH_ALL_REPLICAS", "FULL_PATH_NAME"});
  }

  // The next entries are those of this directory.
  void Enter(std::string directory) {
    directory_ = std::move(directory);
    large_files_ = 0;
    none_coded_ = false;
  }

  void Add(const FileStatus& entry) {
    client::Summary summary{.bytes = entry.length,
                            .stored_bytes = entry.stored_bytes,
                            .bytes_with_replicas = entry.stored_bytes * entry.replication};
    if (entry.type == FileType::kDirectory) {
      auto counted = client_.Summarize(entry.path);
      if (!counted) return context_.Fail(entry.path, counted.error());
      summary = *counted;
    } else if (MayBeCoded(entry)) {
      // Only the master knows which chunks are coded. A file that was listed may be gone, or out of the user's reach.
      using enum client::ErrorKind;
      if (const auto counted = client_.Summarize(entry.path)) {
        summary = *counted;
      } else if (counted.error().kind != kNotFound && counted.error().kind != kPermissionDenied) {
        return context_.Fail(entry.path, counted.error());
      }
    }
    context_.Succeed();
    table_.Add({Size(apparent_ ? summary.bytes : summary.stored_bytes), Size(summary.disk_bytes()),
                context_.out.Name(entry.path)});
    entries_.push_back({{"path", entry.path},
                        {"bytes", summary.bytes},
                        {"stored_bytes", summary.stored_bytes},
                        {"bytes_with_replicas", summary.bytes_with_replicas}});
    if (summary.coded.chunks == 0) return;
    entries_.back().update({{"disk_bytes", summary.disk_bytes()}, {"coded", FactsOf(summary.coded)}});
  }

  void Print() {
    if (context_.options.json) {
      context_.out.PrintJson({{"entries", std::move(entries_)}});
    } else {
      context_.out.Write(table_.Render());
    }
  }

 private:
  // Where there are many large files, one question about their directory can replace one about each.
  bool MayBeCoded(const FileStatus& file) {
    constexpr size_t kAskedSingly = 32;
    if (!FragmentLayout::Applies(kErasureCodes.front(), file.stored_bytes)) return false;
    if (!directory_.empty() && ++large_files_ == kAskedSingly) {
      const auto all = client_.Summarize(directory_);
      none_coded_ = all && all->coded.chunks == 0;
    }
    return !none_coded_;
  }

  std::string Size(uint64_t bytes) const {
    return human_ ? HumanBytesInShell(bytes, context_.options.hadoop_shell) : fmt::format("{}", bytes);
  }

  Context& context_;
  Client& client_;
  const bool human_;
  const bool apparent_;
  std::string directory_;
  size_t large_files_ = 0;
  bool none_coded_ = false;
  Table table_{{{""}, {""}, {""}}};
  Json entries_ = Json::array();
};

}  // namespace

int RunDu(Context& context, const std::vector<std::string>& args) {
  bool sum = false;
  bool human = false;
  bool apparent = false;
  bool header = false;
  bool without_snapshots = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-s,--summarize", sum, "Print one total for each path")
      .Flag("-h,--human-readable", human, "Sizes in KiB, MiB and GiB")
      .Flag("-v,--header", header, "Print the names of the columns first")
      .Flag("-x", without_snapshots, "As in hdfs; data held only by snapshots is never counted")
      .Flag("--apparent-size", apparent, "Print file lengths, including holes, instead of stored bytes")
      .Positionals("paths", paths, 0, Arguments::kAnyNumber, "Files and directories; without one, /user/<user>");
  if (auto code = arguments.Parse(args)) return *code;
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (paths.empty()) paths.emplace_back(".");

  SpaceReport report(context, *client, human, apparent, header);
  for (const std::string& argument : paths) {
    if (IsMissingHome(*client, argument)) continue;
    for (const FileStatus& top : MatchesOf(context, *client, argument)) {
      const bool lists = !sum && top.type != FileType::kFile;
      report.Enter(lists ? top.path : "");
      if (!lists) {
        report.Add(top);
        continue;
      }
      auto listed = client->ForEachEntry(top.path, [&report](FileStatus&& entry) { report.Add(entry); });
      if (!listed) context.Fail(top.path, listed.error());
    }
  }
  report.Print();
  return context.Finish();
}

}  // namespace picket::cli

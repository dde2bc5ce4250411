#include <fmt/format.h>

#include <algorithm>
#include <optional>

#include "client/cli/output/coding_text.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"

namespace picket::cli {
namespace {

// The first columns of `hdfs dfs -count -q`: names, what is left of them, bytes of all replicas, what is left.
std::string QuotaColumns(const client::Quota* quota, bool human, bool hadoop_shell, int space_width) {
  // Hadoop also scales the number of names by 1024.
  const auto names = [=](uint64_t n) { return human && hadoop_shell ? HadoopBytes(n) : fmt::format("{}", n); };
  const auto bytes = [=](uint64_t n) { return human ? HumanBytesInShell(n, hadoop_shell) : fmt::format("{}", n); };
  const auto columns = [](const auto& number, std::optional<uint64_t> limit, uint64_t use, int width) {
    if (!limit) return fmt::format("{:>{}} {:>15}", "none", width, "inf");
    return fmt::format("{:>{}} {:>15}", number(*limit), width,
                       use > *limit ? "-" + number(use - *limit) : number(*limit - use));
  };
  if (quota == nullptr) return columns(names, {}, 0, 12) + " " + columns(bytes, {}, 0, space_width) + " ";
  return columns(names, quota->max_names, quota->names, 12) + " " +
         columns(bytes, quota->max_bytes, quota->bytes, space_width) + " ";
}

void PrintCountHeader(Output& out, bool quotas, bool counts, bool policy, int space_width) {
  if (quotas) {
    out.Print("{:>12} {:>15} {:>{}} {:>15} ", "QUOTA", "REM_QUOTA", "SPACE_QUOTA", space_width, "REM_SPACE_QUOTA");
  }
  if (counts) out.Print("{:>12} {:>12} {:>18} ", "DIR_COUNT", "FILE_COUNT", "CONTENT_SIZE");
  if (policy) out.Write("ERASURECODING_POLICY ");
  out.Write("PATHNAME\n");
}

}  // namespace

int RunCount(Context& context, const std::vector<std::string>& args) {
  bool human = false;
  bool quotas = false;
  bool only_quotas = false;
  bool header = false;
  bool policy = false;
  bool without_snapshots = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-h,--human-readable", human, "Sizes in KiB, MiB and GiB")
      .Flag("-q,--quota", quotas, "Also print the name and space quotas, and how much of each remains")
      .Flag("-u", only_quotas, "Only the quotas and what is left of them; the tree is not counted")
      .Flag("-x", without_snapshots, "As in hdfs; data held only by snapshots is never counted")
      .Refuse("-t", "there are no storage types; picket count -u shows the quotas")
      .Flag("-e", policy, "Also print the erasure coding policy")
      .Refuse("-s", "count a snapshot by its path instead: picket count DIRECTORY/.snapshot/NAME")
      .Flag("-v,--header", header, "Print the names of the columns first")
      .Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files and directories");
  if (auto code = arguments.Parse(args)) return *code;
  quotas = quotas || only_quotas;
  // hdfs has 15; the 12 of -q are part of the released output.
  const int space_width = only_quotas ? 15 : 12;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (header && !context.options.json) PrintCountHeader(context.out, quotas, !only_quotas, policy, space_width);
  Json entries = Json::array();
  for (const std::string& argument : paths) {
    for (const client::FileStatus& entry : MatchesOf(context, *client, argument)) {
      const auto summary = only_quotas && !policy ? client::Summary() : client->Summarize(entry.path);
      if (!summary) {
        context.Fail(entry.path, summary.error());
        continue;
      }
      std::vector<client::Quota> limits;
      if (quotas && entry.type == client::FileType::kDirectory) {
        auto found_limits = client->Quotas(entry.path);
        if (!found_limits) {
          context.Fail(entry.path, found_limits.error());
          continue;
        }
        limits = std::move(*found_limits);
      }
      const auto own = std::ranges::find(limits, entry.path, &client::Quota::path);
      const client::Quota* quota = own == limits.end() ? nullptr : &*own;
      context.Succeed();
      Json facts{{"path", entry.path}};
      if (!only_quotas) facts.update(FactsOf(*summary));
      if (quotas) facts["quota"] = quota != nullptr ? FactsOf(*quota) : Json();
      if (policy) facts["coding"] = summary->code.empty() ? Json() : Json(summary->code);
      entries.push_back(std::move(facts));
      if (context.options.json) continue;
      const bool hadoop = context.options.hadoop_shell;
      if (quotas) context.out.Write(QuotaColumns(quota, human, hadoop, space_width));
      if (!only_quotas) {
        context.out.Print("{:>12} {:>12} {:>18} ", summary->directories, summary->files,
                          human ? HumanBytesInShell(summary->bytes, hadoop) : fmt::format("{}", summary->bytes));
      }
      if (policy) {
        const std::string name = PolicyColumn(summary->code, entry.type == client::FileType::kFile, hadoop);
        context.out.Print("{:>20} ", hadoop && name != "Replicated" ? "EC:" + name : name);
      }
      context.out.Print("{}\n", context.out.Name(entry.path));
    }
  }
  if (context.options.json) context.out.PrintJson({{"entries", std::move(entries)}});
  return context.Finish();
}

}  // namespace picket::cli

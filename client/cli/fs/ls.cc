#include <fmt/format.h>

#include <algorithm>

#include "client/cli/output/coding_text.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/public_text.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;
using client::FileType;

struct LsOptions {
  bool recursive = false;
  bool human = false;
  bool directory = false;
  bool paths_only = false;
  bool null_terminated = false;
  bool by_time = false;
  bool by_size = false;
  bool reverse = false;
  bool hide_unprintable = false;
  bool access_time = false;
  bool long_format = false;
  bool all = false;
  bool policy = false;
};

class Lister {
 public:
  Lister(Context& context, Client& client, const LsOptions& options)
      : context_(context), client_(client), options_(options) {}

  void List(const FileStatus& top) {
    if (top.type == FileType::kFile || options_.directory) {
      context_.Succeed();
      Print({top});
    } else {
      ListDirectory(top.path);
    }
  }

  Json entries() && { return std::move(entries_); }

 private:
  void ListDirectory(const std::string& path) {
    std::vector<FileStatus> entries;
    auto listed = client_.ForEachEntry(path, [&](FileStatus&& entry) { entries.push_back(std::move(entry)); });
    if (!listed) return context_.Fail(path, listed.error());
    context_.Succeed();
    Sort(&entries);
    if (!options_.recursive) {
      const bool header = !options_.paths_only && !context_.options.json && !entries.empty();
      if (header) context_.out.Print("Found {} items\n", entries.size());
      return Print(entries);
    }
    for (const FileStatus& entry : entries) {
      Print({entry});
      if (entry.type == FileType::kDirectory) ListDirectory(entry.path);
    }
  }

  void Sort(std::vector<FileStatus>* entries) const {
    auto before = [this](const FileStatus& a, const FileStatus& b) {
      if (options_.by_time && a.mtime_ns != b.mtime_ns) return a.mtime_ns > b.mtime_ns;
      if (options_.by_size && a.length != b.length) return a.length > b.length;
      return a.path < b.path;
    };
    std::ranges::sort(*entries, before);
    if (options_.reverse) std::ranges::reverse(*entries);
  }

  // A column is never empty: what splits lines at blanks counts on it.
  std::string Who(const std::string& name) const { return name.empty() ? "-" : context_.out.Name(name); }

  // Of the policy that applies; empty if none does. The files of a directory share one request, except
  // for hard links, which follow their first name.
  std::string CodeOf(const FileStatus& entry) {
    const bool own = entry.type == FileType::kDirectory || entry.link_count > 1;
    const std::string directory = own ? entry.path : ParentPath(entry.path);
    if (directory == coded_directory_) return code_;
    const auto coding = client_.GetCoding(directory);
    if (!coding) context_.Fail(directory, coding.error());
    coded_directory_ = directory;
    code_ = coding && coding->policy ? coding->policy->code : "";
    return code_;
  }

  // The column of -e for each entry, with its blank; empty without that option.
  std::vector<std::string> PolicyColumns(const std::vector<FileStatus>& entries) {
    std::vector<std::string> columns(entries.size());
    if (!options_.policy || options_.paths_only) return columns;
    size_t width = 0;
    for (size_t i = 0; i < entries.size(); ++i) {
      columns[i] = PolicyColumn(CodeOf(entries[i]), entries[i].type == FileType::kFile, context_.options.hadoop_shell);
      width = std::max(width, columns[i].size());
    }
    for (std::string& column : columns) column.resize(width == 0 ? 0 : width + 1, ' ');
    return columns;
  }

  // The columns of `hdfs dfs -ls`.
  void Print(const std::vector<FileStatus>& entries) {
    if (context_.options.json) {
      for (const FileStatus& entry : entries) {
        entries_.push_back(FactsOf(entry));
        if (!options_.policy) continue;
        const std::string code = CodeOf(entry);
        entries_.back()["coding"] = code.empty() ? Json() : Json(code);
      }
      return;
    }
    const std::vector<std::string> policies = PolicyColumns(entries);
    auto size_of = [this](const FileStatus& entry) {
      if (!options_.human) return fmt::format("{}", entry.length);
      return HumanBytesInShell(entry.length, context_.options.hadoop_shell);
    };
    size_t owner_width = 0;
    size_t group_width = 0;
    size_t size_width = 10;
    for (const FileStatus& entry : entries) {
      owner_width = std::max(owner_width, Who(entry.owner).size());
      group_width = std::max(group_width, Who(entry.group).size());
      size_width = std::max(size_width, size_of(entry).size());
    }
    for (size_t i = 0; i < entries.size(); ++i) {
      const FileStatus& entry = entries[i];
      const std::string path = context_.out.Name(options_.hide_unprintable ? Masked(entry.path) : entry.path);
      if (options_.paths_only) {
        context_.out.Print("{}{}", path, options_.null_terminated ? '\0' : '\n');
        continue;
      }
      const bool has_replicas = entry.type == FileType::kFile && !IsSpecial(entry.special);
      const std::string target = IsSymlink(entry.special) ? " -> " + Escaped(entry.special.target) : "";
      const std::string marks = fmt::format("{}{}", entry.has_acl ? "+" : "", IsPublic(entry) ? "P" : "");
      const std::string replicas = has_replicas ? fmt::format("{}", entry.replication) : "-";
      context_.out.Print("{}{}{:<1}{:>{}} {:<{}} {:<{}} {}{:>{}} {} {}{}\n", NamesOf(entry).letter,
                         PermissionText(entry.mode), marks, " " + replicas, marks.size() > 1 ? 2 : 3,
                         Who(entry.owner), owner_width,
                         Who(entry.group), group_width, policies[i], size_of(entry), size_width,
                         LocalTime(entry.mtime_ns, "%Y-%m-%d %H:%M"), path, target);
    }
  }

  Context& context_;
  Client& client_;
  const LsOptions& options_;
  Json entries_ = Json::array();
  std::string coded_directory_;  // that `code_` is of
  std::string code_;
};

}  // namespace

int RunLs(Context& context, const std::vector<std::string>& args) {
  LsOptions options;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-R,--recursive", options.recursive, "List subdirectories recursively")
      .Flag("-h,--human-readable", options.human, "Sizes in KiB, MiB and GiB")
      .Flag("-d,--directory", options.directory, "List directories themselves, not their contents")
      .Flag("-l", options.long_format, "No effect; the long format is the default")
      .Flag("-a", options.all, "No effect; names that begin with a dot are always listed")
      .Flag("-C", options.paths_only, "Paths only")
      .Flag("--null", options.null_terminated, "Paths only, each ended by a NUL byte, as for xargs -0")
      .Flag("-t", options.by_time, "Newest first")
      .Flag("-S", options.by_size, "Largest first")
      .Flag("-r,--reverse", options.reverse, "In the reverse order")
      .Flag("-q", options.hide_unprintable, "Print ? for each character of a path that is not printable")
      .Flag("-u", options.access_time, "As in hdfs; the modification time stands for the access time")
      .Flag("-e", options.policy, "Also print the erasure coding policy, after the group")
      .Positionals("paths", paths, 0, Arguments::kAnyNumber, "Files and directories; without one, /user/<user>");
  if (auto code = arguments.Parse(args)) return *code;
  options.paths_only = options.paths_only || options.null_terminated;
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (paths.empty()) paths.emplace_back(".");

  Lister lister(context, *client, options);
  for (const std::string& argument : paths) {
    if (IsMissingHome(*client, argument)) continue;
    for (const FileStatus& top : MatchesOf(context, *client, argument)) lister.List(top);
  }
  if (context.options.json) context.out.PrintJson({{"entries", std::move(lister).entries()}});
  return context.Finish();
}

}  // namespace picket::cli

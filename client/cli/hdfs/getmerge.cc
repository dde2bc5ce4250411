#include <filesystem>

#include "client/cli/engine/copy/copy_rules.h"
#include "client/cli/engine/copy/destination.h"
#include "client/cli/engine/copy/local_target.h"
#include "client/cli/engine/copy/remote_tree.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/progress.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/transfer/cat_file.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;
using client::Result;

struct FileMerge {
  bool newlines = false;
  bool skip_empty = false;
  std::vector<FileStatus> files;
};

// Adds what the argument names; of a directory, the files directly in it, in the order of their names.
Result<> AddToMerge(Context& context, Client& client, const std::string& argument, FileMerge* merge) {
  PICKET_ASSIGN(found, Expand(client, argument, context.options.globbing()));
  for (const FileStatus& top : found) {
    if (top.type == client::FileType::kFile) {
      merge->files.push_back(top);
      continue;
    }
    PICKET_TRY(client.ForEachEntry(top.path, [&](FileStatus&& entry) {
      if (IsSpecial(entry.special)) {
        context.Warn(entry.path, fmt::format("left out: it is {}", NamesOf(entry).phrase));
      } else if (entry.type == client::FileType::kFile) {
        merge->files.push_back(std::move(entry));
      } else {
        context.Warn(entry.path, "left out: subdirectories are not merged");
      }
    }));
  }
  return {};
}

// Stops at the first failure, which is reported.
bool WriteMerged(Context& context, Client& client, const FileMerge& merge,
                 const std::function<Result<>(std::string_view)>& write) {
  for (const FileStatus& file : merge.files) {
    if (file.open) context.Warn(file.path, "the file is open for writing; the copy has what is visible now");
    bool empty = true;
    Result<> written = ReadPieces(client, file.path, [&](std::string_view bytes) {
      empty = false;
      return write(bytes);
    });
    if (written && merge.newlines && !(empty && merge.skip_empty)) written = write("\n");
    if (!written) {
      context.Fail(file.path, written.error());
      return false;
    }
  }
  return true;
}

// The file gets its name only when it is complete.
Result<> MergeIntoFile(Context& context, Client& client, const FileMerge& merge, const std::string& target) {
  PICKET_ASSIGN(destination, LocalDestination(target, 1));
  if (destination.is_directory) return std::unexpected(LocalError(EISDIR, "the destination must be a file"));
  const std::string directory = std::filesystem::path(target).parent_path();
  std::error_code error;
  if (!directory.empty()) std::filesystem::create_directories(directory, error);
  if (error) return std::unexpected(LocalError(error.value(), directory));
  PendingFile::RemoveAbandoned(directory);

  const Deferral deferral;
  uint32_t common_mode = 0666;
  for (const FileStatus& file : merge.files) {
    PICKET_ASSIGN(source, SourceItemOf(client, file, target));
    common_mode &= source.mode;
  }
  PICKET_ASSIGN(local, BeginLocalCopy(target, NewCopyMode(context.options, {.mode = common_mode})));
  Progress progress(context.diagnostics);
  progress.SetName(target);
  for (const FileStatus& file : merge.files) progress.AddTotal(file.length);
  uint64_t length = 0;
  const bool complete = WriteMerged(context, client, merge, [&](std::string_view bytes) -> Result<> {
    if (Interrupted()) return std::unexpected(LocalError(EINTR, "stopped by a signal"));
    progress.AddDone(bytes.size());
    return WriteLocalAt(local.fd(), std::exchange(length, length + bytes.size()), bytes);
  });
  if (!complete) return {};
  if (auto kept = InheritLocalAttributes(local.fd(), target, /*permissions=*/true); !kept) return kept;
  if (auto committed = local.Commit(/*replace=*/true); !committed) return committed;
  if (context.options.json) {
    context.out.PrintJson({{"target", target}, {"files", merge.files.size()}, {"bytes", length}});
  }
  return SyncLocalDirectory(directory);
}

}  // namespace

int RunGetmerge(Context& context, const std::vector<std::string>& args) {
  FileMerge merge;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("--newline", merge.newlines, "Add a newline after each file (also spelled -nl)")
      .Flag("--skip-empty-file", merge.skip_empty, "Add none for an empty file (also spelled -skip-empty-file)")
      .Spelling("-nl", "--newline")
      .Spelling("-skip-empty-file", "--skip-empty-file")
      .Positionals("paths", paths, 2, Arguments::kAnyNumber,
                   "Files and directories, then the local file, which is replaced; - is standard output")
      .Kinds([](size_t index, const std::vector<std::string>& words) {
        return index + 1 == words.size() ? WordKind::kLocalPath : WordKind::kRemotePath;
      });
  if (auto code = arguments.Parse(args)) return *code;
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const std::string target = paths.back();
  paths.pop_back();
  for (const std::string& argument : paths) {
    if (auto added = AddToMerge(context, *client, argument, &merge); !added) {
      return context.FinishWith(argument, added.error());
    }
  }
  if (target == "-" || target == "/dev/stdout") {
    WriteMerged(context, *client, merge, [&context](std::string_view bytes) {
      context.out.WriteBytes(bytes);
      return Result<>();
    });
  } else if (auto merged = MergeIntoFile(context, *client, merge, target); !merged) {
    context.Fail(target, merged.error());
  }
  return context.Finish();
}

}  // namespace picket::cli

#include "client/cli/fs/snapshot_restore.h"

#include <fmt/format.h>

#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

constexpr std::string_view kSnapshotStep = "/.snapshot/";

// The path in the nearest snapshot of that name that shows it.
client::Result<std::string> FindInSnapshot(client::Client& client, const std::string& path, const std::string& name) {
  const std::string whole = path == "/" ? "" : path;
  for (size_t end = whole.size();; end = whole.rfind('/', end - 1)) {
    std::string source = fmt::format("{}{}{}{}", whole.substr(0, end), kSnapshotStep, name, whole.substr(end));
    const auto found = client.Stat(source);
    if (found) return source;
    client::Error error = found.error();
    if (error.code != "NOT_FOUND" && error.code != "NOT_DIRECTORY") return std::unexpected(error);
    if (end != 0) continue;
    error.message = fmt::format("it is in no snapshot named '{}'", name);
    error.next_step = "list the snapshots with 'picket snapshot ls'";
    return std::unexpected(error);
  }
}

std::string WithoutSnapshot(std::string path) {
  const size_t begin = path.find(kSnapshotStep);
  if (begin != std::string::npos) path.erase(begin, path.find('/', begin + kSnapshotStep.size()) - begin);
  return path.empty() ? "/" : path;
}

void ReportRestore(Context& context, const std::string& target, const client::SnapshotRestore& done) {
  context.Succeed();
  for (const auto& failure : done.failures) context.Fail(failure.path, failure.error);
  if (done.reassigned > 0) {
    context.Skip(target,
                 fmt::format("the former owner or group of {} of the entries, which only a superuser can restore",
                             done.reassigned));
  }
  for (const auto& omission : done.omissions) context.Warn(omission.path, "not restored: " + omission.setting);
  if (done.omitted > done.omissions.size()) {
    context.Warn(target, fmt::format("not restored: {} more such settings", done.omitted - done.omissions.size()));
  }
  if (context.options.json) {
    context.out.PrintJson({{"path", target},
                           {"restored", done.restored},
                           {"trashed", done.trashed},
                           {"reassigned", done.reassigned},
                           {"failed", done.failed},
                           {"omitted", done.omitted}});
  } else {
    context.out.Print("{}: {} restored, {} moved to the trash, {} failed\n", context.out.Name(target), done.restored,
                      done.trashed, done.failed);
  }
}

}  // namespace

void SnapshotRestoreOptions::AddTo(Arguments& arguments) {
  arguments.Text("--to", to_, "PATH", "Where to restore it (default: where it was)")
      .Flag("--overwrite", overwrite_, "If the target exists, move what differs from the snapshot to the trash");
}

int SnapshotRestoreOptions::Run(Context& context, client::Client& client, const std::string& path,
                                const std::string& name) const {
  if (path.contains(kSnapshotStep) != name.empty() || name.contains('/') || !path.starts_with('/')) {
    return context.UsageError("restore: give a path and the name of a snapshot, or only a path in a snapshot");
  }
  const auto source = name.empty() ? client::Result<std::string>(path) : FindInSnapshot(client, path, name);
  const std::string target = to_.empty() ? WithoutSnapshot(path) : ResolvePath(to_, client.user());
  const auto done = source ? client.RestoreSnapshot(*source, target, overwrite_) : std::unexpected(source.error());
  if (done) {
    ReportRestore(context, target, *done);
  } else {
    context.Fail(path, done.error());
  }
  return context.Finish();
}

}  // namespace picket::cli

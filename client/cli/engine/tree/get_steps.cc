#include "client/cli/engine/tree/get_steps.h"

#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <utility>

#include "client/cli/engine/copy/accounts.h"
#include "client/cli/engine/copy/directory_steps.h"
#include "client/cli/engine/copy/download.h"
#include "client/cli/engine/copy/local_target.h"
#include "client/cli/engine/copy/remote_source.h"
#include "client/cli/engine/copy/remote_tree.h"
#include "client/cli/engine/tree/local_links.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/wait_notice.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

constexpr size_t kFilesPerSync = 512;
constexpr size_t kMaxUnsyncedDirectories = 4096;

// The batches of all workers take at most half of the descriptors.
size_t BatchFilesFor(uint32_t workers) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 1;
  const rlimit raised{.rlim_cur = limit.rlim_max, .rlim_max = limit.rlim_max};
  if (setrlimit(RLIMIT_NOFILE, &raised) == 0) limit = raised;
  return std::clamp<size_t>(limit.rlim_cur / 2 / (workers != 0 ? workers : kDefaultWorkers), 1, kFilesPerSync);
}

std::string LocalParent(const std::string& path) { return path.contains('/') ? ParentPath(path) : ""; }

class Getter {
 public:
  Getter(Context& context, client::Client& client, DownloadOptions options, std::shared_ptr<Preserver> preserver)
      : context_(context), client_(client), options_(std::move(options)), preserver_(std::move(preserver)) {}

  client::Result<uint64_t> GetFile(Progress& progress, const PlannedItem& item) {
    const Deferral deferral;
    PICKET_ASSIGN(reader, client_.Open(item.source));
    WarnIfOpen(context_, reader->status());
    client::Result<uint64_t> copied;
    auto file = Write(item, reader->status(), [&](int fd) {
      copied = Download(client_, *reader, fd, progress, options_.streams, options_.rules.sparse);
      if (!copied && Salvages(copied.error())) copied = options_.salvage->CopyTo(fd, client_, reader->status());
      return copied ? client::Result<>() : std::unexpected(copied.error());
    });
    if (!file) return std::unexpected(file.error());
    const WaitNotice notice(context_, "the local file system to sync " + item.target);
    PICKET_TRY(Committed(item, file->Commit(options_.replace)));
    return copied;
  }

  BatchResults GetBatch(Progress& progress, const Items& files) {
    auto contents = ReadUnchanged(client_, files);
    BatchResults results(files.size());
    const Deferral deferral;
    std::vector<PendingFile> pending;
    std::vector<size_t> indices;
    for (size_t i = 0; i < files.size() && !Interrupted(); ++i) {
      const auto content = std::exchange(contents[i], std::nullopt);
      if (!content || (!*content && Salvages(content->error()))) continue;
      const auto fill = [&](int fd) {
        const std::string& bytes = (*content)->bytes;
        if (!options_.rules.sparse) return WriteLocalAt(fd, 0, bytes, /*write_back=*/false);
        const auto written = WriteLocalSparseAt(fd, 0, bytes, /*write_back=*/false);
        return written ? SetLocalLength(fd, bytes.size()) : written;
      };
      auto file = *content ? Write(*files[i], (*content)->status, fill) : std::unexpected(content->error());
      if (!file) {
        results[i] = std::unexpected(file.error());
        continue;
      }
      results[i] = (*content)->bytes.size();
      progress.AddTransferred((*content)->bytes.size());
      pending.push_back(std::move(*file));
      indices.push_back(i);
    }
    const WaitNotice notice(context_, "the local file system to sync " + files.front()->target);
    const auto committed = PendingFile::CommitAll(pending, options_.replace);
    for (size_t i = 0; i < committed.size(); ++i) {
      if (!Committed(*files[indices[i]], committed[i])) results[indices[i]] = std::unexpected(committed[i].error());
    }
    return results;
  }

  client::Result<> MakeLink(const PlannedItem& item) {
    const Deferral deferral;
    if (auto plain = options_.rules.mirror ? client::Result<>() : CheckNotSpecial(item.target); !plain) return plain;
    auto made = MakeLocalLink(item, options_.replace);
    // With the mode, Finish is a step of its own.
    const Preserved& preserved = options_.rules.preserved;
    return made && preserved.time && !preserved.mode && item.link_to.empty() ? Finish(item) : made;
  }

  // A file that was copied got its attributes before its name. One that was up to date gets them now.
  client::Result<> Finish(const PlannedItem& item) {
    {
      const std::lock_guard lock(mutex_);
      if (const auto written = preserved_.extract(&item)) return written.mapped();
    }
    PICKET_ASSIGN(target, IsSpecial(item.special) ? LocalSpecialTarget(item.target)
                                                  : OpenLocalTarget(item.target, /*directory=*/false));
    return preserver_->Apply(*target, item.target, item.attributes());
  }

  // These two run on the thread of the walk.
  void NoteName(const std::string& path) {
    unsynced_.insert(LocalParent(path));
    if (unsynced_.size() >= kMaxUnsyncedDirectories) SyncNames();
  }
  void SyncNames() {
    for (const client::Error& error : SyncLocalDirectories(unsynced_)) context_.Fail("", error);
    unsynced_.clear();
  }

 private:
  bool Salvages(const client::Error& error) const { return options_.salvage != nullptr && client::IsDataLoss(error); }

  // Removes what a killed process has left in the file's directory.
  void Tidy(const PlannedItem& file) {
    const std::string directory = LocalParent(file.target);
    const std::lock_guard lock(mutex_);
    if (tidied_.size() >= kMaxUnsyncedDirectories) tidied_.clear();
    if (tidied_.insert(directory).second) PendingFile::RemoveAbandoned(directory);
  }

  client::Result<PendingFile> Write(const PlannedItem& item, const client::FileStatus& status,
                                    const std::function<client::Result<>(int fd)>& fill) {
    Tidy(item);
    const Preserved& preserved = options_.rules.preserved;
    PICKET_ASSIGN(opened, SourceItemOf(client_, status, ""));
    const Attributes source = opened.attributes();
    auto file = BeginLocalCopy(item.target, preserved.mode ? 0600 : preserver_->NewMode(source), options_.rules.mirror);
    if (!file) return file;
    auto written = fill(file->fd());
    if (written && options_.replace) written = InheritLocalAttributes(file->fd(), item.target, !preserved.mode);
    if (!written) return std::unexpected(written.error());
    if (!preserved.time) return file;
    PICKET_ASSIGN(target, LocalTargetOf(file->fd()));
    auto applied = preserver_->Apply(*target, item.target, source);
    if (preserved.mode) {
      const std::lock_guard lock(mutex_);
      preserved_[&item] = std::move(applied);
    } else if (!applied) {
      return std::unexpected(applied.error());
    }
    return file;
  }

  client::Result<> Committed(const PlannedItem& item, client::Result<> result) {
    const std::lock_guard lock(mutex_);
    if (!result) preserved_.erase(&item);
    return result;
  }

  Context& context_;
  client::Client& client_;
  const DownloadOptions options_;
  const std::shared_ptr<Preserver> preserver_;
  std::set<std::string> unsynced_;  // directories that have new names
  std::mutex mutex_;
  std::set<std::string> tidied_;
  std::map<const PlannedItem*, client::Result<>> preserved_;  // of files that are written and not yet finished
};

}  // namespace

PlanSteps GetSteps(Context& context, client::Client& client, const DownloadOptions& options, uint32_t workers) {
  const auto preserver = std::make_shared<Preserver>(context, options.rules, client.user());
  const auto getter = std::make_shared<Getter>(context, client, options, preserver);
  const auto make = [getter](const std::vector<std::string>& paths, uint32_t mode) {
    std::vector<client::Result<bool>> results;
    for (const std::string& path : paths) {
      results.push_back(MakeLocalDirectory(path, mode));
      getter->NoteName(path);
    }
    return results;
  };
  const auto open = [](const std::string& path) { return OpenLocalTarget(path, /*directory=*/true); };
  PlanSteps steps = DirectorySteps(context, {make, open, LocalUserName(geteuid())}, preserver);
  steps.copy_file = [getter](Progress& progress, const PlannedItem& file) { return getter->GetFile(progress, file); };
  steps.copy_batch = [getter](Progress& progress, const Items& files) { return getter->GetBatch(progress, files); };
  steps.make_link = [getter](const PlannedItem& item) { return getter->MakeLink(item); };
  steps.batch_files = BatchFilesFor(workers);
  steps.failures_name_source = true;
  steps.copied = [getter](const PlannedItem& file) { getter->NoteName(file.target); };
  steps.files_done = [getter] { getter->SyncNames(); };
  if (options.rules.preserved.mode) {
    steps.finish_file = [getter](const PlannedItem& file) { return getter->Finish(file); };
  }
  return steps;
}

}  // namespace picket::cli

#include "client/cli/engine/copy/plan.h"

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <ranges>
#include <thread>

#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/mutation.h"

namespace picket::cli {
namespace {

using Step = std::function<client::Result<>(const PlannedItem&)>;

constexpr size_t kWindowItems = 2048;     // their directories are made together, before their files are queued
constexpr size_t kMaxQueuedFiles = 8192;  // how far the walk runs ahead of the oldest file that is not reported
constexpr uint64_t kBatchBytes = 4 << 20;
// A put is forwarded only when it has arrived whole, so it takes several at once to fill the links.
constexpr uint64_t kLargeFilesInBatch = 4;
constexpr size_t kFilesPerHelper = 8;
constexpr size_t kMaxHelpers = 15;  // threads, of one worker

// Either step may be empty.
client::Result<> FinishItem(const Step& preserve, const Step& remove_source, const PlannedItem& item) {
  if (auto done = preserve ? preserve(item) : client::Result<>(); !done) {
    done.error().message = "copied, but -p could not preserve every attribute: " + done.error().message;
    return done;
  }
  auto removed = remove_source ? remove_source(item) : client::Result<>();
  if (!removed) removed.error().message = "copied, but the source was not removed: " + removed.error().message;
  return removed;
}

ptrdiff_t DepthOfTarget(const PlannedItem& item) {
  return std::ranges::count(std::string_view(item.target.data(), item.target.find_last_not_of('/') + 1), '/');
}

// One large file, or a batch of small ones.
struct Job {
  struct File {
    PlannedItem item;
    std::optional<client::Result<uint64_t>> bytes = {};  // nothing: it was not tried
    bool up_to_date = false;
    client::Result<> finished = {};
  };
  std::vector<File> files;
  uint64_t bytes = 0;
  bool done = false;
};

// For steps that wait for the master: what is in flight together shares a commit.
void InParallel(const std::vector<Job::File*>& files, const std::function<void(Job::File*)>& step,
                size_t max_helpers = kMaxHelpers) {
  std::atomic<size_t> next = 0;
  const auto work = [&] {
    for (size_t i = next++; i < files.size(); i = next++) step(files[i]);
  };
  std::vector<std::jthread> others;
  while (others.size() < std::min(files.size() / kFilesPerHelper, max_helpers)) others.emplace_back(work);
  work();
}

// Everything but Work and what it calls runs on the thread of the walk.
class Copier {
 public:
  Copier(Context& context, const Walk& walk, const PlanSteps& steps, uint32_t workers)
      : context_(context),
        walk_(walk),
        steps_(steps),
        max_workers_(workers),
        progress_(context.diagnostics, steps.transfers) {}

  Json Run() && {
    const bool walked = walk_({&context_, [this](PlannedItem&& item) { return Add(std::move(item)); }});
    counter_.request_stop();
    QueueWindow();
    Report(0);
    {
      const std::lock_guard lock(mutex_);
      closed_ = true;
    }
    queued_.notify_all();
    workers_.clear();
    MakeLinks(/*hard=*/false);
    MakeLinks(/*hard=*/true);
    if (hopeless_ && not_tried_ > 0) {
      context_.Warn("", fmt::format("{}{} more files were not tried", walked ? "" : "at least ", not_tried_));
    } else if (!walked && !Interrupted()) {
      context_.Warn("", "the rest of the source was not tried");
    }
    if (steps_.files_done) steps_.files_done();
    while (!made_.empty() && !Interrupted()) FinishDeepestDirectories();
    if (steps_.end) steps_.end();
    return std::move(copied_);
  }

 private:
  bool stopped() const { return hopeless_ || Interrupted(); }

  // A directory is finished after those below it, and together with others of its depth.
  void FinishDeepestDirectories() {
    std::deque<PlannedItem>& level = made_.rbegin()->second;
    std::deque<Job::File> taken;
    std::vector<Job::File*> all;
    for (; !level.empty() && all.size() < kWindowItems; level.pop_back()) {
      all.push_back(&taken.emplace_back(std::move(level.back())));
    }
    if (level.empty()) made_.erase(std::prev(made_.end()));
    const auto finish = [this](Job::File* directory) {
      if (Interrupted()) return;
      directory->finished = FinishItem(steps_.finish_directory, steps_.remove_source, directory->item);
    };
    InParallel(all, finish, kDefaultWorkers * kMaxHelpers);
    for (const Job::File& directory : taken) {
      if (!directory.finished) context_.Fail(directory.item.target, directory.finished.error());
    }
  }

  bool Add(PlannedItem&& item) {
    window_.push_back(std::move(item));
    if (window_.size() < kWindowItems) return true;
    // The walk is about to wait for the copies, so another one finds the total for the progress bar.
    if (context_.diagnostics.is_terminal() && !counter_.joinable()) {
      counter_ = std::jthread([this](const std::stop_token& stop) { Count(stop); });
    }
    QueueWindow();
    return !stopped();
  }

  void Count(const std::stop_token& stop) {
    uint64_t files = 0;
    uint64_t bytes = 0;
    walk_({.add = [&](PlannedItem&& item) {
      if (!item.directory) progress_.RaiseTotal(++files, bytes += item.length);
      return !stop.stop_requested();
    }});
  }

  bool IsMissing(const std::string& target) const {
    return std::ranges::any_of(missing_, [&target](const std::string& top) { return IsWithin(target, top); });
  }

  void MakeDirectories() {
    std::map<ptrdiff_t, Items> by_depth;
    for (const PlannedItem& item : window_) {
      if (item.directory && item.present && steps_.enter_directory && !stopped()) steps_.enter_directory(item);
      if (!item.directory || item.present) continue;
      by_depth[DepthOfTarget(item)].push_back(&item);
    }
    for (auto& [depth, directories] : by_depth) {
      if (stopped()) return;
      std::erase_if(directories, [this](const PlannedItem* directory) { return IsMissing(directory->target); });
      const auto results = steps_.make_directories(directories);
      for (size_t i = 0; i < results.size(); ++i) {
        if (results[i]) continue;
        context_.Fail(directories[i]->target, results[i].error());
        missing_.push_back(directories[i]->target);
        if (IsHopeless(results[i].error())) hopeless_ = true;
      }
    }
  }

  void QueueWindow() {
    MakeDirectories();
    const bool made_all = !stopped();
    if (!missing_.empty()) std::erase_if(window_, [this](const PlannedItem& item) { return IsMissing(item.target); });
    for (const PlannedItem& item : window_) {
      total_files_ += item.directory ? 0 : 1;
      total_bytes_ += item.directory ? 0 : item.length;
    }
    progress_.RaiseTotal(total_files_, total_bytes_);
    Job batch;
    for (PlannedItem& item : window_) {
      if (item.directory) {
        if (made_all) context_.Succeed();
        if (made_all && (steps_.finish_directory || steps_.remove_source)) {
          std::deque<PlannedItem>& level = made_[DepthOfTarget(item)];
          level.push_back(std::move(item));
        }
        continue;
      }
      if (item.is_link_or_special()) {
        links_.push_back({std::move(item)});
        continue;
      }
      const bool small = steps_.copy_batch && !item.sparse && item.length <= progress_.Piece(steps_.small_file_bytes);
      if (!small) Queue(&batch);
      batch.bytes += item.length;
      const uint64_t batch_bytes = progress_.Piece(std::max(kBatchBytes, kLargeFilesInBatch * item.length));
      batch.files.push_back({std::move(item)});
      const bool first = workers_.empty();
      const bool full = batch.files.size() >= steps_.batch_files || batch.bytes >= batch_bytes;
      if (!small || first || full) Queue(&batch);
      // If the cluster cannot take a file, that is one message instead of one for each file of several batches.
      if (first && small) Report(0);
    }
    Queue(&batch);
    window_.clear();
  }

  // Leaves `job` empty.
  void Queue(Job* job) {
    if (job->files.empty()) return;
    // A single file is copied on the main thread, which gets the signals. Another thread could see the end of a pipe
    // before the Ctrl-C that caused it, and store the part that had come.
    if (total_files_ == 1) {
      Copy(job);
      Report(job->files.front());
      *job = Job();
      return;
    }
    {
      const std::lock_guard lock(mutex_);
      queued_files_ += job->files.size();
      jobs_.push_back(std::exchange(*job, Job()));
      waiting_.push_back(&jobs_.back());
    }
    queued_.notify_one();
    if (workers_.size() < max_workers_) workers_.emplace_back([this] { Work(); });
    Report(kMaxQueuedFiles);
  }

  // Reports the jobs that are done, oldest first, and waits until at most so many files are left.
  void Report(size_t files_left) {
    std::unique_lock lock(mutex_);
    while (!jobs_.empty() && (jobs_.front().done || queued_files_ > files_left)) {
      done_.wait(lock, [this] { return jobs_.front().done; });
      const Job job = std::move(jobs_.front());
      jobs_.pop_front();
      queued_files_ -= job.files.size();
      lock.unlock();
      for (const Job::File& file : job.files) Report(file);
      lock.lock();
    }
  }

  void Report(const Job::File& file) {
    const PlannedItem& item = file.item;
    if (!file.bytes) {
      ++not_tried_;
      return;
    }
    const client::Result<uint64_t>& bytes = *file.bytes;
    if (item.first_name && !(bytes && file.up_to_date)) first_names_[item.target] = bytes.has_value();
    if (!bytes && IsDevice(item.special) && bytes.error().kind == client::ErrorKind::kPermissionDenied) {
      return context_.Skip(item.source, fmt::format("{}, which you may not create", NamesOf(item.special.kind).phrase));
    }
    if (!bytes) return context_.Fail(steps_.failures_name_source ? item.source : item.target, bytes.error());
    context_.Succeed();
    if (!file.finished) context_.Fail(item.target, file.finished.error());
    if (file.up_to_date) return;
    if (steps_.copied) steps_.copied(item);
    if (context_.options.verbose) context_.Note(fmt::format("{} -> {}: {} bytes", item.source, item.target, *bytes));
    if (!context_.options.json) return;
    copied_.push_back({{"source", item.source}, {"target", item.target}, {"bytes", *bytes}});
    if (!item.is_link_or_special()) return;
    copied_.back()["type"] = item.link_to.empty() ? NamesOf(item.special.kind).json : "hard_link";
  }

  void MakeLinks(bool hard) {
    std::vector<Job::File*> links;
    for (Job::File& link : links_) {
      if (link.item.link_to.empty() != hard) links.push_back(&link);
    }
    InParallel(links, [this](Job::File* link) { MakeLink(link); });
    for (const Job::File* link : links) Report(*link);
  }

  void MakeLink(Job::File* link) {
    if (stopped()) return;
    const PlannedItem& item = link->item;
    const bool hard = !item.link_to.empty();
    const auto first = first_names_.find(item.link_to);
    const bool first_was_written = hard && first != first_names_.end();
    // What is at the first name then is not the source's file, and may be outside the destination (I361).
    if (hard && (IsMissing(item.link_to) || (first_was_written && !first->second)) &&
        !PICKET_MUTANT(copy_link_to_copy)) {
      const std::string cause = fmt::format("not linked, because {} was not copied", item.link_to);
      const auto kind = IsDevice(item.special) ? client::ErrorKind::kPermissionDenied : client::ErrorKind::kConflict;
      return End(link, std::unexpected(client::Error{.kind = kind, .code = "CONFLICT", .message = cause}));
    }
    link->up_to_date = item.present && !first_was_written;
    const auto made = link->up_to_date ? client::Result<>() : steps_.make_link(item);
    End(link, made ? client::Result<uint64_t>(0) : std::unexpected(made.error()));
    if (made && !hard) link->finished = FinishItem(steps_.finish_file, steps_.remove_source, item);
  }

  void Work() {
    std::unique_lock lock(mutex_);
    while (true) {
      queued_.wait(lock, [this] { return closed_ || !waiting_.empty(); });
      if (waiting_.empty()) return;
      Job* const job = waiting_.front();
      waiting_.pop_front();
      lock.unlock();
      Copy(job);
      lock.lock();
      job->done = true;
      done_.notify_one();
    }
  }

  void Copy(Job* job) {
    std::vector<Job::File*> present;
    for (Job::File& file : job->files) {
      if (file.item.present) present.push_back(&file);
    }
    InParallel(present, [this](Job::File* file) { Compare(file); });
    std::vector<Job::File*> wanted;
    Items items;
    for (Job::File& file : job->files) {
      if (file.bytes) continue;
      wanted.push_back(&file);
      items.push_back(&file.item);
    }
    BatchResults results(items.size());
    if (items.size() > 1 && !stopped()) results = steps_.copy_batch(progress_, items);
    for (size_t i = 0; i < wanted.size(); ++i) {
      if (results[i]) End(wanted[i], std::move(*results[i]));
    }
    for (Job::File* file : wanted) {
      if (file->bytes || stopped()) continue;
      progress_.SetName(std::string(BaseName(file->item.source)));
      End(file, steps_.copy_file(progress_, file->item));
    }
    if (!steps_.finish_file && !steps_.remove_source) return;
    std::vector<Job::File*> there;
    for (Job::File& file : job->files) {
      if (file.bytes && *file.bytes) there.push_back(&file);
    }
    InParallel(there, [this](Job::File* file) {
      file->finished = FinishItem(steps_.finish_file, steps_.remove_source, file->item);
    });
  }

  void Compare(Job::File* file) {
    if (stopped()) return;
    const auto same = steps_.up_to_date(file->item);
    if (same && !*same) return;
    file->up_to_date = true;
    progress_.AddDone(file->item.length);
    End(file, same ? client::Result<uint64_t>(0) : std::unexpected(same.error()));
  }

  void End(Job::File* file, client::Result<uint64_t> bytes) {
    if (!bytes && IsHopeless(bytes.error())) hopeless_ = true;
    file->bytes = std::move(bytes);
    progress_.AddFilesDone(1);
  }

  Context& context_;
  const Walk& walk_;
  const PlanSteps& steps_;
  const size_t max_workers_;
  Progress progress_;
  std::atomic<bool> hopeless_ = false;  // something failed for want of a master or servers: so would the rest

  std::vector<PlannedItem> window_;
  std::vector<std::string> missing_;         // directories that could not be made
  std::deque<Job::File> links_;              // and special files
  std::map<std::string, bool> first_names_;  // that were not up to date: whether they were copied
  // Directories that are to be finished, by depth.
  std::map<ptrdiff_t, std::deque<PlannedItem>> made_;
  uint64_t total_files_ = 0;
  uint64_t total_bytes_ = 0;
  uint64_t not_tried_ = 0;
  Json copied_ = Json::array();

  std::mutex mutex_;  // of the following
  std::condition_variable queued_;
  std::condition_variable done_;
  std::deque<Job> jobs_;      // not reported yet
  std::deque<Job*> waiting_;  // those that no worker has taken
  size_t queued_files_ = 0;
  bool closed_ = false;

  // Last: they use the members above.
  std::vector<std::jthread> workers_;
  std::jthread counter_;
};

}  // namespace

Json RunPlan(Context& context, const Walk& walk, const PlanSteps& steps, uint32_t workers) {
  return Copier(context, walk, steps, workers != 0 ? workers : kDefaultWorkers).Run();
}

void PrintCopied(Context& context, Json copied) {
  if (context.options.json) context.out.PrintJson({{"copied", std::move(copied)}});
}

}  // namespace picket::cli

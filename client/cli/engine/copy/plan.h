// A copy of trees: a walk names the directories and files, and workers copy them meanwhile.
// The same for put, get, cp and sync, which differ in their walks and in how they make a directory and copy a file.
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "client/cli/engine/copy/attributes.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/output/progress.h"
#include "client/cli/shell/context.h"

namespace picket::cli {

struct PlannedItem {
  std::string source;
  std::string target;
  uint64_t length = 0;  // of a file
  uint32_t mode = 0;
  int64_t mtime_ns = 0;
  std::string owner = {};
  std::string group = {};
  uint32_t replication = 0;  // of a file written into the store; 0: inherited
  bool directory = false;
  bool present = false;  // the target is such a directory, or a file of this length (see PlanSteps::up_to_date)
  std::optional<Attributes> existing = {};  // of the target, if the walk has seen one of the same type
  // Of a source in the store that has an ACL. `mode` is then only what is safe without it (SourceItemOf).
  AclEntries acl = {};
  uint32_t mode_with_acl = 0;
  client::SpecialFile special = {};  // it is `present` if the target is the same special file
  bool sparse = false;               // it has holes that are to be kept
  bool no_follow = false;            // a local source that must not be read if it has become a symbolic link
  // Hard links. The first name of a file is copied, and each later one is linked to the first one's target. It is
  // `present` if the two targets were one file before the copy.
  bool first_name = false;
  std::string link_to = {};

  bool is_link_or_special() const { return IsSpecial(special) || !link_to.empty(); }
  Attributes attributes() const { return {mode, mtime_ns, owner, group, directory, acl}; }
};
using Items = std::vector<const PlannedItem*>;

// Receives what a walk finds. Each function returns whether the walk is to go on.
struct Sink {
  // Null for a walk that only counts: it must report nothing and change nothing, and may run on another thread.
  Context* context = nullptr;
  std::function<bool(PlannedItem&&)> add;

  bool Skip(std::string_view object, std::string_view reason) const;
  bool Fail(std::string_view object, const client::Error& error) const;
};
// Gives parents before children. Returns false if it ended early. May be called several times.
using Walk = std::function<bool(const Sink&)>;

// Whether a directory joined with `name` is an entry of that directory.
bool IsPlainName(std::string_view name);

// A hidden name beside `path`, for what is going to replace it. It depends only on the path, so a later run finds what
// a killed one has left.
std::string TemporaryNameFor(const std::string& path);

// Leaves out the files whose target is that of an earlier file, and reports those that have another source.
// `targets` are those of the walk's roots; only if they overlap does it have to remember the files.
Walk WithoutCollisions(const std::vector<std::string>& targets, Walk walk);

// As in write_options.h, for the number of items that the walk gives.
bool FitConditions(Context& context, const client::Conditions& conditions, const Walk& walk);

inline constexpr uint64_t kSmallFileBytes = (1 << 20) - 1;
inline constexpr uint64_t kWholeFileBytes = 4 << 20;  // the most that the cluster stores with one put
inline constexpr uint32_t kDefaultWorkers = 4;

// For each file, how many bytes were copied. Nothing: it was left for copy_file.
using BatchResults = std::vector<std::optional<client::Result<uint64_t>>>;

struct PlanSteps {
  // None of the directories is below another.
  std::function<std::vector<client::Result<>>(const Items&)> make_directories = {};
  // Optional: for each directory that is `present`, before anything in it changes.
  std::function<void(const PlannedItem&)> enter_directory = {};
  // The steps for files run on several threads at once. Returns how many bytes were copied.
  std::function<client::Result<uint64_t>(Progress&, const PlannedItem&)> copy_file;
  // Optional: copies up to `batch_files` small files together.
  std::function<BatchResults(Progress&, const Items&)> copy_batch = {};
  size_t batch_files = client::Client::kFilesInFlight;
  uint64_t small_file_bytes = kSmallFileBytes;
  // Creates a special file or a hard link. It runs once every directory and file is there, so that no path of the copy
  // can lead through a symbolic link that the copy has created (I360).
  std::function<client::Result<>(const PlannedItem&)> make_link = {};
  TransferHook transfers = {};
  // Whether a failure names the source or the target: that of the two which is in the store.
  bool failures_name_source = false;
  // Asked of each file that is `present`. If true, the file is finished without being copied.
  std::function<client::Result<bool>(const PlannedItem&)> up_to_date = {};
  // Optional, for -p: gives the copy the attributes of its source. A directory gets them once everything below it
  // is there, children before parents. After a failure the copy stays.
  std::function<client::Result<>(const PlannedItem&)> finish_directory = {};
  std::function<client::Result<>(const PlannedItem&)> finish_file = {};
  // Optional, for a move: runs for each file and directory that was copied and finished without a failure, children
  // before parents.
  std::function<client::Result<>(const PlannedItem&)> remove_source = {};
  // Optional, on the thread of the walk: after each file that was copied, in the walk's order; after all files,
  // before the directories are finished; and after everything. The last two also run after an interruption.
  std::function<void(const PlannedItem&)> copied = {};
  std::function<void()> files_done = {};
  std::function<void()> end = {};
};

// Copies up to `workers` files or batches at once (0: kDefaultWorkers). Reports each failure, in the walk's order, and
// goes on with the rest; what lies below a directory that could not be made is left out. With --json it returns what
// was copied: [{"source","target","bytes"}]. Apart from that list, links, and the directories that are to be finished
// or removed, it holds a bounded number of items.
Json RunPlan(Context& context, const Walk& walk, const PlanSteps& steps, uint32_t workers);

// With --json: {"copied":[…]}.
void PrintCopied(Context& context, Json copied);

}  // namespace picket::cli

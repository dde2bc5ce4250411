#include "client/core/snapshot_restore.h"

#include <fmt/format.h>

#include <map>
#include <optional>

#include "client/core/links.h"
#include "client/core/restore_needs.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/sync.h"
#include "proto/snapshot.pb.h"

namespace picket::snapshots {
namespace {

class TreeRestore {
 public:
  explicit TreeRestore(FileSystem* files) : files_(*files) {}

  Task<Result<RestoreSummary>> Run(std::string source, std::string target, bool overwrite) {
    PICKET_CO_ASSIGN(shown, co_await files_.Stat(source));
    if (shown.as_of() == 0) {
      co_return Fail(Code::kInvalidArgument, fmt::format("'{}' is not in a snapshot", Printable(source)));
    }
    as_of_ = shown.as_of();
    while (target.size() > 1 && target.ends_with('/')) target.pop_back();
    Item top{std::move(source), std::move(target), std::move(shown)};
    PICKET_CO_TRY(co_await FindPresent(&top));
    if (top.present && IsTree(*top.present) && !IsTree(top.shown)) {
      co_return Fail(Error(Code::kIsDirectory, fmt::format("'{}' is a directory", Printable(top.target)))
                         .WithNextStep("give the whole path that the file is to have"));
    }
    if (top.present && !overwrite) {
      co_return Fail(Error(Code::kAlreadyExists, fmt::format("'{}' exists", Printable(top.target)))
                         .WithNextStep("restore it elsewhere (--to), or move what differs to the trash (--overwrite)"));
    }
    if (top.present) replaced_ = top.target;
    if (Status possible = co_await CheckAll(top); !possible) {
      possible.error().message += " (nothing was changed)";
      co_return Fail(possible.error());
    }
    Status done;
    if (limited_ && IsKeptTree(top)) done = co_await ClearTree(top, /*is_top=*/true);
    if (done && limited_ && IsKeptTree(top)) done = co_await FindPresent(&top);
    if (done && IsTree(top.shown)) {
      done = co_await RestoreTree(top, /*is_top=*/true);
    } else if (done) {
      done = co_await RestoreName(top);
    }
    if (done) co_return std::move(summary_);
    if (done.error().code == Code::kQuotaExceeded) done.error().next_step = kRoomForRestore;
    co_return Fail(done.error());
  }

 private:
  static constexpr size_t kAtOnce = 32;
  static constexpr size_t kMaxFailuresKept = 100;
  static constexpr uint32_t kPageSize = 256;
  static constexpr int kMaxWaitsForRoom = 300;
  static constexpr Nanos kWaitForRoom = 200ms;
  using Response = proto::RestoreEntryResponse;

  struct Item {
    std::string source;
    std::string target;
    proto::FileStatus shown = {};
    std::optional<proto::FileStatus> present = {};
    std::string missing_above = {};  // the topmost directory above it that is yet to be created

    Item Child(const proto::FileStatus& entry) const {
      return {source + "/" + entry.name(),
              (target == "/" ? target : target + "/") + entry.name(),
              entry,
              {},
              missing_above.empty() && !IsKeptTree(*this) ? target : missing_above};
    }
    bool unchanged() const {
      return present && present->inode() == shown.inode() && present->mod_revision() == shown.mod_revision() &&
             (!present->open() || present->chunk_count() == 0);
    }
    // Where a file is built, so that its own name never shows a part of it.
    std::string temporary() const {
      return fmt::format("{}/.picket-restore-{:x}", target.substr(0, target.rfind('/')), shown.inode());
    }
  };
  // A restored file that has further names in the snapshot.
  struct LinkedFile {
    std::string path;
    uint64_t inode = 0;
    uint32_t names_left = 0;
  };

  static bool IsTree(const proto::FileStatus& status) { return status.type() == proto::DIRECTORY; }
  static bool IsKeptTree(const Item& item) { return IsTree(item.shown) && item.present && IsTree(*item.present); }
  // These concern one entry, and the others are still restored.
  static bool SparesOthers(const Error& error) {
    return error.code == Code::kPermissionDenied || error.code == Code::kConflict || error.code == Code::kAlreadyExists;
  }
  // Of the errors of a check, all but the caller's lack of rights for one entry.
  static bool StopsAll(const Error& error) {
    return error.code != Code::kPermissionDenied || error.detail == ErrorDetail::kGuarded ||
           error.detail == ErrorDetail::kPinnedByGuard;
  }
  uint64_t changes() const { return summary_.restored + summary_.trashed + summary_.failed; }

  Task<Status> FindPresent(Item* item) {
    auto present = co_await files_.Stat(item->target);
    if (present) item->present = std::move(*present);
    co_return present || present.error().code == Code::kNotFound ? Status() : Fail(present.error());
  }

  Task<Result<Response>> Send(std::string source, std::string path, bool filling, uint64_t version = 0) {
    proto::RestoreEntryRequest request;
    request.set_source(std::move(source));
    request.set_path(std::move(path));
    request.set_as_of(as_of_);
    request.set_filling(filling);
    request.set_version(version);
    co_return co_await files_.Change<Response>(proto::RESTORE_ENTRY, std::move(request));
  }

  // ---- the check

  proto::RestoreEntryRequest CheckOf(const Item& item, bool removal) const {
    proto::RestoreEntryRequest request;
    request.set_path(item.missing_above.empty() ? item.target : item.missing_above);
    request.set_as_of(as_of_);
    request.mutable_check()->set_replaced(replaced_);
    if (!removal) request.mutable_check()->set_source(item.source);
    return request;
  }

  Task<Result<Response>> Ask(proto::RestoreEntryRequest check) {
    co_return co_await files_.Ask<Response>(proto::RESTORE_ENTRY, check);
  }

  // Fails only for what would stop the restore, or leave a rollback half done.
  Task<Status> CheckEntry(Item item, bool removal) {
    const proto::RestoreEntryRequest check = CheckOf(item, removal);
    const auto checked = co_await Ask(check);
    if (checked) {
      limited_ = limited_ || checked->limited();
      needs_.Add(check, *checked);
      co_return Status();
    }
    Error error = checked.error();
    const bool has_snapshots = error.code == Code::kConflict;
    if (!StopsAll(error)) co_return Status();
    // The master advises to remove the snapshots, or to move the directory to a place where it is in the way again.
    if (has_snapshots && item.present) error.next_step = "move that directory out of the tree (picket mv)";
    co_return Fail(std::move(error));
  }

  Task<Status> CheckItem(Item item) {
    if (!IsTree(item.shown) && item.shown.link_count() > 1 && !item.present) {
      const auto [known, first] = names_left_.try_emplace(item.shown.inode(), item.shown.link_count());
      if (--known->second == 0) names_left_.erase(known);
      if (!first) co_return Status();
    }
    if (!item.unchanged()) PICKET_CO_TRY(co_await CheckEntry(item, /*removal=*/false));
    if (!IsTree(item.shown) || (!IsKeptTree(item) && !limited_)) co_return Status();
    if (IsKeptTree(item)) PICKET_CO_TRY(co_await ForEachEntry(item, Pass::kCheckRemovals));
    co_return co_await ForEachEntry(item, Pass::kCheck);
  }

  Task<Status> CheckAll(Item top) {
    // A refusal comes again with the first change.
    const auto first = co_await Ask(CheckOf(top, /*removal=*/false));
    if (!first && IsRetryable(first.error().code)) co_return Fail(first.error());
    checks_ = first.has_value() && !PICKET_MUTANT(restore_checks_first);
    if (!checks_) co_return Status();
    limited_ = first->limited();
    PICKET_CO_TRY(co_await CheckItem(top));
    for (int waits = 0; needs_.Unsettled() != nullptr && waits < kMaxWaitsForRoom; ++waits) {
      co_await files_.env().Sleep(kWaitForRoom);
      PICKET_CO_ASSIGN(again, co_await Ask(*needs_.Unsettled()));
      needs_.Update(again);
    }
    co_return needs_.Check();
  }

  // Whether the entry that is there can stay. It fails if that could not be replaced.
  Task<Result<bool>> IsUnchanged(Item item) {
    if (item.unchanged()) co_return true;
    if (!item.present || !checks_) co_return false;
    PICKET_CO_ASSIGN(checked, co_await Ask(CheckOf(item, /*removal=*/false)));
    co_return checked.unchanged();
  }

  // ---- the changes

  Task<Status> ClearTree(Item item, bool is_top) {
    if (NeedsPreparing(item, is_top)) PICKET_CO_TRY(co_await Send(item.source, item.target, /*filling=*/true));
    PICKET_CO_TRY(co_await ForEachEntry(item, Pass::kClearAdded));
    co_return co_await ForEachEntry(item, Pass::kClear);
  }

  Task<Status> ClearItem(Item item) {
    if (IsKeptTree(item)) co_return co_await ClearTree(std::move(item), /*is_top=*/false);
    PICKET_CO_ASSIGN(unchanged, co_await IsUnchanged(item));
    if (unchanged || !item.present) co_return Status();
    co_return co_await MoveToTrash(item.target, item.present->inode());
  }

  // The master judges the top before anything in it is moved.
  static bool NeedsPreparing(const Item& item, bool is_top) {
    return is_top || !item.unchanged() || (item.shown.mode() & 0700) != 0700;
  }

  Task<Status> MoveToTrash(std::string path, uint64_t inode) {
    PICKET_CO_TRY(co_await files_.Remove(std::move(path), /*recursive=*/true, /*skip_trash=*/false, InodeId(inode)));
    ++summary_.trashed;
    co_return Status();
  }

  void NoteShortfalls(const Item& item, const Response& restored) {
    if (restored.reassigned()) ++summary_.reassigned;
    for (const std::string& setting : restored.omitted()) {
      if (++summary_.omitted <= kMaxFailuresKept) summary_.omissions.emplace_back(item.target, setting);
    }
  }

  // Returns the new inode.
  Task<Result<uint64_t>> RestoreFile(Item item) {
    const bool direct = !item.present && item.shown.chunk_count() <= Response::CHUNKS_PER_REQUEST;
    const std::string path = direct ? item.target : item.temporary();
    auto made = co_await Send(item.source, path, false);
    if (!made && !direct && made.error().code == Code::kAlreadyExists) {  // an earlier attempt has left it
      PICKET_CO_TRY(co_await MoveToTrash(path, 0));
      made = co_await Send(item.source, path, false);
    }
    if (!made) co_return Fail(made.error());
    const InodeId inode(made->status().inode());
    NoteShortfalls(item, *made);
    if (direct) co_return inode.value;
    while (made && made->incomplete()) made = co_await Send(item.source, path, false, made->status().mod_revision());
    Status placed = made ? Status() : Fail(made.error());
    if (placed && item.present) placed = co_await MoveToTrash(item.target, item.present->inode());
    if (placed) placed = co_await files_.Rename(path, item.target, /*overwrite=*/false);
    if (placed) co_return inode.value;
    if (!IsRetryable(placed.error().code))
      std::ignore = co_await files_.Remove(path, false, /*skip_trash=*/true, inode);
    co_return Fail(placed.error());
  }

  Task<Status> RestoreName(Item item) {
    if (const auto known = linked_.find(item.shown.inode()); known != linked_.end()) {
      const LinkedFile file = known->second;
      if (--known->second.names_left == 0) linked_.erase(known);
      if (item.present && item.present->inode() == file.inode) co_return Status();
      if (item.present) PICKET_CO_TRY(co_await MoveToTrash(item.target, item.present->inode()));
      PICKET_CO_TRY(co_await links::Link(&files_, file.path, item.target, /*overwrite=*/false));
      ++summary_.restored;
      co_return Status();
    }
    PICKET_CO_ASSIGN(unchanged, co_await IsUnchanged(item));
    Result<uint64_t> inode = item.present ? item.present->inode() : 0;
    if (!unchanged) {
      if (item.present && limited_) {
        PICKET_CO_TRY(co_await MoveToTrash(item.target, item.present->inode()));
        item.present.reset();
      }
      inode = co_await RestoreFile(item);
      if (!inode) co_return Fail(inode.error());
      ++summary_.restored;
    }
    if (item.shown.link_count() > 1) linked_[item.shown.inode()] = {item.target, *inode, item.shown.link_count() - 1};
    co_return Status();
  }

  Task<Status> RestoreTree(Item item, bool is_top) {
    const bool exists = item.present && IsTree(*item.present);
    if (item.present && !exists) PICKET_CO_TRY(co_await MoveToTrash(item.target, item.present->inode()));
    const uint64_t before = changes();
    const bool prepares = NeedsPreparing(item, is_top);
    if (prepares) PICKET_CO_TRY(co_await Send(item.source, item.target, /*filling=*/true));
    if (!exists) ++summary_.restored;
    if (exists) PICKET_CO_TRY(co_await ForEachEntry(item, Pass::kRemove));
    PICKET_CO_TRY(co_await ForEachEntry(item, exists ? Pass::kReplace : Pass::kCreate));
    if (!prepares && changes() == before) co_return Status();
    PICKET_CO_ASSIGN(finished, co_await Send(item.source, item.target, /*filling=*/false));
    NoteShortfalls(item, finished);
    co_return Status();
  }

  enum class Pass : uint8_t { kCheckRemovals, kCheck, kClearAdded, kClear, kRemove, kCreate, kReplace };
  // The others list the snapshot.
  static bool ListsPresent(Pass pass) {
    return pass == Pass::kCheckRemovals || pass == Pass::kClearAdded || pass == Pass::kRemove;
  }

  Task<Status> ForEachEntry(Item directory, Pass pass) {
    for (std::string after;;) {
      PICKET_CO_ASSIGN(
          page, co_await files_.List(ListsPresent(pass) ? directory.target : directory.source, after, kPageSize));
      if (page.is_file()) co_return Fail(Code::kConflict, "a file has taken the place of the directory");
      std::vector<Item> independent;
      for (const proto::FileStatus& entry : page.entries()) {
        after = entry.name();
        Item child = directory.Child(entry);
        if (child.target == "/.Trash") continue;
        if (!ListsPresent(pass) && (IsTree(entry) || entry.link_count() > 1)) {
          co_await Visit(std::move(child), pass);
        } else {
          independent.push_back(std::move(child));
        }
      }
      co_await InLanes(&files_.env(), kAtOnce, independent.size(),
                       [&](size_t i) { return Visit(independent[i], pass); });
      if (!going_ || !page.more()) co_return going_;
    }
  }

  // `item.shown` is the present entry here.
  Task<Status> RemoveIfAdded(Item item, bool only_check) {
    const auto shown = co_await files_.Stat(item.source);
    if (shown) co_return Status();
    if (shown.error().code != Code::kNotFound) co_return Fail(shown.error());
    // Everything seems to be missing from a snapshot that has been removed.
    PICKET_CO_ASSIGN(directory, co_await files_.Stat(item.source.substr(0, item.source.rfind('/'))));
    if (directory.as_of() != as_of_) co_return Fail(Code::kNotFound, "the snapshot has been replaced");
    item.present = item.shown;
    if (only_check) co_return co_await CheckEntry(std::move(item), /*removal=*/true);
    co_return co_await MoveToTrash(item.target, item.shown.inode());
  }

  Task<Status> Treat(Item item, Pass pass) {
    if (ListsPresent(pass)) co_return co_await RemoveIfAdded(std::move(item), pass == Pass::kCheckRemovals);
    if (pass != Pass::kCreate && item.missing_above.empty()) PICKET_CO_TRY(co_await FindPresent(&item));
    if (pass == Pass::kCheck) co_return co_await CheckItem(std::move(item));
    if (pass == Pass::kClear) co_return co_await ClearItem(std::move(item));
    if (IsTree(item.shown)) co_return co_await RestoreTree(std::move(item), /*is_top=*/false);
    co_return co_await RestoreName(std::move(item));
  }

  Task<> Visit(Item item, Pass pass) {
    if (!going_) co_return;
    const bool checks = pass == Pass::kCheck || pass == Pass::kCheckRemovals;
    if (!checks) item.missing_above.clear();
    const Status done = co_await Treat(item, pass);
    if (done || !going_) co_return;
    const Error& error = done.error();
    if (checks) {
      // A directory that cannot be listed fails alone, later.
      if (StopsAll(error)) going_ = done;
    } else if (!SparesOthers(error)) {
      going_ = done;
      going_.error().message += " (the restore is incomplete, and can be repeated with --overwrite)";
    } else if (pass != Pass::kClear && pass != Pass::kClearAdded && ++summary_.failed <= kMaxFailuresKept) {
      summary_.failures.emplace_back(item.target, error);
    }
  }

  FileSystem& files_;
  uint64_t as_of_ = 0;
  std::string replaced_;  // the target, if it exists
  bool checks_ = false;   // the master answers them
  bool limited_ = false;  // by a quota, somewhere in the tree
  RestoreNeeds needs_;
  std::map<uint64_t, uint32_t> names_left_;  // of the files with several names that the check has met
  std::map<uint64_t, LinkedFile> linked_;    // by the inode in the snapshot
  RestoreSummary summary_;
  Status going_;  // the error that ends it
};

}  // namespace

Task<Result<RestoreSummary>> Restore(FileSystem* files, std::string source, std::string target, bool overwrite) {
  TreeRestore restore(files);
  co_return co_await restore.Run(std::move(source), std::move(target), overwrite);
}

}  // namespace picket::snapshots

#include "client/core/snapshot_restore.h"

#include <fmt/format.h>

#include <map>
#include <optional>

#include "client/core/links.h"
#include "common/base/printable.h"
#include "common/env/sync.h"
#include "proto/snapshot.pb.h"

namespace picket::snapshots {
namespace {

class TreeRestore {
 public:
  explicit TreeRestore(FileSystem* files) : files_(*files) {}

  Task<Result<RestoreSummary>> Run(std::string source, std::string target, bool overwrite) {
    auto shown = co_await files_.Stat(source);
    if (!shown) co_return Fail(shown.error());
    if (shown->as_of() == 0) {
      co_return Fail(Code::kInvalidArgument, fmt::format("'{}' is not in a snapshot", Printable(source)));
    }
    as_of_ = shown->as_of();
    while (target.size() > 1 && target.ends_with('/')) target.pop_back();
    Item top{std::move(source), std::move(target), std::move(*shown)};
    PICKET_CO_TRY(co_await FindPresent(&top));
    if (top.present && IsTree(*top.present) && !IsTree(top.shown)) {
      co_return Fail(Error(Code::kIsDirectory, fmt::format("'{}' is a directory", Printable(top.target)))
                         .WithNextStep("give the whole path that the file is to have"));
    }
    if (top.present && !overwrite) {
      co_return Fail(Error(Code::kAlreadyExists, fmt::format("'{}' exists", Printable(top.target)))
                         .WithNextStep("restore it elsewhere (--to), or move what differs to the trash (--overwrite)"));
    }
    PICKET_CO_TRY(co_await (IsTree(top.shown) ? RestoreTree(top, /*is_top=*/true) : RestoreName(top)));
    co_return std::move(summary_);
  }

 private:
  static constexpr size_t kAtOnce = 32;
  static constexpr size_t kMaxFailuresKept = 100;
  static constexpr uint32_t kPageSize = 256;
  using Response = proto::RestoreEntryResponse;

  struct Item {
    std::string source;
    std::string target;
    proto::FileStatus shown = {};
    std::optional<proto::FileStatus> present = {};

    Item Child(const proto::FileStatus& entry) const {
      return {source + "/" + entry.name(), (target == "/" ? target : target + "/") + entry.name(), entry};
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
    auto response = co_await files_.Change<Response>(proto::RESTORE_ENTRY, std::move(request));
    if (response || response.error().code != Code::kUnsupported) co_return response;
    co_return Fail(Error(Code::kUnsupported, "this master cannot restore from a snapshot")
                       .WithNextStep("upgrade the master, or copy the files out of the snapshot"));
  }

  Task<Status> MoveToTrash(std::string path, uint64_t inode) {
    PICKET_CO_TRY(co_await files_.Remove(std::move(path), /*recursive=*/true, /*skip_trash=*/false, InodeId(inode)));
    ++summary_.trashed;
    co_return Status();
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
    if (made->reassigned()) ++summary_.reassigned;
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
    Result<uint64_t> inode = item.shown.inode();
    if (!item.unchanged()) {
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
    // The master judges the top before anything in it is moved.
    const bool prepares = is_top || !item.unchanged() || (item.shown.mode() & 0700) != 0700;
    if (prepares) PICKET_CO_TRY(co_await Send(item.source, item.target, /*filling=*/true));
    if (!exists) ++summary_.restored;
    if (exists) PICKET_CO_TRY(co_await ForEachEntry(item, Pass::kRemove));
    PICKET_CO_TRY(co_await ForEachEntry(item, exists ? Pass::kReplace : Pass::kCreate));
    if (!prepares && changes() == before) co_return Status();
    const auto finished = co_await Send(item.source, item.target, /*filling=*/false);
    if (!finished) co_return Fail(finished.error());
    if (finished->reassigned()) ++summary_.reassigned;
    co_return Status();
  }

  enum class Pass : uint8_t { kRemove, kCreate, kReplace };

  Task<Status> ForEachEntry(Item directory, Pass pass) {
    for (std::string after;;) {
      const auto page =
          co_await files_.List(pass == Pass::kRemove ? directory.target : directory.source, after, kPageSize);
      if (!page) co_return Fail(page.error());
      if (page->is_file()) co_return Fail(Code::kConflict, "a file has taken the place of the directory");
      std::vector<Item> independent;
      for (const proto::FileStatus& entry : page->entries()) {
        after = entry.name();
        Item child = directory.Child(entry);
        if (child.target == "/.Trash") continue;
        if (pass != Pass::kRemove && (IsTree(entry) || entry.link_count() > 1)) {
          co_await Visit(std::move(child), pass);
        } else {
          independent.push_back(std::move(child));
        }
      }
      co_await InLanes(&files_.env(), kAtOnce, independent.size(),
                       [&](size_t i) { return Visit(independent[i], pass); });
      if (!going_ || !page->more()) co_return going_;
    }
  }

  // `item.shown` is the present entry here.
  Task<Status> RemoveIfAdded(Item item) {
    const auto shown = co_await files_.Stat(item.source);
    if (shown) co_return Status();
    if (shown.error().code != Code::kNotFound) co_return Fail(shown.error());
    // Everything seems to be missing from a snapshot that has been removed.
    const auto directory = co_await files_.Stat(item.source.substr(0, item.source.rfind('/')));
    if (!directory) co_return Fail(directory.error());
    if (directory->as_of() != as_of_) co_return Fail(Code::kNotFound, "the snapshot has been replaced");
    co_return co_await MoveToTrash(item.target, item.shown.inode());
  }

  Task<> Visit(Item item, Pass pass) {
    if (!going_) co_return;
    Status done;
    if (pass == Pass::kReplace) done = co_await FindPresent(&item);
    if (pass == Pass::kRemove) {
      done = co_await RemoveIfAdded(item);
    } else if (done) {
      done = co_await (IsTree(item.shown) ? RestoreTree(item, /*is_top=*/false) : RestoreName(item));
    }
    if (done || !going_) co_return;
    const Code code = done.error().code;
    if (code != Code::kPermissionDenied && code != Code::kConflict && code != Code::kAlreadyExists) {
      going_ = done;
      going_.error().message += " (the restore is incomplete, and can be repeated with --overwrite)";
    } else if (++summary_.failed <= kMaxFailuresKept) {
      summary_.failures.emplace_back(item.target, done.error());
    }
  }

  FileSystem& files_;
  uint64_t as_of_ = 0;
  std::map<uint64_t, LinkedFile> linked_;  // by the inode in the snapshot
  RestoreSummary summary_;
  Status going_;  // the error that ends it
};

}  // namespace

Task<Result<RestoreSummary>> Restore(FileSystem* files, std::string source, std::string target, bool overwrite) {
  TreeRestore restore(files);
  co_return co_await restore.Run(std::move(source), std::move(target), overwrite);
}

}  // namespace picket::snapshots

#include "tests/sim/workloads/random_changes.h"

#include <fmt/format.h>

#include <array>
#include <tuple>
#include <utility>

#include "client/core/acl.h"
#include "client/core/bucket.h"
#include "client/core/links.h"
#include "client/core/snapshot_calls.h"
#include "common/base/inode_path.h"

namespace picket::sim {
namespace {

template <class T>
Task<Status> OutcomeOf(Task<Result<T>> call) {
  PICKET_CO_TRY(co_await std::move(call));
  co_return Status();
}

Status OutcomeOfCopy(const FileSystem::Reflinked& copied) {
  PICKET_TRY(copied);
  if (!*copied) return Fail(Code::kUnsupported, "the chunks cannot be shared");
  return {};
}

template <class Writer>
Status KeepWriter(Result<std::unique_ptr<Writer>> opened, std::unique_ptr<Writer>* writer) {
  if (!opened) return Fail(opened.error());
  *writer = std::move(*opened);
  return {};
}

Buffer ContentOf(const ChangeArguments& a) { return Buffer::Copy(a.number % 3 == 0 ? std::to_string(a.number) : ""); }

Task<Status> PutFile(ChangeArguments a) {
  co_return co_await OutcomeOf(a.fs->WriteFile(a.path, ContentOf(a), {.overwrite = true, .parents = true}));
}

Task<Status> MakeEntry(ChangeArguments a) {
  if (a.number % 2 == 0) co_return co_await OutcomeOf(a.fs->Mkdir(a.path, false, 0755));
  Status made;
  const std::array paths = {a.path, a.path + "-too"};
  co_await a.fs->MkdirMany(paths, false, 0755, [&made](size_t index, const Result<proto::FileStatus>& status) {
    if (index == 0 && !status) made = Fail(status.error());
  });
  co_return made;
}

Task<Status> MakeSymlink(ChangeArguments a) {
  proto::SpecialFile special;
  special.set_kind(proto::SpecialFile::SYMLINK);
  special.set_target(a.source);
  co_return co_await OutcomeOf(links::MakeNode(a.fs, a.path, special, {}));
}

Task<Status> MakeLink(ChangeArguments a) { co_return co_await OutcomeOf(links::Link(a.fs, a.source, a.path, true)); }

Task<Status> MoveEntry(ChangeArguments a) {
  co_return co_await a.fs->Rename(a.source, a.path, RenameOptions{.overwrite = true, .replace_empty_directory = true});
}

Task<Status> DeleteEntry(ChangeArguments a) {
  co_return co_await OutcomeOf(a.fs->Remove(a.path, true, a.number % 3 == 0));
}

Task<Status> ResizeFile(ChangeArguments a) {
  co_return co_await OutcomeOf(links::Resize(a.fs, a.path, a.number % 30, {}));
}

Task<Status> ConcatFiles(ChangeArguments a) { co_return co_await OutcomeOf(a.fs->Concat(a.path, {a.source}, {})); }

Task<Status> CopyFile(ChangeArguments a) {
  co_return OutcomeOfCopy(co_await a.fs->Reflink({a.source, a.path, {.overwrite = true}}));
}

Task<Status> RecoverFile(ChangeArguments a) { co_return co_await OutcomeOf(a.fs->RecoverLease(a.path, false)); }

Task<Status> SetAttribute(ChangeArguments a) {
  const std::string text = fmt::format("u{}", a.number % 7);
  switch (a.number % 5) {
    case 0:
      co_return co_await OutcomeOf(a.fs->SetMode(a.path, 0700 + (a.number % 64)));
    case 1:
      co_return co_await OutcomeOf(a.fs->SetOwner(a.path, text, ""));
    case 2:
      co_return co_await OutcomeOf(a.fs->SetTime(a.path, static_cast<int64_t>(a.number)));
    case 3:
      co_return co_await a.fs->SetXattr(a.path, "user.note", text, {}, {});
    default:
      co_return co_await OutcomeOf(
          CallAcl(a.fs, a.path, proto::AclRequest::MODIFY, *ParseAclText("user:" + text + ":r--", true)));
  }
}

// The file may have moved after the Stat, so the outcome says nothing about the path.
Task<Status> ChangeByInode(ChangeArguments a) {
  const auto status = co_await a.fs->Stat(a.path);
  if (!status) co_return Fail(status.error());
  a.path = fmt::format("{}{}", a.number % 4 == 0 ? kInodePathPrefix : kAtPathPrefix, status->inode());
  std::ignore = co_await (a.number % 3 == 0 ? ResizeFile : SetAttribute)(a);
  co_return Fail(Code::kUnavailable, "the outcome is not known");
}

// Gives a file a second name and moves that name's directory to the trash.
Task<Status> TrashLinkedName(ChangeArguments a) {
  const std::string file = a.path.substr(0, a.path.rfind('/')) + "/a";
  PICKET_CO_TRY(co_await a.fs->WriteFile(a.path + "/a", ContentOf(a), {.overwrite = true, .parents = true}));
  PICKET_CO_TRY(co_await links::Link(a.fs, a.path + "/a", file, true));
  co_return co_await OutcomeOf(a.fs->Remove(a.path, true, false));
}

Task<Status> UseTrash(ChangeArguments a) {
  const std::string trash = "/.Trash/" + a.fs->call().user;
  const auto page = co_await a.fs->List(trash, "", 0);
  if (!page || page->entries().empty()) co_return Fail(Code::kNotFound, "the trash is empty");
  const proto::FileStatus& entry = page->entries(static_cast<int>(a.number / 4 % page->entries_size()));
  const std::string trashed = trash + "/" + entry.name();
  const std::string file = entry.type() == proto::DIRECTORY ? trashed + "/a" : trashed;
  std::ignore = co_await SetAttribute({a.fs, file, "", a.number});
  if (a.number % 4 == 0) std::ignore = co_await a.fs->Remove(trashed, true, true);
  const Status restored = co_await (a.number % 8 == 1 ? MakeLink : MoveEntry)(
      {a.fs, fmt::format("{}-{}", a.path, a.number % 3), a.number % 4 == 1 ? file : trashed});
  // It may be refused for the sake of a guard elsewhere.
  co_return restored ? Status() : Fail(Code::kConflict, restored.error().ToString());
}

// The first component of the path is the bucket.
std::pair<Bucket, std::string> ObjectAt(const ChangeArguments& a) {
  const size_t slash = a.path.find('/', 1);
  return {Bucket(a.fs, a.path.substr(0, slash)), a.path.substr(slash + 1)};
}

Task<Status> ChangeObject(ChangeArguments a) {
  auto [bucket, key] = ObjectAt(a);
  if (a.number % 4 == 0) co_return co_await bucket.Delete(key, true);
  co_return co_await OutcomeOf(bucket.Put({key}, ContentOf(a), {}));
}

// Takes one more step of an upload in the path's directory, whoever has begun it.
Task<Status> AdvanceUpload(ChangeArguments a) {
  a.path = a.path.substr(0, a.path.rfind('/')) + "/uploaded";
  auto [bucket, key] = ObjectAt(a);
  const auto uploads = co_await bucket.ListUploads({.prefix = key});
  if (!uploads) co_return Fail(uploads.error());
  if (uploads->entries.empty()) co_return co_await OutcomeOf(bucket.BeginUpload(key, {}));
  const std::string id = uploads->entries.front().id();
  if (a.number % 5 == 0) co_return co_await bucket.AbortUpload(key, id);
  const auto parts = co_await bucket.ListParts(key, id, 0, 10);
  if (!parts) co_return Fail(parts.error());
  if (parts->entries.empty()) {
    co_return co_await OutcomeOf(bucket.Put({.key = key, .upload_id = id, .part_number = 1}, Buffer::Copy("part"), {}));
  }
  proto::ContentTag tag;
  tag.set_upload_id(id);
  co_return OutcomeOfCopy(co_await bucket.CompleteUpload({key}, parts->entries, tag));
}

Task<Status> ChangeStorage(ChangeArguments a) {
  const std::string directory = a.path.substr(0, a.path.rfind('/'));
  if (a.number % 3 == 0) co_return co_await OutcomeOf(a.fs->SetReplication(a.path, 2 + (a.number % 2), {}));
  if (a.number % 3 == 1) co_return co_await OutcomeOf(a.fs->SetQuota(directory, {.max = 100'000}, {}));
  std::ignore = co_await snapshots::Take(*a.fs, directory, "backup");
  co_return co_await OutcomeOf(snapshots::Remove(*a.fs, directory, "backup"));
}

}  // namespace

std::span<const ChangeKind> ChangeKinds() {
  using enum ChangeKind::Target;
  using enum ChangeKind::Changes;
  static constexpr auto kKinds = std::to_array<ChangeKind>({
      {"put", kFile, kPath, PutFile},
      {"put", kFile, kPath, PutFile},
      {"put", kFile, kPath, PutFile},
      {"mkdir", kDirectory, kPath, MakeEntry},
      {"symlink", kFile, kPath, MakeSymlink},
      {"link", kFile, kPathAndSource, MakeLink},
      {"rename", kFile, kPathAndSource, MoveEntry},
      {"rename", kFile, kPathAndSource, MoveEntry},
      {"rename", kDirectory, kPathAndSource, MoveEntry},
      {"rename", kDirectory, kPathAndSource, MoveEntry},
      {"delete", kFile, kPath, DeleteEntry},
      {"delete", kDirectory, kPath, DeleteEntry},
      {"truncate", kFile, kPath, ResizeFile},
      {"concat", kFile, kPathAndSource, ConcatFiles},
      {"copy", kFile, kPath, CopyFile},
      {"lease recovery", kFile, kPath, RecoverFile},
      {"attribute", kFile, kPath, SetAttribute},
      {"attribute", kDirectory, kPath, SetAttribute},
      {"change by inode", kFile, kPath, ChangeByInode},
      {"link and delete", kDirectory, kPath, TrashLinkedName},
      {"restore", kDirectory, kPath, UseTrash},
      {"object", kFile, kPath, ChangeObject},
      {"upload", kDirectory, kPath, AdvanceUpload},
      {"upload", kDirectory, kPath, AdvanceUpload},
      {"storage setting", kFile, kOnlyStorage, ChangeStorage},
  });
  return kKinds;
}

Task<Status> OpenStream::Open(ChangeArguments a) {
  path_ = a.path;
  AppendFileOptions append{.create = true, .made = {.parents = true}};
  append.session.limits.set_soft_ms(3000);
  append.session.limits.set_hard_ms(15'000);
  const CreateFileOptions overwrite{.overwrite = true, .parents = true, .session = append.session};
  switch (a.number % 4) {
    case 0:
      co_return KeepWriter(co_await a.fs->OpenForAppend(path_, append), &sequential_);
    case 1:
      co_return KeepWriter(co_await a.fs->Create(path_, overwrite), &sequential_);
    case 2:
      co_return KeepWriter(co_await a.fs->OpenForWrite(path_, append), &random_);
    default:
      co_return KeepWriter(co_await a.fs->AppendRecords(path_, append), &records_);
  }
}

Task<Status> OpenStream::Write(std::string text) {
  if (records_) co_return co_await OutcomeOf(records_->Append(Buffer::Copy(text), false));
  if (random_) {
    PICKET_CO_TRY(co_await random_->WriteAt(0, Buffer::Copy(text)));
    co_return co_await random_->Flush();
  }
  PICKET_CO_TRY(co_await sequential_->Write(Buffer::Copy(text)));
  co_return co_await sequential_->Flush();
}

Task<Status> OpenStream::Close() {
  if (records_) return OutcomeOf(records_->Close());
  return OutcomeOf(random_ ? random_->Close() : sequential_->Close());
}

}  // namespace picket::sim

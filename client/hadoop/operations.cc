#include "client/hadoop/operations.h"

#include <algorithm>
#include <bit>

#include "client/core/links.h"
#include "client/hadoop/java_exception.h"
#include "client/hadoop/reserved_paths.h"

namespace picket::hadoop_rules {
namespace {

bool IsRoot(std::string_view path) { return path.find_first_not_of('/') == path.npos; }

// Prepares a further path of a request for the master.
Status TranslatePath(const Actor& actor, std::string* path) {
  PICKET_TRY(CheckPath(*path));
  *path = actor.names.Stored(MasterPath(*path));
  return CheckNotReserved(*path);
}

}  // namespace

std::string ShownName(const std::string& owner_or_group) {
  return owner_or_group.empty() ? "-" : owner_or_group;  // an empty column would break scripts that split listings
}

std::string RackPath(const std::string& rack) {
  if (rack.empty()) return "/default-rack";
  return rack.starts_with('/') ? rack : "/" + rack;
}

uint64_t ChunkSizeFor(uint64_t block_size) {
  return block_size == 0 ? 0 : std::bit_ceil(std::clamp(block_size, uint64_t{1} << 20, uint64_t{1} << 30));
}

Task<Status> Stat(Actor& actor, proto::FileStatus* status) {
  if (actor.path == kReservedDirectory) {
    *status = ReservedStatus();
    co_return Status();
  }
  Status found = co_await AsStatus(actor.fs.Stat(actor.path), status);
  if (!found && IsAbsent(found.error())) found.error().code = Code::kNotFound;
  if (found) actor.names.Show(status);
  co_return found;
}

Task<Status> StatFile(Actor& actor, proto::FileStatus* status) {
  PICKET_CO_TRY(co_await Stat(actor, status));
  co_return status->type() == proto::REGULAR ? Status() : AsFileRequest(Fail(Code::kIsDirectory, ""), actor.path);
}

Task<Result<std::unique_ptr<FileReader>>> OpenReader(Actor& actor) {
  auto opened = co_await actor.fs.Open(actor.path);
  if (!opened) co_return Fail(AsFileRequest(Fail(opened.error()), actor.path).error());
  co_return opened;
}

Task<Status> List(Actor& actor, std::string start_after, proto::ListResponse* page) {
  PICKET_CO_TRY(CheckText("the name", start_after));
  if (actor.path == kReservedDirectory) {
    *page = ReservedListing(start_after);
    co_return Status();
  }
  Status listed = co_await AsStatus(actor.fs.List(actor.path, actor.names.Stored(std::move(start_after)), 0), page);
  if (!listed && IsAbsent(listed.error())) listed.error().code = Code::kNotFound;
  PICKET_CO_TRY(listed);
  for (proto::FileStatus& entry : *page->mutable_entries()) actor.names.Show(&entry);
  if (IsRoot(actor.path)) {
    auto& entries = *page->mutable_entries();
    const auto trash = std::ranges::find(entries, ".Trash", &proto::FileStatus::name);
    if (trash != entries.end()) entries.erase(trash);
  }
  co_return listed;
}

Task<Status> MakeDirectories(Actor& actor, uint32_t mode, uint32_t unmasked, bool parents) {
  Status made = co_await AsStatus(actor.fs.Mkdir(actor.path, parents, mode, actor.conditions, unmasked & ~mode));
  if (made || made.error().code != Code::kAlreadyExists) co_return made;
  proto::FileStatus present;
  const Status found = co_await Stat(actor, &present);
  co_return found&& present.type() == proto::DIRECTORY ? Status() : made;
}

Task<Status> CreateSymlink(Actor& actor, std::string target, bool parents) {
  PICKET_CO_TRY(CheckNotReserved(actor.path));
  proto::SpecialFile link;
  link.set_kind(proto::SpecialFile::SYMLINK);
  link.set_target(actor.names.StoredTarget(std::move(target)));
  co_return co_await AsStatus(links::MakeNode(&actor.fs, actor.path, std::move(link), {.parents = parents}));
}

Task<Result<std::string>> GetLinkTarget(Actor& actor) {
  proto::FileStatus status;
  PICKET_CO_TRY(co_await Stat(actor, &status));
  if (!links::IsSymlink(status)) co_return Fail(links::NotASymlink(actor.request.path));
  co_return status.special().target();
}

Task<Result<bool>> Rename(Actor& actor, std::string to) {
  PICKET_CO_TRY(TranslatePath(actor, &to));
  if (IsRoot(actor.path)) co_return false;
  Status renamed = co_await actor.fs.Rename(actor.path, to, {.into_directory = true, .conditions = actor.conditions});
  if (renamed) co_return true;
  const Code code = renamed.error().code;
  const bool into_itself = code == Code::kInvalidArgument && IsBelow(to, actor.path);
  if (code == Code::kNotFound || code == Code::kAlreadyExists || into_itself) co_return false;
  co_return Fail(std::move(renamed).error());
}

Task<Status> RenameExactly(Actor& actor, std::string to, bool overwrite) {
  PICKET_CO_TRY(TranslatePath(actor, &to));
  Status renamed = co_await actor.fs.Rename(
      actor.path, to, {.overwrite = overwrite, .replace_empty_directory = overwrite, .conditions = actor.conditions});
  if (!renamed && renamed.error().code == Code::kInvalidArgument) {
    // HDFS throws an IOException for these, which callers catch.
    if (to == actor.path) {
      renamed.error().code = Code::kAlreadyExists;
    } else if (IsRoot(to) || IsBelow(to, actor.path)) {
      renamed.error().code = Code::kConflict;
    }
  }
  co_return renamed;
}

Task<Result<bool>> Delete(Actor& actor, bool recursive) {
  if (IsRoot(actor.path)) {
    proto::ListResponse page;
    PICKET_CO_TRY(co_await List(actor, "", &page));
    if (!recursive && !page.entries().empty()) co_return Fail(Code::kNotEmpty, "the directory '/' is not empty");
    co_return false;
  }
  auto deleted = co_await actor.fs.Remove(
      actor.path, {.recursive = recursive, .skip_trash = !actor.trash, .conditions = actor.conditions});
  if (!deleted && !IsAbsent(deleted.error())) co_return Fail(std::move(deleted).error());
  co_return deleted.has_value();
}

Task<Status> Truncate(Actor& actor, uint64_t length, ClientId holder) {
  const TruncateOptions options{.conditions = actor.conditions, .holder = holder};
  co_return AsFileRequest(co_await AsStatus(actor.fs.Truncate(actor.path, length, options)), actor.path);
}

Task<Status> Concat(Actor& actor, std::vector<std::string> sources) {
  for (std::string& source : sources) PICKET_CO_TRY(TranslatePath(actor, &source));
  co_return AsFileRequest(co_await AsStatus(actor.fs.Concat(actor.path, sources, actor.conditions)), actor.path);
}

Task<Result<proto::CreateResponse>> Create(Actor& actor, ClientId holder, NewFile file) {
  if (!file.may_create) {
    proto::FileStatus present;
    PICKET_CO_TRY(co_await Stat(actor, &present));
  }
  const CreateFileOptions options{.overwrite = file.overwrite,
                                  .parents = file.parents,
                                  .mode = file.mode,
                                  .umasked_bits = file.unmasked & ~file.mode,
                                  .replication = file.replication,
                                  .chunk_size = ChunkSizeFor(file.block_size)};
  co_return co_await actor.fs.CreateFor(holder, actor.path, options);
}

Task<Result<bool>> RecoverLease(Actor& actor) {
  const auto recovered = co_await actor.fs.RecoverLease(actor.path, /*wait=*/false);
  if (!recovered && recovered.error().code == Code::kPermissionDenied) {
    // As in HDFS, asking about a closed file needs no write permission.
    const auto file = co_await actor.fs.Stat(actor.path);
    if (file && file->type() == proto::REGULAR && !file->open()) co_return true;
  }
  if (!recovered) co_return Fail(AsFileRequest(Fail(recovered.error()), actor.path).error());
  // A recovery usually takes milliseconds, and HBase sleeps for 4 s if it is told that the file is still open.
  bool closed = recovered->closed();
  for (Nanos pause = 2ms; !closed && pause < 1s; pause *= 2) {
    co_await actor.fs.env().Sleep(pause);
    const auto file = co_await actor.fs.Stat(actor.path);
    if (!file || file->inode() != recovered->status().inode()) break;
    closed = !file->open();
  }
  co_return closed;
}

Capacity CapacityOf(const proto::ClusterReportResponse& report) {
  const proto::ClusterSpace& space = report.space();
  return {.total = space.total_bytes(), .used = space.replica_bytes(), .remaining = space.free_bytes()};
}

}  // namespace picket::hadoop_rules

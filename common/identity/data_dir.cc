#include "common/identity/data_dir.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/number.h"
#include "common/obs/toml.h"

namespace picket {
namespace {

// The identity while init writes the other files. One rename removes it and makes the directory usable, so no server
// has ever run in a directory that has it.
constexpr char kPendingIdentityFile[] = "picket.toml.init";
constexpr char kLockFile[] = "LOCK";

std::string Format(const DirIdentity& id) {
  std::string out = fmt::format(
      "# Whose directory this is. Made by `picket-{} init`; do not edit.\n"
      "format = {}\nrole = {}\ncluster = {}\n",
      id.role, id.format, TomlQuote(id.role), TomlQuote(id.cluster));
  if (id.server) out += fmt::format("server = \"{}\"\n", ToString(id.server));
  out += fmt::format("created_ns = {}\n", id.created_ns);
  return out;
}

template <class T>
bool ReadInteger(const std::map<std::string, TomlValue>& values, const char* name, T* out) {
  auto it = values.find(name);
  if (it == values.end() || it->second.kind != TomlValue::Kind::kInteger) return false;
  const auto number = ParseNumber<T>(it->second.text);
  if (number) *out = *number;
  return number.has_value();
}

bool ReadString(const std::map<std::string, TomlValue>& values, const char* name, std::string* out) {
  auto it = values.find(name);
  if (it == values.end() || it->second.kind != TomlValue::Kind::kString) return false;
  *out = it->second.text;
  return true;
}

// The format is judged before anything else: a newer one may hold what this release cannot know.
Result<DirIdentity> Parse(const std::string& text, const std::string& path) {
  auto damaged = [&] {
    return Fail(Error(Code::kInvalidArgument, path + " is not the identity of a Picket directory")
                    .WithNextStep("restore that file, or give another directory"));
  };
  auto values = ParseToml(text, path);
  if (!values) return damaged();
  DirIdentity id;
  if (!ReadInteger(*values, "format", &id.format) || id.format == 0) return damaged();
  const bool has_role = ReadString(*values, "role", &id.role);
  if (const uint32_t known = DataDirFormat(id.role); id.format > known) {
    return Fail(Error(Code::kUnsupported,
                      fmt::format("{} has format {}, this release reads formats up to {}", path, id.format, known))
                    .WithNextStep("run the newer release that wrote it"));
  }
  std::string server;
  if (!has_role || !ReadString(*values, "cluster", &id.cluster) ||
      !ReadInteger(*values, "created_ns", &id.created_ns)) {
    return damaged();
  }
  if (ReadString(*values, "server", &server) && !FromHex(server, &id.server.value)) return damaged();
  return id;
}

Error Unreadable(const std::string& path, Error e) {
  e.message = fmt::format("cannot read {}: {}", path, e.message);
  if (e.next_step.empty()) e.next_step = "check its disk and its permissions";
  return e;
}

Error InUse(const std::string& dir) {
  return Error(Code::kConflict, dir + " is in use by another process")
      .WithNextStep("stop that server, or give another directory");
}

Result<std::unique_ptr<FileLock>> LockDirectory(Fs& fs, const std::string& dir) {
  auto lock = fs.Lock(dir + "/" + kLockFile);
  if (lock) return lock;
  if (lock.error().code == Code::kUnavailable) return Fail(InUse(dir));
  if (lock.error().next_step.empty()) lock.error().next_step = "check its disk and its permissions";
  return lock;
}

bool IsEmpty(const std::vector<std::string>& names) {
  return std::all_of(names.begin(), names.end(), [](const std::string& n) { return n == "lost+found"; });
}

// Accepts an empty directory, and one in which an interrupted init left nothing but files that this one replaces.
Status CheckFitForInit(const std::string& dir, const std::vector<std::string>& names,
                       const std::map<std::string, std::string>& files, const std::vector<std::string>& filled) {
  if (IsEmpty(names)) return {};
  if (!std::ranges::binary_search(names, kPendingIdentityFile)) {
    return Fail(Error(Code::kNotEmpty, fmt::format("{} is not empty: it holds {}", dir, names.front()))
                    .WithNextStep("give an empty directory, or move away what is in it"));
  }
  for (const std::string& name : names) {
    const std::string stem = name.ends_with(".tmp") ? name.substr(0, name.rfind('.')) : name;
    if (name == kPendingIdentityFile || name == "lost+found" || files.contains(stem)) continue;
    if (std::ranges::find(filled, stem) != filled.end()) continue;
    return Fail(
        Error(Code::kNotEmpty, fmt::format("{} is not empty: its init was interrupted, and it holds {}", dir, name))
            .WithNextStep("move away what is in it, and run the command again"));
  }
  return {};
}

// Durable on return, with its name.
Task<Status> WritePendingIdentity(Fs* fs, std::string dir, std::string text) {
  auto file = co_await fs->Open(dir + "/" + kPendingIdentityFile, OpenMode::kCreate);
  if (!file) co_return Fail(std::move(file).error());
  PICKET_CO_TRY(co_await (*file)->Truncate(0));
  PICKET_CO_TRY(co_await (*file)->WriteAt(0, Buffer::Copy(text)));
  PICKET_CO_TRY(co_await (*file)->Sync());
  co_return co_await fs->SyncDir(dir);
}

// Removes a file, or the files in a directory.
Task<Status> Discard(Fs* fs, std::string path) {
  const auto names = co_await fs->List(path);
  if (!names) co_return co_await fs->Unlink(path);
  const std::string prefix = path + "/";
  for (const std::string& name : *names) PICKET_CO_TRY(co_await fs->Unlink(prefix + name));
  co_return co_await fs->SyncDir(path);
}

// Runs `fill` under the pending identity, which marks what it leaves as replaceable. The lock on that file keeps a
// second process from taking a running fill for an interrupted one, and must be held until the file has been renamed.
Task<Result<std::unique_ptr<FileLock>>> FillDirectory(Fs* fs, std::string dir, std::function<Task<Status>()> fill,
                                                      std::vector<std::string> filled) {
  const std::string prefix = dir + "/";
  const std::string pending = prefix + kPendingIdentityFile;
  auto lock = fs->Lock(pending);
  if (!lock && lock.error().code != Code::kUnavailable) co_return lock;
  if (!lock || co_await fs->Exists(prefix + kIdentityFile)) {
    if (lock) PICKET_CO_TRY(co_await fs->Unlink(pending));
    co_return Fail(Error(Code::kConflict, dir + " is being made by another process")
                       .WithNextStep("wait until that command has ended, or give another directory"));
  }
  PICKET_CO_TRY(co_await fs->SyncDir(dir));
  for (const std::string& name : filled) {
    if (co_await fs->Exists(prefix + name)) PICKET_CO_TRY(co_await Discard(fs, prefix + name));
  }
  const Status done = co_await fill();
  if (done) co_return lock;
  // A fill that has written nothing, such as with a wrong invitation, leaves the directory empty.
  auto names = co_await fs->List(dir);
  if (names) std::erase(*names, kPendingIdentityFile);
  if (names && IsEmpty(*names)) (void)co_await fs->Unlink(pending);
  co_return Fail(done.error());
}

std::string WithoutTrailingSlashes(std::string dir) {
  while (dir.size() > 1 && dir.ends_with('/')) dir.pop_back();
  return dir;
}

// For a disk that has no room for a new file. A write of the same length within one sector is atomic too; for any
// other, `no_room` is returned.
Task<Status> RewriteInPlace(Fs* fs, std::string path, std::string content, Error no_room) {
  constexpr size_t kSectorBytes = 512;
  auto file = co_await fs->Open(path, OpenMode::kReadWrite);
  if (!file) co_return Fail(std::move(file).error());
  const auto size = co_await (*file)->Size();
  if (!size || *size != content.size() || *size > kSectorBytes) co_return Fail(std::move(no_room));
  PICKET_CO_TRY(co_await (*file)->WriteAt(0, Buffer::Copy(content)));
  co_return co_await (*file)->Sync();
}

}  // namespace

Task<Status> InitDataDir(Env* env, std::string dir, std::string role, std::string cluster, ServerId server,
                         std::map<std::string, std::string> files, std::function<Task<Status>()> fill,
                         std::vector<std::string> filled) {
  Fs& fs = env->fs();
  dir = WithoutTrailingSlashes(std::move(dir));
  PICKET_CO_TRY(co_await fs.MakeDir(dir));
  auto names = co_await fs.List(dir);
  if (!names) co_return Fail(Unreadable(dir, std::move(names).error()));
  const std::string identity_path = dir + "/" + kIdentityFile;
  if (std::binary_search(names->begin(), names->end(), kIdentityFile)) {
    auto text = co_await ReadFile(&fs, identity_path);
    if (!text) co_return Fail(Unreadable(identity_path, std::move(text).error()));
    auto id = Parse(*text, identity_path);
    if (!id) co_return Fail(id.error());
    co_return Fail(Error(Code::kAlreadyExists,
                         fmt::format("{} is already initialised as {} of cluster {}", dir, id->role, id->cluster))
                       .WithNextStep("start the server on it, or give another directory"));
  }
  PICKET_CO_TRY(CheckFitForInit(dir, *names, files, filled));
  Result<std::unique_ptr<FileLock>> filling;
  if (fill) filling = co_await FillDirectory(&fs, dir, std::move(fill), std::move(filled));
  if (!filling) co_return Fail(filling.error());
  DirIdentity id;
  id.format = DataDirFormat(role);
  id.role = std::move(role);
  id.cluster = std::move(cluster);
  id.server = server;
  id.created_ns = env->WallNanos();
  PICKET_CO_TRY(co_await WritePendingIdentity(&fs, dir, Format(id)));
  for (auto& [name, content] : files) PICKET_CO_TRY(co_await WriteFileAtomic(&fs, dir + "/" + name, content));
  PICKET_CO_TRY(co_await fs.Rename(dir + "/" + kPendingIdentityFile, identity_path));
  PICKET_CO_TRY(co_await fs.SyncDir(dir));
  co_return co_await fs.SyncDir(EnclosingDirectory(dir));
}

Task<Result<DataDir>> DataDir::Open(Env* env, std::string dir, std::string role) {
  auto opened = co_await Inspect(env, std::move(dir), std::move(role));
  if (opened) PICKET_CO_TRY(co_await Claim(env, &*opened));
  co_return opened;
}

Task<Result<DataDir>> DataDir::Inspect(Env* env, std::string dir, std::string role) {
  Fs& fs = env->fs();
  dir = WithoutTrailingSlashes(std::move(dir));
  const std::string init = fmt::format("`picket-{} init`", role);
  auto names = co_await fs.List(dir);
  if (!names && names.error().code == Code::kNotFound) {
    co_return Fail(Error(Code::kNotFound, dir + " does not exist")
                       .WithNextStep(fmt::format("mount its disk, or run {} for a new server", init)));
  }
  if (!names) co_return Fail(Unreadable(dir, std::move(names).error()));
  if (IsEmpty(*names)) {
    co_return Fail(Error(Code::kNotFound, dir + " is empty: an unmounted disk?")
                       .WithNextStep(fmt::format("mount it; run {} only on a new disk", init)));
  }
  const std::string identity_path = dir + "/" + kIdentityFile;
  if (!std::binary_search(names->begin(), names->end(), kIdentityFile)) {
    if (std::ranges::binary_search(*names, kPendingIdentityFile)) {
      co_return Fail(Error(Code::kNotFound, dir + " is incomplete: its init was interrupted")
                         .WithNextStep("run the command that made it again"));
    }
    co_return Fail(Error(Code::kInvalidArgument,
                         fmt::format("{} is foreign: it holds {} and no {}", dir, names->front(), kIdentityFile))
                       .WithNextStep(fmt::format("give the directory that {} made", init)));
  }
  Result<std::unique_ptr<FileLock>> lock;
  if (std::binary_search(names->begin(), names->end(), kLockFile)) lock = LockDirectory(fs, dir);
  if (!lock) co_return Fail(lock.error());
  auto text = co_await ReadFile(&fs, identity_path);
  if (!text) co_return Fail(Unreadable(identity_path, std::move(text).error()));
  auto id = Parse(*text, identity_path);
  if (!id) co_return Fail(id.error());
  if (id->role != role) {
    co_return Fail(Error(Code::kInvalidArgument,
                         fmt::format("{} belongs to a {} of cluster {}, not to a {}", dir, id->role, id->cluster, role))
                       .WithNextStep(fmt::format("give the directory that {} made", init)));
  }
  co_return DataDir(std::move(dir), std::move(*id), std::move(*lock));
}

Task<Status> DataDir::Claim(Env* env, DataDir* dir) {
  Fs& fs = env->fs();
  if (dir->lock_ == nullptr) {
    // Whoever created the file may have changed what was read since Inspect.
    const bool taken = co_await fs.Exists(dir->Path(kLockFile));
    if (taken) co_return Fail(InUse(dir->path_));
    auto lock = LockDirectory(fs, dir->path_);
    if (!lock) co_return Fail(lock.error());
    dir->lock_ = std::move(*lock);
  }
  DirIdentity& id = dir->identity_;
  if (id.format < DataDirFormat(id.role)) {
    id.format = DataDirFormat(id.role);
    Status written = co_await WriteFileAtomic(&fs, dir->Path(kIdentityFile), Format(id));
    if (!written && written.error().code == Code::kNoSpace) {
      written = co_await RewriteInPlace(&fs, dir->Path(kIdentityFile), Format(id), written.error());
    }
    co_return written;
  }
  co_return Status();
}

}  // namespace picket

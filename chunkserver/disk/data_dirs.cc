#include "chunkserver/disk/data_dirs.h"

#include <algorithm>
#include <optional>

#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr std::string_view kMagic = "picket disks 1\n";
constexpr size_t kMaxDirs = 256;

std::vector<std::string> Split(std::string_view text, char by) {
  std::vector<std::string> out;
  while (!text.empty()) {
    const size_t end = std::min(text.find(by), text.size());
    std::string_view word = text.substr(0, end);
    while (word.starts_with(' ')) word.remove_prefix(1);
    while (word.ends_with(' ') || (word.size() > 1 && word.ends_with('/'))) word.remove_suffix(1);
    if (!word.empty()) out.emplace_back(word);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return out;
}

bool SameServer(const DirIdentity& a, const DirIdentity& b) { return a.cluster == b.cluster && a.server == b.server; }

// Fs::Lock marks a resource shortage by a time to retry after.
bool IsTransient(const Error& error) { return IsResourceShortage(error) || error.retry_after_ms > 0; }

}  // namespace

std::string FormatDiskList(const std::vector<std::string>& dirs) {
  std::string out(kMagic);
  for (const std::string& dir : dirs) out += dir + "\n";
  return out;
}

Result<std::vector<std::string>> ParseDiskList(std::string_view text) {
  if (!text.starts_with(kMagic)) return Fail(Code::kCorrupt, "it is no list of directories that this release knows");
  text.remove_prefix(kMagic.size());
  std::vector<std::string> dirs = Split(text, '\n');
  if (dirs.size() > kMaxDirs) return Fail(Code::kCorrupt, "it names too many directories");
  return dirs;
}

Task<Result<DataDirs>> OpenDataDirs(Env* env, std::string dir, std::string others) {
  DataDirs out;
  std::vector<std::string> known = Split(dir, '\n');
  for (std::string& other : Split(others, ',')) known.push_back(std::move(other));
  std::optional<Error> first;
  for (size_t i = 0; i < known.size(); ++i) {
    const std::string path = known[i];
    if (std::ranges::find(known, path) != known.begin() + static_cast<ptrdiff_t>(i)) continue;
    auto opened = co_await DataDir::Inspect(env, path, kRole);
    if (!opened) {
      if (IsTransient(opened.error())) co_return Fail(opened.error());
      if (!first) first = opened.error();
      out.missing[path] = opened.error().message;
      continue;
    }
    if (!out.open.empty() && !SameServer(out.open.front().identity(), opened->identity())) {
      out.missing[path] = "it belongs to chunkserver " + ToString(opened->identity().server) + " of cluster " +
                          opened->identity().cluster;
      continue;
    }
    auto list = co_await ReadFile(&env->fs(), opened->Path("disks"));
    out.open.push_back(std::move(*opened));
    auto more = list ? ParseDiskList(*list) : Result<std::vector<std::string>>(Fail(list.error()));
    if (more) {
      known.insert(known.end(), more->begin(), more->end());
    } else if (IsResourceShortage(more.error())) {
      co_return Fail(more.error());
    } else if (more.error().code != Code::kNotFound) {
      PICKET_LOG(*env, kError, "{}/disks is not used: {}", path, more.error().message);
    }
  }
  if (out.open.empty()) co_return Fail(first ? *first : Error(Code::kInvalidArgument, "no data directory is given"));
  co_return std::move(out);
}

Task<Status> ClaimDataDirs(Env* env, DataDirs* dirs) {
  std::vector<DataDir> claimed;
  Status first;
  for (DataDir& dir : dirs->open) {
    Status done = co_await DataDir::Claim(env, &dir);
    if (done) {
      claimed.push_back(std::move(dir));
      continue;
    }
    if (IsTransient(done.error())) co_return done;
    dirs->missing[dir.path()] = done.error().message;
    if (first) first = std::move(done);
  }
  dirs->open = std::move(claimed);
  co_return dirs->open.empty() ? first : Status();
}

std::vector<std::string> StateFiles(const DataDirs& dirs) {
  std::vector<std::string> paths;
  for (const DataDir& dir : dirs.open) paths.push_back(dir.Path(kStateFile));
  return paths;
}

}  // namespace picket::cs

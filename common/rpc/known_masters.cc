#include "common/rpc/known_masters.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/obs/text_file.h"
#include "common/obs/toml.h"
#include "common/rpc/master_channel.h"

namespace picket {
namespace {

constexpr uint64_t kMaxMasterSetBytes = 64 << 10;
constexpr size_t kMaxConfiguredAddresses = 64;
constexpr Nanos kSaveTimeout = 2s;
constexpr Nanos kSaveRetryPeriod = 1min;
constexpr Nanos kRefreshTimeout = 15s;

std::string FormatAddresses(const std::vector<Endpoint>& addresses) {
  std::string text;
  for (const Endpoint& at : addresses) text += (text.empty() ? "" : ", ") + TomlQuote(at.ToString());
  return "[" + text + "]";
}

void AddConfigured(const std::vector<Endpoint>& addresses, MasterSet* set) {
  for (const Endpoint& at : addresses) {
    if (std::ranges::count(set->configured, at) > 0) continue;
    if (set->configured.size() >= kMaxConfiguredAddresses) set->configured.erase(set->configured.begin());
    set->configured.push_back(at);
  }
}

Task<std::optional<MasterSet>> ReadMasterSet(Fs* fs, std::string path) {
  const auto text = co_await ReadTextFile(fs, std::move(path), kMaxMasterSetBytes);
  co_return text ? MasterSet::Parse(*text) : std::nullopt;
}

Task<Status> MakeDirectoriesAbove(Fs* fs, std::string path, int levels) {
  const std::string directory = EnclosingDirectory(path);
  if (levels == 0 || co_await fs->Exists(directory)) co_return Status();
  PICKET_CO_TRY(co_await MakeDirectoriesAbove(fs, directory, levels - 1));
  PICKET_CO_TRY(co_await fs->MakeDir(directory));
  co_return co_await fs->SyncDir(EnclosingDirectory(directory));
}

// For a full disk, where the file's own block is the only room. A crash can tear a list that spans several sectors,
// which then counts as none; the old list would not lead to the master either.
Task<Status> OverwriteMasterSet(Fs* fs, std::string path, std::string text) {
  PICKET_CO_ASSIGN(file, co_await fs->Open(path, OpenMode::kReadWrite));
  PICKET_CO_ASSIGN(size, co_await file->Size());
  text.resize(std::max<uint64_t>(text.size(), std::min(size, kMaxMasterSetBytes)), '\n');
  PICKET_CO_TRY(co_await file->WriteAt(0, Buffer::Copy(text)));
  co_return co_await file->Sync();
}

}  // namespace

std::optional<MasterSet> MasterSet::Parse(std::string_view text) {
  auto values = ParseToml(text, kKnownMastersFile);
  if (!values) return std::nullopt;
  const auto number = [&](const char* key, auto* out) {
    const std::string& digits = (*values)[key].text;
    return std::from_chars(digits.data(), digits.data() + digits.size(), *out).ec == std::errc();
  };
  const auto addresses = [&](const char* key, size_t limit, std::vector<Endpoint>* out) {
    for (const std::string& address : (*values)[key].strings) {
      const auto at = ParseEndpoint(address);
      if (!at || out->size() == limit) return false;
      out->push_back(*at);
    }
    return true;
  };
  MasterSet set{.cluster = (*values)["cluster"].text};
  if (set.cluster.empty() || !number("timeline", &set.timeline) || !number("epoch", &set.epoch) ||
      !addresses("masters", MasterList::kMax, &set.masters) ||
      !addresses("configured", kMaxConfiguredAddresses, &set.configured)) {
    return std::nullopt;
  }
  return set;
}

std::string MasterSet::Format() const {
  return fmt::format(
      "# Picket rewrites this file when the masters change.\n"
      "cluster = {}\ntimeline = \"{}\"\nepoch = {}\nmasters = {}\nconfigured = {}\n",
      TomlQuote(cluster), timeline, epoch, FormatAddresses(masters), FormatAddresses(configured));
}

bool MasterSet::Supersedes(const MasterSet& other) const {
  return cluster == other.cluster && std::pair(timeline, epoch) > std::pair(other.timeline, other.epoch) &&
         !PICKET_MUTANT(master_list_term);
}

std::vector<Endpoint> MasterSet::AllAddresses() const {
  std::vector<Endpoint> all = masters;
  all.insert(all.end(), configured.begin(), configured.end());
  return all;
}

KnownMasters& KnownMasters::Install(Env& env, Options options) {
  env.known_masters() = std::make_shared<KnownMasters>(env, std::move(options));
  return *env.known_masters();
}

void KnownMasters::Restore(MasterSet stored) {
  if (set_.Supersedes(stored)) return;
  set_ = std::move(stored);
  ++version_;
}

Task<> KnownMasters::Load() {
  for (const std::string& path : options_.files) {
    auto stored = co_await ReadMasterSet(&env_.fs(), path);
    if (!stored) continue;
    const std::vector<Endpoint> all = stored->AllAddresses();
    if (std::ranges::find_first_of(all, options_.configured.all()) != all.end()) Restore(std::move(*stored));
  }
}

void KnownMasters::Learn(MasterSet listed, const Endpoint& from) {
  const bool same_cluster = listed.cluster == set_.cluster;
  if (!same_cluster && confirmed_ && !PICKET_MUTANT(master_list_cluster)) return;
  confirmed_ = true;
  if (set_.Supersedes(listed)) return;
  if (same_cluster) listed.configured = set_.configured;
  if (same_cluster && listed.masters.empty() && !set_.masters.empty()) listed.masters = {from};  // a dissolved group
  AddConfigured(options_.configured.all(), &listed);
  listed.masters.resize(std::min(listed.masters.size(), MasterList::kMax));
  std::ranges::sort(listed.masters);
  if (listed != set_) {
    unsaved_ = unsaved_ || !listed.masters.empty() || !set_.masters.empty();
    set_ = std::move(listed);
    ++version_;
  }
  unsaved_ = unsaved_ || (failed_at_ && env_.Now() - *failed_at_ >= kSaveRetryPeriod);
  if (unsaved_ && !std::exchange(saving_, true)) env_.Spawn(Save(shared_from_this()));
}

Task<> KnownMasters::Save(std::shared_ptr<KnownMasters> self) {
  while (std::exchange(self->unsaved_, false)) {
    const bool warned = std::exchange(self->failed_at_, std::nullopt).has_value();
    for (const std::string& path : self->options_.files) {
      const Status saved = co_await self->SaveTo(path, self->set_);
      if (saved) continue;
      self->failed_at_ = self->env_.Now();
      if (warned) continue;
      PICKET_LOG(self->env_, kWarning, "the list of masters cannot be stored: {}; make {} writable",
                 saved.error().message, EnclosingDirectory(path));
    }
  }
  self->saving_ = false;
  self->saved_.NotifyAll();
}

// Many processes may share the file, so each has a temporary one of its own.
Task<Status> KnownMasters::SaveTo(std::string path, MasterSet set) {
  Fs& fs = env_.fs();
  if (const auto present = co_await ReadMasterSet(&fs, path); present && present->cluster == set.cluster) {
    set.configured = present->configured;
    AddConfigured(options_.configured.all(), &set);
    if (*present == set || present->Supersedes(set)) co_return Status();
  }
  PICKET_CO_TRY(co_await MakeDirectoriesAbove(&fs, path, options_.missing_directories));
  const std::string temporary = path + "." + ToHex(env_.Random());
  const auto file = co_await fs.Open(temporary, OpenMode::kCreateNew);
  Status saved = file ? Status() : Fail(file.error());
  if (saved) saved = co_await (*file)->WriteAt(0, Buffer::Copy(set.Format()));
  if (saved) saved = co_await (*file)->Sync();
  if (saved) saved = co_await fs.Rename(temporary, path);
  if (saved) co_return co_await fs.SyncDir(EnclosingDirectory(path));
  [[maybe_unused]] const Status removed = co_await fs.Unlink(temporary);
  if (saved.error().code != Code::kNoSpace) co_return saved;
  const Status overwritten = co_await OverwriteMasterSet(&fs, path, set.Format());
  co_return overwritten ? overwritten : saved;
}

Task<> KnownMasters::Flush() {
  if (saving_) (void)co_await saved_.WaitFor(kSaveTimeout);
}

Task<> RefreshMasters(Env* env, MasterChannel* channel) {
  for (;;) {
    co_await env->Sleep(KnownMasters::kRefreshPeriod);
    // After a failure the channel searches by itself.
    [[maybe_unused]] const auto hello = co_await channel->Hello(kRefreshTimeout);
  }
}

}  // namespace picket

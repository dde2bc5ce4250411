#include "common/identity/directory_probe.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/mutation.h"
#include "common/env/volume.h"
#include "common/obs/log.h"
#include "common/obs/toml.h"
#include "common/obs/units.h"

namespace picket {

struct DirectoryProbe::State {
  static constexpr size_t kPageBytes = 4096;
  static constexpr Nanos kTick = 1s;

  State(Env& e, Options o, Report r) : env(e), options(std::move(o)), report(std::move(r)) {}

  static Task<> Run(std::shared_ptr<State> self);
  static Task<> CountHang(std::shared_ptr<State> self, uint64_t round);
  Task<Finding> Test();
  Task<Finding> FindNeeded();
  Task<Result<std::string>> ReadPage(std::string path);
  Task<Status> WritePage(std::string path, std::string page);
  Finding Judge(Fault fault, const Error& error) const;

  Env& env;
  const Options options;
  const Report report;
  bool stopped = false;
  uint64_t rounds_ended = 0;
  Nanos waited{};              // for the call that is running
  std::string written;         // what `trial` holds; empty if that is not known
  std::shared_ptr<File> kept;  // `trial`, while the tests pass
};

DirectoryProbe::DirectoryProbe(Env& env, Options options, Report report)
    : state_(std::make_shared<State>(env, std::move(options), std::move(report))) {
  env.Spawn(State::Run(state_));
}

DirectoryProbe::~DirectoryProbe() {
  state_->stopped = true;
  state_->kept.reset();
}

Task<> DirectoryProbe::State::Run(std::shared_ptr<State> self) {
  for (;;) {
    co_await self->env.Sleep(kPeriod);
    if (self->stopped) co_return;
    self->env.Spawn(CountHang(self, self->rounds_ended));
    Finding finding = co_await self->Test();
    if (finding.fault != Fault::kNone && !self->stopped) finding = co_await self->Test();
    if (finding.fault != Fault::kNone && !self->stopped) {
      const auto storage = co_await InspectStorage(&self->env.fs(), self->options.dir);
      finding.locked = storage && storage->locked;
      if (finding.locked) finding.why = "it is locked: it is encrypted, and the kernel lacks its key";
    }
    ++self->rounds_ended;
    if (finding.fault != Fault::kNone) self->kept.reset();
    if (self->stopped) co_return;
    self->report(finding);
  }
}

// Counts ticks, not the clock, so that a pause of the process is not blamed on the disk. Neither is a long queue.
Task<> DirectoryProbe::State::CountHang(std::shared_ptr<State> self, uint64_t round) {
  for (;;) {
    co_await self->env.Sleep(kTick);
    if (self->stopped || self->rounds_ended != round) co_return;
    self->waited = std::min(self->waited + kTick, OldestCall(&self->env.fs(), self->options.dir));
    if (self->waited < kHangsAfter || PICKET_MUTANT(probe_notices_hang)) continue;
    self->report({Fault::kHangs, "it hangs: a call has not returned for " + FormatDuration(kHangsAfter), self->waited});
  }
}

Task<Result<std::string>> DirectoryProbe::State::ReadPage(std::string path) {
  waited = {};
  PICKET_CO_ASSIGN(file, co_await env.fs().Open(std::move(path), OpenMode::kReadOnly));
  waited = {};
  const Buffer page = Buffer::Allocate(kPageBytes);
  const auto size = co_await file->ReadAt(0, page);
  waited = {};
  if (!size) co_return Fail(size.error());
  co_return std::string(page.view().substr(0, *size));
}

Task<Status> DirectoryProbe::State::WritePage(std::string path, std::string page) {
  waited = {};
  if (!kept) {
    PICKET_CO_ASSIGN(opened, co_await env.fs().Open(std::move(path), OpenMode::kCreate));
    kept = std::move(opened);
  }
  const std::shared_ptr<File> file = kept;
  waited = {};
  written.clear();
  PICKET_CO_TRY(co_await file->WriteAt(0, Buffer::Copy(page)));
  waited = {};
  PICKET_CO_TRY(co_await file->Sync());
  written = std::move(page);
  co_return Status();
}

DirectoryProbe::Finding DirectoryProbe::State::Judge(Fault fault, const Error& error) const {
  if (error.code == Code::kNoSpace) return {.skipped = true};
  if (IsResourceShortage(error) && !PICKET_MUTANT(disk_shortage)) {
    PICKET_LOG(env, kWarning, "{} is not checked this time: {}", options.dir, error.ToString());
    return {.skipped = true};
  }
  return {fault, fmt::format("it cannot be {}: {}", fault == Fault::kUnwritable ? "written" : "read", error.message)};
}

Task<DirectoryProbe::Finding> DirectoryProbe::State::FindNeeded() {
  const std::string path = options.dir + "/" + options.needed;
  const Finding lost{Fault::kGone, "it has lost " + options.needed};
  if (options.open_files.empty() || PICKET_MUTANT(probe_finds_open_files)) {
    const bool exists = co_await env.fs().Exists(path);
    co_return exists ? Finding() : lost;
  }
  const std::string directory = EnclosingDirectory(path);
  const auto names = co_await env.fs().List(directory);
  if (!names) co_return names.error().code == Code::kNotFound ? lost : Judge(Fault::kUnreadable, names.error());
  if (!std::ranges::binary_search(*names, path.substr(directory.size() + 1))) co_return lost;
  for (const std::string& part : options.open_files) {
    if (std::ranges::any_of(*names, [&part](const std::string& name) { return name.contains(part); })) continue;
    // Not kGone, which is final: the server may replace that file by itself.
    co_return Finding{Fault::kUnreadable,
                      fmt::format("{}/*{}* has been removed, so a start would fail", directory, part)};
  }
  co_return Finding();
}

Task<DirectoryProbe::Finding> DirectoryProbe::State::Test() {
  const auto identity = co_await ReadPage(options.dir + "/picket.toml");
  if (!identity && identity.error().code != Code::kNotFound) co_return Judge(Fault::kUnreadable, identity.error());
  if (!identity) co_return Finding{Fault::kGone, "it has no picket.toml: the disk was unmounted or wiped"};
  auto values = ParseToml(*identity, "picket.toml");
  if (!values || (*values)["cluster"].text != options.cluster ||
      (*values)["server"].text != (options.server ? ToString(options.server) : "")) {
    co_return Finding{Fault::kGone, "its picket.toml is damaged or another server's"};
  }
  Finding incomplete = co_await FindNeeded();
  if (incomplete.fault != Fault::kNone || incomplete.skipped) co_return incomplete;

  const std::string trial = options.dir + "/trial";
  if (!written.empty() && !PICKET_MUTANT(probe_notices_copy)) {
    const auto found = co_await ReadPage(trial);
    if (!found && found.error().code != Code::kNotFound) co_return Judge(Fault::kUnreadable, found.error());
    if (!found) kept.reset();
    if (found && *found != written) {
      co_return Finding{Fault::kGone, "it lacks what was last written to it: a copy has replaced it"};
    }
  }
  std::string page = fmt::format("{} {}\n", env.WallNanos(), rounds_ended);
  page.resize(kPageBytes);
  const Status synced = co_await WritePage(trial, std::move(page));
  co_return synced ? Finding() : Judge(Fault::kUnwritable, synced.error());
}

}  // namespace picket

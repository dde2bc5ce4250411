#include "master/metadata/txn/metadata_room.h"

#include <fmt/format.h>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/obs/units.h"

namespace picket {

DirectoryProbe::Options MasterProbeOptions(std::string dir, std::string cluster) {
  return {std::move(dir), std::move(cluster), ServerId(), "meta/CURRENT", {".log", "MANIFEST-", "acknowledged"}};
}

std::optional<Error> MasterDirectoryProblem(const std::string& dir, const DirectoryProbe::Finding& finding) {
  if (finding.fault == DirectoryProbe::Fault::kNone) return std::nullopt;
  return Error(Code::kReadOnly, fmt::format("the master's directory {} fails its test: {}", dir, finding.why))
      .WithNextStep(
          "if no other master works, run 'picket admin backup DIR' before you stop this one; then mount or repair the "
          "disk, and restart the master");
}

void MetadataRoom::WatchDirectory(const std::string& dir, std::string cluster) {
  const auto note = [this, dir](const DirectoryProbe::Finding& finding) {
    if (gone_) return;
    std::optional<Error> problem = MasterDirectoryProblem(dir, finding);
    const std::string text = problem ? problem->message : "";
    if (std::exchange(disk_problem_, text) != text && problem) env_.Log(LogLevel::kError, problem->ToString());
    gone_ = finding.fault == DirectoryProbe::Fault::kGone && !PICKET_MUTANT(master_directory_gone);
    if (!gone_) return;
    serving_.SetFull(true);
    store_.SetFull(std::move(problem));
  };
  probe_.emplace(env_, MasterProbeOptions(dir, std::move(cluster)), note);
}

Task<Status> MetadataRoom::Look() {
  const auto space = co_await env_.fs().Space(options_.dir);
  if (gone_) co_return Status();
  if (!space) co_return Fail(space.error());
  free_bytes_ = space->free_bytes;
  Judge();
  if (store_.out_of_room()) {
    serving_.SetFull(true);
    const Status readable = store_.CheckReadable();
    const bool corrupt = !readable && readable.error().code == Code::kCorrupt;
    if (!full_ && !corrupt) co_await GoOn();
  }
  co_return Status();
}

void MetadataRoom::Judge() {
  const uint64_t reserve = options_.reserve_bytes;
  const bool full = free_bytes_ < (full_ ? reserve + reserve / 4 : reserve) && !PICKET_MUTANT(metadata_reserve);
  if (full) {
    store_.SetFull(Error(Code::kReadOnly, fmt::format("the master's disk is full: {} are free in {}, of a reserve of {}",
                                                      FormatSizeRounded(free_bytes_), options_.dir, FormatSizeRounded(reserve)))
                       .WithNextStep("make room there: changes go on by themselves then"));
  }
  if (full == full_) return;
  full_ = full;
  serving_.SetFull(full);
  if (full) {
    PICKET_LOG(env_, kError, "{}", store_.CheckWritable().error().ToString());
  } else {
    store_.SetFull(std::nullopt);
    PICKET_LOG(env_, kInfo, "there is room on the master's disk again, {}: changes go on", FormatSizeRounded(free_bytes_));
  }
}

Task<Status> MetadataRoom::TryToWrite() {
  const std::string path = options_.dir + "/trial";
  Status written;
  {
    auto file = co_await env_.fs().Open(path, OpenMode::kCreate);
    if (!file) co_return Fail(file.error());
    Buffer zeros = Buffer::Copy(std::string(kTrialBytes, '\0'));
    written = co_await (*file)->WriteAt(0, zeros);
    if (written) written = co_await (*file)->Sync();
  }
  PICKET_CO_TRY(co_await env_.fs().Unlink(path));
  co_return written;
}

Task<> MetadataRoom::GoOn() {
  if (!co_await TryToWrite()) co_return;
  if (auto opened = co_await store_.OpenAgain(); !opened) {
    PICKET_LOG(env_, kWarning, "the metadata do not go on yet: {}", opened.error().ToString());
    co_return;
  }
  serving_.SetFull(false);
  PICKET_LOG(env_, kInfo, "the metadata store accepts changes again, at revision {}", store_.durable_revision());
}

}  // namespace picket

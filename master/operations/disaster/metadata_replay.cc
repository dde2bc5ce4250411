#include "master/operations/disaster/metadata_replay.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>
#include <tuple>
#include <utility>

namespace picket {
namespace {

std::string NameInArchive(const Endpoint& server, const ArchiveName& file) {
  return fmt::format("archive/{} on chunkserver {}", file.ToString(), server.ToString());
}

class ArchivedBase final : public BackupSource {
 public:
  ArchivedBase(FrameReader frames, const ClusterSecret& secret, std::string name)
      : frames_(std::move(frames)), secret_(secret), name_(std::move(name)) {}

  Task<Result<std::string>> Next() override {
    while (manifest_.empty()) {
      auto next = co_await frames_.Next();
      if (!next) co_return Fail(next.error().code, name_ + ": " + next.error().message);
      std::optional<proto::ArchiveFrame>& frame = *next;
      if (!frame) co_return Fail(Code::kCorrupt, name_ + " is truncated");
      manifest_ = frame->manifest();
      if (!frame->rows().empty()) co_return std::move(*frame->mutable_rows());
    }
    co_return std::string();
  }
  Result<BackupManifest> manifest() const override { return ParseManifest(manifest_, secret_, name_); }
  std::string name() const override { return name_; }

 private:
  FrameReader frames_;
  const ClusterSecret& secret_;
  const std::string name_;
  std::string manifest_;
};

bool IsFaultOfFile(const Error& error) {
  return error.code == Code::kCorrupt || error.code == Code::kIoError || error.code == Code::kNotFound;
}

void NoteDamage(ReplayedMetadata* replayed, std::string text) {
  if (std::ranges::count(replayed->damage, text) == 0) replayed->damage.push_back(std::move(text));
}

}  // namespace

std::vector<RestoreBase> MetadataReplay::ArchivedBases() const {
  std::vector<RestoreBase> bases;
  for (const auto& [at, server] : survey_.answered()) {
    for (const auto& [name, size] : server.files) {
      if (name.kind == ArchiveName::Kind::kBase) bases.push_back({"", at, name});
    }
  }
  std::ranges::sort(bases, std::greater(), [](const RestoreBase& base) { return std::tie(base.file, base.server); });
  return bases;
}

Result<ArchiveKey> MetadataReplay::KeyOf(const ArchiveName& file) const {
  const auto key = std::ranges::find(keys_, file.key, &ArchiveKey::id);
  if (key != keys_.end()) return *key;
  return Fail(Error(Code::kPermissionDenied, "the metadata archive is encrypted with the key of another CA")
                  .WithNextStep("give --ca with the newest copy of authority.pem"));
}

Task<Result<std::unique_ptr<BackupSource>>> MetadataReplay::Open(RestoreBase base) {
  if (!base.backup.empty()) {
    PICKET_CO_ASSIGN(manifest, co_await LoadBackupManifest(&env_, base.backup, secret_));
    co_return co_await OpenBackupFile(&env_, base.backup + "/" + BackupRowsFile(manifest.backup), manifest);
  }
  PICKET_CO_ASSIGN(key, KeyOf(base.file));
  const auto server = survey_.answered().find(base.server);
  if (server == survey_.answered().end() || !server->second.files.contains(base.file)) {
    co_return Fail(
        Error(Code::kUnavailable, NameInArchive(base.server, base.file) + " is gone").WithNextStep("try again"));
  }
  co_return std::make_unique<ArchivedBase>(
      FrameReader(*server->second.channel, secret_, key, base.file, server->second.files.at(base.file)), secret_,
      NameInArchive(base.server, base.file));
}

Task<Result<ReplayedMetadata>> MetadataReplay::Run(RestoreBase base, DatabaseFiller* filler) {
  PICKET_CO_ASSIGN(source, co_await Open(base));
  ReplayedMetadata replayed{std::move(base)};
  PICKET_CO_ASSIGN(manifest, co_await ReadBackup(source.get(), std::bind_front(&MetadataReplay::TakeBaseRows, this,
                                                                               &replayed.outline, filler)));
  replayed.base_revision = manifest.revision;
  replayed.revision_ns = manifest.made_ns;
  if (filler != nullptr) PICKET_CO_TRY(co_await filler->Checkpoint(manifest.revision));
  if (with_log_) PICKET_CO_TRY(co_await FollowLog(&replayed, filler));
  co_return replayed;
}

Task<Status> MetadataReplay::FollowLog(ReplayedMetadata* replayed, DatabaseFiller* filler) {
  const uint64_t timeline = replayed->outline.LastActivation().timeline();
  for (uint64_t before = 0; before != replayed->outline.position().revision;) {
    before = replayed->outline.position().revision;
    replayed->ends_cleanly = false;
    for (const auto& [at, server] : survey_.answered()) {
      for (const auto& [name, size] : server.files) {
        if (name.kind != ArchiveName::Kind::kLog || name.timeline != timeline) continue;
        const auto key = KeyOf(name);
        if (!key) {
          NoteDamage(replayed, NameInArchive(at, name) + ": " + key.error().message);
          continue;
        }
        FrameReader segment(*server.channel, secret_, *key, name, size);
        PICKET_CO_TRY(co_await FollowSegment(&segment, NameInArchive(at, name), replayed, filler));
      }
    }
  }
  co_return Status();
}

Task<Status> MetadataReplay::FollowSegment(FrameReader* segment, std::string name, ReplayedMetadata* replayed,
                                           DatabaseFiller* filler) {
  MetadataOutline& outline = replayed->outline;
  if (const auto last = co_await segment->Last()) {
    replayed->log_end = std::max(replayed->log_end, last->revision());
    if (last->revision() == outline.position().revision) replayed->ends_cleanly = true;
    if (last->revision() <= outline.position().revision) co_return Status();
  }
  for (bool gap = false; !gap;) {
    auto next = co_await segment->Next();
    if (!next) NoteDamage(replayed, name + ": " + next.error().message);
    if (!next && !IsFaultOfFile(next.error())) replayed->interrupted = true;
    if (!next) break;
    std::optional<proto::ArchiveFrame>& frame = *next;
    if (!frame) break;
    co_await Pace(frame->ByteSizeLong());
    replayed->log_end = std::max(replayed->log_end, frame->revision());
    std::vector<std::string> entries;
    for (std::string& entry : *frame->mutable_entries()) {
      const MetadataOutline::Fit fit = outline.Follow(entry);
      gap = gap || fit == MetadataOutline::Fit::kLater;
      if (fit == MetadataOutline::Fit::kNext) entries.push_back(std::move(entry));
    }
    if (entries.empty()) continue;
    replayed->revision_ns = frame->wall_ns();
    if (filler != nullptr) PICKET_CO_TRY(co_await filler->Follow(std::move(entries)));
  }
  co_return Status();
}

Task<> MetadataReplay::Pace(size_t bytes) {
  if (bytes_per_second_ > 0) co_await env_.Sleep(std::chrono::microseconds(bytes * 1'000'000 / bytes_per_second_));
}

Task<Status> MetadataReplay::TakeBaseRows(MetadataOutline* outline, DatabaseFiller* filler, std::string rows) {
  co_await Pace(rows.size());
  PICKET_CO_TRY(outline->AddRows(rows));
  if (filler != nullptr) PICKET_CO_TRY(co_await filler->AddRows(std::move(rows)));
  co_return Status();
}

Task<Status> VerifyArchiveCopy(Env* env, const ClusterSecret* secret, uint64_t bytes_per_second, ArchiveCopy copy) {
  ChunkserverSurvey survey(*env, *secret);
  co_await survey.AskOne(copy.server);
  if (survey.answered().empty()) co_return Fail(Code::kUnavailable, survey.failed().at(copy.server).message);
  if (!survey.answered().at(copy.server).files.contains(copy.base)) {
    co_return Fail(Code::kCorrupt, NameInArchive(copy.server, copy.base) + " is gone");
  }
  MetadataReplay replay(*env, *secret, {copy.key}, survey, /*with_log=*/true);
  replay.LimitRate(bytes_per_second);
  const auto read = co_await replay.Run({"", copy.server, copy.base}, nullptr);
  if (!read) co_return Fail(IsFaultOfFile(read.error()) ? Code::kCorrupt : Code::kUnavailable, read.error().message);
  const uint64_t reached = read->outline.position().revision;
  if (reached >= copy.revision && (read->ends_cleanly || read->damage.empty())) co_return Status();
  if (read->damage.empty()) {
    co_return Fail(Code::kCorrupt, fmt::format("its log ends at revision {}, not at {}", reached, copy.revision));
  }
  co_return Fail(read->interrupted ? Code::kUnavailable : Code::kCorrupt, read->damage.front());
}

}  // namespace picket

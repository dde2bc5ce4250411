#include "master/operations/archive/archive_stream.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "proto/records.pb.h"

namespace picket {
namespace {

// The last frame of a log may be readable but not durable, because its sync has failed or was interrupted. Every
// earlier one was acknowledged. So the next segment repeats the entries of that frame (I834).
LogPosition ResumePosition(const proto::ArchiveFrame& last) {
  record::LogEntry first;
  if (last.entries().empty() || !first.ParseFromString(last.entries(0)) || PICKET_MUTANT(archive_repeats_last_frame)) {
    return {last.revision(), last.crc()};
  }
  return {first.revision() - first.earlier_batches() - 1, first.previous_crc()};
}

}  // namespace

Task<Result<proto::WriteArchiveResponse>> ArchiveSource::Write(ServerId server,
                                                               proto::WriteArchiveRequest request) const {
  constexpr Nanos kTimeout = 10s;  // from the last progress
  const Server* row = servers.Find(server);
  return orders.Send<proto::WriteArchiveResponse>(proto::WRITE_ARCHIVE, server,
                                                  row != nullptr ? row->incarnation : Incarnation(),
                                                  orders.NewAttempt(), std::move(request), kTimeout);
}

void ArchiveStream::Start() {
  in_.env.Spawn(Run(shared_from_this()));
  if (in_.verify_period > 0ns && !PICKET_MUTANT(archive_verified)) in_.env.Spawn(KeepVerifying(shared_from_this()));
}

Task<> ArchiveStream::KeepVerifying(std::shared_ptr<ArchiveStream> self) {
  constexpr Nanos kLook = 5s;
  Env& env = self->in_.env;
  // The sizes are not known yet, so each new stream has its first verification soon.
  for (Mono due = env.Now() + self->VerificationPause(); !self->stopped_; co_await env.Sleep(kLook)) {
    if (env.Now() < due || !self->archived_ || !self->base_) continue;
    const Mono begun = env.Now();
    const bool told = co_await self->Verify();
    due = env.Now() + (told ? self->VerificationPause() : env.Now() - begun);
  }
}

Nanos ArchiveStream::VerificationPause() const {
  constexpr uint64_t kAverageBytesPerSecond = 16 << 10;
  if (!damage_.empty() && !keeps_damaging()) return 0ns;
  const std::chrono::seconds by_size((base_bytes_ + log_bytes_) / kAverageBytesPerSecond);
  return std::min(std::max<Nanos>(5min, by_size), in_.verify_period);
}

Task<bool> ArchiveStream::Verify() {
  const ArchiveCopy copy{in_.servers.Find(server_)->endpoint, key_, *base_, *archived_};
  const Status read = co_await in_.verify(copy);
  // A new base deletes the files that were being read.
  if (stopped_ || (!read && (read.error().code != Code::kCorrupt || new_base_ || base_ != copy.base))) co_return false;
  damage_ = read ? "" : read.error().message;
  damaged_in_a_row_ = read ? 0 : damaged_in_a_row_ + 1;
  if (!read) {
    PICKET_LOG(in_.env, kWarning, "the metadata archive on chunkserver {} is damaged, and is written again: {}",
               ToString(server_), damage_);
    damaged_ = true;
    archived_.reset();
  }
  progressed_.NotifyAll();
  co_return true;
}

Task<> ArchiveStream::Run(std::shared_ptr<ArchiveStream> self) {
  while (!self->stopped_) {
    const Status streamed = co_await self->Stream();
    if (const auto base = std::exchange(self->new_base_, nullptr)) base->cancelled = true;
    if (streamed) continue;
    self->interrupted_ = true;
    // A new base replaces a log that has filled the disk.
    if (streamed.error().code == Code::kNoSpace && self->log_bytes_ > self->base_bytes_) self->damaged_ = true;
    co_await self->PauseAfter(streamed.error());
  }
}

Task<> ArchiveStream::PauseAfter(Error error) {
  constexpr Nanos kFirstPause = 250ms;
  constexpr Nanos kLongestPause = 5s;
  if (!failure_) {
    failing_since_ = in_.env.Now();
    PICKET_LOG(in_.env, kWarning, "the metadata archive on chunkserver {} cannot be written: {}", ToString(server_),
               error.ToString());
  }
  failure_ = std::move(error);
  progressed_.NotifyAll();
  co_await in_.env.Sleep(std::clamp<Nanos>(in_.env.Now() - failing_since_, kFirstPause, kLongestPause));
}

// Succeeds when it should begin again.
Task<Status> ArchiveStream::Stream() {
  PICKET_CO_ASSIGN(key, in_.key());
  key_ = key;
  PICKET_CO_TRY(co_await Resume());
  std::optional<OpenFile> segment;
  while (!stopped_) {
    if (const auto now = in_.key(); !now || now->id != key_.id || (damaged_ && base_)) break;
    if (new_base_ && new_base_->complete)
      NoteBase(std::exchange(new_base_, nullptr)->file, segment ? segment->size : 0);
    if (!new_base_ && IsBaseDue()) {
      // The base is read after this moment, so it has at least the entries before the new segment.
      new_base_ = std::make_shared<NewBase>(NewFile(ArchiveName::Kind::kPartialBase));
      last_number_ += kNumbersForRetries;
      renew_ = false;
      segment.reset();
      in_.env.Spawn(WriteBase(shared_from_this(), new_base_));
    }
    if (!segment) {
      segment.emplace(NewFile(ArchiveName::Kind::kLog));
      ++segments_;
    } else if (position_ == recent_.end()) {
      (void)co_await recent_.added().WaitFor(1s);
      continue;
    }
    PICKET_CO_ASSIGN(more, co_await SendEntries(&*segment));
    const bool base_is_done = new_base_ && new_base_->complete;
    if (!more && !base_is_done) (void)co_await hurry_.WaitFor(kBatchTime);
  }
  co_return Status();
}

Task<Status> ArchiveStream::Resume() {
  PICKET_CO_ASSIGN(listed, co_await in_.Write(server_, {}));
  const ArchiveListing files = ListingOf(listed.files());
  const auto base = NewestFile(files, in_.timeline(), ArchiveName::Kind::kBase);
  const auto log = NewestFile(files, in_.timeline(), ArchiveName::Kind::kLog);
  std::optional<proto::ArchiveFrame> last;
  if (log && log->key == key_.id) {
    Channel channel(in_.env, in_.servers.Find(server_)->endpoint);
    auto frame = co_await FrameReader(channel, in_.secret, key_, *log, files.at(*log)).Last();
    if (!frame && frame.error().code != Code::kCorrupt) co_return Fail(frame.error());
    if (frame) last = std::move(*frame);
  }
  if (last) PICKET_CO_TRY(CheckHistory(*last));
  if (!files.empty()) last_number_ = std::max(last_number_, files.rbegin()->first.number);
  Compare(files, in_.env.Now());

  base_.reset();
  expected_.clear();
  segments_ = log_bytes_ = 0;
  position_ = recent_.end();
  proto::ArchiveFrame ignored;
  if (std::exchange(damaged_, false) || !base || !last || base->key != key_.id || base->number < last->base() ||
      !recent_.Fill({last->revision(), last->crc()}, 1, &ignored) ||
      !recent_.Fill(ResumePosition(*last), 1, &ignored)) {
    archived_.reset();
    co_return Status();
  }
  // An older release would restore its own base, and take the newer log after it for damage.
  if (last->format() < kArchiveFormat) renew_ = true;
  base_ = base;
  base_bytes_ = files.at(*base);
  position_ = ResumePosition(*last);
  for (const auto& [name, size] : files) {
    if (name < *base || name.timeline != base->timeline || name.kind == ArchiveName::Kind::kPartialBase) continue;
    expected_[name] = size;
    if (name.kind != ArchiveName::Kind::kLog) continue;
    ++segments_;
    log_bytes_ += size;
  }
  expected_since_ = in_.env.Now();
  in_.env.Reached("archive_resumed");
  NoteArchived();
  co_return Status();
}

Status ArchiveStream::CheckHistory(const proto::ArchiveFrame& last) const {
  const SeenMark mark{Epoch{last.epoch().number(), last.epoch().nonce()}, last.revision(), in_.timeline()};
  if (JudgeHistory(in_.store.activations(), in_.store.durable_revision(), mark) || PICKET_MUTANT(archive_is_a_mark)) {
    return {};
  }
  return in_.history.Judge(server_, in_.servers.Find(server_)->endpoint, mark);
}

void ArchiveStream::Compare(const ArchiveListing& files, Mono asked) {
  // A new base deletes files, and the listing may be from before or after that.
  if (new_base_ || asked < expected_since_) return;
  const bool intact = std::ranges::all_of(expected_, [&files](const auto& file) {
    const auto found = files.find(file.first);
    return found != files.end() && found->second >= file.second;
  });
  if (intact) return;
  damaged_ = true;
  archived_.reset();
}

bool ArchiveStream::IsBaseDue() const {
  if (!base_ || renew_) return true;
  const Nanos age(in_.env.WallNanos() - static_cast<int64_t>(base_->number));
  return log_bytes_ > std::max(base_bytes_, in_.min_log_bytes) || segments_ >= kMaxSegments || age >= kMaxBaseAge;
}

ArchiveStream::OpenFile ArchiveStream::NewFile(ArchiveName::Kind kind) {
  last_number_ = std::max(last_number_ + 1, static_cast<uint64_t>(in_.env.WallNanos()));
  const ArchiveName name{in_.timeline(), in_.store.epoch().number, last_number_, key_.id, kind};
  return {name, FrameCipher(key_, name)};
}

Task<Result<bool>> ArchiveStream::SendEntries(OpenFile* segment) {
  proto::ArchiveFrame frame;
  PICKET_CO_ASSIGN(end, recent_.Fill(position_, kFrameBytes, &frame));
  const bool more = end != recent_.end();
  frame.set_revision(end.revision);
  frame.set_crc(end.crc);
  frame.mutable_epoch()->set_number(in_.store.epoch().number);
  frame.mutable_epoch()->set_nonce(in_.store.epoch().nonce);
  frame.set_wall_ns(in_.env.WallNanos());
  frame.set_base(base_ ? base_->number : new_base_->file.name.number);
  const uint64_t before = segment->size;
  PICKET_CO_TRY(co_await Append(segment, std::move(frame), /*completes=*/false));
  position_ = end;
  log_bytes_ += segment->size - before;
  interrupted_ = false;
  // While a base is being written, the attempt may still fail as the last one did.
  if (!new_base_) failure_.reset();
  if (expected_.try_emplace(segment->name, segment->size).second) expected_since_ = in_.env.Now();
  NoteArchived();
  co_return more;
}

void ArchiveStream::NoteArchived() {
  if (base_ && !damaged_) {
    archived_ = position_.revision;
    archived_at_ = in_.env.Now();
  }
  progressed_.NotifyAll();
}

Nanos ArchiveStream::Lag() const {
  const uint64_t revision = archived_.value_or(0);
  if (revision >= recent_.end().revision) return 0ns;
  return in_.env.Now() - recent_.TimeAfter(revision).value_or(archived_at_);
}

Task<> ArchiveStream::WriteBase(std::shared_ptr<ArchiveStream> self, std::shared_ptr<NewBase> base) {
  for (;;) {
    const uint64_t backup = self->in_.env.Random();
    const Status copied = co_await self->CopyRows(base.get(), backup);
    self->in_.backups.Forget(backup);
    if (base->cancelled || self->stopped_) co_return;
    if (copied) break;
    co_await self->PauseAfter(copied.error());
    // Another name, which is still older than the segment that follows the base.
    ArchiveName name = base->file.name;
    ++name.number;
    base->file = {name, FrameCipher(self->key_, name)};
  }
  base->complete = true;
  self->recent_.added().NotifyAll();
  self->Hurry();
}

Task<Status> ArchiveStream::CopyRows(NewBase* base, uint64_t backup) {
  proto::MetadataBackupRequest request;
  request.set_backup(backup);
  while (!base->cancelled && !stopped_) {
    PICKET_CO_ASSIGN(piece, co_await in_.backups.NextPiece(request, BackupService::Reader::kArchive));
    request.set_offset(request.offset() + piece.piece().size());
    const bool last = !piece.manifest().empty();
    proto::ArchiveFrame frame;
    frame.set_rows(std::move(*piece.mutable_piece()));
    frame.set_manifest(piece.manifest());
    PICKET_CO_TRY(co_await Append(&base->file, std::move(frame), last));
    if (last) co_return Status();
  }
  co_return Fail(Code::kSuperseded, "the base is no longer needed");
}

void ArchiveStream::NoteBase(const OpenFile& base, uint64_t log_bytes) {
  ArchiveName name = base.name;
  name.kind = ArchiveName::Kind::kBase;
  base_ = name;
  base_bytes_ = base.size;
  log_bytes_ = log_bytes;
  segments_ = 1;
  failure_.reset();
  std::erase_if(expected_, [&name](const auto& file) { return file.first < name; });
  expected_[name] = base.size;
  expected_since_ = in_.env.Now();
  in_.env.Reached("archive_base_written");
  PICKET_LOG(in_.env, kInfo, "chunkserver {} has a new base of the metadata archive: {} bytes", ToString(server_),
             base.size);
  NoteArchived();
}

Task<Status> ArchiveStream::Append(OpenFile* file, proto::ArchiveFrame frame, bool completes) {
  constexpr int kAttempts = 3;
  const std::string bytes = file->cipher.Seal(in_.env, file->size, std::move(frame));
  for (size_t done = 0; done < bytes.size();) {
    const std::string_view piece = std::string_view(bytes).substr(done, kMaxArchiveWrite);
    done += piece.size();
    for (int attempt = 1;; ++attempt) {
      proto::WriteArchiveRequest request;
      proto::WriteArchiveRequest::Append* append = request.mutable_append();
      append->set_name(file->name.ToString());
      append->set_offset(file->size);
      append->set_data(piece.data(), piece.size());
      append->set_completes(completes && done == bytes.size());
      const auto written = co_await in_.Write(server_, std::move(request));
      if (written) break;
      const Code code = written.error().code;
      const bool may_pass = code == Code::kConnectionLost || code == Code::kDeadlineExceeded;
      if (!may_pass || attempt == kAttempts || stopped_) co_return Fail(written.error());
    }
    file->size += piece.size();
  }
  co_return Status();
}

}  // namespace picket

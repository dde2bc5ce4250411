#include "chunkserver/disk/server_state.h"

#include <algorithm>
#include <optional>
#include <tuple>

#include "chunkserver/disk/machine_boot.h"
#include "chunkserver/disk/write_again.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/env/volume.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr uint64_t kMagic = 0x31565253544b4350;  // "PCKTSRV1"
constexpr uint64_t kFormat = 1;
constexpr size_t kFields = 10;
constexpr size_t kDirectoriesOffset = 8 * kFields + kMachineBootMax;
constexpr size_t kTimelineOffset = kDirectoriesOffset + 4;
constexpr size_t kCrcOffset = kServerSlotSize - 4;

struct StateFile {
  std::shared_ptr<File> file;
  ServerNumbers numbers;
  std::string damage;  // of the slot that does not count
};

Task<Result<StateFile>> ReadStateFile(Env* env, std::string path, ServerId server) {
  auto opened = co_await env->fs().Open(path, OpenMode::kReadWrite);
  if (!opened) co_return Fail(opened.error());
  std::shared_ptr<File> file = std::move(*opened);
  Buffer both = Buffer::Allocate(2 * kServerSlotSize);
  auto n = co_await file->ReadAt(0, both);
  if (!n) co_return Fail(n.error());
  const std::string_view bytes = both.view().substr(0, *n);
  auto a = DecodeServerSlot(bytes);
  auto b = DecodeServerSlot(bytes.size() > kServerSlotSize ? bytes.substr(kServerSlotSize) : std::string_view());
  if (!a && !b) {
    co_return Fail(Error(a.error().code, path + ": neither slot is valid: " + a.error().message)
                       .WithNextStep("restore the file, or init a new directory and let the master re-replicate"));
  }
  const ServerNumbers numbers = a && (!b || a->sequence >= b->sequence) ? *a : *b;
  if (numbers.server != server) {
    co_return Fail(Error(Code::kInvalidArgument, path + " belongs to server " + ToString(numbers.server) +
                                                     ", the directory to " + ToString(server))
                       .WithNextStep("do not mix files of two chunkservers"));
  }
  co_return StateFile{std::move(file), numbers, a && b ? "" : (a ? b : a).error().message};
}

}  // namespace

std::string EncodeServerSlot(const ServerNumbers& n) {
  std::string out;
  out.reserve(kServerSlotSize);
  const uint64_t fields[kFields] = {kMagic,
                                    kFormat,
                                    n.sequence,
                                    n.server.value,
                                    n.incarnation.value,
                                    n.instances_reserved,
                                    n.mark.epoch.number,
                                    n.mark.epoch.nonce,
                                    n.mark.revision,
                                    n.powered_since.value};
  for (uint64_t v : fields) PutFixed(&out, v);
  out += n.machine_boot;
  out.resize(kDirectoriesOffset);
  PutFixed(&out, n.directories);
  PutFixed(&out, n.mark.timeline);
  out.resize(kCrcOffset);
  PutFixed(&out, Crc32c(out));
  return out;
}

Result<ServerNumbers> DecodeServerSlot(std::string_view bytes) {
  if (bytes.size() < kServerSlotSize) return Fail(Code::kCorrupt, "the slot is cut short");
  bytes = bytes.substr(0, kServerSlotSize);
  uint64_t fields[kFields];
  for (size_t i = 0; i < kFields; ++i) fields[i] = LoadFixed<uint64_t>(bytes.data() + 8 * i);
  if (fields[0] != kMagic || Crc32c(bytes.substr(0, kCrcOffset)) != LoadFixed<uint32_t>(bytes.data() + kCrcOffset)) {
    return Fail(Code::kCorrupt, "the slot does not match its checksum");
  }
  if (fields[1] > kFormat) return Fail(Code::kUnsupported, "the slot has a newer format than this software");
  ServerNumbers n;
  n.sequence = fields[2];
  n.server.value = fields[3];
  n.incarnation.value = fields[4];
  n.instances_reserved = fields[5];
  n.mark.epoch.number = static_cast<uint32_t>(fields[6]);
  n.mark.epoch.nonce = fields[7];
  n.mark.revision = fields[8];
  n.powered_since.value = fields[9];
  const std::string_view boot = bytes.substr(8 * kFields, kMachineBootMax);
  n.machine_boot = boot.substr(0, boot.find('\0'));
  n.directories = LoadFixed<uint32_t>(bytes.data() + kDirectoriesOffset);
  n.mark.timeline = LoadFixed<uint64_t>(bytes.data() + kTimelineOffset);
  return n;
}

std::string ServerState::Initial(ServerId server) {
  ServerNumbers first;
  first.server = server;
  // Both slots, so that every later change overwrites.
  return EncodeServerSlot(first) + EncodeServerSlot(first);
}

Task<Status> ServerState::Check(Env* env, std::vector<std::string> paths, ServerId server) {
  Status first;
  for (const std::string& path : paths) {
    auto copy = co_await ReadStateFile(env, path, server);
    if (copy) co_return Status();
    if (first) first = Fail(copy.error());
  }
  co_return first;
}

Task<Status> ServerState::Open(std::string path, ServerId server) {
  return Open(std::vector<std::string>{std::move(path)}, server, true);
}

Task<Status> ServerState::Open(std::vector<std::string> paths, ServerId server, bool all, size_t directories) {
  std::optional<Error> first;
  bool same_last_boot = true;
  for (const std::string& path : paths) {
    auto numbers = co_await Read(path, server);
    if (!numbers) {
      if (IsResourceShortage(numbers.error())) co_return Fail(numbers.error());
      if (paths.size() > 1) PICKET_LOG(env_, kError, "{} is not used: {}", path, numbers.error().message);
      if (!first) first = numbers.error();
      continue;
    }
    if (copies_.size() > 1 && numbers->incarnation != numbers_.incarnation) same_last_boot = false;
    if (numbers->sequence >= numbers_.sequence) {
      numbers_.powered_since = numbers->powered_since;
      numbers_.machine_boot = numbers->machine_boot;
      numbers_.directories = numbers->directories;
    }
    numbers_.sequence = std::max(numbers_.sequence, numbers->sequence);
    numbers_.server = numbers->server;
    numbers_.incarnation = std::max(numbers_.incarnation, numbers->incarnation);
    numbers_.instances_reserved = std::max(numbers_.instances_reserved, numbers->instances_reserved);
    const EpochMark& mark = numbers->mark;
    const EpochMark& known = numbers_.mark;
    if (std::tuple(mark.epoch.number, mark.revision) > std::tuple(known.epoch.number, known.revision)) {
      numbers_.mark = mark;
    }
  }
  if (copies_.empty()) co_return Fail(*first);
  directories = std::max(directories, paths.size());
  if (directories < numbers_.directories) {
    PICKET_LOG(env_, kError,
               "this server had {} data directories and knows only {}: the file `disks` is missing or damaged, or the "
               "setting `disks` has changed. Their replicas count as lost until 'picket disk add' brings them back",
               numbers_.directories, directories);
    all = false;
  }
  ServerNumbers next = numbers_;
  ++next.incarnation.value;
  next.directories = static_cast<uint32_t>(directories);
  // Directory format 3 wrote each change to one slot only: the damaged one may have had higher numbers.
  const bool complete = all && copies_.size() == paths.size() && std::ranges::none_of(copies_, &Copy::damaged);
  if (!complete && !PICKET_MUTANT(state_leap)) {
    next.incarnation.value = Leap(next.incarnation.value);
    next.instances_reserved = Leap(next.instances_reserved);
    boot_unconfirmed_ = true;
  }
  next.machine_boot = co_await ReadMachineBoot(&env_.fs());
  const bool same_boot = !next.machine_boot.empty() && next.machine_boot == numbers_.machine_boot;
  // A directory that is missing may have been used on another machine since.
  const bool kept_power = complete && same_last_boot && next.powered_since && (same_boot || PICKET_MUTANT(machine_boot));
  if (!kept_power) next.powered_since = next.incarnation;
  last_instance_ = next.instances_reserved;
  co_return co_await Write(next);
}

uint64_t ServerState::Leap(uint64_t from) {
  const auto clock_us = static_cast<uint64_t>(std::max<int64_t>(env_.WallNanos(), 0) / 1000);
  // A clock that was never set starts near 0 after every boot of the machine.
  if (clock_us > std::max(from, 2 * kLeap) && !PICKET_MUTANT(boot_clock)) return clock_us;
  return from + kLeap + env_.Random() % kLeap;
}

Task<Result<bool>> ServerState::RaiseBootAbove(Incarnation seen) {
  auto ticket = co_await writing_.Lock();
  if (!boot_unconfirmed_ || seen < numbers_.incarnation || PICKET_MUTANT(boot_above_master)) co_return false;
  PICKET_LOG(env_, kWarning,
             "the master knows boot {} of this server, from a directory that is missing: boot {} is raised above it",
             seen.value, numbers_.incarnation.value);
  ServerNumbers next = numbers_;
  next.powered_since = next.incarnation = Incarnation(Leap(seen.value));
  // The missing directory's instances leapt together with its boot.
  next.instances_reserved = std::max(next.instances_reserved, next.incarnation.value + kLeap);
  Status written = co_await Write(std::move(next));
  last_instance_ = numbers_.instances_reserved;
  boot_changed_();
  if (!written) co_return Fail(written.error());
  co_return true;
}

Task<Status> ServerState::ForgetPower() {
  auto ticket = co_await writing_.Lock();
  if (numbers_.powered_since == numbers_.incarnation) co_return Status();
  numbers_.powered_since = numbers_.incarnation;
  boot_changed_();
  co_return co_await Write(numbers_);
}

Task<Status> ServerState::SetDirectories(size_t directories) {
  auto ticket = co_await writing_.Lock();
  ServerNumbers next = numbers_;
  next.directories = static_cast<uint32_t>(directories);
  co_return co_await Write(std::move(next));
}

Task<Result<ServerNumbers>> ServerState::Read(std::string path, ServerId server) {
  auto copy = co_await ReadStateFile(&env_, path, server);
  if (!copy) co_return Fail(copy.error());
  const std::shared_ptr<File> file = copy->file;
  // A process that was killed may have left the newest slot unsynced, and the other is about to go.
  PICKET_CO_TRY(co_await WriteAgain(&env_, file.get(), 0, 2 * kServerSlotSize));
  PICKET_CO_TRY(co_await file->Sync());
  if (!copy->damage.empty()) {
    PICKET_LOG(env_, kWarning, "{}: one slot is invalid ({}), after a torn write or corruption; the other is used", path,
               copy->damage);
  }
  copies_.push_back(Copy{std::move(path), file, !copy->damage.empty()});
  co_return copy->numbers;
}

Task<Status> ServerState::AddCopy(std::string path) {
  auto ticket = co_await writing_.Lock();
  if (std::ranges::any_of(copies_, [&](const Copy& copy) { return copy.path == path; })) co_return Status();
  PICKET_CO_TRY(co_await WriteFileAtomic(&env_.fs(), path, EncodeServerSlot(numbers_) + EncodeServerSlot(numbers_)));
  auto file = co_await env_.fs().Open(path, OpenMode::kReadWrite);
  if (!file) co_return Fail(file.error());
  copies_.push_back(Copy{std::move(path), std::move(*file)});
  co_return Status();
}

void ServerState::DropCopy(const std::string& path) {
  std::erase_if(copies_, [&](const Copy& copy) { return copy.path == path; });
}

Task<Status> ServerState::DirectoryGoes(std::string path) {
  DropCopy(path);
  auto ticket = co_await writing_.Lock();
  ServerNumbers next = numbers_;
  if (!PICKET_MUTANT(directory_goes)) next.machine_boot.clear();
  co_return co_await Write(std::move(next));
}

Task<Result<InstanceId>> ServerState::NextInstance() {
  auto ticket = co_await writing_.Lock();
  if (last_instance_ >= numbers_.instances_reserved) {
    ServerNumbers next = numbers_;
    next.instances_reserved += kInstanceRange;
    PICKET_CO_TRY(co_await Write(next));
  }
  co_return InstanceId(++last_instance_);
}

Task<Status> ServerState::RaiseEpoch(Epoch epoch, uint64_t timeline) {
  boot_unconfirmed_ = false;
  // A mark that release 0.2.0 wrote lacks its timeline.
  const auto marked = [&] { return epoch == numbers_.mark.epoch && timeline <= numbers_.mark.timeline; };
  if (marked()) co_return Status();
  auto ticket = co_await writing_.Lock();
  const Epoch mark = numbers_.mark.epoch;
  if (marked()) co_return Status();
  if (epoch.number < mark.number) {
    co_return Fail(Error(Code::kStaleEpoch, "epoch " + std::to_string(epoch.number) + " is older than epoch " +
                                                std::to_string(mark.number) + ", which is known here")
                       .WithTokens(epoch.number, mark.number)
                       .WithNextStep("a newer master was active: find it, or restore its metadata"));
  }
  if (epoch.number == mark.number && epoch != mark) {
    co_return Fail(Error(Code::kHistoryLost, "epoch " + std::to_string(mark.number) +
                                                 " has another nonce here: the master's metadata is another history")
                       .WithTokens(epoch.nonce, mark.nonce)
                       .WithNextStep("stop the master and restore its newest metadata"));
  }
  if (timeline < numbers_.mark.timeline && !PICKET_MUTANT(fence_timeline)) {
    co_return Fail(Error(Code::kStaleTimeline, "epoch " + std::to_string(epoch.number) +
                                                   " is of a history that a restore or an adoption has replaced")
                       .WithTokens(timeline, numbers_.mark.timeline)
                       .WithNextStep("stop that master, and use the restored one"));
  }
  ServerNumbers next = numbers_;
  next.mark = EpochMark{epoch, epoch == mark ? numbers_.mark.revision : 0, timeline};
  co_return co_await Write(next);
}

void ServerState::SeeRevision(const Epoch& epoch, uint64_t revision) {
  if (epoch != numbers_.mark.epoch) return;
  numbers_.mark.revision = std::max(numbers_.mark.revision, revision);
  if (env_.Now() - settling_.at < kSettleTime) return;
  settled_ = std::exchange(settling_, {numbers_.mark.timeline, revision, env_.Now()});
}

Task<Status> ServerState::Write(ServerNumbers next) {
  PICKET_CO_TRY(co_await WriteOneSlot(std::move(next)));
  if (PICKET_MUTANT(state_both_slots)) co_return Status();
  Status second = co_await WriteOneSlot(numbers_);
  if (!second && !failed_) co_return Status();  // the change is durable in the first
  co_return second;
}

Task<Status> ServerState::WriteOneSlot(ServerNumbers next) {
  if (failed_) co_return Fail(Code::kIoError, "server_state: an earlier sync failed; restart the server on a good disk");
  ++next.sequence;
  std::optional<Error> first;
  size_t written = 0;
  for (const Copy& copy : std::vector(copies_)) {
    Buffer slot = Buffer::Copy(EncodeServerSlot(next));
    Status done = co_await copy.file->WriteAt(next.sequence % 2 * kServerSlotSize, slot);
    const bool full = !done && (done.error().code == Code::kNoSpace || IsResourceShortage(done.error()));
    if (done && !PICKET_MUTANT(sync_server_state)) done = co_await copy.file->Sync();
    if (done) {
      ++written;
      continue;
    }
    if (!first) first = done.error();
    if (full) continue;  // the other slot is as it was, and there may be space the next time
    PICKET_LOG(env_, kError, "{} cannot be written ({}): it is left out from now on", copy.path, done.error().message);
    DropCopy(copy.path);
  }
  if (written == 0) {
    failed_ = copies_.empty();
    co_return Fail(first ? *first : Error(Code::kIoError, "server_state: no directory is left to write it to"));
  }
  // Revisions seen meanwhile stay seen.
  if (next.mark.epoch == numbers_.mark.epoch) next.mark.revision = std::max(next.mark.revision, numbers_.mark.revision);
  numbers_ = next;
  co_return Status();
}

}  // namespace picket::cs

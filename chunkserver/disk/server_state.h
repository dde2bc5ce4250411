// The chunkserver's own durable numbers, in the two-slot file `server_state`:
//
// 1. incarnation: raised and synced at each start, before anything is served or reported.
// 2. instances: reserved durably in ranges; none is ever handed out twice (F13).
// 3. the epoch mark: number and nonce of the newest master seen, durable before anything is done for
//    that master and before the first report to it (F12, F13). The highest revision seen with it is
//    kept in memory and written with whatever slot is written anyway.
// 4. powered_since: the first incarnation since which the machine has not lost power, told by the kernel's boot id. What
//    a process acknowledged outlives it in the page cache, but not the machine (I130).
//
// Each data directory has a copy, written and synced with every change, so that any of them is enough. A copy whose
// write or sync fails is left out, but not for lack of space; when none is left nothing more is promised: every later
// change fails.
//
// Each change goes to both slots, one after the other, so a damaged slot loses nothing that was promised.
//
// A start without one of the directories cannot know whether that one went on alone in the meantime. So it leaps: its
// boot and its instances become the wall clock's microseconds, which orders starts that share no directory. If the clock
// is behind the stored numbers they rise by a large random step instead, so that no number is used twice. If the master
// still knows a higher boot, the server takes the next one above it (RaiseBootAbove).
// Runs on the chunkserver's executor.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "common/env/sync.h"

namespace picket::cs {

struct EpochMark {
  Epoch epoch;
  uint64_t revision = 0;
  uint64_t timeline = 0;
  bool operator==(const EpochMark&) const = default;
};

// The contents of one slot of the file.
struct ServerNumbers {
  uint64_t sequence = 0;
  ServerId server;
  Incarnation incarnation;
  uint64_t instances_reserved = 0;  // every instance up to it may have been handed out
  EpochMark mark;
  Incarnation powered_since;
  std::string machine_boot;  // of `incarnation`; "" when the kernel does not tell
  uint32_t directories = 0;  // how many data directories the server knew; 0 before directory format 4
  bool operator==(const ServerNumbers&) const = default;
};
inline constexpr size_t kServerSlotSize = 4096;
std::string EncodeServerSlot(const ServerNumbers& numbers);  // kServerSlotSize bytes
Result<ServerNumbers> DecodeServerSlot(std::string_view bytes);

class ServerState {
 public:
  explicit ServerState(Env& env) : env_(env), writing_(env) {}

  // The file's content before the first start: incarnation 0.
  static std::string Initial(ServerId server);
  // Whether Open will find one of these copies valid, or else its error. Changes nothing.
  static Task<Status> Check(Env* env, std::vector<std::string> paths, ServerId server);
  // Reads the file, raises the incarnation and makes it durable. kNotFound, kCorrupt, kIoError.
  Task<Status> Open(std::string path, ServerId server);
  // The same of several copies, of which the newest counts; one is enough. `all`: no directory is missing.
  // `directories`: how many are known, missing ones included; fewer than at the last start count as missing.
  Task<Status> Open(std::vector<std::string> paths, ServerId server, bool all, size_t directories = 0);
  Task<Status> SetDirectories(size_t directories);
  // The master has seen this higher boot of the server. A start that had to leap and has not been registered yet
  // continues above it, durably, and returns true. Any other process is an old copy of the server.
  Task<Result<bool>> RaiseBootAbove(Incarnation seen);
  // Bytes that were acknowledged without a sync are gone, so this boot counts as the first after a power loss.
  Task<Status> ForgetPower();
  // Called after either of these has changed incarnation() or powered_since().
  void OnBootChange(std::function<void()> changed) { boot_changed_ = std::move(changed); }
  // Of a directory that comes: its copy is as new as the others on return.
  Task<Status> AddCopy(std::string path);
  void DropCopy(const std::string& path);
  // A directory goes, and what it had in the page cache perhaps with it: the next boot of this server does not count
  // the machine's power as kept.
  Task<Status> DirectoryGoes(std::string path);

  Incarnation incarnation() const { return numbers_.incarnation; }
  Incarnation powered_since() const { return numbers_.powered_since; }
  const EpochMark& mark() const { return numbers_.mark; }
  // A write has failed: nothing more is promised.
  bool failed() const { return failed_; }

  // A number never handed out before by this server.
  Task<Result<InstanceId>> NextInstance();
  // Makes a newer epoch the mark, durable on return. STALE_EPOCH below the mark, HISTORY_LOST at the
  // same number with another nonce, STALE_TIMELINE for a higher number of an earlier timeline (I230).
  Task<Status> RaiseEpoch(Epoch epoch, uint64_t timeline = 0);
  // Remembers the highest revision seen with the marked epoch. Not durable by itself.
  void SeeRevision(const Epoch& epoch, uint64_t revision);
  // A revision of the marked timeline that was seen at least kSettleTime before the last one, since this boot. A
  // metadata archive that lacks it was behind.
  uint64_t SettledRevision() const { return settled_.timeline == numbers_.mark.timeline ? settled_.revision : 0; }
  static constexpr Nanos kSettleTime = 2500ms;
  // Orders of the marked epoch that left before that revision are refused from now on, until the next boot, which
  // refuses all of them anyway.
  void RefuseOrdersBefore(const Epoch& epoch, uint64_t revision) {
    if (epoch != oldest_epoch_) oldest_order_ = 0;
    oldest_epoch_ = epoch;
    oldest_order_ = std::max(oldest_order_, revision);
  }
  uint64_t oldest_order() const { return oldest_epoch_ == numbers_.mark.epoch ? oldest_order_ : 0; }

  static constexpr uint64_t kInstanceRange = 1024;
  static constexpr uint64_t kLeap = uint64_t{1} << 40;  // at least so far, at most twice

 private:
  struct Copy {
    std::string path;
    std::shared_ptr<File> file;
    bool damaged = false;  // one of its slots was invalid at the start
  };
  Task<Result<ServerNumbers>> Read(std::string path, ServerId server);
  uint64_t Leap(uint64_t from);
  Task<Status> Write(ServerNumbers next);
  Task<Status> WriteOneSlot(ServerNumbers next);

  Env& env_;
  FifoLock writing_;
  std::vector<Copy> copies_;
  ServerNumbers numbers_;
  uint64_t last_instance_ = 0;
  Epoch oldest_epoch_;
  uint64_t oldest_order_ = 0;
  struct SeenRevision {
    uint64_t timeline = 0;
    uint64_t revision = 0;
    Mono at{};
  };
  SeenRevision settling_;
  SeenRevision settled_;
  bool failed_ = false;
  bool boot_unconfirmed_ = false;  // it was guessed, and no master has accepted it yet
  std::function<void()> boot_changed_ = [] {};
};

}  // namespace picket::cs

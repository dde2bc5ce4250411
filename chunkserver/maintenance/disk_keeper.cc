#include "chunkserver/maintenance/disk_keeper.h"

#include "chunkserver/disk/step_budget.h"
#include "chunkserver/fence/blame.h"
#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"
#include "common/obs/units.h"

namespace picket::cs {
namespace {

using DiskFault = DirectoryProbe::Fault;

constexpr uint32_t kMostPassesNeeded = 360;  // an hour
constexpr Nanos kLastHeartbeatTime = 2s;
constexpr size_t kMaxDiskFaultBytes = 600;

std::string StateOf(const std::string& dir) { return dir + "/" + kStateFile; }

Task<> CheckNewestSegment(DiskPtr disk) { co_await disk->puts->CheckName(); }

void ShowNoRoom(const Disk& disk, proto::DiskReport* report) {
  report->set_state(disk.no_room.empty() ? "serving" : disk.read_only ? "read-only" : "full");
  report->set_reason(disk.no_room);
}

void ShowFault(const DirectoryProbe::Finding& finding, proto::DiskReport* report) {
  if (finding.fault == DiskFault::kNone) return;
  if (finding.fault == DiskFault::kUnwritable && report->state() == "read-only") return;
  report->set_state(finding.fault == DiskFault::kHangs        ? "hanging"
                    : finding.fault == DiskFault::kUnwritable ? "read-only"
                                                              : "failed");
  report->set_reason(WithValidUtf8(finding.why));
}

}  // namespace

// ---- at a start ------------------------------------------------------------------------------------

Task<Status> DiskKeeper::Open(DataDirs dirs) {
  for (DataDir& dir : dirs.open) {
    const std::string path = dir.path();
    const bool first = rows_.empty();
    Row& row = rows_[path];
    row.dir = std::move(dir);
    if (!first) {
      auto added = co_await store_.AddDisk(path, &state_, false);
      if (!added && IsResourceShortage(added.error())) co_return Fail(added.error());
      if (!added) {
        PICKET_LOG(env_, kError, "{} cannot be read, and is left out: {}", path, added.error().ToString());
        state_.DropCopy(StateOf(path));
        row.dir.reset();
        row.failed = added.error().message;
        continue;
      }
    }
    row.disk = store_.disks().back();
    // One that could not be read was left out of the state.
    if (Status copied = co_await state_.AddCopy(StateOf(path)); !copied) {
      PICKET_LOG(env_, kWarning, "{} has no copy of the server's state: {}", path, copied.error().message);
    }
  }
  for (auto& [path, why] : dirs.missing) {
    PICKET_LOG(env_, kError, "{} is not served: {}; its replicas count as lost until it is back", path, why);
    rows_[path].failed = why;
  }
  co_return Status();
}

Task<> DiskKeeper::SaveList(std::string also) {
  std::vector<std::string> dirs;
  for (const auto& [path, row] : rows_) dirs.push_back(path);
  std::vector<std::string> to;
  for (const DiskPtr& disk : store_.disks()) to.push_back(disk->dir);
  if (!also.empty()) to.push_back(std::move(also));
  for (const std::string& dir : to) {
    Status saved = co_await WriteFileAtomic(&env_.fs(), dir + "/disks", FormatDiskList(dirs));
    if (!saved) PICKET_LOG(env_, kWarning, "{}/disks cannot be written: {}", dir, saved.error().message);
  }
  if (Status noted = co_await state_.SetDirectories(dirs.size()); !noted) {
    PICKET_LOG(env_, kWarning, "the number of data directories cannot be saved: {}", noted.error().message);
  }
}

// ---- what fails ------------------------------------------------------------------------------------

void DiskKeeper::Watch(std::function<void()> changed) {
  changed_ = std::move(changed);
  for (const auto& [path, row] : rows_) StartProbe(path);
}

void DiskKeeper::Stop() {
  stopped_ = true;
  for (auto& [path, row] : rows_) row.probe.reset();
}

void DiskKeeper::StartProbe(const std::string& path) {
  if (stopped_) return;
  Row& row = rows_.at(path);
  row.finding = {};
  row.locked = false;
  row.probe = std::make_unique<DirectoryProbe>(
      env_, DirectoryProbe::Options{path, gate_.self().cluster, gate_.self().server, "replicas"},
      [this, path](const DirectoryProbe::Finding& finding) { Note(path, finding); });
}

proto::Space::Disks DiskKeeper::StateOfServing(const Row& row) const {
  const DiskFault fault = row.finding.fault;
  if (fault == DiskFault::kNone || (fault == DiskFault::kHangs && row.finding.hung_for < options_.patience)) {
    return proto::Space::DISKS_WORK;
  }
  return fault == DiskFault::kUnwritable ? proto::Space::DISKS_UNWRITABLE : proto::Space::DISKS_FAILED;
}

proto::Space DiskKeeper::Describe() const {
  proto::Space::Disks best = proto::Space::DISKS_FAILED;
  std::string faults;
  for (const auto& [path, row] : rows_) {
    if (row.disk) best = std::min(best, StateOfServing(row));
    const std::string& why = row.disk ? row.finding.why : row.failed;
    if (!why.empty()) faults += fmt::format("{}{}: {}", faults.empty() ? "" : "; ", path, why);
  }
  proto::Space space;
  for (const auto& [path, row] : rows_) {
    // Registrar::Space has the disks that serve, unless all have failed.
    if (!row.locked || (row.disk && best != proto::Space::DISKS_FAILED)) continue;
    proto::DirectoryEncryption* const locked = space.add_encryption();
    locked->set_purpose("data directory");
    locked->set_path(WithValidUtf8(path));
    locked->set_kind(proto::DirectoryEncryption::FSCRYPT);
    locked->set_locked(true);
  }
  space.set_disks(best);
  space.set_disk_faults(WithValidUtf8(Abbreviated(faults, kMaxDiskFaultBytes)));
  return space;
}

void DiskKeeper::AddDamage(const ScrubLog& log, proto::Space* space) const {
  for (const auto& [path, row] : rows_) {
    if (!row.disk || !row.dir || PICKET_MUTANT(damage_is_reported)) continue;
    const int64_t since_ns = std::max(env_.WallNanos() - kDamageCountsFor.count(), row.dir->identity().created_ns);
    proto::Space::Damage damage = log.DamageIn(path, since_ns);
    if (damage.replicas() > 0) *space->add_damage() = std::move(damage);
  }
}

Task<> DiskKeeper::Look() {
  for (const DiskPtr& disk : std::vector(store_.disks())) {
    const auto passes = [&] {
      const auto row = rows_.find(disk->dir);
      return !stopped_ && changed_ && row != rows_.end() && row->second.disk == disk &&
             row->second.finding.fault == DiskFault::kNone;
    };
    for (const char* name : {kIdentityFile, "replicas"}) {
      if (!passes()) break;
      const bool exists = co_await env_.fs().Exists(disk->dir + "/" + name);
      if (exists || !passes()) continue;
      Note(disk->dir, {DiskFault::kGone, fmt::format("it has no {}: the disk was unmounted or wiped", name)});
    }
  }
}

void DiskKeeper::Note(const std::string& path, const DirectoryProbe::Finding& finding) {
  Row& row = rows_.at(path);
  const bool passed = finding.fault == DiskFault::kNone;
  row.locked = finding.locked && !PICKET_MUTANT(locked_disk_named);
  if (!row.disk) {
    row.passes = passed ? row.passes + 1 : 0;
    if (row.passes < row.passes_needed || PICKET_MUTANT(disk_taken_back)) return;
    row.passes = 0;
    row.passes_needed = std::min(2 * row.passes_needed, kMostPassesNeeded);
    return env_.Spawn(TakeBack(path));
  }
  if (finding.skipped && row.finding.fault == DiskFault::kUnwritable) return;
  const auto before = std::pair(row.finding.fault, StateOfServing(row));
  row.finding = finding;
  row.disk->fault = finding.why;
  if (passed) env_.Spawn(CheckNewestSegment(row.disk));
  if (before != std::pair(finding.fault, StateOfServing(row))) {
    env_.Log(passed ? LogLevel::kInfo : LogLevel::kError,
             passed ? path + " passes its test again" : fmt::format("{} fails its test: {}", path, finding.why));
    changed_();
  }
  // A failed sync is final for the files that are open, and for this incarnation's server_state. A start has to write,
  // so until a test has written, the server goes on serving reads.
  const bool must_restart = before.first == DiskFault::kUnwritable || state_.failed();
  if (must_restart && passed && !finding.skipped) env_.Spawn(Restart());
  if (!passed && finding.fault != DiskFault::kHangs) env_.Spawn(GiveUp(path));
}

Task<> DiskKeeper::GiveUp(std::string path) {
  auto ticket = co_await changing_.Lock();
  const auto row = rows_.find(path);
  if (row == rows_.end() || !row->second.disk) co_return;
  const DirectoryProbe::Finding finding = row->second.finding;
  if (finding.fault == DiskFault::kNone || finding.fault == DiskFault::kHangs) co_return;
  if (store_.disks().size() < 2) {
    if (finding.fault != DiskFault::kUnwritable) env_.Spawn(Restart());
    co_return;
  }
  PICKET_LOG(env_, kError,
             "{} has failed: {}; its replicas are reported lost, the other {} directories serve on. It is used again "
             "when it works. For a new disk: 'picket disk add'; to forget it: 'picket disk rm'",
             path, finding.why, store_.disks().size() - 1);
  const DiskPtr disk = row->second.disk;
  row->second.failed = finding.why;
  co_await TakeOut(disk);
  changed_();
}

Task<> DiskKeeper::TakeBack(std::string path) {
  const Status added = co_await Add(path, IfEmpty::kRefuse);
  if (!added) PICKET_LOG(env_, kWarning, "{} passes its test, but is not used: {}", path, added.error().ToString());
}

Task<> DiskKeeper::Restart() {
  if (!options_.restart) co_return;
  co_await env_.Sleep(kLastHeartbeatTime);
  if (stopped_) co_return;
  env_.Log(LogLevel::kError, "this server closes its files, and starts again as soon as one of its disks works");
  options_.restart();
}

Task<bool> DiskKeeper::Lose(ChunkId chunk, DiskPtr disk) {
  const ReplicaPtr replica = store_.Find(chunk);
  if (!replica) co_return false;
  FifoLock::Ticket ticket = replica->lock().Enqueue();
  co_await ticket.Wait();
  if (!replica->file || replica->disk != disk) co_return false;
  const bool counted = replica->marks().state != ReplicaState::kTombstone;
  leases_.Drop(replica->chunk);
  Retirement retirement;
  retirement.boot = gate_.self().incarnation;
  retirement.epoch = gate_.epoch();
  retirement.key = keys_.newest_key();
  if (!PICKET_MUTANT(disk_tombstones)) {
    co_await store_.Lose(replica, retirement);
  } else {
    replica->file.reset();
  }
  if (!counted) co_return false;
  changes_.Removed(replica->chunk);
  if (replica->file) {
    TraceReplica(&env_, gate_.self().server, ProtocolEvent::Kind::kReplicaDeleted, *replica, 0);
  }
  co_return true;
}

Task<> DiskKeeper::TakeOut(DiskPtr disk) {
  store_.Leave(disk);
  if (Status noted = co_await state_.DirectoryGoes(StateOf(disk->dir)); !noted) {
    PICKET_LOG(env_, kWarning, "{}: that it is gone is not noted: {}", disk->dir, noted.error().message);
  }
  size_t lost = 0;
  for (ChunkId after;; co_await env_.Sleep(Nanos(0))) {
    std::vector<ListedReplica> page = store_.Scan(&after, kPage);
    std::erase_if(page, [&disk](const ListedReplica& replica) { return replica.disk != disk.get(); });
    for (const ListedReplica& replica : page) lost += co_await Lose(replica.slot.chunk, disk) ? 1 : 0;
    if (!after) break;
  }
  PICKET_LOG(env_, kWarning, "{}: {} replicas are not served any more; nothing in it was removed", disk->dir, lost);
  if (const auto row = rows_.find(disk->dir); row != rows_.end()) {
    row->second.disk = nullptr;
    row->second.dir.reset();
  }
}

// ---- orders ----------------------------------------------------------------------------------------

Task<Result<proto::ManageDisksResponse>> DiskKeeper::Manage(proto::ManageDisksRequest r, Mono) {
  while (r.path().size() > 1 && r.path().ends_with('/')) r.mutable_path()->pop_back();
  Status done = co_await gate_.Admit(r.header());
  if (done && r.action() == proto::ManageDisksRequest::CONTENT) co_return Content(r.path(), ChunkId(r.after()));
  if (done && r.action() == proto::ManageDisksRequest::ADD) done = co_await Add(r.path(), IfEmpty::kCreate);
  if (done && r.action() == proto::ManageDisksRequest::REMOVE) done = co_await Remove(r.path());
  if (!done) co_return Fail(BlameSelf(std::move(done).error(), gate_.self().server));
  if (r.look()) co_await Look();
  co_return co_await List(r.brief());
}

Task<Status> DiskKeeper::Add(std::string path, IfEmpty if_empty) {
  if (path.empty() || path.find_first_of("\n,") != std::string::npos) {
    co_return Fail(Code::kInvalidArgument, "the name of a data directory has no line breaks and no commas");
  }
  auto ticket = co_await changing_.Lock();
  if (const auto row = rows_.find(path); row != rows_.end() && row->second.disk) co_return Status();
  if (if_empty == IfEmpty::kRefuse && !rows_.contains(path)) co_return Status();  // an operator has removed it
  auto dir = co_await DataDir::Inspect(&env_, path, kRole);
  if (!dir && dir.error().code == Code::kNotFound && if_empty == IfEmpty::kCreate) {
    std::map<std::string, std::string> files;
    files[kSecretFile] = FormatClusterSecret(secret_);
    PICKET_CO_TRY(co_await InitDataDir(&env_, path, kRole, gate_.self().cluster, gate_.self().server, files));
    dir = co_await DataDir::Inspect(&env_, path, kRole);
  }
  if (!dir) co_return Fail(dir.error());
  if (dir->identity().server != gate_.self().server || dir->identity().cluster != gate_.self().cluster) {
    co_return Fail(Error(Code::kConflict, path + " belongs to chunkserver " + ToString(dir->identity().server) +
                                              " of cluster " + dir->identity().cluster)
                       .WithNextStep("start that server on it, or give an empty directory"));
  }
  PICKET_CO_TRY(co_await DataDir::Claim(&env_, &*dir));
  PICKET_CO_TRY(co_await state_.AddCopy(StateOf(path)));
  auto came = co_await store_.AddDisk(path, &state_, true);
  if (!came) {
    state_.DropCopy(StateOf(path));
    co_return Fail(came.error());
  }
  Row& row = rows_[path];
  row.dir = std::move(*dir);
  row.disk = store_.disks().back();
  row.failed.clear();
  StartProbe(path);
  removed_.erase(path);
  StepPacer pacer(env_, kItemsPerStep);
  for (const ChunkId chunk : *came) {
    changes_.Changed(chunk);
    if (pacer.Spend()) co_await pacer.Yield();
  }
  changed_();
  PICKET_LOG(env_, kInfo, "{} serves too, with {} replicas", path, came->size());
  co_await SaveList();
  co_return Status();
}

Task<Status> DiskKeeper::Remove(std::string path) {
  auto ticket = co_await changing_.Lock();
  const auto row = rows_.find(path);
  if (row == rows_.end()) {
    if (removed_.contains(path)) co_return Status();
    co_return Fail(Error(Code::kNotFound, path + " is no data directory of this server")
                       .WithNextStep("'picket disk ls' shows them"));
  }
  const DiskPtr disk = row->second.disk;
  if (disk && store_.disks().size() < 2) {
    co_return Fail(Error(Code::kConflict, path + " is the last directory that serves")
                       .WithNextStep("add another one first, or stop the server"));
  }
  if (disk) co_await TakeOut(disk);
  rows_.erase(path);
  removed_.insert(path);
  co_await SaveList(disk ? path : "");
  PICKET_LOG(env_, kInfo, "{} was taken away by order", path);
  co_return Status();
}

Task<proto::ManageDisksResponse> DiskKeeper::List(bool brief) {
  proto::ManageDisksResponse response;
  std::map<std::string, proto::DiskReport*> reports;  // of those that serve
  for (const auto& [path, row] : rows_) {
    proto::DiskReport* report = response.add_disks();
    report->set_path(path);
    report->set_state(row.disk ? "serving" : "failed");
    report->set_reason(row.failed);
    if (!row.disk) continue;
    reports[path] = report;
    ShowNoRoom(*row.disk, report);
    ShowFault(row.finding, report);
  }
  if (brief) co_return response;
  for (ChunkId after;;) {
    for (const ListedReplica& replica : store_.List(&after, kPage)) {
      const auto report = reports.find(replica.disk->dir);
      if (report == reports.end()) continue;
      report->second->set_replica_count(report->second->replica_count() + 1);
      report->second->set_replica_bytes(report->second->replica_bytes() + replica.length);
    }
    if (!after) break;
    co_await env_.Sleep(Nanos(0));
  }
  for (proto::DiskReport& report : *response.mutable_disks()) {
    const auto row = rows_.find(report.path());
    const DiskPtr disk = row == rows_.end() ? nullptr : row->second.disk;
    if (!disk || row->second.finding.fault == DiskFault::kHangs) continue;
    const DirectoryProbe::Finding finding = row->second.finding;
    co_await store_.Examine(disk);
    report.set_encryption(std::string(EncryptionName(disk->storage.encryption.kind())));
    auto space = co_await MeasureDisk(&env_, disk);
    if (!space) continue;
    ShowNoRoom(*disk, &report);
    ShowFault(finding, &report);
    report.set_total_bytes(space->total_bytes);
    // The sum of lengths includes holes.
    report.set_replica_bytes(std::min(report.replica_bytes(), space->total_bytes - space->free_bytes));
    report.set_free_bytes(space->free_bytes - std::min(space->free_bytes, options_.reserve_bytes));
    if (report.reason().empty() && store_.LacksEncryption(*disk)) {
      report.set_state("unencrypted");
      report.set_reason(kLacksEncryption);
      report.set_free_bytes(0);
    }
    if (report.reason().empty() && report.free_bytes() < options_.reserve_bytes) {
      report.set_reason("`reserve` (" + FormatSize(options_.reserve_bytes) + ") takes " +
                        (report.free_bytes() == 0 ? "all" : "most") + " of the free space");
    }
  }
  co_return response;
}

proto::ManageDisksResponse DiskKeeper::Content(const std::string& path, ChunkId after) const {
  proto::ManageDisksResponse response;
  for (const ListedReplica& replica : store_.List(&after, kPage)) {
    if (replica.disk->dir == path) response.add_chunks(replica.slot.chunk.value);
  }
  response.set_more(static_cast<bool>(after));
  response.set_next(after.value);
  return response;
}

}  // namespace picket::cs

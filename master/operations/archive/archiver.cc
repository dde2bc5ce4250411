#include "master/operations/archive/archiver.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <tuple>

#include "common/obs/log.h"
#include "master/metadata/store/age_clock.h"

namespace picket {

Archiver::Archiver(ArchiveSource source, const Serving& serving, size_t copies)
    : in_(std::move(source)),
      serving_(serving),
      copies_(copies),
      recent_(in_.env, in_.store),
      progressed_(in_.env),
      complete_at_(in_.env.Now()) {
  if (enabled()) recent_.Follow();
}

void Archiver::AddTasks(TaskRunner* tasks) {
  if (!enabled()) return;
  tasks->Add({.name = "the metadata archive",
              .effect = TaskEffect::kPublishes,
              .interval = kTick,
              .signal = &in_.servers.changed(),
              .starts_at_once = true,
              .step = [this](const TaskContext&) { return Step(); },
              .on_pause = [this] { return DropAll(); }});
  tasks->Add({.name = "the monitoring of the metadata archive",
              .effect = TaskEffect::kObserves,
              .interval = kTick,
              .signal = &progressed_,
              .starts_at_once = true,
              .step = [this](const TaskContext&) { return FollowProgress(); }});
}

StepResult Archiver::Step() {
  master_hosts_ = in_.master_hosts();
  Choose();
  Survey();
  co_return NextStep::Idle();
}

Task<> Archiver::DropAll() {
  while (!streams_.empty()) Drop(streams_.begin()->first, "this master has stopped");
  co_return;
}

StepResult Archiver::FollowProgress() {
  uint64_t needed = UINT64_MAX;
  for (const auto& [id, stream] : streams_) {
    needed = std::min(needed, stream->sent());
    // Room for the next base, and for the log that leads to it.
    in_.servers.SetArchiveReserve(id, 2 * stream->base_bytes());
  }
  recent_.KeepAfter(needed);
  const bool complete = !streams_.empty() && CurrentCopies() >= WantedCopies();
  if (complete || WantedCopies() == 0) complete_at_ = in_.env.Now();
  if (std::exchange(complete_, complete) != complete && complete) ++directory_version_;
  co_return NextStep::Idle();
}

void Archiver::Survey() {
  for (const auto& [id, server] : in_.servers.all()) {
    if (asking_ >= kSurveyedAtOnce) return;
    if (in_.servers.LivenessOf(server) != Liveness::kLive) continue;
    Surveyed& known = surveyed_[id];
    const bool told = known.session == server.session && known.directory == directory_version_;
    if (known.asking || (told && in_.env.Now() < known.due)) continue;
    known.session = server.session;
    known.directory = directory_version_;
    known.asking = true;
    ++asking_;
    in_.env.Spawn(Tell(id, /*routine=*/told));
  }
}

Task<> Archiver::Tell(ServerId id, bool routine) {
  proto::WriteArchiveRequest request;
  std::optional<uint64_t> least;
  for (const auto& [holder, stream] : streams_) {
    *request.mutable_directory()->add_servers() = in_.servers.Find(holder)->Address();
    if (const auto archived = stream->archived()) least = std::min(*archived, least.value_or(*archived));
  }
  if (request.has_directory()) {
    request.mutable_directory()->set_timeline(in_.timeline());
    request.mutable_directory()->set_revision(least.value_or(0));
    request.set_complete(CurrentCopies() >= WantedCopies() && !AwaitsFormerServers());
    if (const auto age = in_.store.age_clock().TimelineAge()) request.set_timeline_age_ns(age->count());
  }
  const Mono asked = in_.env.Now();
  const auto response = co_await in_.Write(id, std::move(request));
  Surveyed& known = surveyed_[id];
  known.asking = false;
  --asking_;
  known.due = in_.env.Now() + (response ? kSurveyPeriod : kFailingFor / 2);
  if (response) {
    const ArchiveListing files = ListingOf(response->files());
    known.has_base = NewestFile(files, in_.timeline(), ArchiveName::Kind::kBase).has_value();
    if (!std::exchange(known.answered, true) && response->directory().timeline() == in_.timeline()) {
      for (const proto::Hop& hop : response->directory().servers()) former_.emplace(hop.server());
    }
    if (const auto stream = streams_.find(id); stream != streams_.end()) stream->second->Compare(files, asked);
  }
  // Both walk all servers, so routine responses leave them to the last of a round, or to the tick.
  if (!serving_.Check() || (routine && asking_ > 0)) co_return;
  Choose();
  Survey();
}

bool Archiver::MayKeep(ServerId id) const {
  const Server* server = in_.servers.Find(id);
  const auto known = surveyed_.find(id);
  if (server == nullptr || known == surveyed_.end() || !known->second.answered) return false;
  const Duty duty = in_.servers.DutyOf(id);
  return in_.servers.LivenessOf(*server) != Liveness::kDead && duty != Duty::kLeaving && duty != Duty::kLetGo &&
         server->space.disks() == proto::Space::DISKS_WORK && !server->unencrypted;
}

Archiver::Crowding Archiver::CrowdingOf(ServerId id, ServerId instead_of) const {
  const Server& server = *in_.servers.Find(id);
  Crowding crowding{.beside_master = master_hosts_.contains(server.endpoint.host)};
  for (const auto& [holder, stream] : streams_) {
    if (holder == instead_of) continue;
    const Server& other = *in_.servers.Find(holder);
    if (other.endpoint.host == server.endpoint.host) ++crowding.on_host;
    if (other.rack == server.rack) ++crowding.in_rack;
  }
  return crowding;
}

std::optional<ServerId> Archiver::BestOther(ServerId instead_of) const {
  const auto avoided = [this](ServerId id) { return in_.env.Now() < surveyed_.at(id).avoided_until; };
  const auto rank = [&](ServerId id) {
    // Only a vacant place prefers a server that has the archive already.
    const bool preferred = !instead_of && surveyed_.at(id).has_base;
    return std::tuple(avoided(id), !preferred, CrowdingOf(id, instead_of),
                      UINT64_MAX - in_.servers.Find(id)->space.free_bytes());
  };
  std::optional<ServerId> best;
  for (const auto& [id, known] : surveyed_) {
    if (streams_.contains(id) || !MayKeep(id) || (instead_of && avoided(id))) continue;
    if (in_.servers.LivenessOf(id) != Liveness::kLive || in_.servers.DutyOf(id) != Duty::kInService) continue;
    if (!best || rank(id) < rank(*best)) best = id;
  }
  return best;
}

bool Archiver::AwaitsFormerServers() const {
  return in_.env.Now() < in_.servers.complete_by() && std::ranges::any_of(
                                                          former_,
                                                          [this](ServerId id) {
                                                            const auto known = surveyed_.find(id);
                                                            return known == surveyed_.end() || !known->second.answered;
                                                          });
}

void Archiver::Choose() {
  const Mono now = in_.env.Now();
  for (const auto& [id, stream] : std::map(streams_)) {
    if (!MayKeep(id)) {
      Drop(id, "it is dead, leaving or without a disk that it may use");
      continue;
    }
    const auto other = BestOther(id);
    if (!other) continue;
    if ((stream->failure() && now - stream->failing_since() >= kFailingFor) || stream->keeps_damaging()) {
      surveyed_[id].avoided_until = now + kAvoidedFor;
      Drop(id, "it keeps failing");
      Add(*other);
    } else if (CurrentCopies() == copies_ && CrowdingOf(*other, id) < CrowdingOf(id, id)) {
      Drop(id, "another server spreads the archive better");
      Add(*other);
    }
  }
  while (streams_.size() < copies_) {
    const auto best = BestOther(ServerId());
    if (!best || (!surveyed_.at(*best).has_base && AwaitsFormerServers())) break;
    Add(*best);
  }
}

void Archiver::Add(ServerId id) {
  PICKET_LOG(in_.env, kInfo, "chunkserver {} keeps the metadata archive", ToString(id));
  streams_[id] = std::make_shared<ArchiveStream>(in_, recent_, progressed_, id);
  streams_[id]->Start();
  ++directory_version_;
  progressed_.NotifyAll();
}

void Archiver::Drop(ServerId id, std::string_view why) {
  PICKET_LOG(in_.env, kInfo, "chunkserver {} no longer keeps the metadata archive: {}", ToString(id), why);
  in_.env.Reached("archive_server_replaced");
  streams_.extract(id).mapped()->Stop();
  in_.servers.SetArchiveReserve(id, 0);
  ++directory_version_;
  progressed_.NotifyAll();
}

void Archiver::Renew(ServerId server) {
  if (const auto stream = streams_.find(server); stream != streams_.end()) stream->second->Renew();
}

bool Archiver::IsCurrent(const ArchiveStream& stream) const {
  return stream.archived() && !stream.failure() && stream.damage().empty() && stream.Lag() < kMaxLag;
}

size_t Archiver::CurrentCopies() const {
  return std::ranges::count_if(streams_, [this](const auto& entry) { return IsCurrent(*entry.second); });
}

size_t Archiver::WantedCopies() const {
  size_t able = 0;
  for (const auto& [id, known] : surveyed_) {
    if (able == copies_) break;
    const bool fit =
        known.answered && in_.servers.DutyOf(id) == Duty::kInService && in_.servers.LivenessOf(id) == Liveness::kLive;
    if (fit || streams_.contains(id)) ++able;
  }
  return able;
}

bool Archiver::HasNoRoom() const {
  const auto is_full = [](const auto& entry) {
    const std::optional<Error>& failure = entry.second->failure();
    return failure && failure->code == Code::kNoSpace;
  };
  const auto could_take_it = [this](const auto& entry) {
    const ServerId id = entry.first;
    return !streams_.contains(id) && MayKeep(id) && in_.env.Now() >= entry.second.avoided_until &&
           in_.servers.LivenessOf(id) == Liveness::kLive && in_.servers.DutyOf(id) == Duty::kInService &&
           in_.servers.Find(id)->space.free_bytes() > 0;
  };
  const auto may_work = [](const auto& entry) { return !entry.second->failure(); };
  return std::ranges::any_of(streams_, is_full) && std::ranges::none_of(streams_, may_work) &&
         std::ranges::none_of(surveyed_, could_take_it);
}

Task<bool> Archiver::AwaitArchived(Nanos patience) {
  if (copies_ == 0) co_return true;
  const uint64_t revision = recent_.end().revision;
  for (const Mono end = in_.env.Now() + patience;; (void)co_await progressed_.WaitFor(end - in_.env.Now())) {
    size_t done = 0;
    size_t behind = 0;
    size_t without_base = 0;
    for (const auto& [id, stream] : streams_) {
      const std::optional<uint64_t> archived = stream->archived();
      if (archived && *archived >= revision) {
        ++done;
      } else if (archived ? !stream->interrupted() : !stream->failure()) {
        ++(archived ? behind : without_base);
        stream->Hurry();
      }
    }
    if (done > 0 && behind == 0) co_return true;
    if (done + behind == 0 && HasNoRoom() && !PICKET_MUTANT(purge_without_room)) co_return true;
    if (behind + without_base == 0 || in_.env.Now() >= end) co_return false;
  }
}

ArchiveStatus Archiver::Describe() const {
  if (copies_ == 0) return {"there is no metadata archive, because archive_copies is 0", ""};
  ArchiveStatus status;
  bool damaged = false;
  std::vector<std::string> current;
  std::vector<std::string> troubles;
  for (const auto& [id, stream] : streams_) {
    const std::string at = in_.servers.Find(id)->endpoint.ToString();
    damaged = damaged || !stream->damage().empty();
    if (IsCurrent(*stream)) {
      current.push_back(at);
      if (MayKeep(id)) status.servers.push_back(id);
    } else if (const std::optional<Error>& failure = stream->failure()) {
      troubles.push_back(fmt::format("{}: {}", at, failure->message));
    } else if (!stream->damage().empty()) {
      troubles.push_back(fmt::format("{} is getting a new copy for a damaged one: {}", at, stream->damage()));
    } else if (stream->archived()) {
      troubles.push_back(fmt::format("{} is {} s behind", at, stream->Lag() / 1s));
    } else {
      troubles.push_back(at + " is getting a new base");
    }
  }
  if (!current.empty()) status.summary = fmt::format("the metadata archive is on {}", fmt::join(current, ", "));
  if (current.size() < WantedCopies() && (damaged || in_.env.Now() - complete_at_ >= kMaxLag)) {
    if (troubles.empty()) {
      troubles.push_back(fmt::format("the other chunkservers are full, or their disks fail{}",
                                     in_.servers.requires_encryption() ? " or are not encrypted" : ""));
    }
    status.problem = fmt::format("{} of {} copies of the metadata archive are up to date; {}", current.size(),
                                 WantedCopies(), fmt::join(troubles, "; "));
  }
  return status;
}

void Archiver::Measure(MetricsPage* page) const {
  std::optional<Nanos> lag;
  uint64_t bytes = 0;
  for (const auto& [id, stream] : streams_) {
    if (stream->archived()) lag = std::min(lag.value_or(Nanos::max()), stream->Lag());
    bytes = std::max(bytes, stream->base_bytes() + stream->log_bytes());
  }
  page->Gauge("picket_archive_copies", "Chunkservers whose copy of the metadata archive is up to date.",
              static_cast<double>(CurrentCopies()));
  page->Gauge("picket_archive_lag_seconds", "The age of the oldest change that no archive server has.",
              std::chrono::duration<double>(lag.value_or(in_.env.Now() - complete_at_)).count());
  page->Gauge("picket_archive_bytes", "The size of the largest copy of the metadata archive.",
              static_cast<double>(bytes));
}

}  // namespace picket

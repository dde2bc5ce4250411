#include "tests/sim/cluster/age_checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "client/core/bucket.h"
#include "proto/buckets.pb.h"
#include "proto/operations.pb.h"
#include "proto/snapshot.pb.h"

namespace picket::sim {
namespace {

constexpr int kLifeDays = 2;
constexpr Nanos kAgeLookPeriod = 5s;
constexpr Nanos kClockLookPeriod = 250ms;
constexpr Nanos kStampDelay = 1s;     // from a stamp until a listing shows the thing
constexpr Nanos kLongestSweep = 70s;  // the master looks at the trash once a minute
constexpr Nanos kVotesDelay = 10s;    // until the master has heard of a clock that was set right
constexpr char kAgesBucket[] = "/ages/bucket";
constexpr char kAgesScheduled[] = "/ages/scheduled";
constexpr std::string_view kTrashedPrefix = "aged-";

using AgeNames = Result<std::set<std::string>>;

Task<AgeNames> ListTrashed(FileSystem* fs) {
  const auto page = co_await fs->List("/.Trash/nobody", "", 1000);
  if (!page && page.error().code == Code::kNotFound) co_return AgeNames();
  if (!page) co_return Fail(page.error());
  std::set<std::string> names;
  for (const auto& entry : page->entries()) {
    if (entry.name().starts_with(kTrashedPrefix)) names.insert(entry.name());
  }
  co_return names;
}

Task<AgeNames> ListAgingObjects(Bucket* bucket) {
  const auto page = co_await bucket->List({});
  if (!page) co_return Fail(page.error());
  std::set<std::string> names;
  for (const auto& entry : page->entries) names.insert(entry.key());
  co_return names;
}

Task<AgeNames> ListIdleUploads(Bucket* bucket) {
  const auto page = co_await bucket->ListUploads({});
  if (!page) co_return Fail(page.error());
  std::set<std::string> names;
  for (const auto& upload : page->entries) names.insert(upload.id());
  co_return names;
}

Task<AgeNames> ListScheduled(FileSystem* fs) {
  proto::SnapshotRequest request;
  request.set_path(kAgesScheduled);
  const auto response = co_await fs->Snapshot(request);
  if (!response) co_return Fail(response.error());
  std::set<std::string> names;
  // A clock that jumps back can give a name again.
  for (const auto& one : response->snapshots()) names.insert(fmt::format("{} of {}", one.name(), one.made_at_ns()));
  co_return names;
}

Task<AgeNames> ListQuarantined(FileSystem* fs, ServerId server) {
  proto::QuarantineRequest request;
  request.set_server(server.value);
  const auto response = co_await fs->admin().Quarantine(request);
  if (!response) co_return Fail(response.error());
  std::set<std::string> names;
  for (const auto& entry : response->entries()) names.insert(entry.name());
  co_return names;
}

}  // namespace

void AgeChecker::ShortenDays(Nanos day, Cluster::Shape* shape) {
  shape->master.age_clock_day = shape->master.s3_expiry_day = day;
  shape->master.trash_retention = shape->master.upload_idle_limit = shape->quarantined_for = kLifeDays * day;
  // These would take most of a run's time.
  shape->master.archive_copies = 0;
  shape->master.write_probe_interval = 0s;
  shape->master.group.lease_duration = 6s;
  shape->master.group.renew_deadline = 4s;
  shape->master.group.retry_period = 2s;
}

AgeChecker::AgeChecker(World& world, Cluster& cluster)
    : world_(world), cluster_(cluster), day_(cluster.master_options().age_clock_day) {
  const auto prepared = RunTask(world_, cluster_.observer(), Prepare());
  if (!prepared || !*prepared) {
    world_.Fail("stuck", "the checker of ages cannot begin: " + (prepared ? prepared->error().ToString() : ""));
    return;
  }
  // A new master goes on from the last saved time.
  world_.AddObserver([this](Node&, const ProtocolEvent& event) {
    if (event.kind == ProtocolEvent::Kind::kEpochActivated) lost_ += day_ / 24 + 1s + 2 * kClockLookPeriod;
  });
  WatchClocks();
  cluster_.observer().Spawn(Watch());
  cluster_.observer().Spawn(Breed());
}

FileSystemOptions AgeChecker::ClientOptions() const {
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  return options;
}

Task<Status> AgeChecker::Prepare() {
  FileSystem fs(cluster_.observer(), ClientOptions());
  PICKET_CO_TRY(co_await fs.Mkdir(kAgesBucket, true, 0777));
  PICKET_CO_TRY(co_await fs.SetOwner(kAgesBucket, "ann", "ann"));
  PICKET_CO_TRY(co_await fs.Mkdir(kAgesScheduled, true, 0777));
  proto::BucketRequest rules;
  rules.set_action(proto::BucketRequest::SET_LIFECYCLE);
  rules.set_path(kAgesBucket);
  proto::LifecycleRule* const rule = rules.mutable_settings()->mutable_lifecycle()->add_rules();
  rule->set_id("old");
  rule->set_enabled(true);
  rule->set_days(kLifeDays);
  PICKET_CO_TRY(co_await CallBucket(&fs, rules));
  proto::SnapshotRequest schedule;
  schedule.set_action(proto::SnapshotRequest::SCHEDULE);
  schedule.set_path(kAgesScheduled);
  schedule.mutable_schedule()->set_every_ms(static_cast<uint64_t>(day_ / 1ms));
  schedule.mutable_schedule()->set_keep(kLifeDays);
  PICKET_CO_TRY(co_await fs.Snapshot(schedule));
  co_return Status();
}

// Failures do not matter: only what a listing shows is followed.
Task<> AgeChecker::Breed() {
  FileSystem fs(cluster_.observer(), ClientOptions());
  Bucket bucket(&fs, kAgesBucket);
  proto::ContentTag tag;
  tag.set_etag("e");
  for (int number = 0; !ending_; ++number) {
    const std::string name = fmt::format("{}{}", kTrashedPrefix, number);
    std::ignore = co_await fs.Mkdir("/ages/" + name, false, 0755);
    std::ignore = co_await fs.Remove("/ages/" + name, true, false);
    std::ignore = co_await bucket.Put({name}, Buffer(), tag);
    std::ignore = co_await bucket.BeginUpload(name, {});
    if (number % 3 == 0) {
      std::ignore = co_await fs.WriteFile("/ages/" + name, Buffer::Copy("bytes"), {});
      std::ignore = co_await fs.Remove("/ages/" + name, false, true);
    }
    co_await cluster_.observer().Sleep(day_ / 3);
  }
}

Task<> AgeChecker::Watch() {
  FileSystem fs(cluster_.observer(), ClientOptions());
  Bucket bucket(&fs, kAgesBucket);
  for (size_t round = 0; !stopped_; ++round) {
    co_await Look("trash", ListTrashed(&fs));
    co_await Look("objects", ListAgingObjects(&bucket));
    co_await Look("uploads", ListIdleUploads(&bucket));
    co_await Look("snapshots", ListScheduled(&fs));
    const size_t server = round % cluster_.servers().size();
    co_await Look(fmt::format("quarantine{}", server), ListQuarantined(&fs, cluster_.server_id(server)));
    co_await cluster_.observer().Sleep(kAgeLookPeriod);
  }
}

Task<> AgeChecker::Look(std::string kind, Task<Names> listing) {
  const Nanos began = world_.now();
  const Names names = co_await std::move(listing);
  if (!names) co_return;
  const Nanos now = world_.now();
  Population& population = populations_[kind];
  std::erase_if(population.alive, [&](const auto& thing) {
    const auto& [name, life] = thing;
    if (names->contains(name)) {
      if (ending_ && began > std::max(life.latest_end, std::max(calm_since_, *ending_) + 2 * day_) + kLongestSweep) {
        world_.Fail("died-late", fmt::format("{}: {} is {} s overdue", kind, name, (began - life.latest_end) / 1s));
      }
      return false;
    }
    if (now < life.earliest_end) {
      world_.Fail("died-early", fmt::format("{}: {} is gone {} ms early", kind, name, (life.earliest_end - now) / 1ms));
    }
    ++deaths_[kind];
    return true;
  });
  // A chunkserver may stamp by a heartbeat from before the listing.
  const bool behind = last_behind_ && *last_behind_ + day_ > population.listed && kind != "snapshots";
  const Nanos life = kLifeDays * day_;
  const Life born{population.listed - kStampDelay + life - (behind ? lost_ : 0ns),
                  now + life + most_ahead_ + (kind == "objects" ? day_ : 0ns)};  // they expire at midnight
  // Snapshots never cease to come.
  if (!ending_ || kind != "snapshots") {
    for (const std::string& name : *names) population.alive.try_emplace(name, born);
  }
  population.listed = began;
}

void AgeChecker::WatchClocks() {
  const Master* const master = Cluster::RoleOf(cluster_.master());
  const bool active = master != nullptr && master->active();
  if (!active) lost_ += kClockLookPeriod;
  const auto offset_of = [this](Node* node) { return Nanos(node->WallNanos() - cluster_.observer().WallNanos()); };
  const auto is_wrong = [&offset_of](Node* node) { return offset_of(node) != 0ns; };
  for (Node* node : cluster_.masters()) {
    most_ahead_ = std::max(most_ahead_, offset_of(node));
    if (offset_of(node) < 0ns) last_behind_ = world_.now();
  }
  if (!active || std::ranges::any_of(cluster_.masters(), is_wrong) ||
      std::ranges::any_of(cluster_.servers(), is_wrong)) {
    calm_since_ = world_.now();
  }
  if (!stopped_) world_.After(kClockLookPeriod, [this] { WatchClocks(); });
}

Task<Result<Nanos>> AgeChecker::AskLead() {
  FileSystem fs(cluster_.observer(), ClientOptions());
  const proto::AgeClockRequest request;
  const auto clock = co_await fs.Ask<proto::AgeClockResponse>(proto::AGE_CLOCK, request);
  if (!clock) co_return Fail(clock.error());
  co_return Nanos(clock->wall_ns() - clock->safe_ns());
}

bool AgeChecker::AllAreGone() const {
  return std::ranges::all_of(populations_, [](const auto& kind) { return kind.second.alive.empty(); });
}

void AgeChecker::AwaitDeaths() {
  const Nanos began = world_.now();
  ending_ = began;
  const Nanos limit = 20 * day_ + 10min;
  world_.RunUntil([&] { return world_.now() > std::max(calm_since_, began) + 2 * day_ + kVotesDelay; }, limit);
  if (world_.failed()) return;
  const auto lead = RunTask(world_, cluster_.observer(), AskLead());
  if (!lead || !*lead) return world_.Fail("stuck", "the master does not show its safe clock");
  if (std::chrono::abs(**lead) > 1s) {
    return world_.Fail("died-late", fmt::format("after two calm days the safe clock lags by {} ms", **lead / 1ms));
  }
  if (!world_.RunUntil([this] { return AllAreGone(); }, limit) && !world_.failed()) {
    world_.Fail("stuck", "the checker of ages gets no listing");
  }
  stopped_ = true;
}

std::string AgeChecker::Summary() const {
  std::string text;
  for (const auto& [kind, count] : deaths_) text += fmt::format(" aged-{}={}", kind, count);
  return text;
}

}  // namespace picket::sim

// picket-master: flags and configuration file in, a Master out.
#include <fmt/format.h>

#include <bit>
#include <memory>

#include "common/daemon/daemon.h"
#include "common/env/posix/os_user.h"
#include "common/obs/config.h"
#include "common/obs/units.h"
#include "master/master.h"
#include "master/restore.h"

namespace picket {
namespace {

// What the file and the flags set, where MasterOptions has another type.
struct Settings {
  MasterOptions options;
  int64_t default_replication = 3;
  int64_t min_write_replicas = 2;
  int64_t repair_max_clones = 32;
  int64_t repair_max_clones_per_server = 4;
  Endpoint http;

  MasterOptions ToOptions() const {
    MasterOptions out = options;
    out.superuser = OsUser();
    out.default_replication = static_cast<uint32_t>(default_replication);
    out.min_write_replicas = static_cast<uint32_t>(min_write_replicas);
    out.repair_max_clones = static_cast<uint64_t>(repair_max_clones);
    out.repair_max_clones_per_server = static_cast<uint64_t>(repair_max_clones_per_server);
    return out;
  }
};

void Bind(Config* config, Settings* s) {
  MasterOptions& o = s->options;
  config->Text("dir", &o.dir, "Directory of the metadata, made by `picket-master init`. It needs a disk whose "
                              "fsync is honest; nothing else may be in it.");
  config->Required();
  config->Address("listen", &o.listen, "Where clients and chunkservers connect.", kMasterPort);
  config->Address("advertise", &o.advertise,
                  "The address that reports name, when it is not the one listened on.\n"
                  "Empty, or port 0: as listened on.");
  BindHttp(config, &s->http);
  config->Size("cache", &o.cache_bytes, 1 << 20, uint64_t{1} << 40,
               "Memory for hot metadata. The master's memory does not grow with the number of files beyond it, "
               "except for the locations of chunks.");
  config->Size("disk_reserve", &o.disk_reserve, 0, uint64_t{1} << 40,
               "With less room than this on the disk of the metadata, the master changes nothing, until there is room. "
               "0: it goes on until a write fails.");
  config->Duration("metadata_scrub_period", &o.metadata_scrub_period, 0s, 24h * 365,
                   "How often the metadata are read again, to find what the disk has damaged. 0: never.");
  config->Size("metadata_scrub_bandwidth", &o.metadata_scrub_bandwidth, 0, uint64_t{1} << 40,
               "Bytes per second of that reading. 0: no limit.");
  config->Integer("default_replication", &s->default_replication, 1, 16,
                  "Replicas of each chunk of files that do not say otherwise.");
  config->Integer("min_write_replicas", &s->min_write_replicas, 1, 16,
                  "A write goes on with that many replicas when servers fail, and fails with fewer (files with a "
                  "replication of 1 need 1).");
  config->Size("default_chunk_size", &o.default_chunk_size, 1 << 20, 1 << 30,
               "Chunk size of files that do not say otherwise: a power of two.");
  config->Duration("lease", &o.lease, 1s, 1h,
                   "Primary lease of a chunk. Heartbeats extend it, so it should be longer than `heartbeat`.");
  config->Duration("heartbeat", &o.heartbeat, 100ms, 1min, "How often chunkservers report. Shorter than `suspect_after`.");
  config->Duration("suspect_after", &o.suspect_after, 1s, 1h,
                   "A chunkserver silent for so long gets no new replicas. Shorter than `dead_after`.");
  config->Duration("dead_after", &o.dead_after, 1s, 24h, "Replicas of a chunkserver silent for so long count as lost.");
  config->Fraction("safemode_threshold", &o.safemode_threshold,
                   "After a start nothing is deleted or copied until replicas of so many of the chunks that must exist are "
                   "reported, …");
  config->Duration("safemode_extension", &o.safemode_extension, 0s, 1h,
                   "… and so much longer, unless every chunk has all its replicas before.");
  config->Duration("soft_limit", &o.soft_limit, 1s, 1h,
                   "Another client may claim a file whose writer was silent for so long. At most `hard_limit`.");
  config->Duration("hard_limit", &o.hard_limit, 1s, 24h,
                   "The master takes a file back from a writer silent for so long.");
  config->Duration("token_key_rotation", &o.token_key_rotation, 1s, 24h * 365,
                   "How often a new key signs the tokens of clients. A token, and the sequencer of a lock, is "
                   "honoured for at least two rotations after it was given.");
  config->Duration("lock_delay", &o.lock_delay, 0s, 1h,
                   "Nobody gets a lock for so long after its holder went without releasing it: what it sent to services "
                   "that check no sequencer may still be on its way.");
  config->Duration("stale_settle", &o.stale_settle, 1s, 24h,
                   "Replicas that count for nothing, stale or corrupt ones, go to quarantine after so long.");
  config->Duration("orphan_grace", &o.orphan_grace, 1min, 24h * 30,
                   "Replicas of chunks that the master has no record of go to quarantine after so long.");
  config->Duration("repair_grace", &o.repair_grace, 0s, 24h,
                   "The chunks of a dead chunkserver are copied elsewhere after so long; it may come back before.");
  config->Integer("repair_max_clones", &s->repair_max_clones, 0, 10'000,
                  "Copies under way at a time, to bring chunks back to their goal. 0: nothing is copied.");
  config->Integer("repair_max_clones_per_server", &s->repair_max_clones_per_server, 1, 1000,
                  "Of these from each chunkserver, and to each.");
  config->Size("repair_bandwidth", &o.repair_bandwidth, 0, uint64_t{1} << 40,
               "Bytes per second that one copy may move. 0: no limit.");
  config->Duration("excess_settle", &o.excess_settle, 1s, 24h,
                   "Replicas beyond a chunk's goal, because a chunkserver came back, are removed after so long.");
  config->Duration("trash_retention", &o.trash_retention, 0s, 24h * 3650,
                   "How long deleted files can be brought back, where their directory does not say otherwise.");
  config->Name("supergroup", &o.supergroup, "The members of this group may do everything, as the user may that runs the "
                                            "master. Users are who they say they are.");
}

// The errors are the combinations that Master::Start would refuse, reported here with their values.
Status CheckSettings(const Config& config, const Settings& s, std::vector<std::string>* warnings) {
  const MasterOptions& o = s.options;
  const auto out_of_order = [](const char* first, Nanos a, const char* rule, const char* second, Nanos b) {
    return Fail(Code::kInvalidArgument, fmt::format("{0} ({1}) must {2} {3} ({4}); lower {0} or raise {3}", first,
                                                    FormatDuration(a), rule, second, FormatDuration(b)));
  };
  if (o.heartbeat >= o.dead_after) return out_of_order("heartbeat", o.heartbeat, "be shorter than", "dead_after", o.dead_after);
  if (o.heartbeat >= o.suspect_after) {
    return out_of_order("heartbeat", o.heartbeat, "be shorter than", "suspect_after", o.suspect_after);
  }
  if (o.suspect_after >= o.dead_after) {
    return out_of_order("suspect_after", o.suspect_after, "be shorter than", "dead_after", o.dead_after);
  }
  if (o.soft_limit > o.hard_limit) return out_of_order("soft_limit", o.soft_limit, "not be above", "hard_limit", o.hard_limit);
  if (!std::has_single_bit(o.default_chunk_size)) {
    return Fail(Code::kInvalidArgument,
                fmt::format("default_chunk_size ({}) must be a power of two, such as {}", FormatSize(o.default_chunk_size),
                            FormatSize(std::bit_floor(o.default_chunk_size))));
  }
  if (o.lease <= o.heartbeat) {
    warnings->push_back(fmt::format("lease ({}) is not longer than heartbeat ({}), so primary leases expire before a heartbeat "
                                    "can extend them; raise lease or lower heartbeat",
                                    FormatDuration(o.lease), FormatDuration(o.heartbeat)));
  }
  if (config.IsSet("min_write_replicas") && s.min_write_replicas > s.default_replication) {
    warnings->push_back(fmt::format("min_write_replicas ({0}) is above default_replication ({1}), so files with the default "
                                    "replication factor are written with {1}; raise default_replication to require {0}",
                                    s.min_write_replicas, s.default_replication));
  }
  return {};
}

class MasterDaemon final : public Daemon {
 public:
  MasterDaemon(Env& env, MasterOptions options) : master_(env, std::move(options)) {}
  Task<Status> Start() override { return master_.Start(); }
  Task<> Stop() override {
    master_.Stop();
    co_return;
  }
  Task<> Measure(MetricsPage* page) override { return master_.Measure(page); }
  Result<std::string> Health() const override { return master_.Health(); }

 private:
  Master master_;
};

void Bind(Config* config, RestoreOptions* o) {
  config->Text("from", &o->from, "The backup: a directory that `picket admin backup` made.");
  config->Required();
  config->Text("dir", &o->dir, "Directory to make; its parent must exist.");
  config->Required();
  config->Text("secret", &o->secret, "The cluster's secret: cluster.secret of the old master's directory, or "
                                     "cluster-secret.toml of any chunkserver's.");
  config->Required();
}

Task<Result<std::string>> Init(Env* env, std::string dir) {
  auto secret = co_await InitMaster(env, dir);
  if (!secret) co_return Fail(secret.error());
  co_return "cluster " + secret->cluster + " made in " + dir + "; chunkservers need a copy of " + dir + "/" +
      std::string(kSecretFile);
}

}  // namespace
}  // namespace picket

int main(int argc, char** argv) {
  using namespace picket;
  Settings settings;
  Config config;
  Bind(&config, &settings);
  std::string init_dir;
  Config init_config;
  init_config.Text("dir", &init_dir, "Directory to make; its parent must exist.");
  init_config.Required();
  RestoreOptions restore;
  Config restore_config;
  Bind(&restore_config, &restore);

  DaemonSpec spec;
  spec.name = "picket-master";
  spec.summary = "The master of a Picket cluster: names, chunks, leases.";
  spec.config = &config;
  spec.listen = &settings.options.listen;
  spec.http = &settings.http;
  spec.check = [&](std::vector<std::string>* warnings) { return CheckSettings(config, settings, warnings); };
  spec.make = [&](Env& env) -> std::unique_ptr<Daemon> {
    return std::make_unique<MasterDaemon>(env, settings.ToOptions());
  };
  spec.tools.push_back({"init", kInitSummary, &init_config, [&](Env& env) { return Init(&env, init_dir); }});
  spec.tools.push_back({"restore", "Make a master's directory from a backup of its metadata, and exit", &restore_config,
                        [&](Env& env) { return RestoreMaster(&env, restore); }});
  return RunDaemon(argc, argv, spec);
}

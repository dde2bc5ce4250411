#include "master/program/settings.h"

#include <fmt/format.h>
#include <bit>

#include "common/daemon/daemon.h"
#include "common/daemon/memory_budget.h"
#include "common/identity/encryption_watch.h"
#include "common/obs/units.h"

namespace picket {

void Bind(Config* config, MasterSettings* s) {
  MasterOptions& o = s->options;
  config->Text("dir", &o.dir,
               "The metadata directory, created by `picket-master init`. Its disk must honour fsync, and it must "
               "contain nothing else.");
  config->Required();
  config->Address("listen", &o.listen, "The address on which clients and chunkservers connect.", kMasterPort);
  config->Address("advertise", &o.advertise,
                  "The address shown in reports, and by which a group's other members and clients reach this master.\n"
                  "Empty or port 0: taken from `listen`.");
  BindHttp(config, &s->http);
  config->Size("cache", &o.cache_bytes, 1 << 20, uint64_t{1} << 40,
               "Memory for caching metadata. Beyond this, only chunk locations make the master's memory grow with "
               "the number of files.\nThe default is at most a quarter of the cgroup's memory limit.");
  config->Size("memory_budget", &o.memory_budget, kMinMemoryBudget, uint64_t{1} << 40,
               "Memory for requests in progress and unsent responses. When it runs out, the user who holds the most "
               "waits first.\nThe default is at most an eighth of the cgroup's memory limit.");
  config->Size("disk_reserve", &o.disk_reserve, 0, uint64_t{1} << 40,
               "The master rejects changes while the metadata disk has less free space than this. 0: it continues "
               "until a write fails.");
  config->Duration("metadata_scrub_period", &o.metadata_scrub_period, 0s, 24h * 365,
                   "How often the metadata is reread to detect corruption. 0: never.");
  config->Size("metadata_scrub_bandwidth", &o.metadata_scrub_bandwidth, 0, uint64_t{1} << 40,
               "The maximum rate of metadata scrubbing, in bytes per second. 0: no limit.");
  config->Text("backup_dir", &o.backup.dir,
               "A directory for scheduled metadata backups, preferably on another disk. Empty: none are taken.");
  config->Duration("backup_interval", &o.backup.interval, 1s, 24h * 365, "The time between scheduled backups.");
  config->Integer("backup_keep", &o.backup.keep, 1, 1000, "The number of scheduled backups that are kept.");
  o.write_probe_interval = 30s;
  config->Duration(
      "write_probe_interval", &o.write_probe_interval, 0s, 24h,
      "The time between test writes on each chunkserver and to its peers, for `picket cluster status`. 0: none.");
  o.archive_copies = 3;
  config->Integer(
      "archive_copies", &o.archive_copies, 0, 16,
      "The number of chunkservers that keep a copy of the metadata, for `picket cluster restore`. 0: none.");
  config->Size("archive_log_size", &o.archive_log_size, 4096, uint64_t{1} << 40,
               "Such a copy is written anew when its log is larger than this, and larger than the metadata.");
  o.audit.Bind(config, "A file that gets one JSON line for each request, allowed or refused. Empty: no audit log.");
  config->Word("encryption", &s->encryption, {"optional", "required"},
               "Whether servers must write only to encrypted disks. If required, `picket cluster status` names each "
               "other directory,\nand such a disk gets no new replica or metadata archive.");
  BindSelfEncrypting(config, &o.self_encrypting);
  config->Integer("default_replication", &s->default_replication, 1, 16,
                  "The default replication factor of new files.");
  config->Integer("min_write_replicas", &s->min_write_replicas, 1, 16,
                  "The minimum number of replicas with which a write continues when servers fail. Files with "
                  "replication factor 1 need only 1.");
  config->Size("default_chunk_size", &o.default_chunk_size, 1 << 20, 1 << 30,
               "The default chunk size of new files. It must be a power of two.");
  config->Duration("lease", &o.lease, 1s, 1h,
                   "The duration of a chunk's primary lease. Heartbeats extend it, so it should be longer than "
                   "`heartbeat`.");
  config->Duration("heartbeat", &o.heartbeat, 100ms, 1min,
                   "The interval between chunkserver heartbeats. It must be shorter than `suspect_after`.");
  config->Duration(
      "suspect_after", &o.suspect_after, 1s, 1h,
      "A chunkserver that has sent no heartbeat for this long gets no new replicas. It must be shorter than "
      "`dead_after`.");
  config->Duration("dead_after", &o.dead_after, 1s, 24h,
                   "A chunkserver that has sent no heartbeat for this long is dead, and its replicas are considered "
                   "lost.");
  config->Fraction("safemode_threshold", &o.safemode_threshold,
                   "After a start, the master deletes and copies no replicas until this fraction of the chunks has a "
                   "reported replica.");
  config->Duration("safemode_extension", &o.safemode_extension, 0s, 1h,
                   "How long safe mode continues after `safemode_threshold` is reached, unless every chunk is fully "
                   "replicated or every chunkserver has reported.");
  config->Duration("soft_limit", &o.soft_limit, 1s, 1h,
                   "Another client can take over a file whose lease has not been renewed for this long. It must not "
                   "exceed `hard_limit`.");
  config->Duration("hard_limit", &o.hard_limit, 1s, 24h,
                   "The master recovers and closes a file whose lease has not been renewed for this long.");
  config->Duration(
      "token_key_rotation", &o.token_key_rotation, 1s, 24h * 365,
      "How often the key that signs client tokens is replaced. Tokens and lock sequencers are accepted for "
      "at least two rotation periods after they are issued.");
  config->Duration(
      "lock_delay", &o.lock_delay, 0s, 1h,
      "How long a lock stays unavailable after it ends without being released. This protects services that "
      "do not check sequencers from the old holder's delayed requests.");
  config->Duration("stale_settle", &o.stale_settle, 1s, 24h,
                   "The delay before stale or corrupt replicas are moved to quarantine.");
  config->Duration("orphan_grace", &o.orphan_grace, 1min, 24h * 30,
                   "The delay before replicas of chunks that the master has no record of are moved to quarantine.");
  config->Duration("repair_grace", &o.repair_grace, 0s, 24h,
                   "How long the master waits for a dead chunkserver to return before it re-replicates its chunks.");
  config->Integer("repair_max_clones", &s->repair_max_clones, 0, 10'000,
                  "The maximum number of concurrent re-replication copies in the cluster. 0: nothing is copied.");
  config->Integer(
      "repair_max_clones_per_server", &s->repair_max_clones_per_server, 1, 1000,
      "The maximum number of concurrent copies from each chunkserver, and to each. At most 4 exceed 64 KiB.");
  config->Size("repair_bandwidth", &o.repair_bandwidth, 0, uint64_t{1} << 40,
               "The maximum rate of one copy, in bytes per second. 0: no limit.");
  config->Duration("excess_settle", &o.excess_settle, 1s, 24h,
                   "The delay before excess replicas are removed, for example after a chunkserver returns.");
  config->Duration("coding_interval", &o.coding_interval, 100ms, 24h,
                   "The shortest pause between two searches for chunks to erasure-code. Large trees get longer ones.");
  config->Integer("coding_max_conversions", &s->coding_max_conversions, 0, 1000,
                  "The maximum number of chunks that are erasure-coded or converted back at once. 0: none are.");
  config->Integer("coding_max_conversions_per_server", &s->coding_max_conversions_per_server, 1, 100,
                  "The maximum number of those conversions that store a fragment on one chunkserver.");
  config->Size("coding_bandwidth", &o.coding_bandwidth, 0, uint64_t{1} << 40,
               "The maximum rate at which one chunkserver reads for one conversion, in bytes per second. 0: no limit.");
  o.read_grace = 5min;
  config->Duration("read_grace", &o.read_grace, 0s, 24h,
                   "How long a reader can go on after its file was replaced or moved to the trash.");
  config->Duration("trash_retention", &o.trash_retention, 0s, 24h * 3650,
                   "How long deleted files stay in the trash, unless their directory overrides it.");
  config->Duration("s3_expiry_day", &o.s3_expiry_day, 1s, 24h,
                   "The length of a day in the expiry rules of buckets, in whole seconds. Shorten it only for tests.");
  config->Duration("watch_retention", &o.watch_retention, 1s, 24h * 365,
                   "How long the events of the namespace are kept. A watch cannot resume from an older cursor.");
  config->Size("watch_retention_size", &o.watch_retention_size, 4096, uint64_t{1} << 40,
               "The maximum size of the kept events. Beyond it, the oldest are removed sooner.");
  config->Name("supergroup", &o.supergroup,
               "Without TLS, members of this group are superusers, like the user who runs the master.");
  config->Duration("certificate_lifetime", &o.certificate_lifetime, 4s, 24h * 3650,
                   "How long a certificate is valid. It is renewed after half of that.");
  config->Duration("token_renew_interval", &o.token_renew_interval, 1s, 24h * 3650,
                   "How long a delegation token that a Hadoop client obtains is valid without a renewal.");
  config->Duration("token_max_lifetime", &o.token_max_lifetime, 1s, 24h * 3650,
                   "The longest life of a delegation token, with renewals or from `picket token create`.");
  config->Integer("max_tokens_per_user", &o.max_tokens_per_user, 1, 1'000'000,
                  "How many delegation tokens one user may have at a time.");
  config->AddressText("etcd", &s->etcd.addresses,
                      std::string(kEtcdDoc) + " Empty: a single master, or a group whose etcd Picket manages.");
  s->etcd.BindTls(config);
  config->Duration("lease_duration", &o.group.lease_duration, 100ms, 10min,
                   "A standby takes over when the active master has not written to etcd for this long.");
  config->Duration("renew_deadline", &o.group.renew_deadline, 50ms, 10min,
                   "The active master stops serving when etcd has confirmed none of its writes for this long. At most "
                   "0.8 of `lease_duration`. If only `lease_duration` is raised, 0.75 of it.");
  config->Duration("retry_period", &o.group.retry_period, 10ms, 1min,
                   "How often an idle active master renews its term. At most half of `renew_deadline`.");
  config->Bool("strict_reads", &o.group.strict_reads,
               "Confirm every response of a group with a write to etcd. Reads are then linearizable even if a virtual "
               "machine is frozen together with its clock, and as slow as mutations.");
  config->Size("etcd_quota", &o.group.etcd_quota, 1 << 20, uint64_t{1} << 40,
               "The --quota-backend-bytes of etcd. The master rejects changes while etcd uses three quarters of it.");
}

Status CheckSettings(const Config& config, const MasterSettings& s, std::vector<std::string>* warnings) {
  const MasterOptions& o = s.options;
  const auto out_of_order = [](const char* first, Nanos a, const char* rule, const char* second, Nanos b) {
    return Fail(Code::kInvalidArgument, fmt::format("{0} ({1}) must {2} {3} ({4}); lower {0} or raise {3}", first,
                                                    FormatDuration(a), rule, second, FormatDuration(b)));
  };
  if (o.heartbeat >= o.dead_after)
    return out_of_order("heartbeat", o.heartbeat, "be shorter than", "dead_after", o.dead_after);
  if (o.heartbeat >= o.suspect_after) {
    return out_of_order("heartbeat", o.heartbeat, "be shorter than", "suspect_after", o.suspect_after);
  }
  if (o.suspect_after >= o.dead_after) {
    return out_of_order("suspect_after", o.suspect_after, "be shorter than", "dead_after", o.dead_after);
  }
  if (o.soft_limit > o.hard_limit)
    return out_of_order("soft_limit", o.soft_limit, "not be above", "hard_limit", o.hard_limit);
  if (!std::has_single_bit(o.default_chunk_size)) {
    return Fail(Code::kInvalidArgument,
                fmt::format("default_chunk_size ({}) must be a power of two, such as {}",
                            FormatSize(o.default_chunk_size), FormatSize(std::bit_floor(o.default_chunk_size))));
  }
  PICKET_TRY(CheckGroupTimes(o.group));
  if (!s.etcd.addresses.empty() || s.etcd.managed) {
    if (o.listen.port == 0)
      return Fail(Code::kInvalidArgument, "a member of a group needs a fixed port; set one in `listen`");
    if (const Endpoint& told = o.advertise.host.empty() ? o.listen : o.advertise; IsWildcardHost(told.host)) {
      return Fail(Code::kInvalidArgument,
                  fmt::format("nobody can connect to {}; set `advertise` to an address of this machine", told.host));
    }
  }
  if (o.lease <= o.heartbeat) {
    warnings->push_back(
        fmt::format("lease ({}) is not longer than heartbeat ({}), so primary leases expire before a heartbeat "
                    "can extend them; raise lease or lower heartbeat",
                    FormatDuration(o.lease), FormatDuration(o.heartbeat)));
  }
  if (config.IsSet("min_write_replicas") && s.min_write_replicas > s.default_replication) {
    warnings->push_back(
        fmt::format("min_write_replicas ({0}) is above default_replication ({1}), so files with the default "
                    "replication factor are written with {1}; raise default_replication to require {0}",
                    s.min_write_replicas, s.default_replication));
  }
  return {};
}

}  // namespace picket

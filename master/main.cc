// picket-master: flags and configuration file in, a Master out.
#include <fmt/format.h>

#include <bit>
#include <filesystem>
#include <memory>

#include "common/base/shell_word.h"
#include "common/daemon/daemon.h"
#include "common/daemon/memory_budget.h"
#include "common/env/posix/process/config_file.h"
#include "common/env/posix/process/os_user.h"
#include "common/env/posix/process/resource_limits.h"
#include "common/env/posix/tls/tls_files.h"
#include "common/obs/config.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/security/monitor_gate.h"
#include "master/master.h"
#include "master/operations/etcd/etcd_addresses.h"
#include "master/operations/etcd/etcd_admin.h"
#include "master/operations/etcd/etcd_kv.h"
#include "master/operations/group/etcd_files.h"
#include "master/tools/group_tools.h"
#include "master/tools/join_tools.h"
#include "master/tools/move_tool.h"
#include "master/tools/restore.h"
#include "master/tools/restore_cluster_command.h"
#include "master/tools/security_tools.h"

namespace picket {
namespace {

constexpr char kEtcdDoc[] = "The client addresses or URLs of etcd's members, separated by commas.";

// How etcd is reached.
struct EtcdSettings {
  void BindTls(Config* config) {
    config->Text("etcd_ca", &ca, "A PEM file with the CA of etcd's certificates. Empty: etcd is reached without TLS.");
    config->Text("etcd_identity", &identity,
                 "A PEM file, of mode 0600, with the key and the client certificate for etcd.\n"
                 "A group that uses TLS needs this and `etcd_ca`. Both files are read at the start.");
  }

  // Unless an etcd is named, chooses the one that Picket manages for the master in `dir`, if there is one.
  void FindManaged(const std::string& dir) {
    const EtcdFiles files(dir);
    std::error_code ignored;
    if (!(addresses + ca + identity).empty() || !std::filesystem::exists(files.endpoints, ignored)) return;
    managed = true;
    ca = files.trusted;
    identity = files.identity;
  }

  // Reads the files. `dir` is the master's.
  Status Load(const std::string& dir) {
    if (managed) {
      const auto listed = ReadConfigFile(EtcdFiles(dir).endpoints);
      if (!listed) return Fail(listed.error());
      addresses = *listed;
    }
    auto parsed = ParseEtcdAddresses(addresses, /*tls=*/!ca.empty());
    if (!parsed) return Fail(parsed.error());
    endpoints = std::move(*parsed);
    if (!ca.empty() && addresses.empty()) return Fail(Code::kInvalidArgument, "`etcd_ca` is set without `etcd`");
    if (!identity.empty() && ca.empty()) return Fail(Code::kInvalidArgument, "`etcd_identity` is set without `etcd_ca`");
    if (!ca.empty()) {
      const auto credentials = posix::LoadTlsFiles(ca, identity);
      if (!credentials) return Fail(credentials.error());
      tls = std::make_shared<TlsCredentials>(*credentials);
      connect = EtcdOverSharedTls(tls);
      trusted = credentials->trusted;
    }
    if (addresses.empty() || Into({}).etcd_tls || !HasSecurityState(dir)) return {};
    return Fail(Code::kInvalidArgument, "this cluster uses TLS, so its journal in etcd needs TLS too; set `etcd_ca` and "
                                        "`etcd_identity`, and start etcd with --client-cert-auth");
  }

  GroupOptions Into(GroupOptions group) const {
    group.etcd = endpoints;
    group.connect = connect;
    group.etcd_tls = !identity.empty();
    group.etcd_ca = trusted;
    group.etcd_admin = [credentials = tls](Env& env) { return NewEtcdAdmin(env, credentials); };
    group.etcd_credentials = tls;
    group.etcd_managed = managed;
    for (const auto& [flag, value] : {std::pair("etcd", &addresses), {"etcd-ca", &ca}, {"etcd-identity", &identity}}) {
      if (!managed && !value->empty()) group.etcd_flags += fmt::format(" --{} {}", flag, ShellWord(*value));
    }
    return group;
  }

  // A command does not know the masters' settings, so it allows for a slow etcd.
  GroupOptions ForTool() const { return Into({.renew_deadline = 10s}); }

  std::string addresses;
  std::vector<Endpoint> endpoints;
  std::string ca;
  std::string trusted;  // the content of `ca`
  std::string identity;
  KvFactory connect = ConnectEtcd;
  std::shared_ptr<TlsCredentials> tls;
  bool managed = false;
};

// What the file and the flags set, where MasterOptions has another type.
struct Settings {
  MasterOptions options;
  int64_t default_replication = 3;
  int64_t min_write_replicas = 2;
  int64_t repair_max_clones = 10'000;
  int64_t repair_max_clones_per_server = 64;
  int64_t coding_max_conversions = 16;
  int64_t coding_max_conversions_per_server = 2;
  Endpoint http;
  EtcdSettings etcd;

  MasterOptions ToOptions() const {
    MasterOptions out = options;
    out.superuser = OsUser();
    out.group = etcd.Into(out.group);
    out.default_replication = static_cast<uint32_t>(default_replication);
    out.min_write_replicas = static_cast<uint32_t>(min_write_replicas);
    out.repair_max_clones = static_cast<uint64_t>(repair_max_clones);
    out.repair_max_clones_per_server = static_cast<uint64_t>(repair_max_clones_per_server);
    out.coding_max_conversions = static_cast<uint64_t>(coding_max_conversions);
    out.coding_max_conversions_per_server = static_cast<uint64_t>(coding_max_conversions_per_server);
    return out;
  }
};

void Bind(Config* config, Settings* s) {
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
  o.archive_copies = 3;
  config->Integer("archive_copies", &o.archive_copies, 0, 16,
                  "The number of chunkservers that keep a copy of the metadata, for `picket cluster restore`. 0: none.");
  config->Size("archive_log_size", &o.archive_log_size, 4096, uint64_t{1} << 40,
               "Such a copy is written anew when its log is larger than this, and larger than the metadata.");
  o.audit.Bind(config, "A file that gets one JSON line for each request, allowed or refused. Empty: no audit log.");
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
  config->Duration("suspect_after", &o.suspect_after, 1s, 1h,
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
  config->Duration("token_key_rotation", &o.token_key_rotation, 1s, 24h * 365,
                   "How often the key that signs client tokens is replaced. Tokens and lock sequencers are accepted for "
                   "at least two rotation periods after they are issued.");
  config->Duration("lock_delay", &o.lock_delay, 0s, 1h,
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
  config->Integer("repair_max_clones_per_server", &s->repair_max_clones_per_server, 1, 1000,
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
  PICKET_TRY(CheckGroupTimes(o.group));
  if (!s.etcd.addresses.empty() || s.etcd.managed) {
    if (o.listen.port == 0) return Fail(Code::kInvalidArgument, "a member of a group needs a fixed port; set one in `listen`");
    if (const Endpoint& told = o.advertise.host.empty() ? o.listen : o.advertise; IsWildcardHost(told.host)) {
      return Fail(Code::kInvalidArgument,
                  fmt::format("nobody can connect to {}; set `advertise` to an address of this machine", told.host));
    }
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
  MasterDaemon(Env& env, MasterOptions options)
      : env_(env), secured_(HasSecurityState(options.dir)), master_(env, Hooked(std::move(options))) {}
  Task<Status> Start() override { return master_.Start(); }
  Task<> Stop() override {
    co_await master_.Leave();
    master_.Stop();
  }
  Task<> Measure(MetricsPage* page) override { return master_.Measure(page); }
  Result<std::string> Health() const override { return master_.Health(); }
  Status AdmitMonitor(const PeerIdentity& peer) const override { return monitors().Admit(peer, env_.WallNanos()); }
  bool RequiresTls() const override { return monitors().RequiresTls(); }

 private:
  MonitorGate monitors() const { return {master_.security(), secured_}; }
  MasterOptions Hooked(MasterOptions options) {
    options.restart = [this] { abandon(Status()); };
    options.quit = [this](Error error) { abandon(Fail(std::move(error))); };
    return options;
  }

  Env& env_;
  const bool secured_;
  Master master_;
};

void Bind(Config* config, RestoreOptions* o) {
  config->Text("from", &o->from, "The backup directory, created by `picket admin backup`.");
  config->Required();
  config->Text("dir", &o->dir, "The directory to create; its parent must exist.");
  config->Required();
  config->Text("secret", &o->secret,
               "The cluster secret: cluster.secret from the old master's directory, or cluster-secret.toml from any "
               "chunkserver's.");
  config->Required();
}

// The `group` commands.
struct GroupTools {
  GroupTools() {
    for (Config* config : {&create, &dissolve}) {
      config->Text("dir", &dir, "The directory of a stopped master.");
      config->Required();
      config->AddressText("etcd", &etcd.addresses, std::string(kEtcdDoc) + " Required unless Picket manages etcd.");
      etcd.BindTls(config);
      config->Bool("accept_loss", &accept_loss,
                   "Continue although the directory lacks acknowledged changes. Without this, the command states the "
                   "loss and refuses.");
    }
    create.Bool("anew", &anew, "Replace the group that the directory belongs to, after etcd has lost its data.");
    join.Text("dir", &dir, "The directory to create; its parent must exist.");
    join.Required();
    join.Text("secret", &secret, "The cluster secret: cluster.secret from another master's directory. Required without --join.");
    join.Text("ca", &ca, "For a cluster with TLS: a copy of security/authority.pem from another master's directory.");
    join.Addresses("master", &masters, "The addresses of the group's running masters, separated by commas.", kMasterPort);
    join.Text("join", &invitation, "Instead of --secret and --ca: a file with the output of `picket cluster invite`; - for standard input.");
    join.Text("token", &token, "With --join: a file that identifies this machine when the command is repeated. It is created if it is missing.");
    init_etcd.Text("dir", &dir, "The directory of a master that uses TLS.");
    init_etcd.Required();
    init_etcd.Bool("anew", &anew, "Replace an etcd that has lost its quorum for good. Its data are kept.");
    for (Config* config : {&init_etcd, &join}) {
      config->Address("address", &machine.address, "The address that this master advertises.", kMasterPort);
      if (config == &init_etcd) config->Required();
      config->Text("etcd_data", &machine.etcd_data, "The directory for the data of this machine's etcd member.");
      if (config == &init_etcd) config->Required();
      config->Text("etcd_listen", &machine.etcd_listen, "The IP address on which etcd listens. Empty: the host of --address.");
      config->Integer("etcd_client_port", &machine.etcd_client_port, 1, 65535, "The port on which masters reach etcd.");
      config->Integer("etcd_peer_port", &machine.etcd_peer_port, 1, 65535, "The port on which etcd's members reach each other.");
    }
  }

  Status LoadEtcd() {
    if (etcd.addresses.empty() && (create.IsSet("etcd") || dissolve.IsSet("etcd"))) {
      return Fail(Code::kInvalidArgument, "an empty --etcd is not accepted; write HOST:PORT, or several separated by commas");
    }
    etcd.FindManaged(dir);
    if (!etcd.addresses.empty() || etcd.managed) return etcd.Load(dir);
    return Fail(Code::kInvalidArgument, "--etcd is required, unless 'picket-master group init-etcd' has prepared this directory");
  }

  Status CheckJoin() const {
    if (invitation.empty()) {
      if (!secret.empty() && !masters.host.empty()) return {};
      return Fail(Code::kInvalidArgument, fmt::format("{} is required without --join", secret.empty() ? "--secret" : "--master"));
    }
    if (!(secret + ca).empty()) return Fail(Code::kInvalidArgument, "--join replaces --secret and --ca");
    if (token.empty() || machine.address.host.empty()) return Fail(Code::kInvalidArgument, "--join needs --token and --address");
    return {};
  }

  // etcd has another working directory.
  MasterMachine Machine() const {
    MasterMachine out = machine;
    std::error_code ignored;
    out.dir = std::filesystem::absolute(dir, ignored);
    if (!out.etcd_data.empty()) out.etcd_data = std::filesystem::absolute(out.etcd_data, ignored);
    return out;
  }

  Task<Result<std::string>> Join(Env* env) const {
    if (invitation.empty()) co_return co_await JoinGroup(env, dir, secret, masters, ca);
    const auto text = ReadConfigFile(invitation == "-" ? "/dev/stdin" : invitation);
    // The argument may be the invitation itself, which must not be repeated.
    if (!text) co_return Fail(Code::kInvalidArgument, "--join names no file that can be read; give a file with the invitation, or -");
    co_return co_await JoinByInvitation(env, Machine(), *text, token, masters.host.empty() ? "" : masters.ToString());
  }

  void AddTo(DaemonSpec* spec) {
    const auto load = [this] { return LoadEtcd(); };
    spec->tool_groups["group"] = "Create, join or dissolve a group of masters";
    spec->tools.push_back({"group create", "Make a single master the first member of a new group, and exit", &create,
                           [this](Env& env) { return CreateGroup(&env, dir, etcd.ForTool(), anew, accept_loss); }, load,
                           "--dir /var/lib/picket/master --etcd etcd1:2379,etcd2:2379,etcd3:2379"});
    spec->tools.push_back({"group join", "Create a further member's directory from a running group, and exit", &join,
                           [this](Env& env) { return Join(&env); }, [this] { return CheckJoin(); },
                           "--dir /var/lib/picket/master --master master1 --secret cluster.secret"});
    spec->tools.push_back({"group dissolve", "End the group, make this member a single master, and exit", &dissolve,
                           [this](Env& env) { return DissolveGroup(&env, dir, etcd.ForTool(), accept_loss); }, load,
                           "--dir /var/lib/picket/master --etcd etcd1:2379"});
    spec->tools.push_back({"group init-etcd", "Write the certificates and settings of a new etcd, and exit", &init_etcd,
                           [this](Env& env) { return InitEtcd(&env, Machine(), anew); }, nullptr,
                           "--dir /srv/master --address 10.0.0.1 --etcd-data /srv/etcd"});
  }

  std::string dir;
  std::string secret;
  std::string ca;
  EtcdSettings etcd;
  MasterList masters;
  std::string invitation;
  std::string token;
  MasterMachine machine;
  bool anew = false;
  bool accept_loss = false;
  Config create;
  Config join;
  Config dissolve;
  Config init_etcd;
};

// `move`.
struct MoveTool {
  MoveTool() {
    config.Text("dir", &move.dir, "The directory of a stopped master.");
    config.Required();
    config.Address("from", &move.from, "The address that this master has advertised so far.", kMasterPort);
    config.Required();
    config.Address("address", &move.to, "The address that it advertises from now on.", kMasterPort);
    config.Required();
    config.Bool("prepare", &prepare,
                "Only check the address, and write it into the files of a stopped, managed etcd member.");
    config.Text("etcd_listen", &move.etcd_listen,
                "The IP address on which that member listens. Empty: the host of --address.");
    config.AddressText("etcd", &etcd.addresses, std::string(kEtcdDoc) + " For a group with your own etcd.");
    etcd.BindTls(&config);
  }

  Status LoadEtcd() {
    std::error_code ignored;
    if (!std::filesystem::exists(move.dir + "/" + std::string(kGroupFile), ignored)) return {};
    etcd.FindManaged(move.dir);
    if (!etcd.addresses.empty() || etcd.managed) return etcd.Load(move.dir);
    return Fail(Code::kInvalidArgument, "--etcd is required for a member of a group whose etcd Picket does not manage");
  }

  void AddTo(DaemonSpec* spec) {
    spec->tools.push_back(
        {"move", "Tell the group and the chunkservers a master's new address, and exit", &config,
         [this](Env& env) { return (prepare ? PrepareMove : FinishMove)(&env, move, etcd.ForTool()); },
         [this] { return LoadEtcd(); }, "--dir /srv/master --from 10.0.0.1 --address 10.0.0.7"});
  }

  MasterMove move;
  EtcdSettings etcd;
  bool prepare = false;
  Config config;
};

Task<Result<std::string>> Init(Env* env, std::string dir) {
  auto secret = co_await InitMaster(env, dir);
  if (!secret) co_return Fail(secret.error());
  co_return "cluster " + secret->cluster + " made in " + dir + "; chunkservers need a copy of " + dir + "/" +
      std::string(kSecretFile);
}

// `init`, and the commands that use the CA's key.
struct DirectoryTools {
  DirectoryTools() {
    init.Text("dir", &options.dir, "The directory to create; its parent must exist.");
    init.Required();
    init.Bool("secure", &secure, "Require TLS: create a CA and the superuser's credentials.");
    for (Config* config : {&credentials, &new_ca}) {
      config->Text("dir", &options.dir, "The master's directory.");
      config->Required();
    }
    for (Config* config : {&init, &new_ca}) {
      config->Text("ca", &options.ca, "A PEM file with the certificate and the key of your own CA. Empty: a new CA.");
      config->Name("superuser", &options.user, "The superuser's name. Empty: the user who runs this command.");
      config->Text("credentials", &options.out, "The directory for the superuser's credentials. Empty: DIR/superuser.");
    }
    credentials.Name("user", &options.user, "A user whom the master knows.");
    credentials.Required();
    credentials.Text("out", &options.out, "The directory for the credentials; its parent must exist.");
    credentials.Required();
    credentials.Bool("make_superuser", &options.make_superuser,
                     "Also make the user a superuser, even an unknown or revoked one. In a group, use the active master.");
    for (Config* config : {&init, &new_ca, &credentials}) {
      config->Addresses("address", &address, "The address of the master, to be stored with the credentials.", kMasterPort);
    }
  }

  SecurityToolOptions Completed() const {
    SecurityToolOptions out = options;
    if (!address.host.empty()) out.masters = address.ToString();
    if (out.user.empty()) out.user = OsUser();
    out.groups = out.user == OsUser() ? OsGroups(256) : OsGroupsOf(out.user, 256);
    return out;
  }

  Task<Result<std::string>> RunInit(Env* env) const {
    if (secure) co_return co_await InitSecureMaster(env, Completed());
    if ((options.ca + options.user + options.out + address.host).empty()) co_return co_await Init(env, options.dir);
    co_return Fail(Code::kInvalidArgument, "--ca, --superuser, --credentials and --address need --secure");
  }

  void AddTo(DaemonSpec* spec) {
    spec->tools.push_back({"init", kInitSummary, &init, [this](Env& env) { return RunInit(&env); }, nullptr,
                           "--dir /var/lib/picket/master --secure --superuser admin --address master1"});
    spec->tools.push_back({"credentials", "Issue a user's credentials with the CA's key, and exit", &credentials,
                           [this](Env& env) { return IssueCredentials(&env, Completed()); }, nullptr,
                           "--dir /var/lib/picket/master --user admin --out ./admin"});
    spec->tools.push_back({"new-ca", "Set the CA after a restore or the loss of its key, and exit", &new_ca,
                           [this](Env& env) { return ReplaceAuthority(&env, Completed()); }, nullptr,
                           "--dir /var/lib/picket/master --ca authority.pem --superuser admin"});
  }

  SecurityToolOptions options;
  MasterList address;
  bool secure = false;
  Config init;
  Config credentials;
  Config new_ca;
};

}  // namespace
}  // namespace picket

int main(int argc, char** argv) {
  using namespace picket;
  Settings settings;
  Config config;
  Bind(&config, &settings);
  RestoreOptions restore;
  Config restore_config;
  Bind(&restore_config, &restore);
  EtcdSettings restore_etcd;
  restore_config.AddressText("etcd", &restore_etcd.addresses,
                             "If the cluster had a group of masters: its etcd, in which that group is closed.");
  restore_etcd.BindTls(&restore_config);

  DaemonSpec spec;
  spec.name = "picket-master";
  spec.summary = "The master of a Picket cluster: manages the namespace, chunks and leases.";
  spec.config = &config;
  spec.listen = &settings.options.listen;
  spec.http = &settings.http;
  spec.check = [&](std::vector<std::string>* warnings) -> Status {
    if (!config.IsSet("renew_deadline")) FitRenewDeadline(&settings.options.group);
    if (std::error_code ignored; std::filesystem::exists(settings.options.dir + "/" + std::string(kGroupFile), ignored)) {
      settings.etcd.FindManaged(settings.options.dir);
    }
    PICKET_TRY(CheckSettings(config, settings, warnings));
    return settings.etcd.Load(settings.options.dir);
  };
  spec.make = [&](Env& env) -> std::unique_ptr<Daemon> {
    // etcd's members may have changed since the process started.
    if (const Status loaded = settings.etcd.managed ? settings.etcd.Load(settings.options.dir) : Status(); !loaded) {
      env.Log(LogLevel::kWarning, loaded.error().ToString());
    }
    MasterOptions options = settings.ToOptions();
    if (const auto limit = posix::ReadCgroupLimits().memory_bytes; limit && !config.IsSet("cache")) {
      options.cache_bytes = CacheBytesWithin(*limit, options.cache_bytes);
      PICKET_LOG(env, kInfo, "the memory limit is {}, so cache is {}", FormatSizeRounded(*limit),
                 FormatSize(options.cache_bytes));
    }
    return std::make_unique<MasterDaemon>(env, std::move(options));
  };
  DirectoryTools directory_tools;
  directory_tools.AddTo(&spec);
  spec.tools.push_back({"restore", "Create a master directory from a metadata backup, and exit", &restore_config,
                        [&](Env& env) { return RestoreAndCloseGroups(&env, restore, restore_etcd.ForTool()); },
                        [&] { return restore_etcd.Load(restore.dir); },
                        "--from ./backup --dir /var/lib/picket/master --secret cluster.secret"});
  ClusterRestoreTool cluster_restore;
  cluster_restore.AddTo(&spec);
  GroupTools group_tools;
  group_tools.AddTo(&spec);
  MoveTool move_tool;
  move_tool.AddTo(&spec);
  return RunDaemon(argc, argv, spec);
}

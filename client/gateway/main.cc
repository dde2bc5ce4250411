// picket-gateway: reads the flags and the configuration file, and runs a Gateway.
#include <fmt/format.h>
#include <netdb.h>
#include <sys/stat.h>
#include <unistd.h>

#include <array>
#include <memory>

#include "client/gateway/auth/kerberos/name_rules.h"
#include "client/gateway/auth/kerberos/own_principal.h"
#include "client/gateway/gateway.h"
#include "client/gateway/http/http_parser.h"
#include "client/gateway/s3/certificate_report.h"
#include "client/gateway/s3/wire/names.h"
#include "common/daemon/daemon.h"
#include "common/daemon/http_server.h"
#include "common/daemon/memory_budget.h"
#include "common/env/posix/extra_loops.h"
#include "common/env/posix/gss/keytab.h"
#include "common/env/posix/gss/mit_acceptor.h"
#include "common/env/posix/process/os_user.h"
#include "common/env/posix/process/resource_limits.h"
#include "common/env/posix/tls/certificate_files.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/rpc/known_masters.h"
#include "common/security/pki.h"
#include "common/security/server_certificate.h"

namespace picket::gateway {
namespace {

constexpr uint16_t kDefaultMasterPort = 7400;
constexpr char kDefaultPrincipal[] = "nn/_HOST";
constexpr char kProgram[] = "picket-gateway";

struct Settings {
  Options options;
  std::string advertise;
  std::string state_dir;
  posix::CertificateFiles s3_certificate;
  std::vector<std::string> s3_proxies;
  std::vector<std::string> hadoop_networks;
  std::string hadoop_protection{ProtectionName(options.hadoop_protection)};
  posix::GssSettings gss;
  std::string kerberos_principal = kDefaultPrincipal;
  std::string auth_to_local = "DEFAULT";
  int64_t max_connections = static_cast<int64_t>(options.max_connections);
  int64_t max_streams = static_cast<int64_t>(options.max_streams);
  int64_t io_threads = kAutomaticIoThreads;

  const std::string& host() const { return advertise.empty() ? options.listen.host : advertise; }
};

void Bind(Config* config, Settings* s) {
  Options& o = s->options;
  config->Addresses("master", &o.master, "The master's address, or the addresses of a group of masters.",
                    kDefaultMasterPort);
  config->Required();
  config->Text("state_dir", &s->state_dir,
               "Without `credentials`: a directory in which the gateway stores the present list of masters.\n"
               "Empty: after a restart it knows only those in `master`.");
  config->Address("listen", &o.listen,
                  "The address for Hadoop RPC, which clients name in hdfs:// URIs.\n"
                  "Without `credentials`, whoever can reach a port of the gateway can act as any user.",
                  kRpcPort);
  config->Address("data", &o.data, "The address for HDFS's data transfer protocol.", kDataPort);
  config->Address("http", &o.http, "The address for WebHDFS, the console, /metrics and /healthz.", kHttpPort);
  config->Address("s3", &o.s3, "The address for S3, usually with port 9878. Empty: S3 is not served.", kS3Port);
  config->Text("s3_root", &o.s3_root, "The directory whose subdirectories are the S3 buckets.");
  config->Name("s3_domain", &o.s3_domain,
               "A domain under which buckets are also served as virtual hosts, such as BUCKET.s3.example.com.");
  config->Text("s3_certificate", &s->s3_certificate.certificate_path,
               "A PEM file with the certificate of the S3 port, followed by its intermediates.\n"
               "It is read again when it changes. Empty: the certificate in `credentials`.");
  config->Text("s3_key", &s->s3_certificate.key_path,
               "A PEM file with the unencrypted private key of `s3_certificate`.");
  config->List("s3_proxies", &s->s3_proxies,
               "The networks of reverse proxies, such as 10.1.0.0/24. They may use S3 over plain HTTP,\n"
               "and their X-Forwarded-For is believed. Signatures are still checked.");
  config->Bool("s3_public", &o.s3_public, "Whether buckets and objects may be made public, and be read without a key.");
  config->Name("advertise", &s->advertise,
               "The host name or IP address by which clients reach this gateway. Empty: the host of `listen`.\n"
               "Spell it as the chunkserver on this machine advertises its own, so that reads and writes stay local.");
  config->List("allowed_hosts", &o.allowed_hosts,
               "Further names that HTTP requests may have in their Host header, such as a load balancer's.\n"
               "IP addresses, localhost, this machine's name and `advertise` are always accepted.");
  config->Bool("behind_tls_proxy", &o.behind_tls_proxy,
               "Whether all HTTP clients come through a proxy that ends TLS, so that redirects must use https.\n"
               "Not needed if the proxy sends X-Forwarded-Proto or Forwarded.");
  config->Text("credentials", &o.credentials,
               "A credentials directory of the role host, which a secure cluster requires. The gateway renews it.\n"
               "Clients then authenticate by a token, by Kerberos or, over HTTPS, by a certificate.");
  config->Text("keytab", &s->gss.keytab,
               "With `credentials`: a Kerberos keytab with the keys of `kerberos_principal` and, for WebHDFS, of "
               "HTTP/host.\nIt can be replaced while the gateway runs. Empty: no Kerberos.");
  config->Name("kerberos_principal", &s->kerberos_principal,
               "With `keytab`: the gateway's principal for Hadoop RPC. _HOST stands for `advertise`.\n"
               "Without @REALM, the realm is that of its key in the keytab.");
  config->Text("auth_to_local", &s->auth_to_local,
               "The rules that map Kerberos principals to users, as in Hadoop's hadoop.security.auth_to_local.\n"
               "DEFAULT maps name@REALM and name/host@REALM of the gateway's own realm to the name.");
  config->Word("hadoop_protection", &s->hadoop_protection, {"authentication", "integrity", "privacy"},
               "The lowest hadoop.rpc.protection that is accepted. Below privacy, tokens and data keys cross the "
               "network unencrypted.");
  config->Bool("hadoop_clear_requests", &o.hadoop_clear_requests,
               "Whether to admit Kerberos clients that never protect their RPC requests, such as rclone and hdfs-cli.\n"
               "Anybody on the network path can read those requests and take the connection over.");
  config->List("hadoop_networks", &s->hadoop_networks,
               "With `credentials`: the networks, such as 10.1.0.0/16, that may use Hadoop RPC and data transfer\n"
               "without authentication or encryption.");
  config->List("hadoop_users", &o.hadoop_users,
               "With `hadoop_networks`: the users as whom anybody in those networks may act.");
  o.audit.Bind(config, "A file that gets one JSON line for each failed authentication. Empty: no audit log.");
  BindSelfEncrypting(config, &o.self_encrypting);
  config->Bool("trash", &o.trash, "Whether deleted files go to Picket's trash. If false, they are deleted at once.");
  config->Bool("sync_on_close", &o.sync_on_close,
               "Whether the replicas of a block are synced when an HDFS client finishes it.\n"
               "If false, as in HDFS, a power failure can lose closed files. WebHDFS and S3 uploads are always "
               "synced.");
  config->Integer("max_connections", &s->max_connections, 1, 16'000,
                  "The maximum number of client connections. At the limit, a new one replaces the one idle longest.");
  config->Integer("max_streams", &s->max_streams, 1, 16'000,
                  "The maximum number of concurrent transfers of file content. A waiting `op=WATCH` counts as one. "
                  "One user gets at most seven eighths.\n"
                  "The default is at most one for each 8 MiB of the cgroup's memory limit, which also covers the "
                  "kernel's socket buffers.");
  config->Size("memory_budget", &o.memory_budget, kMinMemoryBudget, 16'000 * kGatewayStreamBytes,
               "Memory for transfers. A download needs 1.25 MiB and an upload 2.75 MiB, and they use more only while "
               "half of the budget is free.\n"
               "The default is at most half of the cgroup's memory limit, or at least 8 MiB for each of "
               "`max_streams` if that is set.");
  BindIoThreads(
      config, &s->io_threads,
      "The number of event loops that share the connections for data transfer and HTTP. The first of them also "
      "serves Hadoop RPC. Unless it is 0, further threads hash large S3 uploads.");
  config->Duration("idle_timeout", &o.idle_timeout, 1s, 24h,
                   "A connection is closed if its client neither sends nor receives for this long.");
  config->Duration("client_patience", &o.client_patience, 0s, 1h,
                   "How long a client counts as waiting after its last bytes have arrived. It must be below the "
                   "clients' shortest timeout. A request gets an error to retry if another one changes its name after "
                   "that time.");
  config->Duration("drain_timeout", &o.drain_timeout, 0s, 1h,
                   "How long running transfers may go on after SIGTERM. Keep it 5 s below the stop timeout of the "
                   "service or container.");
  config->Duration("operation_timeout", &o.operation_timeout, 1s, 1h,
                   "How long a request waits for the master or the chunkservers. Keep it below the client's RPC "
                   "timeout, which is 2 minutes in Hadoop. Counting a tree can take longer, for as long as the "
                   "master makes progress.");
}

Status CheckHost(std::string_view setting, const std::string& host) {
  constexpr std::string_view kHostCharacters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_:";
  if (host.find_first_not_of(kHostCharacters) == std::string::npos && std::ranges::count(host, ':') != 1) return {};
  return Fail(Code::kInvalidArgument,
              fmt::format("{} ({}) must be a host name or an IP address, without a port", setting, host));
}

Status CheckHadoopSettings(const Settings& s) {
  const Options& o = s.options;
  for (const std::string& text : s.hadoop_networks) {
    if (const auto network = Network::Parse(text); !network) {
      return Fail(Code::kInvalidArgument, "hadoop_networks: " + network.error().message);
    }
  }
  if (s.hadoop_networks.empty() != o.hadoop_users.empty()) {
    return Fail(Code::kInvalidArgument, "hadoop_networks and hadoop_users go together; set both or neither");
  }
  if (!o.hadoop_users.empty() && !o.secure()) {
    return Fail(Code::kInvalidArgument,
                "hadoop_networks and hadoop_users need `credentials`; without those, WebHDFS is open to everybody");
  }
  if (std::ranges::find(o.hadoop_users, "*") == o.hadoop_users.end()) return {};
  return Fail(Code::kInvalidArgument, "hadoop_users takes no '*', which would include superusers; name each user");
}

Status CheckSettings(const Settings& s, std::vector<std::string>* warnings) {
  const Options& o = s.options;
  const std::array<std::pair<const char*, const Endpoint*>, 4> ports = {
      {{"listen", &o.listen}, {"data", &o.data}, {"http", &o.http}, {"s3", &o.s3}}};
  for (const auto& [name, at] : ports) {
    if (at->host.empty()) continue;
    for (const auto& [other_name, other] : ports) {
      if (at < other && at->port != 0 && at->port == other->port) {
        return Fail(Code::kInvalidArgument,
                    fmt::format("{} and {} both use port {}; change one of them", name, other_name, at->port));
      }
    }
    if (at != &o.s3 && IsLoopback(at->host) && !IsLoopback(s.host()) && !IsWildcardHost(s.host())) {
      warnings->push_back(
          fmt::format("clients are sent to {}, but {} ({}) accepts only local ones; set listen, data and "
                      "http to the same host",
                      s.host(), name, at->ToString()));
    }
  }
  if (IsWildcardHost(s.host())) {
    return Fail(Code::kInvalidArgument,
                fmt::format("clients cannot be sent to {}; set advertise to this machine's name or address", s.host()));
  }
  for (const std::string& host : o.allowed_hosts) PICKET_TRY(CheckHost("allowed_hosts", host));
  PICKET_TRY(CheckHadoopSettings(s));
  return CheckHost("advertise", s.host());
}

// Reads the certificate, and chooses the name in it to which clients are sent.
Status ResolveS3Certificate(Settings* s, std::vector<std::string>* warnings) {
  Options& o = s->options;
  posix::CertificateFiles& files = s->s3_certificate;
  if (files.certificate_path.empty() && files.key_path.empty()) return {};
  if (files.certificate_path.empty() || files.key_path.empty() || o.s3.host.empty())
    return Fail(Code::kInvalidArgument, "s3_certificate and s3_key go together, and need `s3`; set all three");
  files.check_replacement = pki::CheckReplacement;
  if (const auto loaded = files.Reload(); !loaded)
    return Fail(Code::kInvalidArgument, "s3_certificate and s3_key: " + loaded.error().message);
  o.s3_names = pki::AddressesIn(files.identity);
  std::vector<std::string> hosts = {s->host(), o.s3_domain};
  hosts.insert(hosts.end(), o.allowed_hosts.begin(), o.allowed_hosts.end());
  hosts.insert(hosts.end(), o.s3_names.begin(), o.s3_names.end());
  const auto named = std::ranges::find_if(
      hosts, [&](const std::string& host) { return pki::IsAddress(host) && pki::Names(files.identity, host); });
  o.s3_host = named == hosts.end() ? s->host() : *named;
  if (named == hosts.end()) {
    warnings->push_back(
        fmt::format("s3_certificate is not valid for {}; add the name that clients use to allowed_hosts", s->host()));
  }
  o.allowed_hosts.push_back(o.s3_host);
  return {};
}

Status ResolveS3(Settings* s) {
  Options* const o = &s->options;
  for (const std::string& text : s->s3_proxies) {
    const auto network = Network::Parse(text);
    if (!network) return Fail(Code::kInvalidArgument, "s3_proxies: " + network.error().message);
    o->s3_proxies.push_back(*network);
  }
  o->s3_domain = Lowered(o->s3_domain);
  if (!o->s3_root.starts_with('/') || (o->s3_root != "/" && !s3::CheckKey(o->s3_root.substr(1)))) {
    return Fail(Code::kInvalidArgument,
                fmt::format("s3_root ({}) must be an absolute path in Picket, such as /buckets", o->s3_root));
  }
  if (o->s3_root != "/" && o->s3_root.ends_with('/')) o->s3_root.pop_back();
  return CheckHost("s3_domain", o->s3_domain);
}

// Reads the keytab, and completes `gss`.
Status ResolveKerberos(Settings* s, std::vector<std::string>* warnings) {
  const std::string& keytab = s->gss.keytab;
  if (keytab.empty()) {
    if (s->kerberos_principal == kDefaultPrincipal) return {};
    return Fail(Code::kInvalidArgument, "kerberos_principal needs `keytab`; set both or neither");
  }
  if (!s->options.secure()) {
    return Fail(Code::kInvalidArgument, "keytab needs `credentials`; without those, the gateway is open to everybody");
  }
  PICKET_ASSIGN(held, posix::PrincipalsInKeytab(keytab));
  PICKET_ASSIGN(principal, FindOwnPrincipal(s->kerberos_principal, s->host(), held));
  s->gss.principal = principal;
  s->gss.replay_cache = s->options.credentials + "/kerberos-replay-cache";
  if (std::ranges::none_of(held, [](const std::string& name) { return name.starts_with("HTTP/"); })) {
    warnings->push_back(fmt::format("WebHDFS cannot accept Kerberos; for that, add HTTP/{}@{} to the keytab {}",
                                    principal.host, principal.realm, keytab));
  }
  if (struct stat file = {}; ::stat(keytab.c_str(), &file) == 0 && (file.st_mode & S_IROTH) != 0) {
    warnings->push_back(
        fmt::format("everybody may read the keytab {}, and so act as any user; run chmod 600 on it", keytab));
  }
  return {};
}

Status ResolveAuthentication(Settings* s, std::vector<std::string>* warnings) {
  Options& o = s->options;
  PICKET_TRY(ResolveKerberos(s, warnings));
  PICKET_ASSIGN(rules, NameRules::Parse(s->auth_to_local, s->gss.principal.realm));
  o.auth_to_local = std::make_shared<const NameRules>(rules);
  for (const Protection level : {Protection::kAuthentication, Protection::kIntegrity}) {
    if (ProtectionName(level) != s->hadoop_protection) continue;
    o.hadoop_protection = level;
    warnings->emplace_back(
        "hadoop_protection is below privacy: tokens and data keys may cross the network unencrypted");
  }
  if (o.hadoop_clear_requests) {
    warnings->emplace_back("hadoop_clear_requests is on: the RPC connections of Go clients can be read and taken over");
  }
  return {};
}

// Hadoop's clients connect to a DataNode's IP address, and cannot parse one of IPv6; so IPv4 comes first.
Result<std::string> AddressOf(const std::string& host) {
  int failure = 0;
  for (const int family : {AF_INET, AF_INET6}) {
    const addrinfo hints{.ai_family = family, .ai_socktype = SOCK_STREAM};
    addrinfo* found = nullptr;
    failure = getaddrinfo(host.c_str(), nullptr, &hints, &found);
    if (failure != 0) continue;
    std::array<char, NI_MAXHOST> text{};
    failure = getnameinfo(found->ai_addr, found->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
    freeaddrinfo(found);
    if (failure == 0) return std::string(text.data());
  }
  return Fail(Error(Code::kUnavailable, fmt::format("cannot resolve {}: {}", host, gai_strerror(failure)))
                  .WithNextStep("set advertise to a name or an address of this machine"));
}

size_t ExtraLoopCount(int64_t io_threads) {
  constexpr size_t kForcedLoops = 3;
  const bool forced =
      io_threads == kAutomaticIoThreads && posix::OffloadFromEnvironment() == posix::Offload::kEveryStep;
  return forced ? kForcedLoops - 1 : std::max<size_t>(ResolveIoThreads(io_threads), 1) - 1;
}

void ChooseMemoryBudget(Env& env, bool max_streams_is_set, Settings* settings) {
  uint64_t& budget = settings->options.memory_budget;
  const auto streams = static_cast<uint64_t>(settings->max_streams);
  if (max_streams_is_set) {
    budget = std::max(budget, streams * kGatewayStreamBytes);
  } else if (const auto limit = posix::ReadCgroupLimits().memory_bytes) {
    budget = GatewayBudgetWithin(*limit, budget);
    settings->max_streams = static_cast<int64_t>(StreamsWithin(*limit, streams));
    PICKET_LOG(env, kInfo, "the memory limit is {}, so max_streams is {} and memory_budget is {}",
               FormatSizeRounded(*limit), settings->max_streams, FormatSizeRounded(budget));
  }
}

class GatewayDaemon final : public Daemon {
 public:
  GatewayDaemon(PosixEnv& env, const Settings& settings) : env_(env), settings_(settings) {}
  ~GatewayDaemon() override { extra_loops_.Stop(); }  // their tasks use the gateway

  Task<Status> Start() override {
    co_await LoadMasters();
    Options options = settings_.options;
    options.host = settings_.host();
    options.hashes_on_threads = ResolveIoThreads(settings_.io_threads) > 0;
    PICKET_CO_ASSIGN(ip, AddressOf(options.host));
    options.ip = std::move(ip);
    std::array<char, 256> machine{};
    if (gethostname(machine.data(), machine.size() - 1) == 0) options.allowed_hosts.emplace_back(machine.data());
    options.user = OsUser();
    options.groups = OsGroups(kMaxSentGroups);
    options.max_connections = static_cast<size_t>(settings_.max_connections);
    options.max_streams = static_cast<size_t>(settings_.max_streams);
    options.groups_of = [](const std::string& user) { return OsGroupsOf(user, kMaxSentGroups); };
    options.monitor = [this](std::string path) { return Monitor(std::move(path)); };
    for (const std::string& text : settings_.hadoop_networks) {
      options.hadoop_networks.push_back(Network::Parse(text).value());
      PICKET_LOG(env_, kWarning, "hadoop_networks is set: whoever connects from {} can act as any of hadoop_users",
                 text);
    }
    const bool secure = options.secure();
    for (const Endpoint& at : {options.listen, options.data, options.http, options.s3}) {
      if (secure || env_.options().owner_only || at.host.empty() || IsLoopback(at.host)) continue;
      PICKET_LOG(env_, kWarning,
                 "listening on {}, which other machines can reach: whoever connects can act as any user",
                 at.ToString());
    }
    if (!settings_.gss.keytab.empty()) {
      kerberos_ = std::make_unique<posix::MitAcceptor>(env_, env_.loop(), settings_.gss);
      options.kerberos = kerberos_.get();
      PICKET_LOG(env_, kInfo, "Kerberos is on, with the principal {}", kerberos_->principal().ToString());
    }
    gateway_ = std::make_unique<Gateway>(env_, std::move(options), ShareDescriptors());
    if (const posix::CertificateFiles& files = settings_.s3_certificate; files.context) {
      UseS3Certificate(files, "");
      env_.Spawn(posix::WatchCertificateFiles(&env_, files, std::bind_front(&GatewayDaemon::UseS3Certificate, this)));
    }
    if (secure) {
      PICKET_CO_TRY(co_await gateway_->StartSecure());
    } else {
      PICKET_CO_TRY(gateway_->Start());
    }
    env_.Spawn(RefreshMasters(&env_, &masters_));  // only now are the credentials in use
    if (kerberos_) PICKET_CO_TRY(kerberos_->CheckReplayCache());
    co_return extra_loops_.Start();
  }
  Task<> Stop() override {
    stopping_ = true;
    co_await gateway_->Stop();
    extra_loops_.Stop();
  }
  Task<> Measure(MetricsPage* page) override { return gateway_->Measure(page); }
  Result<std::string> Health() const override { return gateway_->Health(); }

 private:
  // The first loop has all RPC connections, and so gets half of the descriptors. Returns the other loops.
  std::vector<Env*> ShareDescriptors() {
    std::vector<Env*> loops;
    for (const auto& extra : extra_loops_.envs()) {
      env_.tcp().inbound().ShareDescriptors(2);
      extra->tcp().inbound().ShareDescriptors(2 * extra_loops_.envs().size());
      loops.push_back(extra.get());
    }
    return loops;
  }
  void UseS3Certificate(const posix::CertificateFiles& files, const std::string& problem_of_files) {
    if (stopping_) return;  // the other loops may be gone
    const auto& context = files.context;
    const bool is_new = std::exchange(s3_context_, context) != context;
    if (is_new) s3_report_.emplace(files.identity);
    gateway_->ReportS3Certificate(s3_report_->Make(env_, problem_of_files));
    if (!is_new) return;
    env_.tcp().tls().SetPublicContext(context);
    for (const auto& extra : extra_loops_.envs())
      extra->Post([loop = extra.get(), context] { loop->tcp().tls().SetPublicContext(context); });
  }
  Task<> LoadMasters() {
    const Options& options = settings_.options;
    const std::string& directory = options.secure() ? options.credentials : settings_.state_dir;
    KnownMasters::Options known{.configured = options.master, .missing_directories = 1};
    if (!directory.empty()) known.files = {directory + "/" + kKnownMastersFile};
    return KnownMasters::Install(env_, std::move(known)).Load();
  }
  Task<MonitorAnswer> Monitor(std::string path) {
    HttpAnswer answer = co_await AnswerMonitor(&env_, kProgram, this, std::move(path));
    co_return MonitorAnswer{answer.status, std::move(answer.body), std::move(answer.type)};
  }

  PosixEnv& env_;
  const Settings& settings_;
  posix::ExtraLoops extra_loops_{env_.options(), ExtraLoopCount(settings_.io_threads)};
  std::unique_ptr<posix::MitAcceptor> kerberos_;
  MasterChannel masters_{env_, settings_.options.master};
  std::unique_ptr<Gateway> gateway_;
  std::shared_ptr<const posix::TlsContext> s3_context_;
  std::optional<s3::CertificateReport> s3_report_;
  bool stopping_ = false;
};

int Main(int argc, char** argv) {
  Settings settings;
  Config config;
  Bind(&config, &settings);
  DaemonSpec spec;
  spec.name = kProgram;
  spec.summary = "The gateway of a Picket cluster: serves Hadoop RPC, data transfer, WebHDFS and S3.";
  spec.config = &config;
  spec.socket_dirs = posix::ClientSocketDirs;
  spec.check = [&](std::vector<std::string>* warnings) -> Status {
    PICKET_TRY(CheckSettings(settings, warnings));
    PICKET_TRY(ResolveS3(&settings));
    PICKET_TRY(ResolveS3Certificate(&settings, warnings));
    Status resolved = ResolveAuthentication(&settings, warnings);
    // Of a configuration error, only the message is shown.
    if (!resolved && !resolved.error().next_step.empty()) resolved.error().message += "; " + resolved.error().next_step;
    return resolved;
  };
  spec.make = [&](PosixEnv& env) -> std::unique_ptr<Daemon> {
    if (!config.IsSet("memory_budget")) ChooseMemoryBudget(env, config.IsSet("max_streams"), &settings);
    return std::make_unique<GatewayDaemon>(env, settings);
  };
  return RunDaemon(argc, argv, spec);
}

}  // namespace
}  // namespace picket::gateway

int main(int argc, char** argv) { return picket::gateway::Main(argc, argv); }

#include "master/master.h"

#include "common/base/check.h"
#include "common/base/mutation.h"
#include "master/chunks/servers/upgrade_order.h"
#include "master/master_parts.h"
#include "master/operations/group/etcd_files.h"
#include "master/start_checks.h"
#include "master/tools/member_copy.h"

namespace picket {
namespace {

Task<> FlushThen(AuditLog* audit, std::function<void()> next) {
  co_await audit->Flush();
  next();
}

Task<> WatchDirectories(Env* env, const MasterOptions* options, EncryptionWatch* watch) {
  watch->Add({"metadata directory", options->dir, {std::string(kMetadataDir), std::string(kSecurityDir), "etcd"}});
  watch->Add({"backup directory", options->backup.dir});
  watch->Add({"audit log", options->audit.path});
  if (!options->group.etcd_managed) co_return;
  const auto etcd = co_await ReadEtcdSettings(env, EtcdFiles(options->dir));
  if (etcd && !etcd->data_dir.empty()) {
    watch->Add({"etcd directory", etcd->data_dir});
  } else {
    watch->AddUnknown("etcd directory named in", EtcdFiles(options->dir).environment);
  }
}

}  // namespace

Task<Result<ClusterSecret>> InitMaster(Env* env, std::string dir) {
  ClusterSecret secret = MintClusterSecret(*env);
  std::map<std::string, std::string> files;
  files[std::string(kSecretFile)] = FormatClusterSecret(secret);
  PICKET_CO_TRY(co_await InitDataDir(env, std::move(dir), "master", secret.cluster, ServerId(), std::move(files)));
  co_return secret;
}

Master::Master(Env& env, MasterOptions options) : env_(env), options_(std::move(options)) {}
Master::~Master() = default;

Task<Status> Master::Start() {
  PICKET_CHECK(base_ == nullptr);
  PICKET_CO_TRY(CheckOptions(options_));
  auto dir = co_await DataDir::Inspect(&env_, options_.dir, "master");
  if (!dir) co_return Fail(dir.error());
  auto secret = co_await LoadClusterSecret(&env_.fs(), dir->Path(kSecretFile));
  if (!secret) co_return Fail(secret.error());
  if (secret->cluster != dir->identity().cluster) {
    co_return Fail(Error(Code::kWrongCluster, dir->Path(kSecretFile) + " belongs to cluster " + secret->cluster +
                                                  ", but its directory belongs to " + dir->identity().cluster)
                       .WithNextStep("restore this directory's original cluster secret"));
  }
  auto expected = co_await ReadMetadataMarker(&env_.fs(), dir->path());
  if (!expected) co_return Fail(expected.error());
  auto group = co_await ReadGroupFile(&env_.fs(), dir->path());
  if (!group) co_return Fail(group.error());
  PICKET_CO_TRY(CheckMembership(options_, *group));
  base_ = std::make_unique<Base>(env_, options_, std::move(*dir), std::move(*secret));
  PICKET_CO_TRY(co_await base_->audit.Open());
  PICKET_CO_TRY(co_await base_->authority.Open());
  co_await WatchDirectories(&env_, &options_, &base_->encryption);
  if (*group) co_return co_await StartMember(**group);
  co_return co_await StartAlone(*expected);
}

Task<Status> Master::CheckUpgradeOrder(const proto::SecurityState* security) {
  std::vector<Endpoint> servers = ChunkserversToAsk(*base_->store.database());
  if (servers.empty()) co_return Status();
  (void)base_->authority.Adopt(*security);
  co_return co_await CheckChunkserversAreUpgraded(&env_, base_->secret.cluster, std::move(servers));
}

Task<Status> Master::StartAlone(ExpectedMetadata expected) {
  parts_ = std::make_unique<Parts>(env_, options_, *base_);
  Base& b = *base_;
  PICKET_CO_TRY(co_await b.store.Prepare(expected));
  PICKET_CO_TRY(co_await parts_->Load());
  // Everything that can refuse the start comes before the first change to the directory. The port is only tried here:
  // nothing may be served until the metadata are durable.
  PICKET_CO_TRY(env_.net().Listen(options_.listen));
  PICKET_CO_TRY(co_await CheckUpgradeOrder(&parts_->operations.principals.state()));
  PICKET_CO_TRY(co_await DataDir::Claim(&env_, &b.dir));
  PICKET_CO_TRY(co_await b.store.Persist());
  if (expected != ExpectedMetadata::kAcknowledged)
    PICKET_CO_TRY(co_await WriteMetadataMarker(&env_.fs(), b.dir.path()));
  PICKET_CO_TRY(co_await parts_->Serve(options_));
  started_ = true;
  parts_->metadata.room.WatchDirectory(b.dir.path(), b.secret.cluster);
  env_.Spawn(base_->authority.Run(&b.store, nullptr));
  env_.Spawn(b.metadata_scrubber.Run());
  co_return Status();
}

Task<Status> Master::StartMember(GroupFile group) {
  Base& b = *base_;
  PICKET_CHECK(options_.restart && options_.quit && options_.group.connect);
  Member::Options member{.group = options_.group,
                         .id = group.id,
                         .listen = options_.listen,
                         .address = Advertised(options_, options_.listen.port).ToString(),
                         .dir = b.dir.path(),
                         .disk_reserve = options_.disk_reserve,
                         .report_age = options_.dead_after,
                         .restart = options_.restart,
                         .quit = options_.quit};
  if (b.audit.enabled()) member.restart = [this] { env_.Spawn(FlushThen(&base_->audit, options_.restart)); };
  member.authority = &b.authority;
  member.scrubber = &b.metadata_scrubber;
  member.encryption = &b.encryption;
  member.begin_term = [this] { return BeginTerm(); };
  member.fetch_copy = [this](MasterList from, proto::MemberCopyRequest request) {
    return FetchMemberCopy(&env_, base_->secret, std::move(from), std::move(request), base_->dir.path());
  };
  member.fetch_log = [this](MasterList from, proto::MemberCopyRequest request) {
    return FetchKeptEntries(&env_, base_->secret, std::move(from), std::move(request));
  };
  PICKET_CO_TRY(env_.net().Listen(options_.listen));
  // Claim also raises an older format, which must wait until the chunkservers have been asked.
  const bool converts = b.dir.identity().format < kMasterFormat;
  if (!converts) PICKET_CO_TRY(co_await DataDir::Claim(&env_, &b.dir));
  b.member = std::make_unique<Member>(env_, b.store, b.secret, b.security, std::move(member));
  Status opened = co_await InstallMemberCopy(&env_, b.secret, b.dir.path());
  if (opened) opened = co_await b.store.Recover(ExpectedMetadata::kAcknowledged);
  if (opened) PICKET_CO_TRY(co_await CheckUpgradeOrder(&b.authority.saved_state()));
  if (converts) PICKET_CO_TRY(co_await DataDir::Claim(&env_, &b.dir));
  if (opened) opened = co_await b.store.PersistRecovered();
  if (opened) env_.Spawn(b.metadata_scrubber.Run());
  // Without a usable key it still follows the journal, from which it learns the present CAs.
  (void)b.authority.Adopt(b.authority.saved_state());
  env_.Spawn(b.authority.Run(&b.store, [&b] { return b.member->roster().OtherAddresses(); }));
  co_return b.member->Start(std::move(opened));
}

Task<Status> Master::BeginTerm() {
  parts_ = std::make_unique<Parts>(env_, options_, *base_);
  PICKET_CO_TRY(co_await parts_->Load());
  PICKET_CO_TRY(co_await parts_->Serve(options_));
  started_ = true;
  co_return Status();
}

void Master::Stop() {
  if (parts_ != nullptr) parts_->operations.server.Stop();
  if (base_ != nullptr && base_->member != nullptr) base_->member->StopListening();
}

Task<> Master::Leave() {
  if (active()) co_await parts_->operations.name_lease_service.Leave();
  if (active() && parts_->operations.archiver.enabled() && !PICKET_MUTANT(archive_drained)) {
    if (base_->member == nullptr) Stop();  // a successor would archive what is committed from now on
    (void)co_await parts_->operations.AwaitArchived();
  }
  if (base_ != nullptr && base_->member != nullptr) co_await base_->member->Leave();
  if (base_ == nullptr || !base_->audit.enabled()) co_return;
  Stop();  // no response may follow the last line
  co_await base_->audit.Flush();
}

bool Master::active() const { return started_ && base_->store.CheckTenure(); }

Task<> Master::Measure(MetricsPage* page) {
  if (base_ != nullptr) base_->audit.Measure(page);
  if (base_ != nullptr) base_->authority.Measure(page);
  if (base_ != nullptr && base_->member != nullptr) base_->member->Measure(page);
  if (!started_) page->Gauge("picket_healthy", "1 if /healthz reports healthy.", Health() ? 1 : 0);
  if (started_) co_await parts_->operations.Measure(page);
}

const SecurityView* Master::security() const { return base_ ? &base_->security : nullptr; }

Result<std::string> Master::Health() const {
  if (base_ != nullptr && base_->member != nullptr && !active()) return base_->member->Health();
  return started_ ? parts_->operations.metrics.Health() : Fail(Code::kUnavailable, "starting");
}

Result<std::vector<ChunkRow>> Master::ChunkRecords() const {
  if (!active()) return Fail(Code::kUnavailable, "the master is not active");
  return parts_->chunks.chunks.Scan(ChunkId(), SIZE_MAX);
}

bool Master::OnlyDeletedFileHas(const ChunkRow& chunk) const {
  return active() && parts_->operations.health.OnlyDeletedFileHas(chunk);
}

uint16_t Master::port() const { return started_ ? parts_->operations.server.port() : options_.listen.port; }
const std::string& Master::cluster() const { return base_->secret.cluster; }

}  // namespace picket

#include "common/security/method_table.h"

#include <array>

namespace picket {
namespace {

constexpr uint8_t BitOf(Role role) { return static_cast<uint8_t>(1U << static_cast<unsigned>(role)); }

constexpr uint8_t kNobody = 0;
constexpr uint8_t kUsers = BitOf(Role::kUser);
constexpr uint8_t kClients = kUsers | BitOf(Role::kHost);
constexpr uint8_t kMonitors = BitOf(Role::kMonitor);
constexpr uint8_t kChunkservers = BitOf(Role::kChunkserver);
constexpr uint8_t kMasters = BitOf(Role::kMaster);
constexpr uint8_t kEverybody = kClients | kMonitors | kChunkservers | kMasters;

// Method, roles at a master, roles at a chunkserver, the master's request, flags.
constexpr MethodRule kMethodRules[] = {
    // The namespace. The handlers check the caller's permissions.
    {proto::MKDIR, kClients, kNobody, "MkdirRequest"},
    {proto::MKDIR_MANY, kClients, kNobody, "MkdirManyRequest"},
    {proto::CREATE, kClients, kNobody, "CreateRequest"},
    {proto::STAT, kClients, kNobody, "StatRequest"},
    {proto::STAT_MANY, kClients, kNobody, "StatManyRequest"},
    {proto::LIST, kClients, kNobody, "ListRequest"},
    {proto::RENAME, kClients, kNobody, "RenameRequest"},
    {proto::DELETE, kClients, kNobody, "DeleteRequest"},
    {proto::SET_ATTRIBUTES, kClients, kNobody, "SetAttributesRequest"},
    {proto::GET_FILE, kClients, kNobody, "GetFileRequest"},
    {proto::SUMMARY, kClients, kNobody, "SummaryRequest"},
    {proto::OPEN_FILE, kClients, kNobody, "OpenRequest"},
    {proto::TRUNCATE, kClients, kNobody, "TruncateRequest"},
    {proto::CONCAT, kClients, kNobody, "ConcatRequest"},
    {proto::QUOTA, kClients, kNobody, "QuotaRequest"},
    {proto::XATTR, kClients, kNobody, "XattrRequest"},
    {proto::SNAPSHOT, kClients, kNobody, "SnapshotRequest"},
    {proto::WATCH, kClients, kNobody, "WatchRequest"},
    {proto::RESERVE_FILE, kClients, kNobody, "CreateRequest"},
    {proto::COMMIT_FILE, kClients, kNobody, "CommitFileRequest"},
    {proto::COPY_FILE, kClients, kNobody, "CopyFileRequest"},
    {proto::FILE_BATCH, kClients, kNobody, "FileBatchRequest"},
    {proto::RECOVER_LEASE, kClients, kNobody, "RecoverLeaseRequest"},
    {proto::LIST_LEASES, kClients, kNobody, "ListLeasesRequest"},
    {proto::SHOW_LEASE, kClients, kNobody, "ShowLeaseRequest"},
    {proto::DESCRIBE_CHUNK, kClients, kNobody, "DescribeChunkRequest"},
    {proto::FSCK, kClients, kNobody, "FsckRequest"},
    {proto::EXPLAIN, kClients, kNobody, "ExplainRequest"},
    {proto::EVENTS, kClients, kNobody, "EventsRequest"},
    {proto::ACTIVITY, kClients, kNobody, "ActivityRequest"},
    {proto::GATEWAYS, kClients, kNobody, "GatewaysRequest"},
    // The steps of a write session.
    {proto::ADD_CHUNK, kClients, kNobody, "AddChunkRequest"},
    {proto::GRANT, kClients, kNobody, "GrantRequest"},
    {proto::REFRESH_TOKEN, kClients, kNobody, "RefreshTokenRequest"},
    {proto::COMMIT_SEAL, kClients, kNobody, "CommitSealRequest"},
    {proto::CLOSE, kClients, kNobody, "CloseRequest"},
    {proto::ABANDON, kClients, kNobody, "AbandonRequest"},
    {proto::RELEASE, kClients, kNobody, "ReleaseRequest"},
    {proto::RENEW, kClients, kNobody, "RenewRequest"},
    {proto::FIND_STREAM, kClients, kNobody, "FindStreamRequest"},
    {proto::TAKE_OVER, kClients, kNobody, "TakeOverRequest"},
    {proto::CLOSE_STREAM, kClients, kNobody, "CloseStreamRequest"},
    {proto::RENEW_HOLDER, kClients, kNobody, "RenewHolderRequest"},
    // Administration.
    {proto::QUARANTINE, kClients, kNobody, "QuarantineRequest"},
    {proto::ADOPT, kClients, kNobody, "AdoptRequest"},
    {proto::SAFE_MODE, kClients, kNobody, "SafeModeRequest"},
    {proto::REPAIR_STATUS, kClients, kNobody, "RepairStatusRequest"},
    {proto::SERVER_ADMIN, kClients, kNobody, "ServerAdminRequest"},
    {proto::BALANCE, kClients, kNobody, "BalanceRequest"},
    {proto::SCRUB, kClients, kNobody, "ScrubRequest"},
    {proto::METADATA_BACKUP, kClients, kNobody, "MetadataBackupRequest"},
    {proto::FAILOVER, kClients, kNobody, "FailoverRequest"},
    {proto::MANAGE_DISKS, kClients, kMasters, "DisksRequest"},
    // Questions about the cluster.
    {proto::HELLO, kEverybody, kEverybody, "HelloRequest", MethodRule::kWhenExpired},
    {proto::AWAIT_ACTIVE, kEverybody, kNobody, "AwaitActiveRequest", MethodRule::kWhenExpired},
    {proto::GROUP_STATUS, kClients | kMonitors | kMasters, kNobody, "GroupStatusRequest"},
    {proto::CLUSTER_REPORT, kClients | kMonitors, kNobody, "ClusterReportRequest"},
    {proto::CHECK_SEQUENCER, kClients | kChunkservers, kClients, "CheckSequencerRequest"},
    // Between servers.
    {proto::REGISTER_BEGIN, kChunkservers, kNobody, "RegisterBeginRequest"},
    {proto::REGISTER_COMPLETE, kChunkservers, kNobody, "RegisterCompleteRequest"},
    {proto::CHUNK_REPORT, kChunkservers, kNobody, "ChunkReportRequest"},
    {proto::HEARTBEAT, kChunkservers, kNobody, "HeartbeatRequest"},
    {proto::STANDBY_REPORT, kChunkservers, kNobody, "StandbyReportRequest"},
    {proto::MEMBER_COPY, kMasters, kNobody, "MemberCopyRequest"},
    {proto::READ_REPLICA, kNobody, kChunkservers},
    {proto::CREATE_REPLICA, kNobody, kMasters},
    {proto::ADVANCE_VERSION, kNobody, kMasters},
    {proto::GRANT_LEASE, kNobody, kMasters},
    {proto::REVOKE_LEASE, kNobody, kMasters},
    {proto::DELETE_REPLICA, kNobody, kMasters},
    {proto::DESCRIBE_REPLICA, kNobody, kMasters},
    {proto::BEGIN_RECOVERY, kNobody, kMasters},
    {proto::FINISH_RECOVERY, kNobody, kMasters},
    {proto::LIST_QUARANTINE, kNobody, kMasters},
    {proto::RESTORE_REPLICA, kNobody, kMasters},
    {proto::PURGE_QUARANTINE, kNobody, kMasters},
    {proto::CLONE_REPLICA, kNobody, kMasters},
    {proto::CANCEL_CLONE, kNobody, kMasters},
    {proto::SCRUB_REPLICAS, kNobody, kMasters},
    // Data. A client needs its own token, and a chunkserver may only forward (chunkserver/fence/access_gate.h).
    {proto::WRITE_PACKET, kNobody, kClients | kChunkservers},
    {proto::SEAL, kNobody, kClients | kChunkservers},
    {proto::PUT_CHUNK, kNobody, kClients | kChunkservers},
    {proto::PUT_CHUNKS, kNobody, kClients | kChunkservers},
    {proto::APPEND_RECORD, kNobody, kClients},
    {proto::APPEND_RECORDS, kNobody, kClients},
    {proto::LOOKUP_RECORD, kNobody, kClients},
    {proto::READ, kNobody, kClients},
    {proto::VERIFY_REPLICA, kNobody, kClients},
    // Certificates. The handlers look at the connection's identity themselves.
    {proto::ENROL, kEverybody, kNobody, "CertificateRequest", MethodRule::kTlsOnly | MethodRule::kNoCertificate},
    {proto::ENROL_BY_SECRET, kChunkservers, kNobody, "CertificateRequest", MethodRule::kNotRequired},
    {proto::ENABLE_SECURITY, kUsers, kNobody, "CertificateRequest", MethodRule::kNotRequired},
    {proto::RENEW_CERTIFICATE, kClients | kMonitors | kChunkservers, kNobody, "CertificateRequest",
     MethodRule::kTlsOnly | MethodRule::kWhenExpired},
    {proto::WHO_AM_I, kEverybody, kNobody, "WhoAmIRequest"},
    {proto::SECURITY_ADMIN, kUsers, kNobody, "SecurityAdminRequest"},
    {proto::AUTHORITY_KEYS, kMasters, kNobody, "AuthorityKeysRequest", MethodRule::kTlsOnly},
};

constexpr auto kRulesByMethod = [] {
  std::array<MethodRule, proto::Method_ARRAYSIZE> rules;
  for (const MethodRule& rule : kMethodRules) rules[rule.method] = rule;
  return rules;
}();

}  // namespace

const MethodRule& RuleOf(proto::Method method) {
  const auto number = static_cast<size_t>(method);
  return kRulesByMethod[number < kRulesByMethod.size() ? number : 0];
}

}  // namespace picket

// Every method of the master against every kind of user. The tests are generated from the list of methods: a method
// that the master serves fails here until it has a row.
#include <fmt/format.h>
#include <google/protobuf/text_format.h>

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "common/rpc/methods.h"
#include "proto/attachments.pb.h"
#include "proto/volumes.pb.h"
#include "proto/whole_file.pb.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

// Each cell has a directory of its own, $D, with the file "secret", the empty file "empty" and the directory "sub",
// which holds one file. All belong to ann and the group staff, and have the modes of the cell's column.
struct AccessColumn {
  const char* name;
  const char* user;
  const char* group;
  uint32_t directory_mode;
  uint32_t file_mode;
};
constexpr AccessColumn kAccessColumns[] = {
    {"owner", "ann", "staff", 0700, 0600},
    {"group member with rw", "gus", "staff", 0770, 0660},
    {"group member with r", "gus", "staff", 0750, 0640},
    {"other with x on directories", "otto", "guests", 0771, 0660},
    {"other with nothing on directories", "otto", "guests", 0770, 0666},
    {"superuser", "", "guests", 0000, 0000},
};

// Y: allowed. N: refused, or the name is left out. In the order of kAccessColumns.
constexpr const char* kAnybody = "YYYYYY";
constexpr const char* kNeedsX = "YYYYNY";
constexpr const char* kNeedsR = "YYYNNY";
constexpr const char* kNeedsW = "YYNNNY";
constexpr const char* kOwnerOnly = "YNNNNY";
constexpr const char* kSuperuserOnly = "NNNNNY";
constexpr const char* kClusterSecretOnly = "NNNNNN";

// What exists besides. Sessions are ann's: $S names one, $G its chunk and version, $M the chunk's members.
// kMount: the request has an attachment of its user. kAnnsMount: $T is an attachment of ann, mounted at $D.
// kVolume: $V is a volume of ann, whose directory and lock file have the modes of the column.
enum class Given {
  kNothing,
  kNewFile,
  kOpenChunk,
  kLock,
  kSnapshot,
  kQuota,
  kReservation,
  kMount,
  kAnnsMount,
  kVolume
};

struct AccessRow {
  proto::Method method;
  const char* type;
  const char* request;  // text format; $U: the user, $I and $C: inode and chunk of "secret", $N: a chunkserver
  const char* cells;
  Given given = Given::kNothing;
  const char* shows = nullptr;  // everybody is answered, and the cells say whose answer has this text
  Code passed = Code::kOk;      // the outcome of a request that is allowed
};

// clang-format off
const AccessRow kAccessRows[] = {
    {proto::MKDIR, "Mkdir", "path: '$D/new' owner: '$U'", kNeedsW},
    {proto::MKDIR_MANY, "MkdirMany", "directory: '$D' names: 'new' owner: '$U'", kNeedsW},
    {proto::CREATE, "Create", "path: '$D/new' owner: '$U' holder: 9", kNeedsW},
    {proto::CREATE, "Create", "path: '$D/secret' overwrite: true owner: '$U' holder: 9", kNeedsW},
    {proto::CREATE, "Create", "path: '$D/new' owner: 'third' holder: 9", kSuperuserOnly},
    {proto::RESERVE_FILE, "Create", "path: '$D/new' owner: '$U' holder: 9", kNeedsW, Given::kNothing, "node-"},
    {proto::COMMIT_FILE, "CommitFile", "create { path: '$D/new' owner: '$U' holder: 7 } sealed { $G length: 1 }",
     kNeedsW, Given::kReservation, nullptr, Code::kConflict},  // no server is named as sealed
    {proto::COPY_FILE, "CopyFile", "source: '$D/secret' create { path: '$D/new' owner: '$U' holder: 7 }", kNeedsW},
    {proto::COPY_FILE, "CopyFile", "source: '$D/secret' create { path: '$D-copy' owner: '$U' holder: 7 }", kNeedsR,
     Given::kNothing, "-copy"},
    {proto::FILE_BATCH, "FileBatch", "reservations { path: '$D/new' owner: '$U' holder: 9 }", kNeedsW, Given::kNothing,
     "node-"},
    {proto::FILE_BATCH, "FileBatch",
     "copies { mutation { sequence: $I } source: '$D/secret' create { path: '$D-copy' owner: '$U' holder: 7 } }",
     kNeedsR, Given::kNothing, "-copy"},
    {proto::MAKE_NODE, "MakeNode", "path: '$D/new' special { kind: FIFO } owner: '$U'", kNeedsW},
    {proto::MAKE_NODE, "MakeNode", "path: '$D/new' special { kind: BLOCK_DEVICE } owner: '$U'", kSuperuserOnly},
    {proto::LINK, "Link", "existing: '$D/secret' path: '$D/new'", kNeedsW},
    {proto::LINK, "Link", "existing: 'at:$I' path: '$D-link'", kNeedsW},
    {proto::STAT_FILE_SYSTEM, "StatFileSystem", "path: '$D/secret'", kNeedsX},
    {proto::STAT, "Stat", "path: '$D/secret'", kNeedsX},
    {proto::STAT, "Stat", "path: 'at:$I'", kNeedsX},
    {proto::STAT_MANY, "StatMany", "paths: '$D/secret'", kNeedsX, Given::kNothing, "secret"},
    {proto::ACCESS, "Access", "path: '$D/secret'", kNeedsX},
    {proto::ACCESS, "Access", "path: '$D/secret' rights: 4", kNeedsR},
    {proto::ACCESS, "Access", "path: '$D/secret' rights: 6", kNeedsW},
    {proto::LIST, "List", "path: '$D'", kNeedsR},
    {proto::LIST_KEYS, "ListKeys", "path: '$D'", kNeedsR},
    {proto::LIST_KEYS, "ListKeys", "path: '$D' prefix: 'sub/'", kNeedsR},
    {proto::LIST_UPLOADS, "ListUploads", "path: '$D'", kNeedsR},
    {proto::UPLOAD, "Upload", "action: BEGIN path: '$D/secret' from_s3 { bucket_depth: 1 } owner: '$U'", kNeedsW},
    {proto::UPLOAD, "Upload", "action: BEGIN path: '$D/new' from_s3 { bucket_depth: 1 } owner: 'third'", kSuperuserOnly},
    // For one that exists: Uploads.BelongToTheirKeyAndTheirOwner.
    {proto::UPLOAD, "Upload", "action: ABORT path: '$D/new' from_s3 { bucket_depth: 1 }", kNeedsX, Given::kNothing,
     nullptr, Code::kNotFound},
    {proto::STAT, "Stat", "path: '$D/secret' from_s3 { bucket_depth: 1 }", kNeedsR},
    {proto::MKDIR, "Mkdir", "path: '$D/sub' from_s3 { bucket_depth: 1 } owner: '$U'", kNeedsW},
    {proto::DELETE, "Delete", "path: '$D/sub' from_s3 { bucket_depth: 1 }", kNeedsW},
    {proto::SUMMARY, "Summary", "path: '$D'", kNeedsR},
    {proto::WATCH, "Watch", "path: '$D'", kNeedsR},
    {proto::WATCH, "Watch", "path: '/' recursive: true cursor: '0'", kNeedsR, Given::kNothing, "$D/secret"},
    {proto::RENAME, "Rename", "from: '$D/secret' to: '$D/new'", kNeedsW},
    {proto::RENAME, "Rename", "from: '$D/empty' to: '$D/secret' overwrite: true", kNeedsW},
    {proto::RENAME, "Rename", "from: '$D/secret' to: '$D/sub' into_directory: true", kNeedsW},
    {proto::DELETE, "Delete", "path: '$D/secret'", kNeedsW},
    {proto::DELETE, "Delete", "path: '$D/sub' recursive: true skip_trash: true", kNeedsW},
    {proto::DELETE, "Delete", "path: '$D' recursive: true", kNeedsW},  // everybody may write to its parent
    {proto::DELETE, "Delete", "path: '$D/secret' user: 'third'", kSuperuserOnly},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/secret' mode: 0644", kOwnerOnly},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/secret' owner: 'third'", kSuperuserOnly},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/secret' owner: 'ann'", kNeedsW},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/secret' mtime_ns: 5", kNeedsW},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/secret' replication: 2", kNeedsW},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/sub' replication: 1", kOwnerOnly},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/sub' chunk_size: 1048576", kOwnerOnly},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/sub' trash_retention_ms: 0", kOwnerOnly},
    {proto::SET_ATTRIBUTES, "SetAttributes", "path: '$D/sub' inherit_trash_retention: true", kOwnerOnly},
    {proto::ACL, "Acl", "action: GET path: '$D/secret'", kNeedsX},
    {proto::ACL, "Acl", "action: MODIFY path: '$D/secret' acl { entries { name: 'third' } }", kOwnerOnly},
    {proto::XATTR, "Xattr", "action: GET path: '$D/secret'", kNeedsR},
    {proto::XATTR, "Xattr", "action: SET path: '$D/secret' xattr { name: 'user.a' }", kNeedsW},
    {proto::CODING, "Coding", "action: GET path: '$D/secret'", kNeedsX},
    {proto::CODING, "Coding", "action: SET path: '$D/sub' policy { code { data: 6 parity: 3 } }", kOwnerOnly},
    {proto::CODING, "Coding", "action: SET path: '$D/sub' policy { code { data: 2 parity: 1 } }", kSuperuserOnly},
    {proto::CODING, "Coding", "action: UNSET path: '$D/sub'", kOwnerOnly},
    {proto::CODING, "Coding", "action: SET_WITH_DEFAULTS path: '$D/sub' defaults { replication: 1 }", kOwnerOnly},
    {proto::GET_FILE, "GetFile", "path: '$D/secret'", kNeedsR},
    {proto::GET_FILE, "GetFile", "inode: $I", kNeedsR},
    {proto::GET_FILE, "GetFile", "path: 'at:$I'", kNeedsR},
    {proto::OPEN_FILE, "Open", "path: 'at:$I' mode: EXCLUSIVE holder: 9", kNeedsW},
    {proto::OPEN_FILE, "Open", "path: '$D/secret' mode: EXCLUSIVE holder: 9", kNeedsW},
    {proto::OPEN_FILE, "Open", "path: '$D/secret' mode: RECORD_APPEND holder: 9", kNeedsW},
    {proto::OPEN_FILE, "Open", "path: '$D/secret' mode: EXCLUSIVE lock: true holder: 9", kNeedsW},
    {proto::OPEN_FILE, "Open", "path: '$D/secret' mode: SHARED_LOCK holder: 9", kNeedsW},
    {proto::TRUNCATE, "Truncate", "path: '$D/secret' holder: 9", kNeedsW},
    {proto::CONCAT, "Concat", "target: '$D/empty' sources: '$D/secret'", kNeedsW},

    {proto::ADD_CHUNK, "AddChunk", "$S", kOwnerOnly, Given::kNewFile},
    {proto::GRANT, "Grant", "$S $G", kOwnerOnly, Given::kOpenChunk},
    {proto::REFRESH_TOKEN, "RefreshToken", "$S $G", kOwnerOnly, Given::kOpenChunk},
    {proto::COMMIT_SEAL, "CommitSeal", "$S $G $M drop_empty: true", kOwnerOnly, Given::kOpenChunk},
    {proto::CLOSE, "Close", "$S", kOwnerOnly, Given::kNewFile},
    {proto::ABANDON, "Abandon", "$S", kOwnerOnly, Given::kNewFile},
    {proto::FIND_STREAM, "FindStream", "name { $S }", kOwnerOnly, Given::kNewFile},
    {proto::TAKE_OVER, "TakeOver", "name { $S }", kOwnerOnly, Given::kNewFile},
    {proto::PUBLISH_LENGTH, "PublishLength", "name { $S }", kOwnerOnly, Given::kNewFile},
    {proto::CLOSE_STREAM, "CloseStream", "name { $S }", kOwnerOnly, Given::kNewFile},
    {proto::RENEW_HOLDER, "RenewHolder", "holder: 7", kOwnerOnly, Given::kNewFile},
    {proto::GATEWAYS, "Gateways", "", kAnybody},
    {proto::GATEWAYS, "Gateways", "self { host: 'h' ip: 'h' rpc_port: 1 data_port: 2 http_port: 3 }", kSuperuserOnly},
    {proto::RELEASE, "Release", "$S", kOwnerOnly, Given::kLock},
    {proto::RENEW, "Renew", "holder: 7 sessions { inode: $I }", kOwnerOnly, Given::kLock},

    {proto::NAME_LEASE, "NameLease", "wish: RETURN", kAnybody},
    {proto::ATTACH, "Attach", "", kAnybody},
    {proto::RENEW_ATTACHMENT, "RenewAttachment", "", kAnybody, Given::kMount},
    {proto::DETACH, "Detach", "", kAnybody, Given::kMount},
    {proto::DETACH, "Detach", "attachment: $T", kOwnerOnly, Given::kAnnsMount},
    {proto::LIST_ATTACHMENTS, "ListAttachments", "", kOwnerOnly, Given::kAnnsMount, "$D"},
    {proto::LOCK_RANGE, "LockRange", "inode: $I lock { type: EXCLUSIVE }", kNeedsR, Given::kMount},
    {proto::TEST_LOCK, "LockRange", "inode: $I lock { type: EXCLUSIVE }", kNeedsR, Given::kMount},
    {proto::OPEN_FILE_REPORT, "OpenFileReport", "files { inode: $I }", kAnybody},
    {proto::RELEASE_KEPT, "ReleaseKept", "inodes: $I", kAnybody, Given::kMount},

    {proto::RECOVER_LEASE, "RecoverLease", "path: '$D/secret'", kNeedsW, Given::kLock},
    {proto::SHOW_LEASE, "ShowLease", "path: '$D/secret'", kNeedsX, Given::kLock},
    {proto::LIST_LEASES, "ListLeases", "under: '$D'", kNeedsR, Given::kLock},
    {proto::LIST_LEASES, "ListLeases", "", kNeedsR, Given::kLock, "$D/secret"},
    {proto::CHECK_SEQUENCER, "CheckSequencer", "text: 'picket1.x'", kAnybody},
    {proto::GUARD, "Guard", "action: GET path: '$D/secret'", kNeedsX},
    {proto::GUARD, "Guard", "action: SET path: '$D/sub' lock: '$D/secret'", kOwnerOnly},
    {proto::VOLUME, "Volume", "action: GET name: '$V'", kNeedsX, Given::kVolume},
    {proto::VOLUME, "Volume", "action: LIST", kNeedsX, Given::kVolume, "$V"},
    {proto::VOLUME, "Volume", "action: CREATE name: 'new-$V' size: 1048576", kSuperuserOnly, Given::kVolume},
    {proto::VOLUME, "Volume", "action: RESIZE name: '$V' size: 2097152", kOwnerOnly, Given::kVolume},
    {proto::VOLUME, "Volume", "action: REMOVE name: '$V'", kOwnerOnly, Given::kVolume},
    {proto::VOLUME, "Volume", "action: GRANT name: '$V' id: 'pod' host: 'node'", kNeedsW, Given::kVolume},
    {proto::VOLUME, "Volume", "action: REVOKE name: '$V' id: 'pod'", kNeedsW, Given::kVolume},
    {proto::ATTACH, "Attach", "volume { name: '$V' id: 'job' }", kNeedsW, Given::kVolume},
    {proto::BUCKET, "Bucket", "action: LIST path: '$D'", kNeedsR},
    {proto::BUCKET, "Bucket", "action: IS_PUBLIC path: '$D/sub'", kNeedsX},
    {proto::BUCKET, "Bucket", "action: GET path: '$D/sub'", kOwnerOnly},
    {proto::BUCKET, "Bucket", "action: SET_POLICY path: '$D/sub'", kOwnerOnly},
    {proto::BUCKET, "Bucket", "action: SET_ACL path: '$D/secret' from_s3 { bucket_depth: 1 }", kOwnerOnly},
    {proto::MIRROR, "Mirror", "action: LIST path: '$D/sub'", kNeedsX},
    {proto::MIRROR, "Mirror", "action: BEGIN path: '$D/sub'", kOwnerOnly},
    {proto::XATTR, "Xattr", "action: SET_OBJECT path: '$D/secret'", kOwnerOnly},
    {proto::QUOTA, "Quota", "action: LIST path: '$D'", kNeedsR},
    {proto::QUOTA, "Quota", "action: LIST path: '/'", kNeedsR, Given::kQuota, "$D/sub"},
    {proto::QUOTA, "Quota", "action: SET path: '$D' max_names: 99", kSuperuserOnly},
    {proto::RESTORE_ENTRY, "RestoreEntry", "source: '$D/sub/.snapshot/s/f' path: '$D/new'", kNeedsW, Given::kSnapshot},
    {proto::SNAPSHOT, "Snapshot", "action: LIST path: '$D'", kNeedsR},
    {proto::SNAPSHOT, "Snapshot", "action: LIST path: '/'", kNeedsR, Given::kSnapshot, "$D/sub"},
    {proto::SNAPSHOT, "Snapshot", "action: CREATE path: '$D/sub' name: 's'", kOwnerOnly},
    {proto::SNAPSHOT, "Snapshot", "action: REMOVE path: '$D/sub' name: 's'", kOwnerOnly, Given::kSnapshot},
    {proto::FSCK, "Fsck", "path: '$D'", kNeedsR},
    {proto::FSCK, "Fsck", "path: '/' all_files: true", kNeedsR, Given::kNothing, "$D/secret"},
    {proto::FSCK, "Fsck", "path: '$D/secret' give_up { inode: $I chunk: $C user: '$U' }",
     kNeedsW, Given::kNothing, nullptr, Code::kConflict},  // nothing is lost
    {proto::EXPLAIN, "Explain", "subject: '$D/secret'", kNeedsX},
    {proto::EXPLAIN, "Explain", "subject: '$D'", kNeedsR},
    {proto::EXPLAIN, "Explain", "subject: '$H'", kNeedsR, Given::kNothing, "secret"},
    {proto::DESCRIBE_CHUNK, "DescribeChunk", "chunk: $C", kNeedsR, Given::kNothing, "secret"},

    {proto::WAIT_LOCK, "WaitLock", "holder: 7 waiter: 1", kAnybody},
    {proto::HELLO, "Hello", "", kAnybody},
    {proto::CLUSTER_REPORT, "ClusterReport", "", kAnybody},
    {proto::CLUSTER_STATUS, "ClusterStatus", "", kAnybody},
    {proto::FORGET_GATEWAY, "ForgetGateway", "address: 'none'", kSuperuserOnly, Given::kNothing, nullptr, Code::kNotFound},
    {proto::EVENTS, "Events", "", kAnybody},
    {proto::ACTIVITY, "Activity", "", kAnybody},
    {proto::TOP_USERS, "TopUsers", "", kAnybody},
    {proto::USER_LIMIT, "UserLimit", "limit { user: 'eve' weight: 2 }", kSuperuserOnly},
    {proto::REPAIR_STATUS, "RepairStatus", "", kAnybody},
    {proto::NEW_FILE_GROUP, "NewFileGroup", "", kAnybody},
    {proto::AGE_CLOCK, "AgeClock", "", kAnybody},
    {proto::AGE_CLOCK, "AgeClock", "action: ACCEPT force: true", kSuperuserOnly},
    {proto::NEW_FILE_GROUP, "NewFileGroup", "from_directory: true", kSuperuserOnly},
    {proto::SAFE_MODE, "SafeMode", "action: GET", kAnybody},
    {proto::SAFE_MODE, "SafeMode", "action: ENTER", kSuperuserOnly},
    {proto::QUARANTINE, "Quarantine", "action: LIST server: $N", kAnybody},
    {proto::QUARANTINE, "Quarantine", "action: PURGE server: $N", kSuperuserOnly},
    {proto::ADOPT, "Adopt", "dry_run: true", kAnybody},
    {proto::ADOPT, "Adopt", "", kSuperuserOnly},
    {proto::MEND_CHUNK, "MendChunk", "chunk: $C", kSuperuserOnly},
    {proto::RESTORE_STATUS, "RestoreStatus", "", kSuperuserOnly},
    {proto::SERVER_ADMIN, "ServerAdmin", "action: SHOW", kAnybody},
    {proto::SERVER_ADMIN, "ServerAdmin", "action: DECOMMISSION server: '$A'", kSuperuserOnly},
    {proto::BALANCE, "Balance", "action: PLAN threshold: 0.1", kAnybody},
    {proto::BALANCE, "Balance", "action: RUN threshold: 0.1", kSuperuserOnly},
    {proto::SCRUB, "Scrub", "", kAnybody},
    {proto::SCRUB, "Scrub", "now: true", kSuperuserOnly},
    {proto::MANAGE_DISKS, "Disks", "action: LIST server: $N", kAnybody},
    {proto::MANAGE_DISKS, "Disks", "action: REMOVE server: 1 path: 'd'",
     kSuperuserOnly, Given::kNothing, nullptr, Code::kNotFound},  // there is no such server
    {proto::AWAIT_ACTIVE, "AwaitActive", "", kAnybody},
    {proto::GROUP_STATUS, "GroupStatus", "", kAnybody},
    {proto::MEMBER_COPY, "MemberCopy", "backup: 5", kClusterSecretOnly},
    // A single master has nothing to fail over to. For a group: GroupMembership.AFailoverNeedsASuperuser.
    {proto::FAILOVER, "Failover", "", kAnybody, Given::kNothing, nullptr, Code::kInvalidArgument},
    {proto::WHO_AM_I, "WhoAmI", "", kAnybody},
    {proto::ENABLE_SECURITY, "Certificate", "name: '$U'", kClusterSecretOnly},
    // Its other actions need a certificate: Certificates.OnlyASuperuserWithACertificateManagesUsers.
    {proto::SECURITY_ADMIN, "SecurityAdmin", "action: STATUS", kAnybody},
    {proto::METADATA_BACKUP, "MetadataBackup", "backup: 5", kSuperuserOnly},

    {proto::REGISTER_BEGIN, "RegisterBegin", "cluster: '$K' server: 5 protocol: 1 nonce: '$H$H'", kAnybody},
    {proto::REGISTER_COMPLETE, "RegisterComplete", "server: $N incarnation: 9 host: 'h' port: 1", kClusterSecretOnly},
    {proto::CHUNK_REPORT, "ChunkReport", "server: $N", kClusterSecretOnly},
    {proto::LOCATE_FRAGMENTS, "LocateFragments", "server: $N chunk: $C", kClusterSecretOnly},
    {proto::HEARTBEAT, "Heartbeat", "server: $N", kClusterSecretOnly},
};
// clang-format on

class AccessTable : public Scene, public testing::WithParamInterface<proto::Method> {
 protected:
  AccessTable() { world_.RunFor(1min); }  // safe mode is over

  std::string Expand(std::string text) const {
    for (size_t at = text.find('$'); at != std::string::npos; at = text.find('$', at)) {
      text.replace(at, 2, values_.at(text[at + 1]));
    }
    return text;
  }

  Result<RpcReply> Send(proto::Method method, const std::string& type, std::string text, const AccessColumn& as) {
    using google::protobuf::DescriptorPool;
    const auto* descriptor =
        DescriptorPool::generated_pool()->FindMessageTypeByName("picket.proto." + type + "Request");
    if (descriptor == nullptr) return Fail(Code::kInternal, "no request type " + type);
    if (descriptor->FindFieldByName("caller") != nullptr) {
      text += fmt::format(" caller {{ user: '{}' groups: '{}' in_session_steps: true attachment: {} }}", as.user,
                          as.group, attachment_);
    }
    if (descriptor->FindFieldByName("mutation") != nullptr) {
      text += fmt::format(" mutation {{ client: 4711 sequence: {} }}", ++sequence_);
    }
    const std::unique_ptr<google::protobuf::Message> request(
        google::protobuf::MessageFactory::generated_factory()->GetPrototype(descriptor)->New());
    if (!google::protobuf::TextFormat::ParseFromString(Expand(text), request.get())) return Fail(Code::kInternal, text);
    return SendAgain({method, request->SerializeAsString(),
                      MethodRule::Of(method).NeedsSecret(ServerKind::kMaster) ? "no proof" : "", master().name()});
  }

  template <class Response>
  Response Must(proto::Method method, const std::string& type, const std::string& text, const AccessColumn& as) {
    const auto reply = Send(method, type, text, as);
    Response response;
    EXPECT_TRUE(reply && response.ParseFromString(reply->body)) << text << (reply ? "" : reply.error().ToString());
    return response;
  }

  void NoteSession(uint64_t inode, uint64_t generation) {
    values_['S'] = fmt::format("inode: {} generation: {} holder: 7", inode, generation);
  }
  void NoteGrant(const proto::WriteGrant& grant) {
    values_['G'] = fmt::format("chunk: {} version: {}", grant.token().chunk(), grant.token().version());
    values_['M'].clear();
    for (const proto::Hop& hop : grant.chain()) values_['M'] += fmt::format(" sealed_servers: {}", hop.server());
  }

  void ProvideVolume(const AccessColumn& column) {
    values_['V'] = fmt::format("volume-{}-end", cells_);
    Must<proto::VolumeResponse>(proto::VOLUME, "Volume", "action: CREATE name: '$V' size: 1048576", kAccessColumns[5]);
    for (const auto& [path, mode] : {std::pair(Expand("/volumes/$V"), column.directory_mode),
                                     std::pair(Expand("/volumes/$V/lock"), column.file_mode)}) {
      ASSERT_TRUE(Do(fs_->SetOwner(path, "ann", "staff")) && Do(fs_->SetMode(path, mode)));
    }
  }

  void Provide(Given given, const AccessColumn& column) {
    const AccessColumn& ann = kAccessColumns[0];
    const AccessColumn& root = kAccessColumns[5];
    const std::string create = "path: '$D/new' owner: 'ann' mode: 0666 holder: 7";
    if (given == Given::kNewFile || given == Given::kOpenChunk) {
      const auto created = Must<proto::CreateResponse>(proto::CREATE, "Create", create, ann);
      NoteSession(created.status().inode(), created.generation());
    }
    if (given == Given::kOpenChunk) NoteGrant(Must<proto::WriteGrant>(proto::ADD_CHUNK, "AddChunk", "$S", ann));
    if (given == Given::kLock) {
      const auto opened = Must<proto::OpenResponse>(proto::OPEN_FILE, "Open",
                                                    "path: '$D/secret' mode: EXCLUSIVE lock: true holder: 7", ann);
      NoteSession(opened.status().inode(), opened.generation());
    }
    if (given == Given::kSnapshot) {
      Must<proto::SnapshotResponse>(proto::SNAPSHOT, "Snapshot", "action: CREATE path: '$D/sub' name: 's'", ann);
    }
    if (given == Given::kQuota) {
      Must<proto::QuotaResponse>(proto::QUOTA, "Quota", "action: SET path: '$D/sub' max_names: 99", root);
    }
    attachment_ = 0;
    if (given == Given::kVolume) ProvideVolume(column);
    if (given == Given::kMount)
      attachment_ = Must<proto::AttachResponse>(proto::ATTACH, "Attach", "", column).attachment();
    if (given == Given::kAnnsMount) {
      const auto attached = Must<proto::AttachResponse>(proto::ATTACH, "Attach", "mount_point: '$D'", ann);
      values_['T'] = std::to_string(attached.attachment());
    }
    if (given == Given::kReservation) {
      NoteGrant(Must<proto::ReserveFileResponse>(proto::RESERVE_FILE, "Create", create, ann).reserved());
    }
  }

  void Prepare(const AccessColumn& column, Given given) {
    const std::string directory = fmt::format("/all/cell-{}", ++cells_);
    const std::vector<std::string> directories = {directory, directory + "/sub"};
    const std::vector<std::string> files = {directory + "/secret", directory + "/empty", directory + "/sub/f"};
    ASSERT_TRUE(Do(fs_->Mkdir("/all", true, 0777)));
    ASSERT_TRUE(Do(fs_->Mkdir(directories[1], true, 0755)));
    for (const std::string& file : files)
      ASSERT_TRUE(Do(fs_->WriteFile(file, Buffer::Copy(file == files[0] ? "x" : ""), {})));
    for (const auto* paths : {&directories, &files}) {
      for (const std::string& path : *paths) ASSERT_TRUE(Do(fs_->SetOwner(path, "ann", "staff")));
    }
    const proto::ChunkLocation chunk = Chunk(0, files[0]);
    values_ = {{'D', directory},
               {'U', column.user},
               {'I', std::to_string(chunk.inode())},
               {'C', std::to_string(chunk.chunk())},
               {'H', ToHex(chunk.chunk())},
               {'N', std::to_string(cluster_.server_id(0).value)},
               {'A', ToString(cluster_.server_id(0))},
               {'K', cluster_.secret().cluster}};
    Provide(given, column);
    for (const std::string& path : directories) ASSERT_TRUE(Do(fs_->SetMode(path, column.directory_mode)));
    for (const std::string& path : files) ASSERT_TRUE(Do(fs_->SetMode(path, column.file_mode)));
  }

  void CheckCell(const AccessRow& row, const AccessColumn& column, bool allowed) {
    SCOPED_TRACE(fmt::format("{} as {}", row.request, column.name));
    ASSERT_NO_FATAL_FAILURE(Prepare(column, row.given));
    const auto reply = Send(row.method, row.type, row.request, column);
    const std::string said = reply ? "" : reply.error().ToString();
    if (row.shows == nullptr) {
      EXPECT_EQ(CodeName(CodeOf(reply)), CodeName(allowed ? row.passed : Code::kPermissionDenied)) << said;
      return;
    }
    ASSERT_TRUE(reply) << said;
    EXPECT_EQ(reply->body.contains(Expand(row.shows)), allowed);
  }

 private:
  std::map<char, std::string> values_;
  uint64_t sequence_ = 0;
  uint64_t attachment_ = 0;
  int cells_ = 0;
};

TEST_P(AccessTable, EachUserGetsWhatTheModesAllow) {
  bool listed = false;
  for (const AccessRow& row : kAccessRows) {
    if (row.method != GetParam()) continue;
    listed = true;
    for (size_t i = 0; i < std::size(kAccessColumns); ++i) CheckCell(row, kAccessColumns[i], row.cells[i] == 'Y');
  }
  if (listed) return;
  EXPECT_EQ(CodeOf(SendAgain({GetParam(), "", "", master().name()})), Code::kUnsupported)
      << "the master serves this method: add its rows to kAccessRows";
}

std::vector<proto::Method> AllMethods() {
  std::vector<proto::Method> methods;
  for (int number = proto::METHOD_UNKNOWN + 1; number <= proto::Method_MAX; ++number) {
    if (proto::Method_IsValid(number)) methods.push_back(static_cast<proto::Method>(number));
  }
  return methods;
}

INSTANTIATE_TEST_SUITE_P(Methods, AccessTable, testing::ValuesIn(AllMethods()),
                         [](const auto& method) { return proto::Method_Name(method.param); });

}  // namespace
}  // namespace picket::sim

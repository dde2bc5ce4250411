// I650 for every fenced row of methods.def. Each sample runs once with its lock held. It then runs again from the same
// seed for each turn that the master took until its last effect, and the lock ends just before that turn.
#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <vector>

#include "master/metadata/store/keys.h"
#include "master/metadata/txn/fence_rule.h"
#include "proto/trees.pb.h"
#include "tests/sim/rules/request_scene.h"

namespace picket::sim {
namespace {

struct FencedSample {
  proto::Method method;
  void (RequestScene::*prepare)();
  const char* request;
};

const std::vector<FencedSample>& FencedSamples() {
  using S = RequestScene;
  using enum proto::Method;
  static const std::vector<FencedSample> kSamples = {
      {MKDIR, &S::Nothing, "path: '/d'"},
      {MKDIR_MANY, &S::Nothing, "directory: '/' names: 'a' names: 'b'"},
      {CREATE, &S::Nothing, "path: '/f' holder: 7"},
      {RENAME, &S::Directory, "from: '/d' to: '/e'"},
      {DELETE, &S::Directory, "path: '/d' skip_trash: true"},
      {DELETE, &S::HugeDirectory, "path: '/d/e' recursive: true user: 'ann' caller { user: 'ann' }"},
      {SET_ATTRIBUTES, &S::Directory, "path: '/d' mode: 0700"},
      {OPEN_FILE, &S::OpenChunk, "path: '/f' mode: EXCLUSIVE holder: 7 writer_id: 'w'"},
      {OPEN_FILE, &S::SharedChunk, "path: '/f' mode: EXCLUSIVE holder: 7"},
      {TRUNCATE, &S::TwoFiles, "path: '/f' length: 1 holder: 7"},
      {TRUNCATE, &S::OpenChunk, "path: '/f' length: 1 may_grow: true holder: 7 writer_id: 'w'"},
      {CONCAT, &S::TwoFiles, "target: '/empty' sources: '/f'"},
      {QUOTA, &S::LargeDirectory, "action: SET path: '/d' max_names: 9999"},
      {GUARD, &S::LargeDirectory, "action: SET path: '/d' lock: '/lock'"},
      {VOLUME, &S::Nothing, "action: CREATE name: 'v' size: 1048576"},
      {VOLUME, &S::FreeVolume, "action: RESIZE name: 'v' size: 2097152"},
      {VOLUME, &S::FreeVolume, "action: REMOVE name: 'v'"},
      {VOLUME, &S::FreeVolume, "action: GRANT name: 'v' id: 'pod' host: 'node'"},
      {VOLUME, &S::HeldVolume, "action: REVOKE name: 'v' id: 'job'"},
      {MIRROR, &S::Directory, "action: BEGIN path: '/d'"},
      {BUCKET, &S::Directory, "action: SET_ACL path: '/d' canned_acl: CANNED_PUBLIC_READ"},
      {ACL, &S::Directory, "action: MODIFY path: '/d' acl { entries { type: USER name: 'ann' rights: 4 } }"},
      {XATTR, &S::Directory, "action: SET path: '/d' xattr { name: 'user.a' }"},
      {CODING, &S::Directory, "action: SET path: '/d' policy { code { data: 2 parity: 1 } }"},
      {SNAPSHOT, &S::OpenChunk, "action: CREATE path: '/f' name: 's'"},
      {COMMIT_FILE, &S::UncommittedFile, "$withheld"},
      {COPY_FILE, &S::TwoFiles, "source: '/f' create { path: '/copy' holder: 7 }"},
      {FILE_BATCH, &S::TwoFiles, "copies { $id source: '/f' create { path: '/copy' holder: 7 } }"},
      {RECOVER_LEASE, &S::OpenChunk, "path: '/f' wait: true"},
      {FSCK, &S::LostChunk, "path: '/f' gone: $server give_up { inode: $inode chunk: $chunk }"},
      {RESTORE_ENTRY, &S::FileInSnapshot, "source: '/.snapshot/s/f' path: '/restored'"},
      {MAKE_NODE, &S::Nothing, "path: '/f'"},
      {LINK, &S::TwoFiles, "existing: '/f' path: '/link'"},
      {UPLOAD, &S::Directory, "action: BEGIN path: '/d/key' from_s3 { bucket_depth: 1 }"},
      {ATTACH, &S::Nothing, "root: '/'"},
      {ATTACH, &S::FreeVolume, "volume { name: 'v' id: 'job' }"},
      {ATTACH, &S::HeldVolume, "volume { name: 'v' id: 'job' }"},
      {DETACH, &S::Attachment, "attachment: $attachment"},
      {LOCK_RANGE, &S::Attachment, "inode: $inode lock { type: EXCLUSIVE } caller { attachment: $attachment }"},
      {RELEASE_KEPT, &S::Attachment, "inodes: $inode caller { attachment: $attachment }"},
      {ADD_CHUNK, &S::EmptySession, "$session"},
      {GRANT, &S::SealedChunk, "$session chunk: $chunk reopen: true"},
      {COMMIT_SEAL, &S::UncommittedSeal, "$withheld"},
      {CLOSE, &S::EmptySession, "$session"},
      {ABANDON, &S::EmptySession, "$session"},
      {TAKE_OVER, &S::OpenChunk, "name { $session }"},
      {CLOSE_STREAM, &S::EmptySession, "name { $session }"},
      {PUBLISH_LENGTH, &S::OpenChunk, "name { $session } length: 1"},
      {QUARANTINE, &S::QuarantinedReplica, "action: PURGE server: $server force: true"},
      {QUARANTINE, &S::QuarantinedReplica, "action: RESTORE server: $server entries: '$entry'"},
      {ADOPT, &S::ReplicaAhead, ""},
      {ADOPT, &S::ReplicaAhead, "discard: true"},
      {MEND_CHUNK, &S::LostChunk, "chunk: $chunk source: $source"},
      {NEW_FILE_GROUP, &S::Nothing, "from_directory: true"},
      {AGE_CLOCK, &S::Nothing, "action: ACCEPT force: true"},
      {SAFE_MODE, &S::Nothing, "action: ENTER"},
      {SERVER_ADMIN, &S::Nothing, "action: MAINTAIN server: '$hex_server' maintenance_ms: 60000"},
      {FORGET_GATEWAY, &S::StoppedGateway, "address: 'gateway:1'"},
      {USER_LIMIT, &S::Nothing, "limit { user: 'eve' weight: 2 }"},
      {DELEGATION, &S::Nothing, "action: ISSUE"},
  };
  return kSamples;
}

class LostLockRun final : public RequestScene {
 public:
  explicit LostLockRun(const FencedSample& sample) : RequestScene(sample.method == proto::DELEGATION), sample_(sample) {
    (this->*sample.prepare)();
    TakeLock();
  }

  // Returns the turn of the request's last effect.
  uint64_t WithLock() {
    EXPECT_EQ(OutcomeOf(Start()), "OK");
    watching_.reset();
    EXPECT_GT(last_effect_, 0U) << "the sample has no effect";
    return last_effect_;
  }

  void EndingLockAfter(uint64_t turns) {
    const Reply reply = Start();
    EXPECT_TRUE(world_.RunUntil([&] { return turn() >= turns; }, 1min));
    EndLock();
    ended_ = true;
    // An order that has passed its check may be waiting for its connection. Its row holds back the next holder.
    orders_allowed_ = HasSentOrders() ? 1 : 0;
    const std::string outcome = OutcomeOf(reply);
    world_.RunFor(1s);
    watching_.reset();
    const bool may_have_begun = turns > 0 && (last_effect_ > 0 || sample_.method == proto::MEND_CHUNK);
    if (outcome != "OK" || !may_have_begun) EXPECT_TRUE(outcome.contains("STALE_LOCK")) << outcome;
  }

 private:
  void TestBody() override {}
  uint64_t turn() { return master().turns() - first_turn_; }

  Reply Start() {
    const std::weak_ptr<bool> watching = watching_;
    store().AddHook(BatchHook::kObserver, [this, watching](Batch* batch) {
      if (!watching.expired()) OnBatch(*batch);
    });
    world_.AddSendObserver([this, watching](Node& from, Node&, uint64_t, const Frame& frame) {
      proto::RpcHeader header;
      if (watching.expired() || &from != &master() || !header.ParseFromString(frame.header)) return;
      if (!header.response()) OnOrder(header.method());
    });
    first_turn_ = master().turns();
    return Send(sample_.method, sample_.request);
  }

  std::string OutcomeOf(const Reply& pending) {
    const Result<RpcReply> reply = Await(pending);
    if (!reply) return reply.error().ToString();
    proto::FileBatchResponse batch;
    if (sample_.method != proto::FILE_BATCH || !batch.ParseFromString(reply->body)) return "OK";
    return std::string(CodeName(static_cast<Code>(batch.outcomes(0).error().code())));
  }

  void OnBatch(const Batch& batch) {
    const BatchAuthor& author = batch.author();
    if (!ended_) {
      if (author.method != proto::METHOD_UNKNOWN) last_effect_ = turn();
      return;
    }
    for (const Batch::Row& row : batch.rows()) {
      const std::string_view table = std::string_view(row.key).substr(0, 1);
      if (author.method != proto::METHOD_UNKNOWN) {
        EXPECT_EQ(table, keys::kAnswers) << "the request has changed a row without its lock";
      } else if (last_effect_ == 0) {  // a duty may only finish what the request began under its lock
        EXPECT_FALSE(table == keys::kInodes || table == keys::kDentries || table == keys::kSessions)
            << "duty " << static_cast<int>(author.duty) << " has changed table " << table << " for the request";
      }
    }
  }

  void OnOrder(proto::Method order) {
    const bool destroys = order == proto::PURGE_QUARANTINE || order == proto::RESTORE_REPLICA ||
                          (order == proto::DELETE_REPLICA && sample_.method == proto::ADOPT);
    if (!ended_ && (destroys || order == proto::CLONE_REPLICA)) last_effect_ = turn();
    if (ended_ && destroys) EXPECT_GE(--orders_allowed_, 0) << proto::Method_Name(order) << " left without the lock";
  }

  const FencedSample sample_;
  std::shared_ptr<bool> watching_ = std::make_shared<bool>();  // the hooks outlive this object
  uint64_t first_turn_ = 0;
  uint64_t last_effect_ = 0;  // while the lock was held
  bool ended_ = false;
  int orders_allowed_ = 0;
};

std::vector<proto::Method> FencedMethods() {
  std::vector<proto::Method> methods = {
#define ROW(name, ...) proto::name,
#include "common/rpc/methods.def"
  };
  std::erase_if(methods, [](proto::Method method) { return FenceRule::Of(method).kind != FenceRule::kFenced; });
  return methods;
}

void EndLockAtEveryWait(proto::Method method) {
  EXPECT_GT(std::ranges::count(FencedSamples(), method, &FencedSample::method), 0) << "add a sample request";
  for (const FencedSample& sample : FencedSamples()) {
    if (sample.method != method) continue;
    SCOPED_TRACE(sample.request);
    const uint64_t turns = LostLockRun(sample).WithLock();
    for (uint64_t turn = 0; turn <= turns && !testing::Test::HasFailure(); ++turn) {
      SCOPED_TRACE(fmt::format("the lock ends after turn {} of {}", turn, turns));
      LostLockRun(sample).EndingLockAfter(turn);
    }
  }
}

class FencedRow : public testing::TestWithParam<proto::Method> {};

TEST_P(FencedRow, HasNoEffectAfterItsLock) { EndLockAtEveryWait(GetParam()); }

INSTANTIATE_TEST_SUITE_P(, FencedRow, testing::ValuesIn(FencedMethods()),
                         [](const auto& row) { return proto::Method_Name(row.param); });

TEST(FenceColumn, EveryRequestWithAMutationIdIsFencedOrExempt) {
  const auto check = [](proto::Method method, const std::string& name) {
    const auto* type = google::protobuf::DescriptorPool::generated_pool()->FindMessageTypeByName(name);
    // TEST_LOCK shares its message with LOCK_RANGE.
    const bool changes = type != nullptr && type->FindFieldByName("mutation") != nullptr && method != proto::TEST_LOCK;
    EXPECT_FALSE(changes && FenceRule::Of(method).kind == FenceRule::kReads) << name;
  };
#define ROW(name, request, ...) check(proto::name, "picket.proto." #request);
#include "common/rpc/methods.def"
}

}  // namespace
}  // namespace picket::sim

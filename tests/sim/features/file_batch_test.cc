// FILE_BATCH and PUT_CHUNKS: concurrent small files share requests, and each keeps its own outcome.
#include <fmt/format.h>

#include "common/rpc/methods.h"
#include "common/rpc/put_call.h"
#include "master/writing/write/reserved_chunks.h"
#include "proto/trees.pb.h"
#include "tests/sim/cluster/fence_scene.h"

namespace picket::sim {
namespace {

class FileBatch : public FenceScene {
 protected:
  static constexpr size_t kFiles = 10;

  FileBatch() : FenceScene(5, 11, EagerSweeps()) {
    world_.RunFor(1min);  // safe mode is over
    for (const auto method :
         {proto::FILE_BATCH, proto::PUT_CHUNKS, proto::PUT_CHUNK, proto::COMMIT_FILE, proto::CREATE}) {
      Capture(method);
    }
  }

  static std::string NameOf(size_t file) { return fmt::format("/f{}", file); }
  static size_t SizeOf(size_t file) { return 1000 + 77 * file; }
  using Written = std::vector<Result<proto::FileStatus>>;
  Task<Written> WritesAll() {
    std::vector<Task<Result<proto::FileStatus>>> writes;
    writes.reserve(kFiles);
    for (size_t i = 0; i < kFiles; ++i) writes.push_back(fs_->WriteFile(NameOf(i), PatternBuffer(1, 0, SizeOf(i)), {}));
    return WhenAll(&me(), std::move(writes));
  }
  void ExpectAll(const Written& written) {
    for (size_t i = 0; i < kFiles; ++i) {
      EXPECT_TRUE(written.at(i)) << written[i].error().ToString();
      ExpectFile(SizeOf(i), NameOf(i));
    }
  }
  size_t Sent(proto::Method method) { return TakeCaptured(method).size(); }
  // A put that has not arrived, and its first receiver.
  Captured LostPut() {
    LoseRequests(proto::PUT_CHUNKS, "");
    ExpectAll(Do(WritesAll()));
    return TakeCaptured(proto::PUT_CHUNKS).at(0);
  }
  size_t ReplicasOf(const proto::PutChunkRequest& chunk) {
    size_t replicas = 0;
    for (size_t i = 0; i < 5; ++i) replicas += Bytes(i, ChunkId(chunk.token().chunk())).empty() ? 0 : 1;
    return replicas;
  }
};

TEST_F(FileBatch, SharesRequestsAndOutlivesAPowerCut) {
  world_.mutable_config().shuffle = false;  // as in production; otherwise the seed decides how many files go alone
  const Written written = Do(WritesAll());
  // Without batches there would be 30 puts.
  EXPECT_LE(Sent(proto::PUT_CHUNKS) + Sent(proto::PUT_CHUNK), 15U);
  EXPECT_LE(Sent(proto::COMMIT_FILE), kFiles / 2);
  EXPECT_EQ(Sent(proto::CREATE), 0U);
  for (Node* node : cluster_.servers()) node->Crash(Node::Death::kPower);
  Reboot(master(), Node::Death::kPower);
  ExpectAll(written);
}

TEST_F(FileBatch, EachFileHasItsOwnOutcomeAndLayout) {
  world_.mutable_config().shuffle = false;  // the files form one batch, in order
  std::vector<Task<Result<proto::FileStatus>>> writes;
  writes.push_back(fs_->WriteFile("/twice", PatternBuffer(1, 0, 10), {}));
  writes.push_back(fs_->WriteFile("/twice", PatternBuffer(2, 0, 20), {}));
  writes.push_back(fs_->WriteFile("/missing/f", PatternBuffer(1, 0, 30), {}));
  writes.push_back(fs_->WriteFile("/two", PatternBuffer(1, 0, 40), {.replication = 2}));
  const Written written = Do(WhenAll(&me(), std::move(writes)));
  EXPECT_EQ(CodeOf(written[1]), Code::kAlreadyExists);
  EXPECT_EQ(CodeOf(written[2]), Code::kNotFound);
  ExpectFile(10, "/twice");
  ExpectFile(40, "/two");
  EXPECT_EQ(Chunk(0, "/twice").replicas_size(), 3);
  EXPECT_EQ(Chunk(0, "/two").replicas_size(), 2);
}

TEST_F(FileBatch, ALostAnswerIsGivenAgainByTheNextMaster) {
  world_.mutable_config().shuffle = false;  // the files form one batch, in order
  const auto writing = Spawn(WritesAll());
  ASSERT_TRUE(Arrives(proto::PUT_CHUNKS, 1s));
  LoseAnswers(proto::FILE_BATCH, "");
  world_.RunFor(1s);
  Reboot(master(), Node::Death::kPower);
  ExpectAll(Await(writing));
  EXPECT_EQ(Sent(proto::FILE_BATCH), 3U);
  EXPECT_EQ(Sent(proto::CREATE), 0U);
}

TEST_F(FileBatch, ACommitThatIsRepeatedWhileInProgressHasOneEffect) {
  AlterRequests<proto::FileBatchRequest>(proto::FILE_BATCH, [](auto& batch, Message&) {
    if (batch.commits_size() > 1) *batch.mutable_commits(1) = batch.commits(0);
  });
  ExpectAll(Do(WritesAll()));  // the file whose commit was replaced is told to ask again
  EXPECT_EQ(Sent(proto::CREATE), 0U);
}

TEST_F(FileBatch, NoFileIsAcknowledgedIfTheCommitFails) {
  const auto writing = Spawn(WritesAll());
  ASSERT_TRUE(Arrives(proto::PUT_CHUNKS, 1s));
  AlterRequests<proto::FileBatchRequest>(proto::FILE_BATCH,
                                         [this](auto&, Message&) { master().disk().faults.fail_writes = true; });
  world_.RunFor(1s);
  NothingIsLostAnyMore();
  master().disk().faults.fail_writes = false;
  Reboot(master(), Node::Death::kPower);
  const Written written = Await(writing);
  for (size_t i = 0; i < kFiles; ++i) {
    if (written[i]) ExpectFile(SizeOf(i), NameOf(i));
  }
  EXPECT_TRUE(Sent(proto::CREATE) > 0 || !std::ranges::all_of(written, [](const auto& w) { return w.has_value(); }));
}

TEST_F(FileBatch, LargerFilesAreSpreadOverTheServers) {
  proto::FileBatchRequest batch;
  for (size_t i = 0; i < kFiles; ++i) {
    proto::CreateRequest* const create = batch.add_reservations();
    create->set_path(NameOf(i));
    create->set_holder(7);
  }
  const auto servers_for = [&](uint64_t bytes) {
    for (auto& create : *batch.mutable_reservations()) create.set_expected_bytes(bytes);
    const auto response = AnswerOfMaster<proto::FileBatchResponse>(proto::FILE_BATCH, batch);
    std::set<uint64_t> servers;
    for (const auto& outcome : response.outcomes()) {
      proto::ReserveFileResponse reserved;
      EXPECT_TRUE(reserved.ParseFromString(outcome.response()));
      for (const proto::Hop& hop : reserved.reserved().chain()) servers.insert(hop.server());
    }
    return servers.size();
  };
  EXPECT_EQ(servers_for(kBlockSize + 1), 5U);
  EXPECT_EQ(servers_for(kBlockSize), 5U) << "together they are too much for one set of servers";
  EXPECT_EQ(servers_for(ReservedChunks::kSharedBytes / kFiles), 3U);
}

TEST_F(FileBatch, TheSameMutationTwiceInOneRequestHasOneEffect) {
  ExpectAll(Do(WritesAll()));
  proto::FileBatchRequest batch;
  for (const char* target : {"/first", "/second"}) {
    proto::CopyFileRequest* const copy = batch.add_copies();
    copy->mutable_mutation()->set_sequence(1);
    copy->set_source(NameOf(0));
    copy->mutable_create()->set_path(target);
    copy->mutable_create()->set_holder(7);
  }
  const auto response = AnswerOfMaster<proto::FileBatchResponse>(proto::FILE_BATCH, batch);
  ASSERT_EQ(response.outcomes_size(), 2);
  EXPECT_TRUE(response.outcomes(1).has_error());
  ExpectFile(SizeOf(0), "/first");
  EXPECT_EQ(CodeOf(Do(fs_->Stat("/second"))), Code::kNotFound);
  while (batch.copies_size() <= kMaxBatchItems) batch.add_copies();
  EXPECT_EQ(AskMaster(proto::FILE_BATCH, batch), Code::kInvalidArgument);
}

TEST_F(FileBatch, APutIsRefusedAsAWholeBeforeAnythingIsStored) {
  const Captured put = LostPut();
  const auto good = Newest<proto::PutChunksRequest>({put});
  const auto ask = [&](const std::function<void(proto::PutChunksRequest&)>& change) {
    proto::PutChunksRequest request = good;
    change(request);
    return CodeName(Ask(IndexOf(put.to), proto::PUT_CHUNKS, request, put.payload));
  };
  EXPECT_EQ(ask([](auto& r) { r.mutable_chunks()->rbegin()->mutable_token()->set_inode(1); }), "TOKEN_FORGED");
  EXPECT_EQ(ask([](auto& r) { r.mutable_chunks()->rbegin()->set_block_crcs(0, 1); }), "CORRUPT");
  EXPECT_EQ(ask([](auto& r) { r.set_lengths(0, UINT32_MAX); }), "INVALID_ARGUMENT");
  EXPECT_EQ(ask([](auto& r) { r.add_lengths(0); }), "INVALID_ARGUMENT");
  EXPECT_EQ(ask([](auto& r) { r.Clear(); }), "INVALID_ARGUMENT");
  proto::PutChunksRequest many;
  while (many.chunks_size() <= kMaxChunksInPut) {
    *many.add_chunks() = good.chunks(0);
    many.add_lengths(good.lengths(0));
  }
  std::string contents;
  for (int i = 0; i < many.chunks_size(); ++i) contents += put.payload.substr(0, good.lengths(0));
  EXPECT_EQ(Ask(IndexOf(put.to), proto::PUT_CHUNKS, many, contents), Code::kInvalidArgument);
  EXPECT_EQ(ReplicasOf(good.chunks(0)), 0U);
}

TEST_F(FileBatch, ALatePutIsStoredOnceAndCollected) {
  const Captured put = LostPut();
  EXPECT_TRUE(SendAgain(put));
  EXPECT_EQ(CodeOf(SendAgain(put)), Code::kStaleVersion);
  world_.RunFor(5min);
  const auto request = Newest<proto::PutChunksRequest>({put});
  for (const auto& chunk : request.chunks()) EXPECT_EQ(ReplicasOf(chunk), 0U);
  EXPECT_EQ(CodeOf(SendAgain(put)), Code::kStaleVersion);
}

}  // namespace
}  // namespace picket::sim

// A chunk that stays open gets new replicas, however long it takes to copy it.
#include "common/base/crc32c.h"
#include "tests/sim/network/testbed.h"

namespace picket::sim {
namespace {

// A block that ends with its own CRC32C, like a database page. All such blocks have the same CRC32C.
std::string Page(char filler) {
  std::string page(kBlockSize - 4, filler);
  const uint32_t crc = Crc32c(page);
  return page.append(reinterpret_cast<const char*>(&crc), 4);
}

class OpenChunk : public testing::Test {
 protected:
  void Open(uint32_t replication) { log_ = Await(bed_.client(0).fs.Create("/log", {.replication = replication})); }
  template <class T>
  T Await(Task<Result<T>> task) {
    return RunTask(bed_.world(), bed_.client_node(0), std::move(task)).value().value();
  }
  static Task<Result<uint64_t>> WriteAndSync(FileWriter* log, std::string text) {
    PICKET_CO_TRY(co_await log->Write(Buffer::Copy(text)));
    PICKET_CO_TRY(co_await log->Sync());
    co_return text.size();
  }
  Nanos Append(const std::string& text) {
    content_ += text;
    return bed_.Run([&](TestClient&) { return WriteAndSync(log_.get(), text); }).last;
  }
  std::vector<size_t> Holders() {
    std::vector<size_t> holders;
    for (size_t i = 0; i < kServers; ++i) {
      if (!bed_.cluster().ReplicasOf(i).empty()) holders.push_back(i);
    }
    return holders;
  }
  void ExpectContent() {
    bed_.SetServerLinks(kLink);
    EXPECT_TRUE(Await(bed_.client(0).fs.ReadFile("/log", content_.size())).view() == content_);
  }

  static constexpr size_t kServers = 5;
  Testbed bed_{{.servers = kServers}};
  std::unique_ptr<FileWriter> log_;
  std::string content_;
};

TEST_F(OpenChunk, AnIdleLogRegainsItsReplica) {
  Open(3);
  Append("line\n");
  bed_.cluster().Stop(bed_.server(Holders()[0]));
  Append("line\n");
  EXPECT_EQ(bed_.UnderReplicatedChunks("/log"), 1U);
  bed_.world().RunFor(3min);
  EXPECT_EQ(bed_.UnderReplicatedChunks("/log"), 0U);
  Append("line\n");
  EXPECT_EQ(bed_.UnderReplicatedChunks("/log"), 0U);
  ExpectContent();
}

TEST_F(OpenChunk, TheWriterContinuesWhileASlowCopyIsMade) {
  Open(3);
  Append(std::string(12 * kMiB, 'x'));
  bed_.SetServerLinks(Mbit(1));
  bed_.cluster().Stop(bed_.server(Holders()[0]));
  const auto first_joiner = std::make_shared<Node*>();
  bed_.world().AddSendObserver([this, first_joiner](Node&, Node& to, uint64_t, const Frame& frame) {
    if (frame.payload.size() != kMiB || *first_joiner != nullptr) return;
    *first_joiner = &to;
    bed_.world().After(10s, [this, first_joiner] { bed_.cluster().Stop(**first_joiner); });
  });
  for (int i = 0; i < 35; ++i) {
    ASSERT_LT(Append("line\n"), 5s);
    bed_.world().RunFor(10s);
  }
  EXPECT_EQ(bed_.UnderReplicatedChunks("/log"), 0U);
  ExpectContent();
}

TEST_F(OpenChunk, AWriterThatNeedsTheCopyWaitsBeyondItsTimeout) {
  Open(2);
  Append(std::string(16 * kMiB, 'x'));
  bed_.SetServerLinks(Mbit(1));
  bed_.cluster().Stop(bed_.server(Holders()[0]));
  const Nanos took = Append("line\n");
  EXPECT_GT(took, 130s);
  EXPECT_LT(took, 170s) << "the chunk was copied more than once";
  ExpectContent();
}

TEST_F(OpenChunk, AnOverwriteDuringThePrefetchReachesTheNewReplica) {
  ASSERT_EQ(Crc32c(Page('a')), Crc32c(Page('b')));
  Open(3);
  Append(Page('a') + std::string(4 * kMiB, 'x'));
  Await(log_->Close());
  const auto file = Await(bed_.client(0).fs.OpenForWrite("/log", {}));
  const auto overwrite = [&](char filler) {
    content_.replace(0, kBlockSize, Page(filler));
    Await(file->WriteAt(0, Buffer::Copy(Page(filler))));
    Await(file->Sync());
  };
  const std::vector<size_t> holders = Holders();
  bed_.SetServerLinks(Mbit(1));
  bed_.cluster().Stop(bed_.server(holders[0]));
  overwrite('a');
  const auto pieces = std::make_shared<int>(0);
  bed_.world().AddSendObserver(
      [pieces](Node&, Node&, uint64_t, const Frame& frame) { *pieces += frame.payload.size() == kMiB ? 1 : 0; });
  ASSERT_TRUE(bed_.world().RunUntil([&] { return *pieces == 2; }, 5min));
  overwrite('b');
  bed_.world().RunFor(2min);
  ASSERT_EQ(bed_.UnderReplicatedChunks("/log"), 0U);
  Await(file->Close());
  for (const size_t holder : {holders[1], holders[2]}) bed_.cluster().Stop(bed_.server(holder));
  ExpectContent();
}

}  // namespace
}  // namespace picket::sim

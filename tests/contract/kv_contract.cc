// The same cases on the simulated etcd, and on a real one through the production client.
#include <fmt/format.h>
#include <gmock/gmock.h>

#include "common/env/sync.h"
#include "tests/contract/kv_fixture.h"

namespace picket::contract {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

// The parameter says whether etcd is real.
class KvContract : public KvTest, public testing::WithParamInterface<bool> {
 protected:
  void SetUp() override { Start(sim::EtcdStore::kDefaultQuotaBytes); }
  void Start(uint64_t quota_bytes) {
    // etcd updates its sizes when it commits a batch to its database.
    if (GetParam())
      return StartRealEtcd({fmt::format("--quota-backend-bytes={}", quota_bytes), "--backend-batch-limit=1"});
    simulated_.store().set_quota_bytes(quota_bytes);
    kv_ = simulated_.factory()(node_, sim::SimEtcd::endpoints()[0]);
  }

  static std::vector<std::string> Texts(const std::vector<KvRow>& rows) {
    std::vector<std::string> texts;
    texts.reserve(rows.size());
    for (const KvRow& row : rows) texts.push_back(fmt::format("{}={}@{}", row.key, row.value, row.mod_revision));
    return texts;
  }
  std::vector<std::string> Read(const KvRange& range) { return Texts(Txn({.reads = {range}}).rows.at(0)); }
  bool Holds(const KvTxn::Compare& compare) { return Txn({.compares = {compare}}).succeeded; }
  uint64_t UsedBytes() { return Await(kv_->UsedBytes(kTimeout)).value(); }
};

class KvQuotaContract : public KvContract {
 protected:
  void SetUp() override { Start(uint64_t{4} << 20); }
};

TEST_P(KvContract, ComparesOnAbsentAndPresentKeys) {
  EXPECT_TRUE(Holds({.key = "k", .mod_revision = 0}));
  EXPECT_FALSE(Holds({.key = "k", .mod_revision = 1}));
  EXPECT_FALSE(Holds({.key = "k", .value = ""}));

  ASSERT_EQ(Txn({.puts = {{"k", ""}}}).revision, 2);
  EXPECT_FALSE(Holds({.key = "k", .mod_revision = 0}));
  EXPECT_TRUE(Holds({.key = "k", .mod_revision = 2}));
  EXPECT_TRUE(Holds({.key = "k", .mod_revision = 7, .value = ""}));
  EXPECT_FALSE(Holds({.key = "k", .mod_revision = 2, .value = "v"}));

  Txn({.removes = {{"k"}}});
  EXPECT_TRUE(Holds({.key = "k", .mod_revision = 0}));
  EXPECT_FALSE(Holds({.key = "k", .value = ""}));
}

TEST_P(KvContract, EachTransactionThatChangesSomethingGetsOneRevision) {
  const KvTxnResult empty = Txn({});
  EXPECT_TRUE(empty.succeeded);
  EXPECT_EQ(empty.revision, 1);
  EXPECT_EQ(Txn({.puts = {{"a", "1"}, {"b", "1"}, {"c", "1"}}}).revision, 2);

  const KvTxnResult mixed = Txn({.puts = {{"a", "1"}, {"d", "2"}}, .removes = {{"b"}}, .reads = {{"a", "z"}, {"b"}}});
  EXPECT_EQ(mixed.revision, 3);
  ASSERT_EQ(mixed.rows.size(), 2U);
  EXPECT_THAT(Texts(mixed.rows[0]), ElementsAre("a=1@3", "c=1@2", "d=2@3"));
  EXPECT_THAT(mixed.rows[1], IsEmpty());

  EXPECT_EQ(Txn({.removes = {{"absent"}, {"x", "y"}}}).revision, 3);
  EXPECT_EQ(Txn({.removes = {{"a", "d"}, {"c"}}}).revision, 4);
  EXPECT_THAT(Read({"a", "z"}), ElementsAre("d=2@3"));
}

TEST_P(KvContract, AFailedCompareRunsOnlyTheOtherReads) {
  Txn({.puts = {{"seat", "s"}, {"head", "h"}}});
  KvTxn txn{.compares = {{.key = "seat", .mod_revision = 2}, {.key = "head", .value = "other"}},
            .puts = {{"head", "next"}},
            .removes = {{"seat"}},
            .reads = {{"head"}},
            .reads_otherwise = {{"seat"}, {"head"}}};
  const KvTxnResult failed = Txn(txn);
  EXPECT_FALSE(failed.succeeded);
  EXPECT_EQ(failed.revision, 2);
  ASSERT_EQ(failed.rows.size(), 2U);
  EXPECT_THAT(Texts(failed.rows[0]), ElementsAre("seat=s@2"));
  EXPECT_THAT(Texts(failed.rows[1]), ElementsAre("head=h@2"));
  EXPECT_THAT(Txn({.compares = txn.compares}).rows, IsEmpty());

  txn.compares[1].value = "h";
  const KvTxnResult held = Txn(txn);
  EXPECT_TRUE(held.succeeded);
  ASSERT_EQ(held.rows.size(), 1U);
  EXPECT_THAT(Texts(held.rows[0]), ElementsAre("head=next@3"));
}

TEST_P(KvContract, RangesAreInByteOrderAndHaveLimits) {
  const std::string zero(1, '\0');
  Txn({.puts = {{"k\xff", "4"}, {"k", "1"}, {"l", "5"}, {"k" + zero, zero}, {"ka", "3"}}});
  EXPECT_THAT(Read({"k", "l"}), ElementsAre("k=1@2", "k" + zero + "=" + zero + "@2", "ka=3@2", "k\xff=4@2"));
  EXPECT_THAT(Read({"ka", "z", 2}), ElementsAre("ka=3@2", "k\xff=4@2"));
  EXPECT_THAT(Read({"k"}), ElementsAre("k=1@2"));
  EXPECT_THAT(Read({"kb", zero}), ElementsAre("k\xff=4@2", "l=5@2"));
  EXPECT_THAT(Read({"k", "k"}), IsEmpty());
  EXPECT_THAT(Read({"l", "k"}), IsEmpty());
  Txn({.removes = {{"k", "l", 1}}});  // a limit is only for reads
  EXPECT_THAT(Read({"k", "z"}), ElementsAre("l=5@2"));
}

TEST_P(KvContract, InvalidAndOversizedTransactionsHaveNoEffect) {
  KvTxn many;
  for (size_t i = 0; i <= sim::EtcdStore::kMaxOperations; ++i) many.puts.push_back({std::to_string(i), ""});
  const size_t limit = sim::EtcdStore::kMaxRequestBytes;
  for (const KvTxn& txn : std::vector<KvTxn>{many,
                                             {.puts = {{"", "v"}}},
                                             {.reads = {{"", "z"}}},
                                             {.puts = {{"k", "1"}, {"k", "2"}}},
                                             {.puts = {{"k", "1"}}, .removes = {{"a", "z"}}},
                                             {.puts = {{"k", std::string(limit, 'v')}}},
                                             {.puts = {{"k", std::string(4 * limit, 'v')}}}}) {
    const auto result = Try(txn);
    EXPECT_EQ(CodeOf(result), Code::kInvalidArgument) << TextOf(result);
  }
  many.puts.pop_back();
  EXPECT_EQ(Txn(many).revision, 2);
  EXPECT_EQ(Txn({.puts = {{"k", std::string(limit - 1024, 'v')}}}).revision, 3);
}

TEST_P(KvContract, AResponseMayHaveSixteenMebibytes) {
  auto value = [](char key) { return std::string(size_t{1} << 20, key); };
  for (char key = 'a'; key < 'a' + 16; ++key) Txn({.puts = {{{key}, value(key)}}});
  const std::vector<KvRow> rows = Txn({.reads = {{"a", "z"}}}).rows.at(0);
  ASSERT_EQ(rows.size(), 16U);
  for (const KvRow& row : rows) EXPECT_TRUE(row.value == value(row.key[0])) << row.key;
}

TEST_P(KvContract, OneOfManyOverlappingCallsWins) {
  std::vector<Task<Result<KvTxnResult>>> calls;
  calls.reserve(200);
  for (int i = 0; i < 200; ++i) {
    const KvTxn txn{.compares = {{"k"}}, .puts = {{"k", std::to_string(i)}}};
    calls.push_back(kv_->Txn(txn, kTimeout));
  }
  const auto results = Await(WhenAll(&env(), std::move(calls)));
  std::vector<std::string> winners;
  for (size_t i = 0; i < results.size(); ++i) {
    ASSERT_TRUE(results[i]) << TextOf(results[i]);
    if (results[i]->succeeded) winners.push_back(fmt::format("k={}@2", i));
  }
  EXPECT_EQ(winners.size(), 1U);
  EXPECT_EQ(Read({"k"}), winners);
}

TEST_P(KvContract, CompactionFreesHistoryAndMayBeRepeated) {
  const uint64_t size = uint64_t{256} << 10;
  for (int i = 0; i < 8; ++i) Txn({.puts = {{"k", std::string(size, 'v')}}});
  const int64_t revision = Txn({.puts = {{"k", "last"}}}).revision;
  EXPECT_GE(UsedBytes(), 7 * size);

  for (const int64_t at : {revision, revision, revision - 1})
    EXPECT_EQ(TextOf(Await(kv_->Compact(at, kTimeout))), "no error");
  EXPECT_EQ(CodeOf(Await(kv_->Compact(revision + 1, kTimeout))), Code::kInvalidArgument);
  EXPECT_THAT(Read({"k"}), ElementsAre("k=last@10"));
  // etcd compacts in the background, and counts pages as free only after later writes.
  const Mono deadline = env().Now() + kTimeout;
  while (UsedBytes() >= size && env().Now() < deadline) Txn({.puts = {{"other", ""}}});
  EXPECT_LT(UsedBytes(), size);
}

TEST_P(KvContract, ACallFailsWhenItsClientIsGone) {
  auto call = kv_->Txn({.puts = {{"k", "v"}}}, kTimeout);
  kv_.reset();
  EXPECT_EQ(CodeOf(Await(std::move(call))), Code::kConnectionLost);
}

TEST_P(KvQuotaContract, AtTheQuotaOnlyReadsAndDeletesWork) {
  Result<KvTxnResult> put;
  for (int i = 0; put && i < 100; ++i)
    put = Try({.puts = {{fmt::format("k{}", i), std::string(size_t{256} << 10, 'v')}}});
  ASSERT_EQ(CodeOf(put), Code::kNoSpace) << TextOf(put);
  // The put that exceeds the quota may be applied, and then raises the alarm in the background.
  const Mono deadline = env().Now() + kTimeout;
  while (env().Now() < deadline) {
    if (!Try({.puts = {{"small", ""}}})) break;
  }

  EXPECT_EQ(CodeOf(Try({.compares = {{"k0"}}, .puts = {{"small", ""}}})), Code::kNoSpace);
  EXPECT_EQ(CodeOf(Try({.puts = {{"small", ""}}, .removes = {{"k", "l"}}})), Code::kNoSpace);
  EXPECT_EQ(Txn({.reads = {{"k0"}}}).rows.at(0).size(), 1U);
  const KvTxnResult removed = Txn({.compares = {{"k0", 2}}, .removes = {{"k", "l"}}});
  EXPECT_TRUE(removed.succeeded);
  EXPECT_THAT(Read({"k", "l"}), IsEmpty());
  EXPECT_EQ(CodeOf(Await(kv_->Compact(removed.revision, kTimeout))), Code::kOk);
  EXPECT_EQ(CodeOf(Await(kv_->UsedBytes(kTimeout))), Code::kOk);
  EXPECT_EQ(CodeOf(Try({.puts = {{"small", ""}}})), Code::kNoSpace) << "the alarm stays until it is disarmed";
}

std::string EtcdKind(const testing::TestParamInfo<bool>& info) { return info.param ? "real" : "simulated"; }
INSTANTIATE_TEST_SUITE_P(Etcd, KvContract, testing::Bool(), EtcdKind);
INSTANTIATE_TEST_SUITE_P(Etcd, KvQuotaContract, testing::Bool(), EtcdKind);

}  // namespace
}  // namespace picket::contract

// Servers and callers of different releases (I1470).
#include "common/base/release.h"

#include <gmock/gmock.h>

#include "common/rpc/release_rule.h"
#include "tests/sim/cluster/scene.h"

namespace picket::sim {
namespace {

using testing::AllOf;
using testing::HasSubstr;

TEST(ReleaseRule, EachPartWorksWithThoseBeforeItOfItsReleaseOrTheNext) {
  struct Case {
    proto::Method method;
    ServerKind server;
    std::string_view works;  // for a caller that is two releases behind, one behind, level, one ahead, two ahead
  };
  constexpr ServerKind kMaster = ServerKind::kMaster;
  constexpr ServerKind kChunkserver = ServerKind::kChunkserver;
  const std::vector<Case> cases = {
      {proto::CREATE, kMaster, "-++--"},             // client to master
      {proto::READ, kChunkserver, "-++--"},          // client to chunkserver
      {proto::GRANT_LEASE, kChunkserver, "-++--"},   // master to chunkserver
      {proto::REGISTER_BEGIN, kMaster, "--++-"},     // chunkserver to master
      {proto::READ_REPLICA, kChunkserver, "-+++-"},  // between chunkservers
      {proto::MEMBER_COPY, kMaster, "-+++-"},        // between masters
      {proto::SERVER_ADMIN, kMaster, "-+++-"},       // a command of the upgrade
      {proto::HELLO, kMaster, "+++++"},
  };
  for (const Case& each : cases) {
    std::string works;
    for (uint32_t caller = 8; caller <= 12; ++caller)
      works += CheckRelease(each.method, caller, each.server, 10) ? '+' : '-';
    EXPECT_EQ(works, each.works) << proto::Method_Name(each.method);
  }
}

TEST(ReleaseRule, AVersionNamesItsRelease) {
  EXPECT_EQ(ReleaseOf(PICKET_VERSION), kRelease);
  EXPECT_EQ(ReleaseOf("0.12.3"), 12U);
  for (const char* other : {"", "0.", "0.x.0", "6"}) EXPECT_EQ(ReleaseOf(other), std::nullopt) << other;
}

class Releases : public Scene {
 protected:
  template <class Request>
  void SendAs(uint32_t release, proto::Method method) {
    AlterRequests<Request>(method, [release](Request&, Message& message) { message.header.set_release(release); });
  }
  void MasterRuns(const std::string& version) {
    AlterAnswers<proto::HelloResponse>(proto::HELLO, [version](proto::HelloResponse& hello, Message&) {
      if (hello.role() == "master") hello.set_software(version);
    });
  }
  Result<proto::FileStatus> MakeDirectory() { return Do(fs_->Mkdir("/d", /*parents=*/false, 0755)); }
  bool RegistersAfterARestart() {
    Capture(proto::CHUNK_REPORT);
    master().Restart(Node::Death::kProcess);
    return Arrives(proto::CHUNK_REPORT, 20s);
  }
};

TEST_F(Releases, AMasterRefusesAClientThatIsAheadOfItAndServesOneOfTheLastRelease) {
  SendAs<proto::MkdirRequest>(kRelease + 1, proto::MKDIR);
  const auto refused = MakeDirectory();
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().detail, ErrorDetail::kWrongRelease);
  EXPECT_THAT(refused.error().ToString(),
              AllOf(HasSubstr(fmt::format("the client has release 0.{}", kRelease + 1)),
                    HasSubstr(fmt::format("a master of release 0.{}", kRelease)), HasSubstr("upgrade the master")));
  NothingIsLostAnyMore();
  SendAs<proto::MkdirRequest>(0, proto::MKDIR);
  EXPECT_EQ(CodeOf(MakeDirectory()), Code::kOk);
}

TEST_F(Releases, AClientSendsNothingToAnOlderMasterUntilThatIsUpgraded) {
  MasterRuns("0.6.0");
  Capture(proto::MKDIR);
  const auto refused = MakeDirectory();
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().ToString(), AllOf(HasSubstr("a master of release 0.6"), HasSubstr("upgrade the master")));
  EXPECT_TRUE(TakeCaptured(proto::MKDIR).empty());
  NothingIsLostAnyMore();
  EXPECT_EQ(CodeOf(MakeDirectory()), Code::kOk);
}

TEST_F(Releases, AMasterRegistersNoChunkserverOfTheLastRelease) {
  SendAs<proto::RegisterBeginRequest>(0, proto::REGISTER_BEGIN);
  EXPECT_FALSE(RegistersAfterARestart());
}

TEST_F(Releases, AChunkserverRegistersOnlyWithAMasterThatIsAtMostOneReleaseBehind) {
  AlterAnswers<proto::RegisterBeginResponse>(proto::REGISTER_BEGIN,
                                             [](auto& begun, Message&) { begun.clear_release(); });
  MasterRuns("0.6.0");
  EXPECT_TRUE(RegistersAfterARestart());
  world_.RunFor(10s);
  TakeCaptured(proto::CHUNK_REPORT);
  MasterRuns("0.5.0");
  EXPECT_FALSE(RegistersAfterARestart());
}

}  // namespace
}  // namespace picket::sim

// Operators' calls: whoever asks is answered, whoever changes something must be a superuser. By a whole master, so that
// each service is seen to ask its judge.
#include <gmock/gmock.h>

#include "proto/disks.pb.h"
#include "proto/fsck.pb.h"
#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/repair.pb.h"
#include "proto/scrub.pb.h"
#include "tests/unit/master/cluster_half.h"

namespace picket::test {
namespace {

using testing::HasSubstr;

MasterOptions WithSuperusers() {
  MasterOptions options;
  options.superuser = "picket";
  options.supergroup = "wheel";
  return options;
}

class OperatorAccessTest : public ClusterTest {
 protected:
  OperatorAccessTest() : ClusterTest(3, WithSuperusers()) {}

  template <class Response, class Request>
  Error As(const std::string& user, const std::string& group, proto::Method method, Request request) {
    request.mutable_caller()->set_user(user);
    request.mutable_caller()->add_groups(group);
    if constexpr (requires { request.mutable_mutation(); }) Identify(request.mutable_mutation());
    auto answer = Call<Response>(method, request);
    return answer ? Error(Code::kOk, "") : answer.error();
  }
  // What changes something.
  template <class Response, class Request>
  void ExpectForSuperusers(proto::Method method, const Request& request, const std::string& what) {
    const Error refused = As<Response>("ann", "staff", method, request);
    EXPECT_EQ(refused.code, Code::kPermissionDenied) << what;
    EXPECT_THAT(refused.ToString(), HasSubstr("user 'ann' may not " + what + ", which only superusers do"));
    EXPECT_THAT(refused.ToString(), HasSubstr("ask user 'picket', or a member of group 'wheel'"));
    EXPECT_NE((As<Response>("picket", "", method, request).code), Code::kPermissionDenied) << what;
    EXPECT_NE((As<Response>("bob", "wheel", method, request).code), Code::kPermissionDenied) << what;
  }
  template <class Response, class Request>
  void ExpectFree(proto::Method method, const Request& request) {
    const Error error = As<Response>("ann", "staff", method, request);
    EXPECT_EQ(error.code, Code::kOk) << proto::Method_Name(method) << ": " << error.ToString();
  }
};

TEST_F(OperatorAccessTest, AskingIsFreeTheRestIsForSuperusers) {
  const uint64_t server = disk(0).id.value;

  proto::SafeModeRequest safe_mode;
  ExpectFree<proto::SafeModeResponse>(proto::SAFE_MODE, safe_mode);
  safe_mode.set_action(proto::SafeModeRequest::FORCE_EXIT);
  ExpectForSuperusers<proto::SafeModeResponse>(proto::SAFE_MODE, safe_mode, "enter or leave safe mode");

  proto::QuarantineRequest quarantine;
  quarantine.set_server(server);
  ExpectFree<proto::QuarantineResponse>(proto::QUARANTINE, quarantine);
  quarantine.set_action(proto::QuarantineRequest::PURGE);
  ExpectForSuperusers<proto::QuarantineResponse>(proto::QUARANTINE, quarantine, "restore or purge replicas in quarantine");

  proto::AdoptRequest adopt;
  adopt.set_dry_run(true);
  ExpectFree<proto::AdoptResponse>(proto::ADOPT, adopt);
  adopt.set_dry_run(false);
  ExpectForSuperusers<proto::AdoptResponse>(proto::ADOPT, adopt, "adopt or discard what another history wrote");

  proto::DisksRequest disks;
  disks.set_server(server);
  disks.set_path("/nowhere");
  disks.set_action(proto::ManageDisksRequest::ADD);
  ExpectForSuperusers<proto::DisksResponse>(proto::MANAGE_DISKS, disks, "add or remove disks of chunkservers");

  proto::ServerAdminRequest duties;
  duties.set_server(ToString(disk(0).id));
  ExpectFree<proto::ServerAdminResponse>(proto::SERVER_ADMIN, duties);
  duties.set_action(proto::ServerAdminRequest::RECOMMISSION);
  ExpectForSuperusers<proto::ServerAdminResponse>(proto::SERVER_ADMIN, duties, "take chunkservers out of service or back");

  proto::BalanceRequest balance;
  balance.set_threshold(0.1);
  ExpectFree<proto::BalanceResponse>(proto::BALANCE, balance);
  balance.set_action(proto::BalanceRequest::RUN);
  ExpectForSuperusers<proto::BalanceResponse>(proto::BALANCE, balance, "begin or end a balance");

  proto::ScrubRequest scrub;
  ExpectFree<proto::ScrubResponse>(proto::SCRUB, scrub);
  scrub.set_now(true);
  ExpectForSuperusers<proto::ScrubResponse>(proto::SCRUB, scrub, "have chunkservers scrub now");
}

TEST_F(OperatorAccessTest, AFileIsGivenUpByWhoeverMayDeleteIt) {
  proto::MkdirRequest mkdir;
  mkdir.set_path("/d");
  mkdir.set_mode(0755);
  mkdir.set_owner("picket");
  ASSERT_EQ((As<proto::MkdirResponse>("picket", "", proto::MKDIR, mkdir).code), Code::kOk);
  proto::CreateRequest create;
  create.set_path("/d/f");
  create.set_owner("picket");
  create.set_holder(kWriter);
  ASSERT_EQ((As<proto::CreateResponse>("picket", "", proto::CREATE, create).code), Code::kOk);
  proto::FsckRequest fsck;
  fsck.set_path("/d/f");
  ExpectFree<proto::FsckResponse>(proto::FSCK, fsck);
  proto::SafeModeRequest exit;
  exit.set_action(proto::SafeModeRequest::FORCE_EXIT);
  ASSERT_EQ((As<proto::SafeModeResponse>("picket", "", proto::SAFE_MODE, exit).code), Code::kOk);
  fsck.mutable_give_up()->set_user("ann");
  EXPECT_EQ((As<proto::FsckResponse>("ann", "staff", proto::FSCK, fsck).code), Code::kPermissionDenied);
  EXPECT_EQ((As<proto::FsckResponse>("picket", "", proto::FSCK, fsck).code), Code::kConflict) << "it names no inode";
}

}  // namespace
}  // namespace picket::test

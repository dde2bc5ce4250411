// Certificates that near their end fail a check of the cluster's status, and its remedy leads back to "healthy".
#include <gmock/gmock.h>

#include <string>

#include "proto/metadata_backup.pb.h"
#include "proto/operations.pb.h"
#include "tests/sim/cluster/remedy_watch.h"
#include "tests/sim/security/certificates_scene.h"

namespace picket::sim {
namespace {

class CertificateRemedies : public Certificates {
 protected:
  // The metadata fit into one piece.
  void BackUp() {
    proto::MetadataBackupRequest request;
    request.set_backup(1);
    ASSERT_NE(Call<proto::MetadataBackupResponse>(*admin_, proto::METADATA_BACKUP, request).value().manifest(), "");
  }
  Result<proto::ClusterStatusResponse> AskStatus() {
    return Call<proto::ClusterStatusResponse>(*admin_, proto::CLUSTER_STATUS, proto::ClusterStatusRequest());
  }

  RemedyWatch watch_{world_, [this] { return AskStatus(); }};
};

TEST_F(CertificateRemedies, ForARetiredMonitor) {
  // Simulated chunkservers cannot renew, so they enrol only after the time has passed.
  for (Node* server : cluster_.servers()) server->Pause();
  admin_ = &NodeOf(Enable(cluster_.master_endpoint()).value());
  const std::string monitor = "principal { role: MONITOR name: 'old' }";
  ASSERT_EQ(Said(Accept(ParseInvitation(Admin("action: ADD " + monitor).value().invitation()).value())), "");
  cluster_.master().JumpWall(24h * 70);
  for (Node* server : cluster_.servers()) {
    server->JumpWall(24h * 70);
    server->Resume();
  }
  world_.RunFor(15s);
  const auto accept = FromText<proto::AgeClockRequest>("action: ACCEPT force: true mutation { client: 1 sequence: 1 }");
  ASSERT_EQ(Said(Call<proto::AgeClockResponse>(*admin_, proto::AGE_CLOCK, accept)), "");
  BackUp();
  EXPECT_THAT(watch_.AwaitFailure("certificates"), testing::HasSubstr("revoke a retired holder"));
  ASSERT_EQ(Said(Admin("action: REVOKE " + monitor)), "");
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

TEST_F(CertificateRemedies, ForAnOldCa) {
  Node& master = cluster_.master();
  const std::string file = "/picket/security/next-authority.pem";
  const pki::Authority old = pki::NewAuthority("old", master.WallNanos() - Nanos(24h * ((20 * 365) - 100)).count());
  ASSERT_TRUE(RunTask(world_, master, MakeDirDurably(&master.fs(), "/picket/security")).value());
  ASSERT_TRUE(RunTask(world_, master, WriteFileAtomic(&master.fs(), file, old.key + old.certificate)).value());
  Secure();
  if (master.disk().Exists(file)) ASSERT_TRUE(master.disk().Unlink(file));
  BackUp();
  EXPECT_THAT(watch_.AwaitFailure("ca"), testing::HasSubstr("Replace the CA"));
  ASSERT_EQ(Said(Admin("action: ROTATE_CA")), "");
  EXPECT_EQ(watch_.AwaitHealth(), "");
}

}  // namespace
}  // namespace picket::sim

// The key that an operator has saved, across rotations of the CA (I760).
#include <gmock/gmock.h>

#include "master/tools/restore_keys.h"
#include "tests/sim/security/certificates_scene.h"

namespace picket::sim {
namespace {

class SavedKey : public Certificates {
 protected:
  pki::Authority NewestKey() {
    return pki::ParseAuthorities(cluster_.master().disk().Contents("/picket/security/authority.pem").value())
        .value()
        .back();
  }

  void Rotate(const std::string& action) {
    ASSERT_EQ(Said(Admin("action: " + action)), "");
    world_.RunFor(30s);
    PeerIdentity renewed = *admin_->identity;
    renewed.issuer = NewestKey().id;
    admin_ = &NewNode(renewed);
  }

  void Retire() {
    ASSERT_EQ(Said(Admin("action: RETIRE_CA force: true")), "");
    world_.RunFor(10s);
  }

  Result<RestoreKeys> Recover(const pki::Authority& saved) {
    Node& node = NewNode();
    const Endpoint server(cluster_.servers().front()->host(), Cluster::kChunkserverPort);
    return Do(node, RecoverKeys(&node, cluster_.secret(), {saved}, {server}));
  }

  std::string Confirm(const pki::Authority& saved) {
    return Said(Admin("action: CONFIRM_KEY saved_authorities: '" + saved.id + "'"));
  }
};

TEST_F(SavedKey, OpensItsSuccessorsUntilOneHasLeaked) {
  Secure();
  const pki::Authority first = NewestKey();
  for (int i = 0; i < 2; ++i) {
    Rotate("ROTATE_CA");
    EXPECT_THAT(Said(Admin("action: REPLACE_LEAKED_CA")), testing::HasSubstr("retire-ca"));
    Retire();
    EXPECT_EQ(Recover(first).value().authorities.back().key, NewestKey().key);
    EXPECT_EQ(Confirm(first), "");
  }
  Rotate("REPLACE_LEAKED_CA");
  EXPECT_TRUE(Recover(first).value_or(RestoreKeys()).authorities.empty());
  EXPECT_THAT(Confirm(first), testing::HasSubstr("cannot restore"));
  EXPECT_EQ(Confirm(NewestKey()), "");
}

TEST(UnsavedKey, ARotationByAnOlderReleaseCountsUntilItIsConfirmed) {
  proto::SecurityState state;
  state.add_authorities()->set_id("ca");
  EXPECT_EQ(UnsavedAuthority(state), "");
  state.set_rotation_request(7);
  EXPECT_EQ(UnsavedAuthority(state), "ca");
  SetUnsavedAuthority("", &state);
  EXPECT_EQ(UnsavedAuthority(state), "");
}

}  // namespace
}  // namespace picket::sim

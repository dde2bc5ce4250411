// I1271. Nobody knows who has the keys that a reusable invitation has made, so their host gains no rights until it is
// revoked. The invitation's row shows which hosts these are; it therefore stays, as withdrawn, until then.
#pragma once

#include <string>

#include "master/metadata/store/meta_store.h"
#include "proto/security.pb.h"

namespace picket {

// kConflict if `before` is such a host, and `after` may do anything that it may not.
Status CheckReusableKeysGainNothing(MetaStore& store, const proto::Principal& before, const proto::Principal& after);
// kConflict if `grantee` is the name of such a host, and not the fingerprint of one key.
Status CheckGranteeHasNoReusableKeys(MetaStore& store, const std::string& grantee);

}  // namespace picket

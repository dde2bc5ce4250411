#include "client/core/old_master.h"

namespace picket {

Task<Error> UnsupportedIfOldMaster(FileSystem* fs, Error refusal) {
  if (refusal.code == Code::kPermissionDenied) {
    // With TLS, release 0.2.0 denies every unknown method. A later master tells any user that the root exists.
    proto::AccessRequest request;
    request.set_path("/");
    const auto root = co_await fs->Ask<proto::AccessResponse>(proto::ACCESS, request);
    if (root) co_return refusal;
    if (root.error().code != Code::kPermissionDenied) co_return root.error();
    // A revoked user is denied the old methods too.
    if (const auto known = co_await fs->Stat("/"); !known) co_return known.error();
  } else if (refusal.code != Code::kUnsupported) {
    co_return refusal;
  }
  co_return Error(Code::kUnsupported, "this needs a master of release 0.3.0 or later")
      .WithNextStep("upgrade the master");
}

}  // namespace picket

#include "master/writing/objects/lifecycle_admission.h"

#include "common/base/mutation.h"
#include "common/rpc/lifecycle_rules.h"

namespace picket {

Status AdmitLifecycle(Env& env, const MetaStore& store, const proto::Caller& caller, const Entry& bucket,
                      proto::Lifecycle* lifecycle) {
  if (!PICKET_MUTANT(expiry_rules_checked)) PICKET_TRY(CheckLifecycle(*lifecycle));
  lifecycle->set_revision(store.next_revision());
  lifecycle->set_set_ns(env.WallNanos());
  lifecycle->set_parent(Namespace::ParentId(bucket.inode).value);
  lifecycle->set_user(caller.user());
  *lifecycle->mutable_groups() = caller.groups();
  return {};
}

}  // namespace picket

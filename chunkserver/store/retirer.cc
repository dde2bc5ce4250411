#include "chunkserver/store/retirer.h"

namespace picket::cs {

Task<Status> Retirer::Retire(ReplicaPtr replica, Retired why) {
  leases_.Drop(replica->chunk);
  Retirement retirement;
  retirement.boot = gate_.self().incarnation;
  retirement.epoch = gate_.epoch();
  retirement.key = keys_.newest_key();
  retirement.why = why;
  PICKET_CO_TRY(co_await store_.Delete(replica, retirement));
  replica->answered_at.reset();
  changes_.Removed(replica->chunk);
  TraceReplica(&env_, gate_.self().server, ProtocolEvent::Kind::kReplicaDeleted, *replica, 0);
  co_return Status();
}

}  // namespace picket::cs

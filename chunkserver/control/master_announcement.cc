#include "chunkserver/control/master_announcement.h"

#include <algorithm>

#include "common/obs/log.h"
#include "common/rpc/known_masters.h"

namespace picket::cs {

Task<Result<proto::AnnounceMasterResponse>> TakeAnnouncement(Env* env, std::string cluster,
                                                             proto::AnnounceMasterRequest request, Mono) {
  const auto at = ParseEndpoint(request.address());
  if (!at || at->port == 0) co_return Fail(Code::kInvalidArgument, "a master's address must be HOST:PORT");
  KnownMasters& known = *env->known_masters();
  MasterSet listed = known.set().cluster == cluster ? known.set() : MasterSet{.cluster = cluster};
  // First, because a full list loses its last address.
  if (std::ranges::count(listed.masters, *at) == 0) listed.masters.insert(listed.masters.begin(), *at);
  known.Learn(std::move(listed), *at);
  PICKET_LOG(*env, kInfo, "a master has moved to {}", at->ToString());
  co_await known.Flush();
  co_return proto::AnnounceMasterResponse();
}

}  // namespace picket::cs

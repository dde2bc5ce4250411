#include "master/operations/health/quarantine_page.h"

#include <fmt/format.h>

#include <set>
#include <string>

#include "common/base/mutation.h"

namespace picket {

Task<Result<proto::ListQuarantineResponse>> ReadQuarantinePage(Orders* orders, ServerId server, Incarnation incarnation,
                                                               proto::ListQuarantineRequest request, Nanos timeout) {
  constexpr int kUnpagedLimit = 20'000;
  auto listed = co_await orders->Send<proto::ListQuarantineResponse>(proto::LIST_QUARANTINE, server, incarnation,
                                                                     orders->NewAttempt(), request, timeout);
  if (!listed || listed->has_next()) co_return listed;

  const std::set<uint64_t> chunks(request.chunks().begin(), request.chunks().end());
  proto::ListQuarantineResponse page;
  for (const proto::QuarantinedReplica& replica : listed->replicas()) {
    if (replica.name() <= request.after() || (!chunks.empty() && !chunks.contains(replica.chunk()))) continue;
    *page.add_replicas() = replica;
    if (static_cast<uint32_t>(page.replicas_size()) != request.limit()) continue;
    page.set_next(replica.name());
    co_return page;
  }
  if (listed->replicas_size() < kUnpagedLimit || PICKET_MUTANT(quarantine_unpaged)) co_return page;
  const proto::QuarantinedReplica& last = *listed->replicas().rbegin();
  if (!chunks.empty() && *chunks.rbegin() < last.chunk()) co_return page;
  if (page.replicas().empty()) {
    co_return Fail(
        Error(Code::kUnsupported, fmt::format("chunkserver {} lists only the first {} entries of its quarantine",
                                              ToString(server), kUnpagedLimit))
            .WithNextStep("upgrade that chunkserver"));
  }
  page.set_next(last.name());
  co_return page;
}

}  // namespace picket

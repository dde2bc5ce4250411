#include "chunkserver/maintenance/scrub_service.h"

#include "chunkserver/fence/blame.h"
#include "common/base/printable.h"

namespace picket::cs {

Task<Result<proto::ScrubReplicasResponse>> ScrubService::Scrub(proto::ScrubReplicasRequest r, Deadline deadline) {
  if (Status admitted = co_await gate_.Admit(r.header()); !admitted) {
    co_return Fail(BlameSelf(std::move(admitted).error(), gate_.self().server));
  }
  proto::ScrubReplicasResponse response;
  if (r.has_verify()) {
    const auto verdict = co_await reads_.Verify(r.verify(), deadline);
    if (!verdict) co_return Fail(verdict.error());
    response.set_corrupt(verdict->corrupt());
    co_return response;
  }
  if (r.now()) scrubber_.Now();
  *response.mutable_status() = scrubber_.Describe();
  for (const BackgroundTasks::Trouble& trouble : tasks_.Troubles()) {
    response.add_task_troubles(WithValidUtf8(trouble.text));
  }
  co_return response;
}

}  // namespace picket::cs

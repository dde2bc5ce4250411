#include "chunkserver/disk/dir_sync.h"

namespace picket::cs {

Task<Status> DirSync::Run(std::shared_ptr<DirSync> self) {
  const uint64_t own = ++self->asked_;
  auto turn = co_await self->turns_.Lock();
  if (own <= self->covered_) co_return self->last_;
  const uint64_t covered = self->asked_;
  Status done = co_await self->env_.fs().SyncDir(self->dir_);
  self->covered_ = covered;
  self->last_ = done;
  co_return done;
}

}  // namespace picket::cs

// PutLog: segments that somebody has removed under the server. An open one can still be read and synced, which hides
// that it ends with the process.
#include "chunkserver/replica/put_log.h"
#include "common/base/mutation.h"
#include "common/identity/data_dir.h"
#include "common/obs/log.h"

namespace picket::cs {

Task<> PutLog::CheckName(PackedPtr packed) {
  SegmentPtr segment = current_;
  if (packed) segment = packed->segment == nullptr ? nullptr : packed->segment->shared_from_this();
  if (!segment || removed_.contains(segment->number) || PICKET_MUTANT(put_checks_names)) co_return;
  const bool exists = co_await env_.fs().Exists(segment->path);
  const std::shared_ptr<File> file = segment->file.lock();
  if (exists && !(file && file->IsRemoved())) co_return;
  // Compaction removes only an empty segment.
  if (!closed_ && (segment->end > 0 || segment == current_)) Rescue(segment);
}

void PutLog::Rescue(const SegmentPtr& segment) {
  std::shared_ptr<File> file = segment->file.lock();
  // One that is not open is lost, and each of its replicas is found corrupt when it is next read.
  if (!file || !removed_.emplace(segment->number, std::move(file)).second) return;
  PICKET_LOG(env_, kError, "{} has been removed; its replicas are copied from the open file. Find what removes it",
             segment->path);
  segment->draining = true;
  if (segment == current_) Roll();
  Wake();
}

Task<Status> PutLog::MakeDirectoryAgain() {
  const std::string parent = EnclosingDirectory(dir_);
  const bool mounted = co_await env_.fs().Exists(parent + "/" + kIdentityFile);
  if (!mounted) co_return Fail(Code::kIoError, parent + " was unmounted or wiped");
  PICKET_CO_TRY(co_await env_.fs().MakeDir(dir_));
  co_return co_await env_.fs().SyncDir(parent);
}

}  // namespace picket::cs

#include "common/env/posix/disk/file_slices.h"

#include "common/env/posix/disk/posix_file.h"

namespace picket::posix {
namespace {

// Null for a file of another implementation.
Prefetcher* PrefetcherOf(const FileSlice& slice) {
  auto* file = dynamic_cast<PosixFile*>(slice.file.get());
  return file == nullptr ? nullptr : &file->prefetcher();
}

bool IsRecalled(const FileSlice& slice) { return slice.recalled && *slice.recalled; }

}  // namespace

bool SliceIsReady(const FileSlice& slice) {
  Prefetcher* prefetcher = PrefetcherOf(slice);
  return prefetcher != nullptr && prefetcher->IsReady(slice.offset, slice.size);
}

bool SliceNeedsReload(const FileSlice& slice) {
  Prefetcher* prefetcher = PrefetcherOf(slice);
  return IsRecalled(slice) || prefetcher == nullptr || !prefetcher->IsCached(slice.offset, slice.size);
}

Task<Result<Payload>> LoadSlice(Env* env, FileSlice slice) {
  if (Prefetcher* prefetcher = PrefetcherOf(slice); prefetcher != nullptr && !IsRecalled(slice)) {
    const bool cached = co_await prefetcher->Load(slice.offset, slice.size);
    if (cached && !IsRecalled(slice)) co_return Payload(std::move(slice));
  }
  Buffer bytes = env->Allocate(slice.size);
  PICKET_CO_ASSIGN(read, co_await slice.file->ReadAt(slice.offset, bytes));
  if (read < slice.size) co_return Fail(Code::kIoError, "a file to send is shorter than its slice");
  co_return Payload(std::move(bytes));
}

}  // namespace picket::posix

#include "common/env/fs.h"

#include <algorithm>

namespace picket {

Task<Status> File::PunchHole(uint64_t offset, uint64_t size) {
  const Buffer zeros = Buffer::Zeros(std::min<uint64_t>(size, 1 << 20));
  for (uint64_t done = 0; done < size; done += zeros.size()) {
    PICKET_CO_TRY(co_await WriteAt(offset + done, zeros.Slice(0, std::min<uint64_t>(zeros.size(), size - done))));
  }
  co_return Status();
}

Task<> File::Prefetch(uint64_t, size_t) { co_return; }

Task<> File::Touch() { co_return; }

Task<Status> File::AllocateRange(uint64_t /*offset*/, uint64_t /*size*/) { co_return Status(); }

std::string EnclosingDirectory(const std::string& path) {
  const size_t slash = path.rfind('/');
  return slash == std::string::npos ? "." : slash == 0 ? "/" : path.substr(0, slash);
}

Task<Result<std::string>> ReadFile(Fs* fs, std::string path) {
  auto file = co_await fs->Open(path, OpenMode::kReadOnly);
  if (!file) co_return Fail(file.error());
  auto size = co_await (*file)->Size();
  if (!size) co_return Fail(size.error());
  Buffer buffer = Buffer::Allocate(*size);
  auto n = co_await (*file)->ReadAt(0, buffer);
  if (!n) co_return Fail(n.error());
  co_return std::string(buffer.view().substr(0, *n));
}

Task<Status> WriteFileAtomic(Fs* fs, std::string path, std::string content) {
  const std::string temporary = path + ".tmp";
  {
    auto file = co_await fs->Open(temporary, OpenMode::kCreate);
    if (!file) co_return Fail(file.error());
    PICKET_CO_TRY(co_await (*file)->Truncate(0));
    Buffer bytes = Buffer::Copy(content);
    PICKET_CO_TRY(co_await (*file)->WriteAt(0, bytes));
    PICKET_CO_TRY(co_await (*file)->Sync());
  }
  PICKET_CO_TRY(co_await fs->Rename(temporary, path));
  co_return co_await fs->SyncDir(EnclosingDirectory(path));
}

}  // namespace picket

#include "common/obs/text_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/printable.h"
#include "common/base/text_input.h"
#include "common/obs/units.h"

namespace picket {

Task<Result<std::string>> ReadTextFile(Fs* fs, std::string path, uint64_t max_bytes) {
  const auto wrong_file = [&path](const std::string& what) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("{} is {}", Printable(path), what))
                    .WithNextStep("check that this is the right file"));
  };
  PICKET_CO_ASSIGN(file, co_await fs->Open(path, OpenMode::kReadOnly));
  PICKET_CO_ASSIGN(size, co_await file->Size());
  // Pipes and devices report a size of 0.
  const Buffer buffer = Buffer::Allocate(size == 0 ? max_bytes + 1 : std::min(size, max_bytes + 1));
  const auto read = co_await file->ReadAt(0, buffer);
  if (!read && co_await fs->List(path)) co_return wrong_file("a directory");
  if (!read) co_return Fail(read.error());
  if (*read > max_bytes) co_return wrong_file("larger than the limit of " + FormatSizeRounded(max_bytes));
  co_return DecodeText(buffer.view().substr(0, *read));
}

}  // namespace picket

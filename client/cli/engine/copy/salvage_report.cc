#include "client/cli/engine/copy/salvage_report.h"

#include <fmt/format.h>

#include <utility>

#include "client/cli/engine/copy/local_file.h"
#include "client/cli/engine/copy/remote_source.h"
#include "client/cli/shell/interrupt.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

std::string DescribeLoss(const client::LostRange& range) {
  if (range.length == 0) return fmt::format("what follows offset {} cannot be read, and is left out", range.offset);
  return fmt::format("{} bytes at offset {} are {}, and were written as zeros", range.length, range.offset,
                     range.may_return ? "unreadable now, but may not be lost" : "lost");
}

}  // namespace

client::Result<uint64_t> SalvageReport::Copy(client::Client& client, const client::FileStatus& file,
                                             const std::function<client::Result<>(uint64_t, std::string_view)>& write) {
  uint64_t length = 0;
  const auto take = [&](std::string_view bytes) { return write(std::exchange(length, length + bytes.size()), bytes); };
  PICKET_ASSIGN(lost, client::SalvageFile(context_.ClientOptions(), file, take));
  PICKET_TRY(CheckUnchanged(client, file, length));
  const std::lock_guard lock(mutex_);
  for (const client::LostRange& range : lost) {
    context_.Warn(file.path, DescribeLoss(range));
    ranges_.push_back(
        {{"path", file.path}, {"offset", range.offset}, {"length", range.length}, {"may_return", range.may_return}});
  }
  if (file.open && !lost.empty()) {
    context_.Warn(file.path, "it is open; more may be readable after a superuser has run 'picket chunk mend' on it");
  }
  return length;
}

client::Result<uint64_t> SalvageReport::CopyTo(int fd, client::Client& client, const client::FileStatus& file) {
  PICKET_TRY(SetLocalLength(fd, 0));
  const auto write = [fd](uint64_t offset, std::string_view bytes) -> client::Result<> {
    if (!Interrupted()) return WriteLocalSparseAt(fd, offset, bytes);
    return std::unexpected(InterruptedError("nothing was left behind"));
  };
  PICKET_ASSIGN(length, Copy(client, file, write));
  PICKET_TRY(SetLocalLength(fd, length));
  return length;
}

void SalvageReport::Print(client::Client& client, const client::FileStatus& file) {
  // This follows a symbolic link, which the status of a listing does not.
  const auto opened = client.Open(file.path);
  if (!opened) return context_.Fail(file.path, opened.error());
  const auto length = Copy(client, (*opened)->status(), [this](uint64_t, std::string_view bytes) {
    context_.out.WriteBytes(bytes);
    return client::Result<>();
  });
  if (!length) return context_.Fail(file.path, length.error());
  context_.Succeed();
}

Json SalvageReport::Ranges() {
  const std::lock_guard lock(mutex_);
  return ranges_;
}

int SalvageReport::Finish() {
  const int code = context_.Finish();
  return code == kExitOk && !Ranges().empty() ? kExitCorrupt : code;
}

}  // namespace picket::cli

// For tests that look at a replica's own files, which it does not have after a put.
#pragma once

#include <algorithm>
#include <string>
#include <utility>

#include "client/core/file_system.h"
#include "client/core/write/file_writer.h"

namespace picket::sim {

// FileSystem::WriteFile, but more than one packet is always a stream.
inline Task<Result<proto::FileStatus>> WriteStreamed(FileSystem* fs, std::string path, Buffer bytes,
                                                     CreateFileOptions options) {
  if (bytes.size() <= kMaxFramePayload) co_return co_await fs->WriteFile(std::move(path), std::move(bytes), options);
  options.expected_bytes = std::max(bytes.size(), kMaxPutPayload + 1);
  const auto writer = co_await fs->Create(std::move(path), options);
  if (!writer) co_return Fail(writer.error());
  PICKET_CO_TRY(co_await (*writer)->Write(std::move(bytes)));
  PICKET_CO_TRY(co_await (*writer)->Flush());
  co_return co_await (*writer)->Close();
}

}  // namespace picket::sim

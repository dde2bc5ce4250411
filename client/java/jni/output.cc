#include "client/java/jni/output.h"

#include <algorithm>
#include <utility>

namespace picket::java {

hadoop::Outcome<std::string> Output::Open(Request request) {
  path_ = request.path;
  Decoder& arguments = request.arguments;
  const hadoop::CreateSettings settings{.sync_on_close = arguments.Take<bool>(),
                                        .may_create = arguments.Take<bool>(),
                                        .overwrite = arguments.Take<bool>(),
                                        .parents = arguments.Take<bool>(),
                                        .mode = arguments.Take<uint32_t>(),
                                        .unmasked = arguments.Take<uint32_t>(),
                                        .replication = arguments.Take<uint32_t>(),
                                        .block_size = arguments.Take<uint64_t>()};
  auto file =
      request.operation == "append" ? session_.Append(path_, settings.sync_on_close) : session_.Create(path_, settings);
  if (!file) return std::unexpected(file.error());
  writer_ = std::move(file->writer);
  return Encoder::Encode(file->position);
}

client::Result<> Output::Take(size_t size, const Source& source) {
  for (size_t done = 0; done < size;) {
    const std::span<char> space = writer_->Space();
    const size_t part = std::min(size - done, space.size());
    source(done, space.first(part));
    if (auto taken = writer_->Advance(part); !taken) return taken;
    done += part;
  }
  return {};
}

client::Result<> Output::Write(size_t size, const Source& source, Then then) {
  auto taken = Take(size, source);
  if (then == Then::kClose) {  // also after a failure, because Java does not ask again
    if (const auto closed = writer_->Close(); taken && !closed) return std::unexpected(closed.error());
    return taken;
  }
  if (!taken || then == Then::kNothing) return taken;
  if (then == Then::kFlush) return writer_->Flush();
  return then == Then::kSync ? writer_->Sync() : writer_->SyncAndPublishLength();
}

}  // namespace picket::java

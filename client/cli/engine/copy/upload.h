// Writing one file of the store from a stream of bytes.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/cli/engine/copy/local_source.h"
#include "client/cli/engine/copy/plan.h"
#include "client/cli/output/progress.h"
#include "client/cli/shell/context.h"
#include "picket/client.h"

namespace picket::cli {

struct ByteSource {
  // Up to `size` bytes; 0 at the end.
  std::function<client::Result<size_t>(void* into, size_t size)> read;
  // A pipe or terminal to wait on before each read: while it is silent, what has come is flushed to the
  // readers. -1: read at once.
  int wait_fd = -1;
};
// `source` must outlive the result.
ByteSource ByteSourceOf(LocalSource* source);

// Creates `path`, writes all bytes, closes. On an error or an interruption a new file is given up again,
// the old content of an overwrite stays. A file below 1 MiB is one call, which an interruption waits for.
// Warnings of the store go to the context.
client::Result<client::FileStatus> Upload(Context& context, client::Client& client, Progress& progress,
                                          const ByteSource& source, const std::string& path,
                                          const client::CreateOptions& options);

// The small files of a batch, collected and then written together.
class UploadBatch {
 public:
  explicit UploadBatch(size_t files) : results_(files) {}
  void Add(size_t index, client::NewFile file);
  void Fail(size_t index, const client::Error& error) { results_[index] = std::unexpected(error); }
  // One call, which an interruption waits for.
  BatchResults Write(Context& context, client::Client& client, Progress& progress) &&;

 private:
  std::vector<client::NewFile> files_;
  std::vector<size_t> indices_;
  BatchResults results_;
};

// Goes on at the end of `path` with the bytes of the sources, one after the other, and closes. What was
// appended before an error or an interruption stays, and the error says how much. sync: what has come from a
// silent source is made durable, not only shown to readers.
client::Result<client::FileStatus> Append(Context& context, client::Client& client, Progress& progress,
                                          const std::vector<ByteSource>& sources, const std::string& path,
                                          const client::AppendOptions& options, bool sync);

}  // namespace picket::cli

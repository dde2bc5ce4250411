#include "client/cli/engine/copy/upload.h"

#include <fmt/format.h>

#include <memory>
#include <vector>

#include "client/cli/output/text.h"
#include "client/cli/shell/interrupt.h"

namespace picket::cli {
namespace {

using client::Error;
using client::ErrorKind;
using client::Result;
using client::Writer;

constexpr auto kSilence = std::chrono::milliseconds(100);
constexpr size_t kHead = 1 << 20;  // a file that ends within it is written in one call
constexpr auto kForever = std::chrono::milliseconds(-1);

// Ready to read, or interrupted.
Result<> AwaitInput(const ByteSource& source, Writer& writer, bool sync, uint64_t* flushed_bytes) {
  if (source.wait_fd < 0) return {};
  const bool pending = writer.bytes_written() > *flushed_bytes;
  const Wait wait = WaitReadable(source.wait_fd, pending ? kSilence : kForever);
  if (wait != Wait::kTimeout) return {};
  if (auto flushed = sync ? writer.Sync() : writer.Flush(); !flushed) return flushed;
  *flushed_bytes = writer.bytes_written();
  WaitReadable(source.wait_fd, kForever);
  return {};
}

Result<> Pump(const ByteSource& source, Writer& writer, Progress& progress, bool sync = false) {
  uint64_t flushed_bytes = writer.bytes_acknowledged();
  while (true) {
    if (auto ready = AwaitInput(source, writer, sync, &flushed_bytes); !ready) return ready;
    if (Interrupted()) return std::unexpected(InterruptedError());
    const std::span<char> space = writer.Space();
    const auto n = source.read(space.data(), progress.Piece(space.size()));
    if (!n) return std::unexpected(n.error());
    if (*n == 0) return {};
    if (auto written = writer.Advance(*n); !written) return written;
    if (auto flushed = progress.is_paced() ? writer.Flush() : Result<>(); !flushed) return flushed;
    progress.AddTransferred(*n);
  }
}

// Fills `head`, unless the source ends first.
Result<std::string_view> ReadHead(const ByteSource& source, std::span<char> head) {
  size_t size = 0;
  while (size < head.size()) {
    const auto n = source.read(head.data() + size, head.size() - size);
    if (!n) return std::unexpected(n.error());
    if (*n == 0) break;
    size += *n;
  }
  return std::string_view(head.data(), size);
}

// What to say after a failed write: where the file stands now.
std::string GiveUp(Writer& writer, const Error& cause, const client::CreateOptions& options) {
  if (cause.kind == ErrorKind::kFenced && options.publish_at_close) return "an unfinished file is never published";
  if (cause.kind == ErrorKind::kFenced) return "this writer has lost its lease; check the file before writing again";
  if (auto abandoned = writer.Abandon(); !abandoned) {
    return fmt::format("it may stay open until its lease expires, because abandoning it failed too ({})",
                       abandoned.error().code);
  }
  return options.overwrite ? "the old content is unchanged" : "the unfinished file was removed";
}

// A writer's warnings, as they come.
class Warnings {
 public:
  Warnings(Context& context, const std::string& path, const Writer& writer)
      : context_(context), path_(path), writer_(writer) {}
  void Pass() {
    for (; passed_ < writer_.warnings().size(); ++passed_) context_.WarnOnce(path_, writer_.warnings()[passed_]);
  }

 private:
  Context& context_;
  const std::string& path_;
  const Writer& writer_;
  size_t passed_ = 0;
};

void PrependNextStep(Error* error, std::string state) {
  error->next_step = error->next_step.empty() ? std::move(state) : fmt::format("{}; {}", state, error->next_step);
}

}  // namespace

ByteSource ByteSourceOf(LocalSource* source) {
  return {.read = [source](void* into, size_t size) { return source->Read(into, size); }, .wait_fd = source->wait_fd()};
}

Result<client::FileStatus> Upload(Context& context, client::Client& client, Progress& progress,
                                  const ByteSource& source, const std::string& path,
                                  const client::CreateOptions& options) {
  const Deferral deferral;
  // What may keep silent is shown to readers as it comes.
  const size_t room = source.wait_fd < 0 ? progress.Piece(kHead) : 0;
  const auto memory = std::make_unique_for_overwrite<char[]>(room);
  const auto head = ReadHead(source, {memory.get(), room});
  if (!head) return std::unexpected(head.error());
  if (Interrupted()) return std::unexpected(InterruptedError());
  if (head->size() < room) {
    std::vector<std::string> warnings;
    auto written = client.WriteFile(path, *head, options, &warnings);
    for (const std::string& warning : warnings) context.WarnOnce(path, warning);
    if (written) progress.AddTransferred(head->size());
    return written;
  }
  auto created = client.Create(path, options);
  if (!created) return std::unexpected(created.error());
  Writer& writer = **created;

  Warnings warnings(context, path, writer);
  warnings.Pass();
  Result<> pumped = writer.Write(*head);
  if (pumped) {
    progress.AddTransferred(head->size());
    pumped = Pump(source, writer, progress);
  }
  Result<client::FileStatus> closed;
  if (!pumped) {
    closed = std::unexpected(pumped.error());
  } else {
    closed = writer.Close();
  }
  warnings.Pass();
  if (!closed) {
    Error error = closed.error();
    PrependNextStep(&error, GiveUp(writer, error, options));
    return std::unexpected(std::move(error));
  }
  return closed;
}

void UploadBatch::Add(size_t index, client::NewFile file) {
  files_.push_back(std::move(file));
  indices_.push_back(index);
}

BatchResults UploadBatch::Write(Context& context, client::Client& client, Progress& progress) && {
  const Deferral deferral;
  if (Interrupted()) return std::move(results_);
  const auto written = client.WriteFiles(files_);
  for (size_t i = 0; i < written.size(); ++i) {
    for (const std::string& warning : written[i].warnings) context.WarnOnce(files_[i].path, warning);
    if (written[i].status) {
      progress.AddTransferred(files_[i].bytes.size());
      results_[indices_[i]] = written[i].status->length;
    } else {
      Fail(indices_[i], written[i].status.error());
    }
  }
  return std::move(results_);
}

Result<client::FileStatus> Append(Context& context, client::Client& client, Progress& progress,
                                  const std::vector<ByteSource>& sources, const std::string& path,
                                  const client::AppendOptions& options, bool sync) {
  const Deferral deferral;
  if (Interrupted()) return std::unexpected(InterruptedError());
  auto opened = client.Append(path, options);
  if (!opened) return std::unexpected(opened.error());
  Writer& writer = **opened;
  Warnings warnings(context, path, writer);
  warnings.Pass();
  Result<> pumped;
  for (const ByteSource& source : sources) {
    if (pumped) pumped = Pump(source, writer, progress, sync);
  }
  // Also after a failure of the input: what was appended stays.
  auto closed = writer.Close();
  warnings.Pass();
  if (pumped && closed) return closed;
  Error error = pumped ? closed.error() : pumped.error();
  if (closed) {
    PrependNextStep(&error, fmt::format("{} bytes were appended and remain in the file", writer.bytes_written()));
  } else if (error.kind != ErrorKind::kFenced) {
    PrependNextStep(&error, fmt::format("at least {} bytes were appended; if the file is still open, wait for its "
                                        "lease to end, or run: picket lease recover {}",
                                        writer.bytes_acknowledged(), ShellQuoted(path)));
  }
  return std::unexpected(std::move(error));
}

}  // namespace picket::cli

#include <fmt/format.h>

#include "client/cli/engine/copy/local_source.h"
#include "client/cli/engine/copy/quota_check.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/progress.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/write_options.h"

namespace picket::cli {
namespace {

constexpr size_t kBlockBytes = 1 << 20;

struct WriteFlags {
  std::string offset = "0";
  bool create = false;
  bool no_sync = false;
  client::Conditions conditions;
  HoldOptions hold;

  client::AppendOptions Options() const {
    client::AppendOptions options{.create = create, .sync_on_close = !no_sync, .conditions = conditions};
    hold.ApplyTo(options);
    return options;
  }
};

// Everything that `source` gives, from `offset` of the file on. What was written before an error stays.
client::Result<client::FileStatus> WriteFrom(Context& context, client::Client& client, LocalSource& source,
                                             const std::string& path, uint64_t offset,
                                             const client::AppendOptions& options) {
  if (auto fits = CheckQuotaForWrite(client, path, source.known_bytes(), offset); !fits) {
    return std::unexpected(fits.error());
  }
  const Deferral deferral;
  auto opened = client.OpenForWrite(path, options);
  if (!opened) return std::unexpected(opened.error());
  client::RandomWriter& writer = **opened;
  for (const std::string& warning : writer.warnings()) context.Warn(path, warning);
  Progress progress(context.diagnostics);
  progress.SetName(std::string(BaseName(path)));
  std::vector<char> block(kBlockBytes);
  client::Result<> done;
  while (done) {
    if (source.wait_fd() >= 0) WaitReadable(source.wait_fd(), std::chrono::milliseconds(-1));
    if (Interrupted()) {
      done = std::unexpected(InterruptedError());
      break;
    }
    const auto n = source.Read(block.data(), block.size());
    if (!n) done = std::unexpected(n.error());
    if (!n || *n == 0) break;
    done = writer.WriteAt(offset, block.data(), *n);
    offset += *n;
    progress.AddDone(*n);
  }
  auto closed = writer.Close();
  if (done && closed) return closed;
  client::Error error = done ? closed.error() : done.error();
  if (closed) {
    const std::string state = fmt::format("{} bytes were written and remain in the file", writer.bytes_written());
    error.next_step = error.next_step.empty() ? state : state + "; " + error.next_step;
  }
  return std::unexpected(std::move(error));
}

}  // namespace

int RunWrite(Context& context, const std::vector<std::string>& args) {
  WriteFlags flags;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments
      .Text("-o,--offset", flags.offset, "BYTES",
            "The offset, such as 64M; writing past the end leaves a hole that reads as zeros")
      .Flag("--create", flags.create, "Create the file if it is missing")
      .Flag("--no-sync", flags.no_sync, "Do not wait for the replicas to sync to disk");
  AddConditions(arguments, flags.conditions);
  flags.hold.AddTo(arguments);
  arguments.Positionals("paths", paths, 1, 2, "A local file, - or nothing for standard input, then the file to write");
  arguments.Kinds(Arguments::LocalThenRemote);
  if (auto code = arguments.Parse(args)) return *code;
  const auto offset = ParseBytes(flags.offset);
  if (!offset) return context.UsageError(fmt::format("\"{}\" is not an offset such as 64M", flags.offset));

  const std::string name = paths.size() == 2 ? paths.front() : "-";
  auto source = LocalSource::OfArgument(name);
  if (!source) return context.FinishWith(name, source.error());
  client::Client* client = context.ConnectForWriting();
  if (client == nullptr) return context.Finish();
  const std::string path = ResolvePath(paths.back(), client->user());
  client::AppendOptions options = flags.Options();
  options.made.replication = context.options.replication;
  options.made.chunk_size = context.options.chunk_size;
  const auto written = WriteFrom(context, *client, *source, path, *offset, options);
  if (!written) return context.FinishWith(path, written.error());
  context.Succeed();
  if (context.options.json) context.out.PrintJson(FactsOf(*written));
  return context.Finish();
}

}  // namespace picket::cli

// head and tail.
#include <algorithm>
#include <chrono>

#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

constexpr uint64_t kTailBytes = 1024;
constexpr size_t kBlockBytes = 1 << 20;
// Nothing announces new bytes, so a follower asks for them.
constexpr uint32_t kFollowPeriodMs = 500;

// Writes everything that can be read from `offset` on, and moves it.
client::Result<> WriteRest(Context& context, client::Reader& reader, uint64_t* offset) {
  std::vector<char> block(kBlockBytes);
  while (true) {
    const auto n = reader.ReadAt(*offset, block.data(), block.size());
    if (!n) return std::unexpected(n.error());
    if (*n == 0) break;
    context.out.WriteBytes({block.data(), *n});
    *offset += *n;
  }
  context.out.Flush();
  return {};
}

client::Result<> Tail(Context& context, client::Reader& reader, bool follow, uint32_t period_ms) {
  const auto length = reader.Length();
  if (!length) return std::unexpected(length.error());
  uint64_t offset = *length - std::min(*length, kTailBytes);
  if (auto written = WriteRest(context, reader, &offset); !written || !follow) return written;
  const Deferral deferral;
  while (WaitFor(std::chrono::milliseconds(period_ms))) {
    if (auto written = WriteRest(context, reader, &offset); !written) return written;
  }
  return {};
}

client::Result<> Head(Context& context, client::Reader& reader) {
  std::vector<char> block(kTailBytes);
  for (uint64_t offset = 0; offset < kTailBytes;) {
    const auto n = reader.ReadAt(offset, block.data(), kTailBytes - offset);
    if (!n) return std::unexpected(n.error());
    if (*n == 0) break;
    context.out.WriteBytes({block.data(), *n});
    offset += *n;
  }
  return {};
}

// Parses the arguments, which name one file, and runs `print` on it.
int PrintPartOfFile(Context& context, Arguments& arguments, const std::vector<std::string>& args,
                    const std::function<client::Result<>(client::Reader&)>& print) {
  std::vector<std::string> paths;
  arguments.Positionals("path", paths, 1, 1, "A file");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto found = Expand(*client, paths.front(), context.options.globbing());
  if (!found) return context.FinishWith(paths.front(), found.error());
  if (found->size() > 1) return context.UsageError("the pattern matches more than one file");
  const std::string& path = found->front().path;
  auto reader = client->Open(path);
  if (!reader) {
    context.Fail(path, reader.error());
  } else if (auto printed = print(**reader); !printed) {
    context.Fail(path, printed.error());
  }
  return context.Finish();
}

}  // namespace

int RunHead(Context& context, const std::vector<std::string>& args) {
  Arguments arguments(context);
  return PrintPartOfFile(context, arguments, args, [&](client::Reader& reader) { return Head(context, reader); });
}

int RunTail(Context& context, const std::vector<std::string>& args) {
  bool follow = false;
  uint32_t period_ms = kFollowPeriodMs;
  Arguments arguments(context);
  arguments.Flag("-f,--follow", follow, "Keep printing appended data until interrupted")
      .Number("-s", period_ms, 1, INT32_MAX, "With -f: look for new bytes every N milliseconds (default: 500)");
  return PrintPartOfFile(context, arguments, args,
                         [&](client::Reader& reader) { return Tail(context, reader, follow, period_ms); });
}

}  // namespace picket::cli

#include <fmt/format.h>

#include <algorithm>
#include <chrono>

#include "client/cli/output/facts.h"
#include "client/cli/output/file_kind.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_walk.h"
#include "client/cli/shell/wait_notice.h"
#include "common/base/number.h"

namespace picket::cli {
namespace {

using client::Client;
using client::FileStatus;

constexpr uint32_t kMaxReplication = 16;
constexpr std::chrono::milliseconds kFirstLook{100};
constexpr std::chrono::milliseconds kLook{1000};

class Setter {
 public:
  Setter(Context& context, Client& client, uint32_t replication)
      : context_(context), client_(client), replication_(replication) {}

  // A file, or every file in a directory.
  void Set(const FileStatus& top) {
    std::vector<FileStatus> waiting{top};
    while (!waiting.empty()) {
      const FileStatus entry = std::move(waiting.back());
      waiting.pop_back();
      if (entry.type == client::FileType::kFile) {
        if (!IsSpecial(entry.special)) SetFile(entry);
        continue;
      }
      const size_t first = waiting.size();
      auto listed = client_.ForEachEntry(entry.path, [&](FileStatus&& below) { waiting.push_back(std::move(below)); });
      if (!listed) context_.Fail(entry.path, listed.error());
      std::reverse(waiting.begin() + static_cast<ptrdiff_t>(first), waiting.end());
    }
  }

  // Until every chunk of every file has as many replicas as it should. False: interrupted.
  bool Wait() {
    const Deferral deferral;
    WarnOfFewServers();
    WaitNotice notice(context_, "");
    for (const std::string& path : set_) {
      if (!context_.options.json) context_.out.Print("Waiting for {} ...", context_.out.Name(path));
      std::string shown;
      for (auto pause = kFirstLook;; pause = std::min(2 * pause, kLook)) {
        const auto chunks = client_.Chunks(path);
        if (!chunks) {
          if (!context_.options.json) context_.out.Print("\n");
          context_.Fail(path, chunks.error());
          break;
        }
        const auto there = std::ranges::count_if(*chunks, [&](const client::ChunkInfo& chunk) {
          if (chunk.coding) return true;  // the factor applies once it is decoded
          return std::ranges::count_if(chunk.replicas, &client::ReplicaInfo::counted) ==
                 std::max(replication_, chunk.snapshot_replication);
        });
        if (static_cast<size_t>(there) == chunks->size()) {
          if (!context_.options.json) context_.out.Print(" done\n");
          break;
        }
        const std::string progress = fmt::format(" {}/{}", there, chunks->size());
        if (!context_.options.json && progress != shown) context_.out.Print("{}", progress);
        if (!shown.empty() && progress != shown) notice.Restart();
        notice.Set(
            fmt::format("{} replicas of {}: {} of {} chunks have them", replication_, path, there, chunks->size()));
        shown = progress;
        context_.out.Flush();
        if (!WaitFor(pause)) return false;
      }
    }
    return true;
  }

  Json entries() && { return std::move(entries_); }

 private:
  void SetFile(const FileStatus& file) {
    const auto set = client_.SetReplication(file.path, replication_, {.if_revision = file.create_revision});
    if (!set) return context_.Fail(file.path, set.error());
    context_.Succeed();
    set_.push_back(file.path);
    if (context_.options.json) {
      entries_.push_back(FactsOf(*set));
    } else {
      context_.out.Print("Replication {} set: {}\n", replication_, context_.out.Name(file.path));
    }
  }

  void WarnOfFewServers() {
    const auto report = client_.ReportServers();
    if (!report || set_.empty()) return;
    const auto live = std::ranges::count_if(report->servers, [](const auto& server) { return server.state == "live"; });
    if (live >= replication_) return;
    context_.Warn("",
                  fmt::format("{} chunkservers are live, but this replication factor needs {}", live, replication_));
  }

  Context& context_;
  Client& client_;
  const uint32_t replication_;
  std::vector<std::string> set_;
  Json entries_ = Json::array();
};

}  // namespace

int RunSetrep(Context& context, const std::vector<std::string>& args) {
  bool recursive = false;
  bool wait = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("-R,--recursive", recursive, "As in hdfs; a directory always means every file in it")
      .Flag("-w,--wait", wait, "Wait until every chunk has that many replicas; removing replicas takes a minute")
      .Positionals("words", words, 2, Arguments::kAnyNumber, "A number of replicas, then files and directories");
  if (auto code = arguments.Parse(args)) return *code;
  const std::string number = words.front();
  const uint32_t replication = ParseNumber<uint32_t>(number).value_or(0);
  if (replication < 1 || replication > kMaxReplication) {
    return context.UsageError(fmt::format("\"{}\" is not a number of replicas from 1 to {}", number, kMaxReplication));
  }
  words.erase(words.begin());
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  Setter setter(context, *client, replication);
  for (const std::string& argument : words) {
    for (const FileStatus& entry : MatchesOf(context, *client, argument)) setter.Set(entry);
  }
  if (wait && !setter.Wait()) return context.Finish();
  if (context.options.json) context.out.PrintJson({{"entries", std::move(setter).entries()}});
  return context.Finish();
}

}  // namespace picket::cli

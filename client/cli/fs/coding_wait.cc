#include "client/cli/fs/coding_wait.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <optional>

#include "client/cli/output/coding_text.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/wait_notice.h"
#include "common/base/error.h"

namespace picket::cli {
namespace {

using CodingClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kFirstCodingPause{100};
constexpr std::chrono::milliseconds kLongestCodingPause{1000};
constexpr int kPausesPerWalk = 4;  // a large tree keeps the master busy for a fifth of the time at most

// `warning`: what the master could not check, or that chunks cannot be read.
client::Result<client::CodingProgress> CodingProgressOf(client::Client& client, const std::string& path,
                                                        std::string* warning) {
  client::CodingProgress progress;
  uint64_t unreadable = 0;
  for (std::string cursor; !Interrupted();) {
    PICKET_ASSIGN(page, client.Fsck(path, {}, cursor));
    progress.Add(page.totals.coding);
    for (const client::Health health : {client::Health::kMissing, client::Health::kLost}) {
      unreadable += page.totals.chunks[static_cast<size_t>(health)];
    }
    *warning = std::move(page.warning);
    cursor = std::move(page.cursor);
    if (cursor.empty()) break;
  }
  if (unreadable > 0 && warning->empty()) {
    *warning = fmt::format("chunks that cannot be read: {}; 'picket fsck' lists their files", unreadable);
  }
  return progress;
}

std::string CodingOutcomeText(const client::CodingInfo& coding, const client::CodingTotals& coded) {
  const bool replicates = coding.policy && coding.policy->code == "none";
  if (coded.chunks == 0) return replicates ? "replicated" : "no chunk is coded; 'picket explain' says why for a file";
  if (!replicates) return "coded: " + CodedText(coded);
  return "replicated, except for what snapshots or other policies keep coded: " + CodedText(coded);
}

// nullopt after a failure, which has been reported, or an interruption.
std::optional<client::CodingProgress> WaitForTree(Context& context, client::Client& client, const std::string& path,
                                                  CodingClock::time_point deadline) {
  WaitNotice notice(context, "");
  for (auto pause = kFirstCodingPause;; pause = std::min(2 * pause, kLongestCodingPause)) {
    const auto begun = CodingClock::now();
    std::string warning;
    const auto progress = CodingProgressOf(client, path, &warning);
    if (Interrupted()) return std::nullopt;
    if (!progress) {
      context.Fail(path, progress.error());
      return std::nullopt;
    }
    const auto now = CodingClock::now();
    if (!warning.empty() && (progress->finished() || now >= deadline)) context.Warn(path, warning);
    if (progress->finished()) return *progress;
    if (now >= deadline) {
      context.Fail(path, kExitUnavailable, "not converted within the timeout: " + LeftText(*progress));
      return std::nullopt;
    }
    notice.Set(fmt::format("the conversion of {}: {}", path, LeftText(*progress)));
    const auto rest = std::min(std::max<CodingClock::duration>(pause, kPausesPerWalk * (now - begun)), deadline - now);
    if (!WaitFor(std::chrono::ceil<std::chrono::milliseconds>(rest))) return std::nullopt;
  }
}

}  // namespace

void WaitForCoding(Context& context, client::Client& client, const std::vector<std::string>& paths,
                   uint32_t timeout_ms) {
  const Deferral deferral;
  const auto deadline =
      timeout_ms == 0 ? CodingClock::time_point::max() : CodingClock::now() + std::chrono::milliseconds(timeout_ms);
  Json entries = Json::array();
  for (const std::string& path : paths) {
    const auto coding = client.GetCoding(path);
    if (!coding) {
      context.Fail(path, coding.error());
      continue;
    }
    if (!coding->warning.empty()) context.Warn(path, coding->warning);
    const auto progress = WaitForTree(context, client, path, deadline);
    if (Interrupted()) return;
    if (!progress) continue;
    context.Succeed();
    entries.push_back({{"path", path}, {"coded", FactsOf(progress->coded)}});
    if (context.options.json) continue;
    context.out.Print("{}: {}\n", context.out.Name(path), CodingOutcomeText(*coding, progress->coded));
  }
  if (context.options.json) context.out.PrintJson({{"entries", std::move(entries)}});
}

}  // namespace picket::cli

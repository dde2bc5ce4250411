#include "client/cli/shell/wait_notice.h"

#include <fmt/format.h>

#include <utility>

#include "common/env/posix/thread.h"

namespace picket::cli {
namespace {

constexpr std::chrono::milliseconds kNoticeCheckPeriod{250};
constexpr std::chrono::seconds kFirstNotice{5};
constexpr std::chrono::seconds kRepeatNotice{30};

}  // namespace

WaitNotice::WaitNotice(Context& context, std::string what)
    : context_(context), what_(std::move(what)), thread_(posix::StartThread([this] { Run(); })) {}

WaitNotice::~WaitNotice() {
  {
    const std::lock_guard lock(mutex_);
    stop_ = true;
  }
  stop_requested_.notify_one();
  thread_.join();
}

void WaitNotice::Set(std::string what) {
  const std::lock_guard lock(mutex_);
  what_ = std::move(what);
}

void WaitNotice::Restart() {
  const std::lock_guard lock(mutex_);
  since_ = Clock::now();
}

void WaitNotice::Run() {
  std::string said;
  Clock::time_point said_at;
  std::unique_lock lock(mutex_);
  while (!stop_requested_.wait_for(lock, kNoticeCheckPeriod, [this] { return stop_; })) {
    const Clock::time_point now = Clock::now();
    if (what_.empty() || now - since_ < kFirstNotice) continue;
    if (!said.empty() && now - said_at < (what_ == said ? kRepeatNotice : kFirstNotice)) continue;
    context_.ReportWait(fmt::format("waiting for {} ({} s)", what_, (now - since_) / std::chrono::seconds(1)));
    said = what_;
    said_at = now;
  }
}

}  // namespace picket::cli

#include "client/cli/cluster/plan.h"

#include <chrono>
#include <future>
#include <thread>

namespace picket::cli::setup {

void SetupPlan::Refuse(ExitCode code, const std::string& object, const std::string& text) {
  context_.Fail(object, code, text);
  report_["errors"].push_back(object.empty() ? text : object + ": " + text);
}

void SetupPlan::Warn(const std::string& object, const std::string& text) {
  context_.Warn(object, text);
  report_["warnings"].push_back(object.empty() ? text : object + ": " + text);
}

void SetupPlan::Explain(Detail cause) {
  const std::scoped_lock lock(cause_mutex_);
  cause_ = std::move(cause);
}

std::string SetupPlan::Cause() {
  const std::scoped_lock lock(cause_mutex_);
  const std::string text = cause_ ? cause_() : "";
  return text.empty() ? "" : ": " + text;
}

DevResult<> SetupPlan::RunWithProgress(const Step& step) {
  static constexpr std::chrono::seconds kInterval{10};
  Explain({});
  std::promise<void> finished;
  const std::jthread reporter([&, ended = finished.get_future()] {
    for (auto elapsed = kInterval; ended.wait_for(kInterval) == std::future_status::timeout; elapsed += kInterval) {
      context_.diagnostics.Line(
          fmt::format("    still running after {} s{}{}", elapsed.count(), step.detail ? step.detail() : "", Cause()));
    }
  });
  auto result = step.action();
  finished.set_value();
  return result;
}

bool SetupPlan::Run(bool dry_run) {
  if (context_.HasFailed()) {
    context_.diagnostics.Line("Nothing was changed.");
    return false;
  }
  const bool prints = !context_.options.json;
  if (prints) context_.out.Print("The checks have passed.{}\n", dry_run ? " Without --dry-run, the steps are:" : "");
  for (const auto* steps : {&steps_, &waits_}) {
    for (const Step& step : *steps) {
      if (prints) context_.out.Print("  {}\n", step.description);
      context_.out.Flush();
      if (!dry_run && !Check(RunWithProgress(step))) {
        if (steps == &waits_) continue;
        context_.diagnostics.Line("Correct this and run the same command again; it continues from here.");
        return false;
      }
      report_["steps"].push_back(step.description);
    }
  }
  if (context_.HasFailed()) context_.diagnostics.Line("All servers were started, but not all are healthy.");
  return !context_.HasFailed();
}

}  // namespace picket::cli::setup

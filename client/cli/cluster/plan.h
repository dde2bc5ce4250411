// What a command has found wrong with a machine, and the steps that remain to be done on it. No step runs unless all
// checks have passed. Steps are derived from what is on the machine, so a repeated command continues where it ended.
#pragma once

#include <functional>
#include <mutex>
#include <string>
#include <vector>

#include "client/cli/cluster/result.h"
#include "client/cli/shell/context.h"

namespace picket::cli::setup {

class SetupPlan {
 public:
  using Action = std::function<DevResult<>()>;
  // Ends the line that is printed while a step takes long. It is called on another thread.
  using Detail = std::function<std::string()>;

  explicit SetupPlan(Context& context) : context_(context) {}

  // Reports a failure, and returns whether there was none.
  template <class T>
  bool Check(const DevResult<T>& result) {
    if (!result) Refuse(result.error().code, result.error().object, result.error().text);
    return result.has_value();
  }
  void Refuse(ExitCode code, const std::string& object, const std::string& text);
  void Warn(const std::string& object, const std::string& text);

  void Add(std::string description, Action action, Detail detail = {}) {
    steps_.push_back({std::move(description), std::move(action), std::move(detail)});
  }
  // Runs after all other steps, because one server's health may depend on another server of this machine.
  void AddWait(std::string description, Action action) {
    waits_.push_back({std::move(description), std::move(action)});
  }

  // For the running step: `cause` says what it waits for, or returns "".
  void Explain(Detail cause);

  // Prints each step, and runs it unless `dry_run`. False if a check or a step has failed.
  bool Run(bool dry_run);
  // Has the arrays "steps", "warnings" and "errors".
  const Json& report() const { return report_; }

 private:
  struct Step {
    std::string description;
    Action action;
    Detail detail = {};
  };
  DevResult<> RunWithProgress(const Step& step);
  std::string Cause();

  Context& context_;
  std::vector<Step> steps_;
  std::vector<Step> waits_;
  std::mutex cause_mutex_;
  Detail cause_;
  Json report_ = {{"steps", Json::array()}, {"warnings", Json::array()}, {"errors", Json::array()}};
};

}  // namespace picket::cli::setup

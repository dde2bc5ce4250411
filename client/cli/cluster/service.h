// A server on this machine: a systemd unit, or without systemd a background process with a pid file and a log.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "client/cli/cluster/machine.h"

namespace picket::cli::setup {

struct Service {
  bool IsRunning() const;
  // Leaves a running server alone. A unit is also enabled.
  DevResult<> Start() const;
  DevResult<> Stop() const;
  // Repeats `ready` until it succeeds. Fails with the end of the log if the server exits or the time is over.
  // Until then, the progress lines have the same text.
  DevResult<> Await(Machine& machine, const std::function<DevResult<>()>& ready) const;
  // Its value in `environment_file`, or "".
  std::string Variable(const std::string& name) const;
  std::string DropInPath(const std::string& name) const { return "/etc/systemd/system/" + unit + ".service.d/" + name; }

  const Host* host = nullptr;
  std::string unit;
  // What the unit would run.
  std::vector<std::string> command;
  std::string environment_file = {};
};

}  // namespace picket::cli::setup

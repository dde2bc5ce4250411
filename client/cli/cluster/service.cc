#include "client/cli/cluster/service.h"

#include <fmt/format.h>

#include <chrono>
#include <sstream>
#include <thread>
#include <tuple>

#include "client/cli/launch/etcd_program.h"
#include "client/cli/launch/process.h"
#include "common/base/text_input.h"
#include "common/obs/units.h"

namespace picket::cli::setup {
namespace {

constexpr auto kReadyPollInterval = std::chrono::milliseconds(200);
constexpr auto kServiceStopTimeout = std::chrono::seconds(30);

std::string PidFileOf(const Service& service) { return service.host->Path("/run/picket/" + service.unit + ".pid"); }
std::string LogFileOf(const Service& service) { return service.host->Path("/var/log/picket/" + service.unit + ".log"); }

std::string EndOfLog(const Service& service) {
  const Host& host = *service.host;
  const std::string last =
      host.has_systemd()
          ? RunAs(host.self, {"journalctl", "--lines=1", "--output=cat", "_SYSTEMD_UNIT=" + service.unit + ".service"})
                .value_or("")
          : dev::LastLine(LogFileOf(service));
  return fmt::format("its log ({}) ends with: {}",
                     host.has_systemd() ? "journalctl -u " + service.unit : LogFileOf(service), TrimSpace(last));
}

std::unexpected<DevError> FailWithLog(const Service& service, const std::string& what) {
  return DevFail(kExitUnavailable, service.unit, what + "; " + EndOfLog(service));
}

// Each is NAME=VALUE.
std::vector<std::string> VariablesOf(const Service& service) {
  std::vector<std::string> variables;
  std::istringstream lines(FileText(service.environment_file));
  for (std::string line; std::getline(lines, line);) {
    if (line.contains('=') && !line.starts_with('#')) variables.push_back(line);
  }
  return variables;
}

}  // namespace

bool Service::IsRunning() const {
  if (host->has_systemd()) {
    return RunAs(host->self, {"systemctl", "show", "--value", "--property=MainPID", unit}).value_or("0\n") != "0\n";
  }
  const auto id = dev::ReadPidFile(PidFileOf(*this));
  return id && dev::IsRunning(*id);
}

DevResult<> Service::Start() const {
  if (const std::string present = FileText(environment_file); present.contains("ETCD_") && !IsRunning()) {
    const std::string fitting = dev::SettingsForEtcdVersion(present, dev::VersionOfEtcdProgram(command.front()));
    if (fitting != present) PICKET_TRY(ReplaceFile(environment_file, fitting));
  }
  if (host->has_systemd()) {
    // This also reloads the drop-in files.
    PICKET_TRY(RunAs(host->self, {"systemctl", "enable", unit}));
    // A unit hides the master's directory, with the CA's key, only if that existed when the unit started.
    if (unit == "picket-master" && !IsRunning()) {
      std::ignore = RunAs(host->self, {"systemctl", "try-restart", "--no-block", "picket-gateway"});
    }
    if (!RunAs(host->self, {"systemctl", "start", unit})) return FailWithLog(*this, "did not start");
    return {};
  }
  if (IsRunning()) return {};
  for (const char* directory : {"/run/picket", "/var/log/picket"}) {
    PICKET_TRY(EnsureDirectory(host->Path(directory), host->server, 0750));
  }
  std::vector<std::string> args = VariablesOf(*this);
  args.insert(args.begin(), "--chdir=/");
  args.insert(args.end(), command.begin(), command.end());
  PICKET_TRY(dev::StartProcess("/usr/bin/env", args, LogFileOf(*this), dev::Life::kItsOwn, PidFileOf(*this)));
  return {};
}

DevResult<> Service::Stop() const {
  if (host->has_systemd()) {
    PICKET_TRY(RunAs(host->self, {"systemctl", "stop", unit}));
  } else if (const auto id = dev::ReadPidFile(PidFileOf(*this))) {
    dev::StopProcesses({*id}, kServiceStopTimeout);
  }
  return {};
}

std::string Service::Variable(const std::string& name) const {
  std::string value;
  for (const std::string& variable : VariablesOf(*this)) {
    if (variable.starts_with(name + "=")) value = variable.substr(name.size() + 1);
  }
  return value;
}

DevResult<> Service::Await(Machine& machine, const std::function<DevResult<>()>& ready) const {
  const std::chrono::milliseconds timeout(machine.options.timeout_ms);
  const auto deadline = std::chrono::steady_clock::now() + timeout;
  while (true) {
    const auto state = ready();
    if (!IsRunning()) return FailWithLog(*this, "has exited");
    if (state) return {};
    if (std::chrono::steady_clock::now() >= deadline) {
      return FailWithLog(*this, fmt::format("is not ready after {}: {}", FormatDuration(timeout), state.error().text));
    }
    machine.plan.Explain([*this, cause = state.error().text] {
      return fmt::format("{} is not ready: {}; {}", unit, cause, EndOfLog(*this));
    });
    std::this_thread::sleep_for(kReadyPollInterval);
  }
}

}  // namespace picket::cli::setup

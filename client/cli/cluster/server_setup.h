// The checks and steps that all three servers have: program, configuration file, ports, start and health.
// A configuration file that exists keeps its values, and they count.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/cli/cluster/machine.h"
#include "client/cli/cluster/service.h"
#include "common/obs/toml.h"

namespace picket::cli::setup {

class ServerSetup {
 public:
  // What it means if an existing file has another value.
  enum class Mismatch { kIgnore, kWarn, kRefuse };

  ServerSetup(Machine& machine, std::string role);

  const std::string& program() const { return service_.command.front(); }
  const Service& service() const { return service_; }
  const std::string& config_path() const { return service_.command.back(); }
  bool is_configured() const { return configured_; }
  // The value in the existing file, or else in the one to be written. Empty if it has none.
  std::string Value(const std::string& key) const;
  // The same for a setting that may be an array. A single string is split at its commas.
  std::vector<std::string> Values(const std::string& key) const;

  void Set(const std::string& key, const std::string& text, Mismatch mismatch = Mismatch::kIgnore);
  void SetList(const std::string& key, const std::vector<std::string>& texts, Mismatch mismatch);
  // Refuses to make a new server where the configuration shows that there has been one, as on an unmounted disk.
  void RefuseIfConfigured(const std::string& empty_directory) const;

  // Completes and checks the configuration. Plans to write it, to start the server, and to wait until it is healthy.
  void PlanStart();
  DevResult<> AwaitHealthy() const;

 private:
  void SetToml(const std::string& key, const std::string& toml, Mismatch mismatch);
  void SetAddresses();
  void PlanAddedPort(const std::string& key, const std::string& name);
  std::string Render() const;

  Machine* machine_;
  std::string role_;
  Service service_;
  bool configured_ = false;
  std::map<std::string, TomlValue> values_;
  std::map<std::string, std::string> wanted_;  // in TOML's spelling
};

// In TOML's spelling.
std::string TomlList(std::vector<std::string> texts);
// Refuses a port that is in use. `name` is its name for --port.
void CheckPortFree(Machine& machine, const std::string& name, uint16_t port);
// Plans a drop-in file for the unit, if there is systemd and no such file.
void PlanDropIn(Machine& machine, const Service& service, const std::string& name, const std::string& text);

}  // namespace picket::cli::setup

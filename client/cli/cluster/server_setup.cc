#include "client/cli/cluster/server_setup.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <cstring>

#include "client/cli/cluster/config_edit.h"
#include "client/cli/cluster/network.h"
#include "client/cli/launch/process.h"
#include "common/base/text_input.h"

namespace picket::cli::setup {
namespace {

constexpr char kFileHeader[] = "# Written once by picket cluster. You may edit this file.\n";

std::optional<TomlValue> ParseSetting(const std::string& toml) {
  const auto parsed = ParseToml("key = " + toml, "");
  if (!parsed || parsed->size() != 1 || parsed->begin()->second.kind == TomlValue::Kind::kOther) return std::nullopt;
  return parsed->begin()->second;
}

}  // namespace

ServerSetup::ServerSetup(Machine& machine, std::string role) : machine_(&machine), role_(std::move(role)) {
  const auto found = dev::FindServerProgram(role_);
  if (!found) machine.plan.Refuse(kExitNotFound, "picket-" + role_, "is missing; install the package picket-server");
  const bool instance = role_ == "chunkserver";
  service_ = {&machine.host,
              "picket-" + role_ + (instance ? "@disk1" : ""),
              {found.value_or(""), "--config", machine.host.ConfigOf(role_)}};
  configured_ = PathExists(config_path());
  if (auto parsed = ParseToml(FileText(config_path()), config_path())) {
    values_ = std::move(*parsed);
  } else {
    machine.plan.Refuse(kExitUsage, "", parsed.error().message);
  }
}

std::string ServerSetup::Value(const std::string& key) const {
  const auto found = values_.find(key);
  return found == values_.end() ? "" : found->second.text;
}

std::vector<std::string> ServerSetup::Values(const std::string& key) const {
  const auto found = values_.find(key);
  if (found == values_.end()) return {};
  if (found->second.kind == TomlValue::Kind::kStrings) return found->second.strings;
  return SplitNameList(found->second.text);
}

void ServerSetup::Set(const std::string& key, const std::string& text, Mismatch mismatch) {
  if (!text.empty()) SetToml(key, TomlQuote(text), mismatch);
}

void ServerSetup::SetList(const std::string& key, const std::vector<std::string>& texts, Mismatch mismatch) {
  if (!texts.empty()) SetToml(key, TomlList(texts), mismatch);
}

void ServerSetup::SetToml(const std::string& key, const std::string& toml, Mismatch mismatch) {
  const TomlValue value = ParseSetting(toml).value_or(TomlValue());
  wanted_[key] = toml;
  TomlValue& present = values_[key];
  if (!configured_) present = value;
  if (present.text == value.text && present.strings == value.strings) return;
  const char* const change = key == "listen" ? "for a new address run picket cluster change-address"
                             : key == "dir"  ? "for a new disk run picket cluster replace-disk"
                                             : "edit it";
  const std::string text = fmt::format(
      "exists without {} = {}, and is never overwritten; {}, or give the options that match it", key, toml, change);
  if (mismatch == Mismatch::kWarn) machine_->plan.Warn(config_path(), text);
  if (mismatch == Mismatch::kRefuse) machine_->plan.Refuse(kExitConflict, config_path(), text);
}

void ServerSetup::RefuseIfConfigured(const std::string& empty_directory) const {
  if (!configured_) return;
  const std::string otherwise = role_ == "chunkserver"
                                    ? "if the disk was replaced run picket cluster replace-disk"
                                    : fmt::format("for a new {} stop {} and move that file away", role_, service_.unit);
  machine_->plan.Refuse(
      kExitConflict, empty_directory,
      fmt::format("holds no {}, although {} exists; mount its disk, or {}", role_, config_path(), otherwise));
}

void ServerSetup::SetAddresses() {
  const bool running = service_.IsRunning();
  if (running && !configured_) {
    machine_->plan.Refuse(kExitConflict, service_.unit, "is running, but " + config_path() + " is missing; stop it");
  }
  for (const std::string key : {"listen", "data", "http", "s3"}) {
    const std::string name = key == "listen" ? role_ : fmt::format("{}-{}", role_, key);
    if (!machine_->options.ports.contains(name)) continue;
    if (key == "s3" && machine_->options.settings[role_].contains(key)) continue;
    if (key == "s3" && configured_ && !values_.contains(key)) {
      PlanAddedPort(key, name);
      continue;
    }
    const Endpoint wanted = machine_->At(name);
    const std::string advertised = Value(Value("advertise").empty() ? key : "advertise");
    const bool moved = key == "listen" && ParseEndpoint(advertised, wanted.port).value_or(Endpoint()) != wanted;
    Set(key, wanted.ToString(), moved ? Mismatch::kRefuse : Mismatch::kIgnore);
    if (const auto at = ParseEndpoint(Value(key), wanted.port); at && !running)
      CheckPortFree(*machine_, name, at->port);
  }
}

// For a port that the release which wrote the file did not have. It gets the host of `http`, and so reaches no further.
// The server has run without it, so an obstacle is only a warning.
void ServerSetup::PlanAddedPort(const std::string& key, const std::string& name) {
  SetupPlan& plan = machine_->plan;
  const std::string path = config_path();
  const uint16_t port = machine_->At(name).port;
  const Endpoint at(ParseEndpoint(Value("http"), port).value_or(Endpoint("127.0.0.1", port)).host, port);
  if (const int error = TryToListen(Endpoint(OwnIpOf(at.host).value_or(at.host), port)); error != 0) {
    return plan.Warn(at.ToString(),
                     fmt::format("{}, so {} stays off; free the port, or choose another with --port {}=N",
                                 strerror(error), key, name));
  }
  const auto text = WithSettings(FileText(path), {{key, TomlQuote(at.ToString())}}, path);
  if (!text) return plan.Warn(path, text.error().text);
  plan.Add(fmt::format("Add the setting {} to {}", key, path), [path, text] { return ReplaceFile(path, *text); });
  if (service_.IsRunning())
    plan.Warn(service_.unit, fmt::format("listens on {} after its next restart", at.ToString()));
}

std::string ServerSetup::Render() const {
  std::string text = fmt::format("{}# picket-{} --sample-config describes all settings.\n", kFileHeader, role_);
  for (const auto& [key, toml] : wanted_) text += fmt::format("{} = {}\n", key, toml);
  return text;
}

void ServerSetup::PlanStart() {
  SetupPlan& plan = machine_->plan;
  const Host& host = machine_->host;
  SetAddresses();
  for (const auto& [key, typed] : machine_->options.settings[role_]) {
    SetToml(key, ParseSetting(typed) ? typed : TomlQuote(typed), Mismatch::kWarn);
  }
  if (program().empty()) return;
  const std::string source = configured_ ? config_path() : "/dev/stdin";
  if (const auto valid = RunAs(host.server, {program(), "--check-config", "--config", source}, Render()); !valid) {
    std::string cause = valid.error().text;
    if (const size_t at = cause.find("/dev/stdin"); at != std::string::npos) cause.erase(0, cause.find(' ', at) + 1);
    plan.Refuse(kExitUsage, "the settings of the " + role_, cause);
  }
  if (!configured_) {
    plan.Add("Write " + config_path(), [*this, &host] { return EnsureFile(config_path(), Render(), host.self, 0644); });
  }
  plan.Add("Start " + service_.unit, [*this] { return service_.Start(); });
  plan.AddWait(fmt::format("Wait until the {} is healthy", role_), [*this] { return AwaitHealthy(); });
}

DevResult<> ServerSetup::AwaitHealthy() const {
  const auto http = ParseEndpoint(Value("http"));
  const auto ready = [&] {
    return http && http->port != 0 ? CheckHealthz(*http) : CheckReachable(machine_->At(role_));
  };
  return service_.Await(*machine_, ready);
}

std::string TomlList(std::vector<std::string> texts) {
  for (std::string& text : texts) text = TomlQuote(text);
  return fmt::format("[{}]", fmt::join(texts, ", "));
}

void CheckPortFree(Machine& machine, const std::string& name, uint16_t port) {
  const Endpoint at(machine.ip, port);
  if (const int error = TryToListen(at); error != 0) {
    machine.plan.Refuse(kExitConflict, at.ToString(),
                        fmt::format("{}; free the port, or choose another with --port {}=N", strerror(error), name));
  }
}

void PlanDropIn(Machine& machine, const Service& service, const std::string& name, const std::string& text) {
  if (!machine.host.has_systemd()) return;
  const std::string path = service.DropInPath(name);
  const std::string content = kFileHeader + text;
  if (!PathExists(path)) {
    machine.plan.Add("Write " + path, [=, &machine] { return EnsureFile(path, content, machine.host.self, 0644); });
  } else if (FileText(path) != content) {
    machine.plan.Warn(path, "differs from what this command would write, and is kept; check the paths in it");
  }
}

}  // namespace picket::cli::setup

#include <iostream>
#include <map>
#include <thread>

#include "picket/client.h"
#include "tests/fault/torture/worker/interfaces.h"

namespace picket::torture {
namespace {

struct StepLine {
  std::string action;
  std::string path;
  std::string argument;
  uint32_t stall_ms = 0;
  uint32_t timeout_ms = 0;
};

template <class T>
client::Result<std::string> WithoutText(const client::Result<T>& result) {
  if (!result) return std::unexpected(result.error());
  return "";
}

client::Result<std::string> PutStep(client::Client& cluster, const StepLine& step) {
  const client::CreateOptions options{
      .overwrite = true, .parents = true, .keep_attributes = true, .publish_at_close = true};
  if (step.stall_ms == 0) return WithoutText(cluster.WriteFile(step.path, step.argument, options));
  const auto writer = cluster.Create(step.path, options);
  if (!writer) return WithoutText(writer);
  auto done = WithoutText((*writer)->Write(step.argument));
  std::this_thread::sleep_for(std::chrono::milliseconds(step.stall_ms));
  if (done) done = WithoutText((*writer)->Close());
  if (!done) std::ignore = (*writer)->Abandon();
  return done;
}

client::Result<std::string> RunStep(client::Client& cluster, const StepLine& step) {
  const std::string& action = step.action;
  if (action == "put") return PutStep(cluster, step);
  if (action == "read") return cluster.ReadFile(step.path);
  if (action == "mkdir") return WithoutText(cluster.Mkdir(step.path, /*parents=*/true));
  if (action.starts_with("delete")) return cluster.Remove(step.path, action != "delete", /*skip_trash=*/true);
  if (action.starts_with("rename")) return WithoutText(cluster.Rename(step.path, step.argument, action == "rename"));
  if (action == "link") return WithoutText(cluster.Link(step.path, step.argument));
  if (action == "symlink") return WithoutText(cluster.Symlink(step.argument, step.path, {.overwrite = true}));
  const auto acl = action == "set_acl" ? client::ParseAcl(step.argument) : cluster.GetAcl(step.path);
  if (!acl) return WithoutText(acl);
  if (action == "set_acl") return WithoutText(cluster.ChangeAcl(step.path, client::AclChange::kSet, *acl));
  std::string text;
  for (const client::AclEntry& entry : *acl) text += entry.ToString() + ",";
  return text;
}

std::string AnswerLine(const client::Result<std::string>& result) {
  using enum client::ErrorKind;
  if (result) return "ok " + *result;
  const client::ErrorKind kind = result.error().kind;
  if (kind == kNotFound) return "missing";
  return kind == kAlreadyExists || kind == kNotEmpty ? "exists" : "unknown " + result.error().ToString();
}

}  // namespace

int ServeSteps() {
  std::ios::sync_with_stdio(false);
  std::map<uint32_t, client::Result<std::unique_ptr<client::Client>>> by_timeout;
  for (StepLine step; std::cin >> step.action >> step.path >> step.argument >> step.stall_ms >> step.timeout_ms;) {
    auto& cluster = by_timeout[step.timeout_ms];
    if (!cluster || *cluster == nullptr) {
      cluster =
          client::Client::Connect({.connect_timeout_ms = step.timeout_ms, .operation_timeout_ms = step.timeout_ms});
    }
    std::cout << AnswerLine(cluster ? RunStep(**cluster, step) : WithoutText(cluster)) << std::endl;
  }
  return 0;
}

}  // namespace picket::torture

// The attempts through S3 and WebHDFS. Each is one HTTP request on a connection of its own.
#include <fmt/format.h>

#include "client/gateway/base/options.h"
#include "tests/sim/workloads/hdfs_client.h"
#include "tests/sim/workloads/interface_calls.h"

namespace picket::sim::interfaces {
namespace {

// Returns the body of a successful response.
Task<Result<std::string>> ReadHttpResponse(gateway::ByteStream* stream) {
  constexpr std::string_view kHeadEnd = "\r\n\r\n";
  constexpr std::string_view kLength = "Content-Length: ";
  std::string bytes;
  size_t body_begin = 0;
  for (size_t end = SIZE_MAX; bytes.size() < end;) {
    const auto piece = co_await stream->ReadSome(1 << 20);
    if (!piece) co_return Fail(piece.error());
    bytes += piece->view();
    if (body_begin != 0 || !bytes.contains(kHeadEnd)) continue;
    body_begin = bytes.find(kHeadEnd) + kHeadEnd.size();
    const size_t length_at = bytes.find(kLength);
    end = body_begin + (length_at < body_begin ? std::stoul(bytes.substr(length_at + kLength.size(), 20)) : 0);
  }
  const int status = std::stoi(bytes.substr(bytes.find(' '), 4));
  bytes.erase(0, body_begin);
  if (status == 404 || bytes.starts_with(R"({"boolean":false})")) co_return Fail(Code::kNotFound, bytes);
  if (status < 300) co_return bytes;
  if (bytes.contains("FileAlreadyExistsException")) co_return Fail(Code::kAlreadyExists, bytes);
  const bool retried = status >= 500 || bytes.contains("RetriableException") || bytes.contains("StandbyException");
  co_return Fail(retried ? Code::kUnavailable : Code::kConflict, fmt::format("{} {}", status, bytes));
}

Task<Result<int>> RequestOverHttp(Env* env, StepCall call, uint16_t port, std::string target) {
  auto connection = co_await env->net().Connect(Endpoint(call.gateway(), port), call.timeout);
  if (!connection) co_return Fail(connection.error());
  const auto stream = std::make_shared<gateway::ByteStream>(*env, std::move(*connection));
  const Action action = call.step.action;
  const bool deletes = action == Action::kDelete || action == Action::kDeleteDirectory;
  const Buffer content = action == Action::kPut ? call.Content() : Buffer();
  stream->Send(fmt::format("{} {} HTTP/1.1\r\nHost: localhost\r\nContent-Length: {}\r\n\r\n",
                           call.step.reads() ? "GET" : (deletes ? "DELETE" : "PUT"), target, content.size()));
  if (!content.empty()) {
    const size_t half = content.size() / 2;
    stream->Send("", content.Slice(0, half));
    co_await env->Sleep(call.stall());
    stream->Send("", content.Slice(half, content.size() - half));
  }
  PICKET_CO_TRY(co_await AwaitResponse(stream, call.timeout, call.step.hides_disconnection));
  const StreamTimeout timer(*stream, call.timeout);
  const auto body = co_await ReadHttpResponse(stream.get());
  if (!body) co_return Fail(body.error());
  if (action == Action::kRead) co_return ValueOfContent(*body);
  constexpr std::string_view kAclEntry = "user:u";
  co_return body->contains(kAclEntry) ? std::stoi(body->substr(body->find(kAclEntry) + kAclEntry.size())) : 0;
}

std::string WebHdfsOperation(const StepCall& call) {
  switch (call.step.action) {
    case Action::kRead:
      return "OPEN&data=true";
    case Action::kDelete:
      return "DELETE";
    case Action::kDeleteDirectory:
      return "DELETE&recursive=true";
    case Action::kRename:
      return "RENAME&renameoptions=OVERWRITE&destination=" + call.to();
    case Action::kRenameDirectory:
      return "RENAME&renameoptions=NONE&destination=" + call.to();
    case Action::kSetAcl:
      return "SETACL&aclspec=" + call.AclText();
    case Action::kGetAcl:
      return "GETACLSTATUS";
    default:
      return "CREATE&overwrite=true&data=true";
  }
}

}  // namespace

Task<Result<int>> CallS3(Env* env, StepCall call) {
  // Without security, any signature is accepted.
  std::string target = fmt::format("{}?AWSAccessKeyId={}&Signature=any&Expires={}", call.path(), call.user,
                                   (Nanos(env->WallNanos()) + 24h) / 1s);
  return RequestOverHttp(env, std::move(call), gateway::kS3Port, std::move(target));
}

Task<Result<int>> CallWebHdfs(Env* env, StepCall call) {
  std::string target = fmt::format("/webhdfs/v1{}?user.name={}&op={}", call.path(), call.user, WebHdfsOperation(call));
  return RequestOverHttp(env, std::move(call), gateway::kHttpPort, std::move(target));
}

}  // namespace picket::sim::interfaces

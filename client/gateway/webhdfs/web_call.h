// One WebHDFS request, and the operations that answer it. Runs on one executor.
#pragma once

#include <functional>
#include <map>
#include <string_view>
#include <tuple>

#include "client/gateway/base/client_locks.h"
#include "client/gateway/hadoop/gateway_actor.h"
#include "client/gateway/http/conditions.h"
#include "client/gateway/http/json.h"
#include "client/gateway/webhdfs/front_end.h"

namespace picket::gateway {

struct WebCall {
  GatewayActor actor;
  Exchange& http;
  Url url;
  WebConditions conditions;

  Status Answer(Json body) const {
    RespondWithJson(http, 200, std::move(body));
    return {};
  }
  // Answers with the result of `operation`: nothing, a boolean or a path. It is not started if a parameter was bad, so
  // it must do nothing until it is awaited.
  template <class T>
  Task<Status> Run(Task<Result<T>> operation) const {
    PICKET_CO_TRY(url.problem());
    const auto result = co_await std::move(operation);
    if (!result) co_return Fail(result.error());
    if constexpr (!std::is_void_v<T>) co_return Answer({{std::is_same_v<T, bool> ? "boolean" : "Path", *result}});
    co_return Done();
  }
  // `lines`, from JsonLines, go into the first array of `body`, which is empty.
  Status AnswerInLines(Json body, const std::string& lines) const {
    std::string text = JsonText(std::move(body));
    http.Respond(200, kJsonType, text.insert(text.find('[') + 1, lines));
    return {};
  }
  Status Done() const {
    http.Respond(200, kBytesType, "");
    return {};
  }
  // Answers 304, 409 or 412 with the present version, and returns true, if the conditions do not hold.
  bool Refused(const proto::FileStatus* present) const;
  // Responds with a status that RespondWithError does not give. `more` is as for ExceptionJson.
  void Refuse(unsigned status, const Error& error, const Json& more = Json::object()) const;
  void AddETag(const proto::FileStatus& status) const;
};

// How an operation treats the conditions of its request.
enum WebConditionUse : uint8_t {
  kBefore,   // judged before it runs and, if it changes something, again by the master
  kOwn,      // it judges them against the status that it answers with
  kRefused,  // the master cannot check them
};

struct WebOperation {
  std::string_view method;
  std::function<Task<Status>(WebCall& call)> run;
  WebConditionUse conditions = kBefore;
};
using WebOperations = std::map<std::string_view, WebOperation, std::less<>>;  // by name, in lower case

// Passes required parameters to an operation of hadoop/. The braces make the first missing one the one reported.
auto OpTo(auto operation, auto... names) {
  return [=](WebCall& call) {
    return call.Run(
        std::apply(std::bind_front(operation, std::ref(call.actor)), std::tuple{call.url.Required(names)...}));
  };
}

void AddAclOperations(WebOperations* operations);        // ops_acl.cc
void AddNamespaceOperations(WebOperations* operations);  // ops_namespace.cc
void AddAttributeOperations(WebOperations* operations);  // ops_attributes.cc
void AddCodingOperations(WebOperations* operations);     // ops_coding.cc
void AddContentOperations(WebOperations* operations);    // ops_content.cc
void AddLocationOperations(WebOperations* operations);   // ops_locations.cc
void AddSnapshotOperations(WebOperations* operations);   // ops_snapshots.cc
void AddTokenOperations(WebOperations* operations);      // ops_tokens.cc
void AddWatchOperations(WebOperations* operations);      // ops_watch.cc

// The path in the file system. REQUIRES, also for RunWebCall: the URL's path begins with kWebHdfsPrefix.
std::string WebPathOf(const Url& url);
Task<> RunWebCall(Context& context, Exchange& http, Url url, CallContext caller, ClientLocks locks);
// With the status and the exception that WebHDFS has for it. Does nothing if the response has begun.
void RespondWithError(Exchange& http, const Error& error, const RequestInfo& request = {});

}  // namespace picket::gateway

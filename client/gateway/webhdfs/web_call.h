// One WebHDFS request, and the operations that answer it. Runs on one executor.
#pragma once

#include <map>
#include <string_view>

#include "client/gateway/hadoop/actor.h"
#include "client/gateway/http/conditions.h"
#include "client/gateway/http/exchange.h"
#include "client/gateway/http/json.h"
#include "client/gateway/http/url.h"
#include "client/gateway/webhdfs/front_end.h"

namespace picket::gateway {

struct WebCall {
  Actor actor;
  Exchange& http;
  Url url;
  WebConditions conditions;

  Status Answer(Json body) const {
    RespondWithJson(http, 200, std::move(body));
    return {};
  }
  // An empty 200 if it succeeded.
  Status Done(Status outcome) const {
    if (outcome) http.Respond(200, kBytesType, "");
    return outcome;
  }
  // Answers 304, 409 or 412 with the present version, and returns true, if the conditions do not hold.
  bool Refused(const proto::FileStatus* present) const;
  // Responds with a status that RespondWithError does not give. `more` is as for ExceptionJson.
  void Refuse(unsigned status, const Error& error, const Json& more = Json::object()) const;
  void AddETag(const proto::FileStatus& status) const;
};

struct WebOperation {
  enum class Conditions : uint8_t {
    kBefore,   // judged before it runs and, if it changes something, again by the master
    kOwn,      // it judges them against the status that it answers with
    kRefused,  // the master cannot check them
  };
  std::string_view method;
  Task<Status> (*run)(WebCall& call) = nullptr;
  Conditions conditions = Conditions::kBefore;
};
using WebOperations = std::map<std::string_view, WebOperation, std::less<>>;  // by name, in lower case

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
Task<> RunWebCall(Context& context, Exchange& http, Url url, CallContext caller);
// With the status and the exception that WebHDFS has for it. Does nothing if the response has begun.
void RespondWithError(Exchange& http, const Error& error, const RequestInfo& request = {});

}  // namespace picket::gateway

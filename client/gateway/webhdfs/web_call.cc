#include "client/gateway/webhdfs/web_call.h"

#include <fmt/format.h>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/webhdfs/json.h"
#include "common/base/printable.h"

namespace picket::gateway {
namespace {

const WebOperations& AllWebOperations() {
  static const WebOperations kOperations = [] {
    WebOperations operations;
    for (const auto add :
         {AddAclOperations, AddNamespaceOperations, AddAttributeOperations, AddCodingOperations, AddContentOperations,
          AddLocationOperations, AddSnapshotOperations, AddTokenOperations, AddWatchOperations}) {
      add(&operations);
    }
    return operations;
  }();
  return kOperations;
}

// What the conditions are about. A rename's "must not exist" is about its destination.
std::string SubjectPath(const WebCall& call) {
  const bool destination = call.conditions.wants_absent() && Lowered(call.url.Text("op")) == "rename";
  return destination ? call.url.Text("destination") : call.actor.request.path;
}

// Its status, if it exists.
Task<Result<std::optional<proto::FileStatus>>> SubjectOf(WebCall& call) {
  GatewayActor subject(call.actor.context, call.actor.fs.call());
  subject.names = call.actor.names;
  PICKET_CO_TRY(subject.About(SubjectPath(call)));
  proto::FileStatus status;
  const Status found = co_await Stat(subject, &status);
  if (found) co_return status;
  if (IsAbsent(found.error())) co_return std::nullopt;
  co_return Fail(found.error());
}

Task<Status> RunWithConditions(WebCall& call, const WebOperation& operation) {
  if (call.conditions.empty() || operation.conditions == kOwn) {
    co_return co_await operation.run(call);
  }
  if (operation.conditions == kRefused) {
    co_return Fail(Code::kUnsupported, fmt::format("op={} takes no conditions", call.url.Text("op")));
  }
  auto subject = co_await SubjectOf(call);
  if (!subject) co_return Fail(subject.error());
  if (call.Refused(*subject ? &**subject : nullptr)) co_return Status();
  call.actor.conditions = call.conditions.Pinned(*subject ? &**subject : nullptr);
  const Status done = co_await operation.run(call);
  if (done || call.http.begun()) co_return done;
  const Code code = done.error().code;
  if (code != Code::kConflict && code != Code::kLeaseConflict && code != Code::kNotFound) co_return done;
  // Somebody may have been faster. An append finds its file gone if that was replaced meanwhile.
  subject = co_await SubjectOf(call);
  if (subject && call.Refused(*subject ? &**subject : nullptr)) co_return Status();
  co_return done;
}

Task<Status> Dispatch(Context& context, Exchange& http, Url url, CallContext caller, ClientLocks* locks,
                      RequestInfo* info) {
  // Hadoop's client tries its credentials with this method before an operation on tokens.
  if (http.request().method == "OPTIONS" && context.options.secure()) {
    info->operation = "options";
    http.AddHeader("Allow", "GET, HEAD, PUT, POST, DELETE, OPTIONS");
    http.Respond(200, "", "");
    co_return Status();
  }
  const std::string op = url.Text("op");
  const auto operation = AllWebOperations().find(Lowered(op));
  const std::string_view method = http.head_only() ? "GET" : std::string_view(http.request().method);
  if (operation == AllWebOperations().end()) {
    co_return Fail(
        op.empty() ? Code::kInvalidArgument : Code::kUnsupported,
        fmt::format("Invalid value for webhdfs parameter \"op\": Picket has no operation '{}'", Abbreviated(op)));
  }
  info->operation = operation->first;
  if (operation->second.method != method) {
    co_return Fail(Code::kInvalidArgument,
                   fmt::format("Invalid value for webhdfs parameter \"op\": {} needs the method {}", op,
                               operation->second.method));
  }
  PICKET_CO_ASSIGN(conditions, WebConditions::Of(http.request(), url));
  PICKET_CO_TRY(co_await context.roster.CheckMasterAround());
  if (!locks->sequencers().empty()) PICKET_CO_TRY(co_await locks->Apply(context.client, &caller));
  WebCall call{GatewayActor(context, std::move(caller)), http, std::move(url), std::move(conditions)};
  info->user = call.actor.user();
  info->host = call.actor.client_address();
  call.actor.request.operation = info->operation;
  const std::string_view agent = http.request().Header("user-agent");  // Hadoop's client sends that of the JDK
  call.actor.names.escapes_colons = agent.starts_with("Java/") || agent.contains(" Java/");
  PICKET_CO_TRY(call.actor.About(info->path));
  co_return co_await RunWithConditions(call, operation->second);
}

}  // namespace

std::string WebPathOf(const Url& url) {
  return url.path() == kWebHdfsPrefix ? "/" : url.path().substr(kWebHdfsPrefix.size());
}

void WebCall::AddETag(const proto::FileStatus& status) const {
  if (const std::string tag = ETagOf(status); !tag.empty()) http.AddHeader("ETag", tag);
}

bool WebCall::Refused(const proto::FileStatus* present) const {
  const unsigned status = conditions.Judge(present, http.request().method == "GET" || http.head_only());
  if (status == 0) return false;
  if (present != nullptr) AddETag(*present);
  if (status == 304) {
    http.Respond(status, "", "");
    return true;
  }
  const uint64_t version = present == nullptr ? 0 : present->mod_revision();
  const std::string state = present == nullptr ? "does not exist"
                            : present->open()
                                ? "is being written"
                                : fmt::format("is at resourceVersion {}, ETag {}", version, ETagOf(*present));
  const Error error =
      Error(Code::kConflict, fmt::format("the condition does not hold: '{}' {}", SubjectPath(*this), state))
          .WithNextStep("read it again, and repeat the change on what is there now");
  Refuse(status, error, {{"resourceVersion", std::to_string(version)}});
  return true;
}

void WebCall::Refuse(unsigned status, const Error& error, const Json& more) const {
  actor.context.refusals.Add("webhdfs", actor.request, error);
  RespondWithJson(http, status, ExceptionJson(ToJava(error), more));
}

void RespondWithError(Exchange& http, const Error& error, const RequestInfo& request) {
  if (http.begun()) return;
  JavaException exception = ToJava(error, request);
  const bool bad_argument = error.code == Code::kInvalidArgument && error.detail != ErrorDetail::kInvalidAcl;
  if (bad_argument) exception.class_name = "java.lang.IllegalArgumentException";
  const bool bad_request = bad_argument || error.code == Code::kUnsupported;
  const bool no_path = error.code == Code::kNotFound && error.detail != ErrorDetail::kNoXattr;
  const unsigned status = no_path ? 404 : bad_request ? 400 : error.code == Code::kInternal ? 500 : 403;
  RespondWithJson(http, status, ExceptionJson(exception));
}

Task<> RunWebCall(Context& context, Exchange& http, Url url, CallContext caller, ClientLocks locks) {
  RequestInfo info{.operation = "unsupported", .path = WebPathOf(url)};
  const Status done = co_await Dispatch(context, http, std::move(url), std::move(caller), &locks, &info);
  context.counters.Count("webhdfs", info.operation, done.has_value());
  if (done) co_return;
  info.host = http.client_ip();
  if (!http.begun() || done.error().code != Code::kConnectionLost) context.refusals.Add("webhdfs", info, done.error());
  RespondWithError(http, WithWebLockAdvice(done.error(), context.options.secure()), info);
}

}  // namespace picket::gateway

// The operations that delete objects. A missing key is a success, unless the request has If-Match
// (S3 User Guide, "How to perform conditional deletes"). Conditions on the size or time alone do not change that.
#include <fmt/format.h>

#include "client/gateway/s3/object.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/mutation.h"
#include "common/env/sync.h"

namespace picket::gateway::s3 {
namespace {

Task<S3Status> DeleteOnce(Call& call, const std::string& key, const Preconditions& conditions) {
  proto::Conditions pinned;
  if (!conditions.empty()) {
    PICKET_CO_ASSIGN(object, co_await FindObject(call, {call.name.bucket, key}));
    PICKET_CO_TRY(conditions.Check(object));
    pinned = object.Pin();
  }
  co_return co_await call.bucket.Delete(key, !call.context.options.trash, std::move(pinned));
}

Task<S3Status> DeleteKey(Call& call, std::string key, Preconditions conditions) {
  const bool must_exist = !conditions.match.empty() && !PICKET_MUTANT(s3_delete_if_match);
  if (!must_exist && !CheckKey(key)) co_return S3Status();
  S3Status deleted = co_await DeleteOnce(call, key, conditions);
  if (FailedWith(deleted, kConditionalRequestConflict)) deleted = co_await DeleteOnce(call, key, conditions);
  co_return FailedWith(deleted, kNoSuchKey) && !must_exist ? S3Status() : std::move(deleted);
}

Task<S3Status> DeleteListed(Call& call, const XmlElement& object) {
  Fields headers;
  for (const XmlElement& field : object.children) {
    if (field.name == "ETag") {
      headers["if-match"] = field.text;
    } else if (field.name == "LastModifiedTime") {
      headers["x-amz-if-match-last-modified-time"] = field.text;
    } else if (field.name == "Size") {
      headers["x-amz-if-match-size"] = field.text;
    } else if (field.name == "VersionId") {
      if (!field.text.empty()) PICKET_CO_TRY(CheckVersionId(field.text));
    } else if (field.name != "Key") {
      co_return Refuse(kNotImplemented, "Picket does not support the element " + Quote(field.name));
    }
  }
  PICKET_CO_ASSIGN(conditions, Preconditions::Of(headers));
  co_return co_await DeleteKey(call, std::string(object.TextOf("Key")), std::move(conditions));
}

// An error that all keys would meet fails the whole request, since many clients do not look at those of single keys.
Task<> DeleteInLane(Call& call, const XmlElement& object, S3Status* result, S3Status* whole) {
  if (!*whole) co_return;
  *result = co_await DeleteListed(call, object);
  for (const ErrorKind kind : {kNoSuchBucket, kStaleSequencer, kInvalidToken, kServiceUnavailable}) {
    if (FailedWith(*result, kind)) *whole = *result;
  }
}

}  // namespace

Task<S3Status> DeleteObject(Call& call) {
  PICKET_CO_TRY(co_await DeleteKey(call, call.name.key, call.conditions));
  co_return call.reply.SendEmpty(204);
}

Task<S3Status> DeleteObjects(Call& call) {
  PICKET_CO_ASSIGN(root, ParseXml(call.document, "Delete"));
  const bool quiet = Lowered(Trim(root.TextOf("Quiet"))) == "true";
  std::vector<XmlElement>& objects = root.children;
  std::erase_if(objects, [](const XmlElement& element) { return element.name == "Quiet"; });
  const auto valid = [](const XmlElement& element) {
    return element.name == "Object" && !element.TextOf("Key").empty();
  };
  if (objects.empty() || objects.size() > kMaxPageEntries || !std::ranges::all_of(objects, valid))
    co_return Refuse(kMalformedXml,
                     fmt::format("the request must list 1 to {} objects, each with a Key", kMaxPageEntries));

  std::vector<S3Status> results(objects.size());
  S3Status whole;
  const auto step = [&](size_t i) { return DeleteInLane(call, objects[i], &results[i], &whole); };
  co_await InLanes(&call.context.env, kMasterRequestsInFlight, objects.size(), step);
  if (!whole) co_return whole;
  const auto guarded = [](const S3Status& one) { return !one && one.error().cause.detail == ErrorDetail::kGuarded; };
  if (std::ranges::all_of(results, guarded)) co_return results.front();
  XmlWriter xml("DeleteResult");
  for (size_t i = 0; i < objects.size(); ++i) {
    if (results[i] && quiet) continue;
    xml.Open(results[i] ? "Deleted" : "Error").Add("Key", objects[i].TextOf("Key"));
    if (const XmlElement* version = objects[i].Find("VersionId")) xml.Add("VersionId", version->text);
    if (!results[i]) xml.Add("Code", results[i].error().kind.name).Add("Message", results[i].error().Message());
    xml.Close();
  }
  co_return co_await call.reply.SendXml(xml);
}

}  // namespace picket::gateway::s3

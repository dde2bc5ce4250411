// The WebHDFS operations on attributes and quotas.
#include <utility>

#include "client/gateway/hadoop/rules.h"
#include "client/gateway/webhdfs/web_call.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/text_input.h"

namespace picket::gateway {
namespace {

Task<Status> SetPermissionOp(WebCall& call) {
  const int64_t mode = call.url.Number("permission", 0755, 0, 01777, 8);
  co_return co_await call.Run(SetPermission(call.actor, static_cast<uint64_t>(mode)));
}

Task<Status> SetOwnerOp(WebCall& call) {
  if (!call.url.Has("owner") && !call.url.Has("group"))
    co_return Fail(Code::kInvalidArgument, "owner and group are both empty");
  co_return co_await call.Run(SetOwner(call.actor, call.url.Text("owner"), call.url.Text("group")));
}

Task<Status> SetTimesOp(WebCall& call) {
  const int64_t mtime = call.url.Number("modificationtime", -1, -1);
  const int64_t atime = call.url.Number("accesstime", -1, -1);
  co_return co_await call.Run(SetTimes(call.actor, mtime, atime));
}

Json HotPolicyJson() {
  return {
      {"copyOnCreateFile", false}, {"creationFallbacks", Json::array()},    {"id", kHotPolicyId},
      {"name", kHotPolicy},        {"replicationFallbacks", Json::array()}, {"storageTypes", Json::array({"DISK"})}};
}

Task<Status> GetPolicyOp(WebCall& call) {
  PICKET_CO_TRY(co_await CheckAccess(call.actor, kReadRight));
  co_return call.Answer({{"BlockStoragePolicy", HotPolicyJson()}});
}

Task<Status> AllPoliciesOp(WebCall& call) {
  co_return call.Answer({{"BlockStoragePolicies", {{"BlockStoragePolicy", Json::array({HotPolicyJson()})}}}});
}

Task<Status> CheckAccessOp(WebCall& call) {
  const std::string action = call.url.Required("fsaction");
  PICKET_CO_TRY(call.url.problem());
  uint32_t rights = 0;
  for (size_t i = 0; i < 3; ++i) {
    if (action.size() != 3 || (action[i] != '-' && action[i] != "rwx"[i])) {
      co_return Fail(Code::kInvalidArgument, "the parameter \"fsaction\" must look like r-x");
    }
    rights = rights << 1 | (action[i] != '-' ? 1 : 0);
  }
  co_return co_await call.Run(CheckAccess(call.actor, rights));
}

template <bool kSummary>
Task<Status> UsageOp(WebCall& call) {
  Usage usage;
  PICKET_CO_TRY(co_await GetUsage(call.actor, kSummary, &usage));
  const proto::SummaryResponse& sum = usage.summary;
  Json json = kSummary ? Json{{"directoryCount", sum.directories()},
                              {"ecPolicy", usage.coding_policy},
                              {"fileCount", sum.files()},
                              {"length", sum.bytes()}}
                       : Json{{"fileAndDirectoryCount", sum.directories() + sum.files()}};
  if (const proto::SummaryResponse& past = sum.in_snapshots(); kSummary && past.ByteSizeLong() > 0) {
    json["snapshotDirectoryCount"] = past.directories();
    json["snapshotFileCount"] = past.files();
    json["snapshotLength"] = past.bytes();
    json["snapshotSpaceConsumed"] = past.bytes_with_replicas();
  }
  json["quota"] = usage.name_quota;
  json["spaceConsumed"] = sum.bytes_with_replicas();
  json["spaceQuota"] = usage.space_quota;
  json["typeQuota"] = Json::object();
  co_return call.Answer({{kSummary ? "ContentSummary" : "QuotaUsage", std::move(json)}});
}

Task<Status> SetQuotaOp(WebCall& call) {
  const int64_t names = call.url.Number("namespacequota", kQuotaUnchanged, -1);
  const int64_t bytes = call.url.Number("storagespacequota", kQuotaUnchanged, -1);
  co_return co_await call.Run(SetQuota(call.actor, names, bytes));
}

// As getfattr writes values: "text", 0x and hex digits, or 0s and base64.
std::string EncodedXattr(const std::string& value, std::string_view encoding) {
  if (encoding == "hex") return "0x" + BytesToHex(value);
  return encoding == "base64" ? "0s" + ToBase64(value) : '"' + value + '"';
}

Result<std::string> DecodedXattr(const std::string& text) {
  if (text.size() >= 2 && text.front() == '"' && text.back() == '"') return text.substr(1, text.size() - 2);
  const std::string prefix = Lowered(text.substr(0, 2));
  if (prefix != "0x" && prefix != "0s") return text;
  const std::string digits = text.substr(2);
  auto bytes = prefix == "0x" ? BytesFromHex(digits) : FromBase64(TrimSpace(digits));
  if (!bytes) return Fail(Code::kInvalidArgument, "the attribute's value is not what its " + prefix + " says");
  return std::move(*bytes);
}

Task<Status> GetXattrsOp(WebCall& call) {
  const std::string encoding = Lowered(call.url.Text("encoding", "text"));
  if (encoding != "text" && encoding != "hex" && encoding != "base64") {
    co_return Fail(Code::kInvalidArgument, "the parameter \"encoding\" must be text, hex or base64");
  }
  proto::XattrResponse found;
  PICKET_CO_TRY(co_await GetXattrs(call.actor, call.url.All("xattr.name"), &found));
  Json items = Json::array();
  for (const proto::Xattr& xattr : found.xattrs()) {
    items.push_back({{"name", xattr.name()}, {"value", EncodedXattr(xattr.value(), encoding)}});
  }
  co_return call.Answer({{"XAttrs", std::move(items)}});
}

// The names are a JSON array inside a JSON string.
Task<Status> ListXattrsOp(WebCall& call) {
  proto::XattrResponse found;
  PICKET_CO_TRY(co_await GetXattrs(call.actor, {}, &found));
  co_return call.Answer({{"XAttrNames", JsonText(JsonArray(found.xattrs(), &proto::Xattr::name))}});
}

Task<Status> SetXattrOp(WebCall& call) {
  const std::string name = call.url.Required("xattr.name");
  PICKET_CO_TRY(call.url.problem());
  PICKET_CO_ASSIGN(value, DecodedXattr(call.url.Text("xattr.value")));
  const std::string flags = Lowered(call.url.Text("flag", "create,replace"));
  if (!flags.contains("create") && !flags.contains("replace")) {
    co_return Fail(Code::kInvalidArgument, "the parameter \"flag\" must be CREATE, REPLACE or both");
  }
  co_return co_await call.Run(SetXattr(call.actor, name, value, flags.contains("create"), flags.contains("replace")));
}

}  // namespace

void AddAttributeOperations(WebOperations* operations) {
  const auto default_policy = OpTo([](Actor& actor) { return SetStoragePolicy(actor, ""); });
  operations->insert({
      {"setpermission", {"PUT", SetPermissionOp}},
      {"setowner", {"PUT", SetOwnerOp}},
      {"settimes", {"PUT", SetTimesOp}},
      {"setstoragepolicy", {"PUT", OpTo(SetStoragePolicy, "storagepolicy")}},
      {"unsetstoragepolicy", {"POST", default_policy}},
      {"satisfystoragepolicy", {"PUT", default_policy}},
      {"getstoragepolicy", {"GET", GetPolicyOp}},
      {"getallstoragepolicy", {"GET", AllPoliciesOp, kRefused}},
      {"checkaccess", {"GET", CheckAccessOp, kRefused}},
      {"getcontentsummary", {"GET", UsageOp<true>, kRefused}},
      {"getquotausage", {"GET", UsageOp<false>, kRefused}},
      {"setquota", {"PUT", SetQuotaOp, kRefused}},
      {"getxattrs", {"GET", GetXattrsOp}},
      {"listxattrs", {"GET", ListXattrsOp}},
      {"setxattr", {"PUT", SetXattrOp}},
      {"removexattr", {"PUT", OpTo(RemoveXattr, "xattr.name")}},
  });
}

}  // namespace picket::gateway

// The calls that change names and attributes, or read attributes.
#include "client/gateway/hadoop/rules.h"
#include "client/gateway/hdfs/calls.h"
#include "client/gateway/hdfs/mapping.h"

namespace picket::gateway {
namespace {

using hadoop::Empty;
using hadoop::Number;
using hadoop::PathAndNumbers;
using hadoop::PathAndText;

Task<Status> MkdirsCall(Actor& actor, const hadoop::PermissionRequest& request, Number* response) {
  response->set_value(1);
  co_return co_await MakeDirectories(actor, ModeOf(request.permission()), ModeOf(request.unmasked()),
                                     request.parents());
}

Task<Status> TruncateCall(Actor& actor, const hadoop::TruncateRequest& request, Number* response) {
  response->set_value(1);
  co_return co_await Truncate(actor, request.length(), HolderOf(actor.user(), request.client()));
}

Task<Status> ConcatCall(Actor& actor, const hadoop::ConcatRequest& request, Empty*) {
  PICKET_CO_TRY(actor.About(request.target()));
  co_return co_await hadoop_rules::Concat(actor, {request.sources().begin(), request.sources().end()});
}

Task<Status> SetPermissionCall(Actor& actor, const hadoop::PermissionRequest& request, Empty*) {
  co_return co_await SetPermission(actor, ModeOf(request.permission()));
}

template <class Request>
Task<Status> GetPolicyCall(Actor& actor, const Request&, hadoop::PolicyResponse* response) {
  if (std::is_same_v<Request, PathRequest>) PICKET_CO_TRY(co_await CheckAccess(actor, kReadRight));
  hadoop::PolicyResponse::Policy* policy = response->mutable_policy();
  policy->set_id(kHotPolicyId);
  policy->set_name(std::string(kHotPolicy));
  policy->mutable_storage_type()->set_value(kDiskStorage);
  co_return Status();
}

Task<Status> ContentSummaryCall(Actor& actor, const PathRequest&, hadoop::ContentSummaryResponse* response) {
  Usage usage;
  PICKET_CO_TRY(co_await GetUsage(actor, /*itemised=*/true, &usage));
  const proto::SummaryResponse& sum = usage.summary;
  hadoop::ContentSummaryResponse::Summary* out = response->mutable_summary();
  out->set_length(sum.bytes());
  out->set_files(sum.files());
  out->set_directories(sum.directories());
  out->set_name_quota(usage.name_quota);
  out->set_space(sum.bytes_with_replicas());
  out->set_space_quota(usage.space_quota);
  out->set_snapshot_length(sum.in_snapshots().bytes());
  out->set_snapshot_files(sum.in_snapshots().files());
  out->set_snapshot_directories(sum.in_snapshots().directories());
  out->set_snapshot_space(sum.in_snapshots().bytes_with_replicas());
  out->set_coding_policy(std::string(usage.coding_policy));
  co_return Status();
}

Task<Status> QuotaUsageCall(Actor& actor, const PathRequest&, hadoop::UsageResponse* response) {
  Usage usage;
  PICKET_CO_TRY(co_await GetUsage(actor, /*itemised=*/false, &usage));
  hadoop::SixNumbers* out = response->mutable_usage();
  out->set_first(usage.summary.files() + usage.summary.directories());
  out->set_second(static_cast<uint64_t>(usage.name_quota));
  out->set_third(usage.summary.bytes_with_replicas());
  out->set_fourth(static_cast<uint64_t>(usage.space_quota));
  co_return Status();
}

Task<Status> SetQuotaCall(Actor& actor, const PathAndNumbers& request, Empty*) {
  if (request.has_third()) co_return Fail(Code::kUnsupported, "quotas by storage type are not supported");
  co_return co_await SetQuota(actor, static_cast<int64_t>(request.first()), static_cast<int64_t>(request.second()));
}

template <bool kWithValues>
Task<Status> GetXattrsCall(Actor& actor, const hadoop::XattrRequest& request, hadoop::XattrResponse* response) {
  std::vector<std::string> names;
  for (const hadoop::Xattr& xattr : request.xattrs()) names.push_back(FullName(xattr));
  proto::XattrResponse found;
  PICKET_CO_TRY(co_await GetXattrs(actor, std::move(names), &found));
  for (const proto::Xattr& xattr : found.xattrs()) {
    hadoop::Xattr* out = response->add_xattrs();
    DescribeXattrName(xattr.name(), out);
    if (kWithValues) out->set_value(xattr.value());
  }
  co_return Status();
}

template <bool kSet>
Task<Status> ChangeXattrCall(Actor& actor, const hadoop::XattrRequest& request, Empty*) {
  if (request.xattrs_size() != 1) co_return Fail(Code::kInvalidArgument, "the request must name one attribute");
  const hadoop::Xattr& xattr = request.xattrs(0);
  const uint32_t flags = request.flags() == 0 ? 3 : request.flags();
  if (kSet) co_return co_await SetXattr(actor, FullName(xattr), xattr.value(), (flags & 1) != 0, (flags & 2) != 0);
  co_return co_await RemoveXattr(actor, FullName(xattr));
}

}  // namespace

void AddNamespaceCalls(Calls* calls) {
  calls->insert({
      {"mkdirs", CallOf(MkdirsCall, kMutates)},
      {"createSymlink",
       CallTo(CreateSymlink, kMutates, &hadoop::SymlinkRequest::target, &hadoop::SymlinkRequest::parents)},
      {"getLinkTarget", CallTo(GetLinkTarget, !kMutates)},
      {"rename", CallTo(Rename, kMutates, &PathAndText::text)},
      {"rename2", CallTo(RenameExactly, kMutates, &PathAndText::text, &PathAndText::flag)},
      {"delete", CallTo(Delete, kMutates, &PathAndNumbers::first)},
      {"truncate", CallOf(TruncateCall, kMutates)},
      {"concat", CallOf(ConcatCall, kMutates)},
      {"setPermission", CallOf(SetPermissionCall, kMutates)},
      {"setOwner", CallTo(SetOwner, kMutates, &hadoop::OwnerRequest::owner, &hadoop::OwnerRequest::group)},
      {"setTimes", CallTo(SetTimes, kMutates, &PathAndNumbers::first, &PathAndNumbers::second)},
      {"setStoragePolicy", CallTo(SetStoragePolicy, !kMutates, &PathAndText::text)},
      {"unsetStoragePolicy", CallTo(SetStoragePolicy, !kMutates, &PathAndText::text)},
      {"satisfyStoragePolicy", CallTo(SetStoragePolicy, !kMutates, &PathAndText::text)},
      {"getStoragePolicy", CallOf(GetPolicyCall<PathRequest>)},
      {"getStoragePolicies", CallOf(GetPolicyCall<Empty>)},
      {"setReplication", CallTo(SetReplication, kMutates, &PathAndNumbers::first)},
      {"checkAccess", CallTo(CheckAccess, !kMutates, &PathAndNumbers::first)},
      {"getContentSummary", CallOf(ContentSummaryCall)},
      {"getQuotaUsage", CallOf(QuotaUsageCall)},
      {"setQuota", CallOf(SetQuotaCall, kMutates)},
      {"getXAttrs", CallOf(GetXattrsCall<true>)},
      {"listXAttrs", CallOf(GetXattrsCall<false>)},
      {"setXAttr", CallOf(ChangeXattrCall<true>, kMutates)},
      {"removeXAttr", CallOf(ChangeXattrCall<false>, kMutates)},
  });
}

}  // namespace picket::gateway

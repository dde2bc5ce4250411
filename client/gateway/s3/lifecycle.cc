#include "client/gateway/s3/lifecycle.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/bucket_settings.h"
#include "client/gateway/s3/wire/lifecycle_xml.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/volume_paths.h"
#include "common/rpc/lifecycle_rules.h"

namespace picket::gateway::s3 {
namespace {

// It concerns only transitions, but Terraform waits until the rules come back with it.
constexpr std::string_view kMinimumSizeHeader = "x-amz-transition-default-minimum-object-size";

std::string_view MinimumSizeName(bool varies) {
  return varies ? "varies_by_storage_class" : "all_storage_classes_128K";
}

// The lock file lies beside the volume's data, and lasts as long.
Task<bool> IsLockOfVolume(Call& call) {
  const std::string path = call.bucket.PathOf(call.name.key);
  const std::string prefix = VolumePath("");
  if (!path.starts_with(prefix)) co_return false;
  const std::string name = path.substr(prefix.size(), path.find('/', prefix.size()) - prefix.size());
  if (path != fmt::format("{}/{}", VolumePath(name), kVolumeLockName)) co_return false;
  const auto data = co_await call.fs.Stat(VolumeDataPath(name));
  co_return data && data->in_volume();
}

}  // namespace

Task<S3Status> GetBucketLifecycle(Call& call) {
  PICKET_CO_ASSIGN(settings, co_await GetBucketSettings(call));
  if (settings.lifecycle().rules().empty())
    co_return Refuse({"NoSuchLifecycleConfiguration", 404}, "the bucket has no lifecycle rules");
  call.http.AddHeader(kMinimumSizeHeader, MinimumSizeName(settings.lifecycle().minimum_size_varies()));
  XmlWriter xml = LifecycleXml(settings.lifecycle());
  co_return co_await call.reply.SendXml(xml);
}

Task<S3Status> PutBucketLifecycle(Call& call) {
  PICKET_CO_ASSIGN(lifecycle, ParseLifecycle(call.document));
  const std::string_view minimum = call.request.Header(kMinimumSizeHeader);
  const bool varies = minimum == MinimumSizeName(true);
  if (!minimum.empty() && minimum != MinimumSizeName(varies)) {
    co_return Refuse(kInvalidArgument, fmt::format("{} must be {} or {}, not {}", kMinimumSizeHeader,
                                                   MinimumSizeName(false), MinimumSizeName(true), Quote(minimum)));
  }
  lifecycle.set_minimum_size_varies(varies);
  proto::BucketSettings settings;
  *settings.mutable_lifecycle() = std::move(lifecycle);
  PICKET_CO_TRY(co_await SetBucketSettings(call, proto::BucketRequest::SET_LIFECYCLE, std::move(settings)));
  call.http.AddHeader(kMinimumSizeHeader, MinimumSizeName(varies));
  co_return call.reply.SendEmpty(200);
}

Task<> AddExpirationHeader(Call& call, const proto::FileStatus& status, std::string_view stored_tags) {
  if (status.as_of() != 0 || status.in_volume()) co_return;  // nothing expires in a snapshot or a volume
  const auto settings = co_await CachedBucketRules(call.context, call.name.bucket);
  if (!settings) co_return;
  const int64_t arrived_ns = status.arrived_ns() != 0 ? status.arrived_ns() : status.ctime_ns();
  const auto date = ExpiryOfObject(
      (*settings)->lifecycle(), {call.name.key, std::max(status.mtime_ns(), arrived_ns), status.length(), stored_tags});
  if (!date || date->seconds > kLastExpiryDate) co_return;
  if (co_await IsLockOfVolume(call)) co_return;
  call.http.AddHeader("x-amz-expiration", fmt::format(R"(expiry-date="{}", rule-id="{}")", HttpDate(date->seconds),
                                                      PercentEncoded(date->rule_id)));
}

Task<> AddAbortHeaders(Call& call, const proto::Upload& upload) {
  const auto settings = co_await CachedBucketRules(call.context, call.name.bucket);
  if (!settings) co_return;
  const auto date = ExpiryOfUpload((*settings)->lifecycle(), call.name.key, upload.started_ns());
  if (!date || date->seconds > kLastExpiryDate) co_return;
  call.http.AddHeader("x-amz-abort-date", HttpDate(date->seconds));
  call.http.AddHeader("x-amz-abort-rule-id", PercentEncoded(date->rule_id));
}

}  // namespace picket::gateway::s3

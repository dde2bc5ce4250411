#include "client/gateway/s3/bucket_settings.h"

#include <map>
#include <utility>

#include "client/gateway/base/loops/other_loop.h"
#include "client/gateway/s3/public_access.h"

namespace picket::gateway::s3 {

struct BucketRuleCache {
  static constexpr Nanos kLifetime = 5s;
  static constexpr size_t kMaxBuckets = 1024;

  struct Rules {
    std::shared_ptr<const proto::BucketSettings> settings;  // null: there is no such bucket
    Mono valid_until;
  };
  static BucketRuleCache& Of(Context& context) {
    if (!context.bucket_rules) context.bucket_rules = std::make_shared<BucketRuleCache>();
    return *context.bucket_rules;
  }

  std::map<std::string, Rules> buckets;
  uint64_t changes = 0;  // a response that one has overtaken is not kept
};

Task<S3Result<proto::BucketSettings>> GetBucketSettings(Call& call) {
  proto::BucketRequest request;
  request.set_path(call.PathOfBucket(call.name.bucket));
  PICKET_CO_ASSIGN(response, co_await CallBucket(&call.fs, std::move(request)));
  co_return std::move(*response.mutable_settings());
}

Task<S3Status> SetBucketSettings(Call& call, proto::BucketRequest::Action action, proto::BucketSettings settings) {
  proto::BucketRequest request;
  request.set_action(action);
  request.set_path(call.PathOfBucket(call.name.bucket));
  *request.mutable_settings() = std::move(settings);
  PICKET_CO_TRY(co_await CallBucket(&call.fs, std::move(request)));
  co_await ForgetBucketRules(call.context, call.name.bucket);
  co_return S3Status();
}

namespace {

// Null if the bucket does not exist.
Task<Result<std::shared_ptr<const proto::BucketSettings>>> LookUpBucketRules(Context& context, std::string bucket) {
  BucketRuleCache& cache = BucketRuleCache::Of(context);
  const Mono asked = context.env.Now();
  const auto found = cache.buckets.find(bucket);
  const bool cached = found != cache.buckets.end();
  auto last = cached ? found->second.settings : nullptr;
  if (cached && asked < found->second.valid_until) co_return last;
  std::shared_ptr<const proto::BucketSettings> settings;
  if (!IsBucketName(bucket)) co_return settings;
  const uint64_t changes = cache.changes;
  const auto deadline = cached ? std::optional(asked + 1s) : std::nullopt;
  auto response = co_await AskForBucketRules(context, bucket, deadline);
  if (!response && cached && IsRetryable(response.error().code)) co_return last;
  if (response) {
    // For a missing bucket in a root that not all users may enter, the master sends an empty response.
    if (response->has_settings()) settings = std::make_shared<proto::BucketSettings>(response->settings());
  } else if (response.error().detail != ErrorDetail::kNoBucket) {
    co_return Fail(response.error());
  }
  if (cache.buckets.size() >= BucketRuleCache::kMaxBuckets) cache.buckets.clear();
  if (changes == cache.changes) cache.buckets[bucket] = {settings, asked + BucketRuleCache::kLifetime};
  co_return settings;
}

}  // namespace

Task<Result<std::shared_ptr<const proto::BucketSettings>>> CachedBucketRules(Context& context, std::string bucket) {
  auto settings = co_await LookUpBucketRules(context, std::move(bucket));
  if (settings && !*settings) settings = std::make_shared<const proto::BucketSettings>();
  co_return settings;
}

Task<Result<bool>> CachedBucketExists(Context& context, std::string bucket) {
  PICKET_CO_ASSIGN(settings, co_await LookUpBucketRules(context, std::move(bucket)));
  co_return settings != nullptr;
}

Task<> ForgetBucketRules(Context& context, std::string bucket) {
  for (Context* const loop : context.loops) {
    co_await CallOnLoop(&context.env, &loop->env, [loop, bucket] {
      BucketRuleCache& cache = BucketRuleCache::Of(*loop);
      cache.buckets.erase(bucket);
      return ++cache.changes;
    });
  }
}

}  // namespace picket::gateway::s3

#include "client/cli/admin/s3_buckets.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "client/cli/output/table.h"
#include "client/gateway/s3/wire/names.h"
#include "picket/buckets.h"
#include "picket/security.h"

namespace picket::cli {
namespace {

Json BucketAsJson(const std::string& root, const client::BucketInfo& bucket) {
  return {{"name", bucket.name},
          {"path", root + bucket.name},
          {"owner", bucket.owner},
          {"shared", (bucket.mode & 0077) != 0},
          {"public_reading", bucket.public_reading},
          {"public_listing", bucket.public_listing},
          {"cors_rules", bucket.cors_rules},
          {"expiry_rules", bucket.expiry_rules}};
}

std::string BucketAccessText(const client::BucketInfo& bucket) {
  if (bucket.public_reading) return bucket.public_listing ? "public (read, list)" : "public (read)";
  if (bucket.public_listing) return "public (list)";
  return (bucket.mode & 0077) != 0 ? "shared" : "private";
}

// Only a secure cluster knows its users.
bool IsUnknownUser(Context& context, const std::string& name) {
  const auto identity = client::WhoAmI(context.ClientOptions());
  if (!identity || identity->mode != "required" || !identity->principal.superuser) return false;
  const auto principals = client::ListPrincipals(context.ClientOptions());
  const auto matches = [&name](const client::Principal& who) { return who.role == "user" && who.name == name; };
  return principals && std::ranges::none_of(*principals, matches);
}

}  // namespace

std::optional<std::vector<client::GatewayInfo>> FindS3Gateways(Context& context, bool waits) {
  client::Client* const client = context.Connect();
  if (client == nullptr) return std::nullopt;
  // A new master lists a gateway only after its next announcement.
  constexpr int kPolls = 32;
  auto gateways = client->Gateways();
  for (int poll = 0; waits && poll < kPolls && gateways && gateways->empty(); ++poll) {
    std::this_thread::sleep_for(std::chrono::milliseconds(250));
    gateways = client->Gateways();
  }
  if (!gateways) {
    context.Fail("", gateways.error());
    return std::nullopt;
  }
  std::erase_if(*gateways, [](const client::GatewayInfo& gateway) { return gateway.s3_url.empty(); });
  return std::move(*gateways);
}

std::optional<std::string> FindBucketRoot(Context& context, std::string given, bool waits) {
  const auto gateways = FindS3Gateways(context, waits && given.empty());
  if (!gateways) return std::nullopt;
  if (given.empty() && !gateways->empty()) {
    given = gateways->front().s3_root;
    if (std::ranges::count(*gateways, given, &client::GatewayInfo::s3_root) != std::ssize(*gateways)) {
      context.Fail("", kExitUsage, "the gateways have different values of s3_root; choose one with --root");
      return std::nullopt;
    }
  }
  return given.ends_with('/') ? given : given + "/";
}

void CreateAndPrintBucket(Context& context, const std::string& given_root, const std::string& name,
                          const std::string& owner) {
  if (const auto valid = gateway::s3::CheckNewBucketName(name); !valid) {
    return context.Fail("", kExitUsage, valid.error().cause.message);
  }
  const auto root = FindBucketRoot(context, given_root);
  if (!root) return;
  if (!owner.empty() && IsUnknownUser(context, owner)) {
    return context.Fail("--owner", kExitNotFound,
                        fmt::format("there is no user {}; add one with picket user add", context.out.Name(owner)));
  }
  auto bucket = client::CreateBucket(context.ClientOptions(), *root + name, owner);
  if (!bucket && bucket.error().denied_by_mode) {
    bucket.error().next_step = fmt::format("ask a superuser to run picket s3 bucket create {} --owner USER", name);
  }
  if (!bucket) return context.Fail("", bucket.error());
  if (context.options.json) return context.out.PrintJson(BucketAsJson(*root, *bucket));
  context.out.Print("Created the private bucket {} of user {} at {}\n", name, context.out.Name(bucket->owner),
                    context.out.Name(*root + name));
}

void WarnIfBucketIsUnusable(Context& context, const std::string& path, const std::string& user) {
  client::Client* const client = context.Connect();
  if (client == nullptr) return;
  const auto bucket = client->Stat(path);
  if (!bucket && bucket.error().kind == client::ErrorKind::kNotFound) {
    context.Warn(path, "there is no such bucket yet, and this key cannot create it; use picket s3 bucket create");
  } else if (bucket && bucket->owner != user && (bucket->mode & 0011) == 0) {
    context.Warn(path,
                 fmt::format("only user {0} and superusers may use this bucket, and the key acts as {1}; see --user",
                             context.out.Name(bucket->owner), context.out.Name(user)));
  }
}

void PrintBuckets(Context& context, const std::string& given_root) {
  const auto root = FindBucketRoot(context, given_root);
  if (!root) return;
  const auto buckets = client::ListBuckets(context.ClientOptions(), *root);
  if (!buckets) return context.Fail("", buckets.error());
  if (context.options.json) {
    const auto as_json = [&root](const client::BucketInfo& bucket) { return BucketAsJson(*root, bucket); };
    return context.out.PrintJson({{"buckets", JsonOfEach(*buckets, as_json)}});
  }
  Table table({{"BUCKET"}, {"OWNER"}, {"ACCESS"}, {"CORS RULES"}, {"EXPIRY RULES"}});
  for (const client::BucketInfo& bucket : *buckets) {
    table.Add({context.out.Name(bucket.name), context.out.Name(bucket.owner), BucketAccessText(bucket),
               std::to_string(bucket.cors_rules), std::to_string(bucket.expiry_rules)});
  }
  context.out.Write(table.Render());
  context.out.Write(
      "An object with the ACL public-read is public in any bucket; picket find / -public-by acl lists them.\n");
}

}  // namespace picket::cli

// Which host names hold a bucket that path style would overlook.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "client/gateway/s3/addressing.h"
#include "client/gateway/s3/routes.h"
#include "tests/unit/gateway/s3_support.h"

namespace picket::gateway::s3 {
namespace {

using Names = std::vector<std::string>;

BucketsInHost BucketsFoundIn(const std::string& host, const std::string& target = "/logs/today") {
  Options options;
  options.host = "node1.test";
  options.allowed_hosts = {"data.node1.test"};
  options.s3_domain = "s3.test";
  const Names certified = {"gateway.space.svc", "site.test", "*.site.test", "photos.gateway.space.svc"};
  const auto request = Request::Parse(Http("GET", target, {{"host", host}}), options.s3_domain);
  return FindBucketsInHost(request.value(), options, certified);
}

TEST(S3Addressing, TheGatewaysOwnNamesHaveNoBucket) {
  for (const char* host : {"", "127.0.0.1:9878", "[::1]:9878", "[::ffff:10.0.0.1]", "localhost", "store", "NODE1.test.",
                           "data.node1.test", "gateway.space.svc", "s3.test", "demo.s3.test", "demo.s3.test.:1"}) {
    EXPECT_EQ(BucketsFoundIn(host), BucketsInHost()) << host;
    EXPECT_EQ(BucketsFoundIn(host, "/?delimiter=/"), BucketsInHost()) << host;
  }
  EXPECT_EQ(Request::Parse(Http("PUT", "/logs/today", {{"host", "demo.s3.test."}}), "s3.test").value().name,
            (ObjectName{"demo", "logs/today"}));
}

TEST(S3Addressing, WhatPrecedesAnOwnNameIsABucket) {
  for (const char* host :
       {"demo.127.0.0.1", "demo.[::1]:1", "Demo.localhost:9878", "demo.node1.test.", "demo.gateway.space.svc"})
    EXPECT_EQ(BucketsFoundIn(host).certain, "demo") << host;
  EXPECT_EQ(BucketsFoundIn("my.demo.localhost").certain, "my.demo");
  EXPECT_EQ(BucketsFoundIn("logs.localhost").certain, "logs");
}

TEST(S3Addressing, OtherNamesDependOnWhichBucketsExist) {
  const std::pair<const char*, Names> cases[] = {
      {"demo.lb", {"demo", "demo.lb"}}, {"logs.lb", {"logs.lb"}},       {"s3.lb", {"s3.lb"}},
      {"s3.localhost", {"s3"}},         {"store.site.test", {"store"}}, {"photos.gateway.space.svc", {"photos"}}};
  for (const auto& [host, possible] : cases)
    EXPECT_EQ(BucketsFoundIn(host), (BucketsInHost{.possible = possible})) << host;
  EXPECT_LE(BucketsFoundIn("a.b.c.d.e.f.g.h.i.j.k.l.m.n.o.p").possible.size(), 8U);
}

TEST(S3Addressing, AListingOfObjectsNeverGetsTheBuckets) {
  for (const char* target : {"/?list-type=2", "/?delimiter=/", "/?marker=k", "/?max-keys=1"})
    EXPECT_EQ(BucketsFoundIn("absent.lb", target).certain, "absent") << target;
  EXPECT_EQ(BucketsFoundIn("store.lb", "/?prefix=a&max-buckets=1").certain, "");
  for (const HttpRequest& http : {Http("GET", "/?list-type=2"), Http("PUT", "/"), Http("POST", "/?delete")}) {
    const auto operation = Route(Request::Parse(http, "").value());
    ASSERT_FALSE(operation) << http.target;
    EXPECT_THAT(operation.error().Message(), testing::HasSubstr("s3_domain"));
  }
}

}  // namespace
}  // namespace picket::gateway::s3

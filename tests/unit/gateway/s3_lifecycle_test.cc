// Lifecycle documents, and the dates that their rules give (I870).
#include <gtest/gtest.h>

#include "client/gateway/s3/wire/lifecycle_xml.h"
#include "common/rpc/lifecycle_rules.h"

namespace picket::gateway::s3 {
namespace {

S3Result<proto::Lifecycle> ParseOneRule(const std::string& parts) {
  return ParseLifecycle("<LifecycleConfiguration><Rule><Status>Enabled</Status>" + parts +
                        "</Rule></LifecycleConfiguration>");
}

TEST(S3Lifecycle, NoPartOfARuleIsIgnored) {
  const std::string day = "<Expiration><Days>1</Days></Expiration>";
  const std::string tag = "<Tag><Key>k</Key><Value>v</Value></Tag>";
  const std::pair<std::string, ErrorKind> cases[] = {
      {day + "<Filter><Suffix>.tmp</Suffix></Filter>", kMalformedXml},
      {day + "<Filter>tmp/</Filter>", kMalformedXml},
      {day + "<Prefix><Value>tmp/</Value></Prefix>", kMalformedXml},
      {day + "<Filter/><Filter><Prefix>tmp/</Prefix></Filter>", kMalformedXml},
      {day + "<Prefix>a</Prefix><Filter><Prefix>b</Prefix></Filter>", kInvalidRequest},
      {day + "<Filter><And>" + tag + tag + "</And></Filter>", kInvalidRequest},
      {day + "<Filter><ObjectSizeLessThan>-1</ObjectSizeLessThan></Filter>", kInvalidArgument},
      {day + "<Transition><Days>1</Days><StorageClass>GLACIER</StorageClass></Transition>", kNotImplemented},
      {day + "<ID>" + std::string(256, 'a') + "</ID>", kInvalidArgument},
      {"", kInvalidArgument},
      {"<Expiration><Days>0</Days></Expiration>", kInvalidArgument},
      {"<Expiration><Days>4294967297</Days></Expiration>", kInvalidArgument},
      {"<Expiration><Date>2030-01-01T12:00:00Z</Date></Expiration>", kInvalidArgument},
      {"<Expiration><Days>1</Days><Date>2030-01-01T00:00:00Z</Date></Expiration>", kMalformedXml},
      {"<AbortIncompleteMultipartUpload><DaysAfterInitiation>1</DaysAfterInitiation></AbortIncompleteMultipartUpload>"
       "<Filter>" +
           tag + "</Filter>",
       kInvalidArgument}};
  for (const auto& [parts, kind] : cases) EXPECT_TRUE(FailedWith(ParseOneRule(parts), kind)) << parts;
}

TEST(S3Lifecycle, AnObjectMustMeetAllConditions) {
  auto rules =
      ParseOneRule(
          "<Filter><And><Prefix>a&amp;</Prefix><Tag><Key>k</Key><Value>v w</Value></Tag>"
          "<ObjectSizeGreaterThan>1</ObjectSizeGreaterThan><ObjectSizeLessThan>3</ObjectSizeLessThan></And></Filter>"
          "<Expiration><Days>3</Days></Expiration>")
          .value();
  EXPECT_EQ(ParseLifecycle(LifecycleXml(rules).Finish()).value().DebugString(), rules.DebugString());
  const AgingObject selected{"a&b", 5'000'000'000, 2, "j=1&k=v%20w"};
  EXPECT_EQ(ExpiryOfObject(rules, selected).value().seconds, 4 * kCalendarDaySeconds);
  for (const AgingObject& other : {AgingObject{"ab", 0, 2, "k=v%20w"}, AgingObject{"a&b", 0, 1, "k=v%20w"},
                                   AgingObject{"a&b", 0, 3, "k=v%20w"}, AgingObject{"a&b", 0, 2, "kk=v%20w"}})
    EXPECT_FALSE(ExpiryOfObject(rules, other));
  proto::LifecycleRule* const sooner = rules.add_rules();
  sooner->set_id("sooner");
  sooner->set_date(kCalendarDaySeconds);
  EXPECT_EQ(ExpiryOfObject(rules, selected).value().rule_id, "rule-1");
  sooner->set_enabled(true);
  EXPECT_EQ(ExpiryOfObject(rules, selected).value().rule_id, "sooner");
}

}  // namespace
}  // namespace picket::gateway::s3

// Names that one interface can store, and that the clients of another could not parse (I642).
#include <gtest/gtest.h>

#include <array>

#include "client/gateway/s3/wire/xml.h"
#include "client/hadoop/name_mapping.h"

namespace picket::sim {
namespace {

TEST(HadoopNames, EachKeyHasItsOwnWithoutAColon) {
  const hadoop_rules::NameMapping names{.escapes_colons = true};
  constexpr std::array kParts = {"", ":", "~", "~u0", "0", "3A", "~u003A", "/"};
  for (size_t number = 0; number < 1 << 15; ++number) {
    std::string key;
    for (size_t digits = number; digits > 0; digits /= kParts.size()) key += kParts.at(digits % kParts.size());
    ASSERT_FALSE(names.Shown(key).contains(':')) << key;
    ASSERT_EQ(names.Stored(names.Shown(key)), key);
    if (!key.contains(':')) ASSERT_EQ(names.Shown(names.Stored(key)), key);
  }
  EXPECT_EQ(names.Shown("ts=12%3A30/~a"), "ts=12%3A30/~a");
  EXPECT_EQ(names.ShownTarget("hdfs://host:8020/a"), "hdfs://host:8020/a");
  EXPECT_EQ(names.ShownTarget("12:/a"), "12~u003A/a");
}

TEST(S3Names, AnOwnerHasOnlyCharactersThatXmlAllows) {
  const std::string xml = gateway::s3::XmlWriter("Listing").AddUser("Owner", "a\x01-\uFFFF").Finish();
  EXPECT_TRUE(xml.contains("<ID>a\\x01-\uFFFD</ID>")) << xml;
}

}  // namespace
}  // namespace picket::sim

#include "client/cli/fs/value_text.h"

#include <gtest/gtest.h>

#include <string>

namespace picket::cli {
namespace {

TEST(ValueText, EveryEncodingComesBack) {
  for (const std::string value : {"", "a", "ab", "abc", "abcd", "\x01\xff", "\"quoted\""}) {
    for (auto encoding : {ValueEncoding::kText, ValueEncoding::kHex, ValueEncoding::kBase64}) {
      EXPECT_EQ(ParseValue(ValueText(value, encoding)), value);
    }
  }
  EXPECT_EQ(ValueText("hello", ValueEncoding::kBase64), "0saGVsbG8=");
  EXPECT_EQ(ValueText("hi", ValueEncoding::kHex), "0x6869");
}

TEST(ValueText, PlainTextIsTakenAsItIs) {
  EXPECT_EQ(ParseValue("plain"), "plain");
  EXPECT_EQ(ParseValue("\""), "\"");
  EXPECT_FALSE(ParseValue("0x1"));
  EXPECT_FALSE(ParseValue("0xzz"));
  EXPECT_FALSE(ParseValue("0sab"));
}

}  // namespace
}  // namespace picket::cli

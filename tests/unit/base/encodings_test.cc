#include <gtest/gtest.h>

#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/http_text.h"
#include "common/base/number.h"
#include "common/base/utc_time.h"

namespace picket {
namespace {

TEST(Encodings, Base64NeedsItsAlphabetAndPadding) {
  EXPECT_EQ(ToBase64("\xfb\xff"), "+/8=");
  EXPECT_EQ(FromBase64("+/8="), "\xfb\xff");
  EXPECT_EQ(FromBase64("QR=="), "A");  // the unused bits may be set
  EXPECT_EQ(FromBase64(""), "");
  for (const char* text : {"QQ", "QQ=", "QQ  ", "QQ..", "Q Q==   ", "Q===", "QQ=Q", "QQ==QQ==", "QUJD====", "-_8="}) {
    EXPECT_FALSE(FromBase64(text).has_value()) << text;
  }
}

TEST(Encodings, Base64UrlHasNoPadding) {
  EXPECT_EQ(Base64Url("\xfb\xff"), "-_8");
  EXPECT_EQ(FromBase64Url("-_8"), "\xfb\xff");
  for (const char* text : {"QQ==", "QQ..", "QQ\n", "+/8", "Q"}) EXPECT_FALSE(FromBase64Url(text).has_value()) << text;
}

TEST(Encodings, HexIsPairsOfDigits) {
  EXPECT_EQ(BytesToHex("\x0a\xff"), "0aff");
  EXPECT_EQ(BytesFromHex("0aFf"), "\x0a\xff");
  for (const char* text : {"0", "0g", " 1", "+1", "-1", "0x"}) EXPECT_FALSE(BytesFromHex(text).has_value()) << text;
}

TEST(Encodings, ANumberIsTheWholeText) {
  EXPECT_EQ(ParseNumber<int>("-17"), -17);
  EXPECT_EQ(ParseNumber<int>("17", 8), 15);
  EXPECT_EQ(ParseNumber<double>("0.5"), 0.5);
  for (const char* text : {"", " 1", "1 ", "+1", "-1", "0x1", "1.0", "256"}) {
    EXPECT_FALSE(ParseNumber<uint8_t>(text).has_value()) << text;
  }
}

TEST(Encodings, DatesReachBeyondTheRangeOfNanoseconds) {
  EXPECT_EQ(FormatUtc(-1, "%F %T"), "1969-12-31 23:59:59");
  EXPECT_EQ(HttpDate(253'402'300'799), "Fri, 31 Dec 9999 23:59:59 GMT");
}

}  // namespace
}  // namespace picket

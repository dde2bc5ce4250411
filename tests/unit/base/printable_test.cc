#include "common/base/printable.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/utf8.h"

namespace picket {
namespace {

TEST(Printable, OrdinaryTextIsKept) {
  const std::string text = "caf\u00e9 \u65e5\u672c \U0001F600 \u05d0 a\\b";
  EXPECT_TRUE(IsPrintable(text));
  EXPECT_EQ(Printable(text), text);
  EXPECT_EQ(WithValidUtf8(text), text);
  EXPECT_EQ(WithUnicodeEscapes(text), text);
}

TEST(Printable, ControlsAndInvalidBytesAreEscaped) {
  for (const char* text :
       {"\x1b", "\r", "\x7f", "\xc2\x85", "\xc2\x9b", "\u061c", "\u200f", "\u2028", "\x9b", "\xc0\x80"}) {
    EXPECT_FALSE(IsPrintable(text)) << Printable(text);
    EXPECT_TRUE(IsPrintable(Printable(text)));
  }
  // NOLINTBEGIN(misc-misleading-bidirectional)
  EXPECT_EQ(Printable("a\n\t\x1b\xc2\x9b\u202e\xff"), R"(a\n\t\x1b\xc2\x9b\xe2\x80\xae\xff)");
  EXPECT_EQ(WithUnicodeEscapes("\x1b\xc2\x9b\u202e\u2066"), R"(\u001b\u009b\u202e\u2066)");
  // NOLINTEND(misc-misleading-bidirectional)
  EXPECT_EQ(WithUnicodeEscapes("\U000E0041"), R"(\udb40\udc41)");
  EXPECT_EQ(WithTomlEscapes("\U000E0041"), R"(\U000e0041)");
  EXPECT_EQ(WithValidUtf8("a\n\xff"), "a\n\\xff");
}

TEST(Printable, AbbreviationKeepsBothEndsAndWholeCharacters) {
  EXPECT_EQ(Abbreviated(std::string(256, 'a')), std::string(256, 'a'));
  EXPECT_EQ(Abbreviated("<" + std::string(998, 'a') + ">", 64), "<aaaaaaaaaaa[... 976 bytes ...]aaaaaaaaaaa>");
  std::string wide;
  for (int i = 0; i < 100; ++i) wide += "\U0001F600";
  for (size_t max = 64; max < 80; ++max) {
    EXPECT_TRUE(IsUtf8(Abbreviated(wide, max))) << max;
    EXPECT_LE(Abbreviated(wide, max).size(), max);
  }
}

TEST(Printable, TheCauseBetweenTwoLongPathsSurvives) {
  const std::string path = "/" + std::string(120'000, 'p');
  const std::string message = AbbreviatedMessage(path + " cannot be moved into " + path, 4096);
  EXPECT_THAT(message, testing::HasSubstr("p cannot be moved into /p"));
  EXPECT_LT(message.size(), 600u);
  EXPECT_LE(AbbreviatedMessage(std::string(120'000, ' '), 4096).size(), 4096u);
}

}  // namespace
}  // namespace picket

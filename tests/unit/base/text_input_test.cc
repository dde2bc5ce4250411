#include "common/base/text_input.h"

#include <gmock/gmock.h>

#include "common/obs/config.h"

namespace picket {
namespace {

TEST(TextInput, DecodesByTheByteOrderMark) {
  EXPECT_EQ(DecodeText("\xef\xbb\xbfx"), "x");
  EXPECT_EQ(DecodeText({"\xff\xfex\0\xe4\0\x3d\xd8\0\xde", 10}), "x\u00e4\U0001f600");
  EXPECT_EQ(DecodeText({"\xfe\xff\0x\x20\xac\0", 7}), "x\u20ac");
  EXPECT_EQ(DecodeText("\xff"), "\xff");
}

TEST(TextInput, NamesKeepTheirInnerSpaces) {
  EXPECT_THAT(SplitNameList(" Domain Users ,\u00a0dev\r\nops,"), testing::ElementsAre("Domain Users", "dev", "ops"));
  EXPECT_THAT(SplitNameList("a,,b"), testing::ElementsAre("a", "", "b"));
}

TEST(TextInput, MasterListsHaveManySpellings) {
  const auto parse = [](const std::string& value) {
    MasterList masters;
    Config config;
    config.Addresses("master", &masters, "", 7400);
    return config.ParseToml("master = " + value, "f") ? masters.ToString() : "refused";
  };
  for (const char* value : {"' a:1 , [::1]:2 '", "'a:1,[::1]:2,'", "'a:1; [::1]:2'", "'a:1 [::1]:2'",
                            R"("a:1\r\n[::1]:2\r\n")", "['a:1', '[::1]:2']", R"('["a:1", "[::1]:2"]')"}) {
    EXPECT_EQ(parse(value), "a:1,[::1]:2") << value;
  }
  for (const char* value : {"','", "' '", "'a.example 7400'", "'my master'"}) {
    EXPECT_EQ(parse(value), "refused") << value;
  }
}

TEST(TextInput, PemBlocksAreRewrappedAndDamagedOnesKept) {
  const std::string block = "-----BEGIN X-----\n" + std::string(64, 'A') + "\nB=\n-----END X-----\n";
  const std::string one_line = "-----BEGIN X----- " + std::string(64, 'A') + "B=\\n-----END X-----";
  EXPECT_EQ(NormalizePem("title\n" + one_line + one_line + "\n# " + one_line), block + block);
  for (size_t size = std::string_view("-----BEGIN ").size(); size < block.size(); ++size) {
    EXPECT_EQ(NormalizePem(block.substr(0, size)), block.substr(0, size) + "\n");
  }
}

}  // namespace
}  // namespace picket

// Settings as people write them, and the limits of configuration files.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/printable.h"
#include "common/obs/config.h"
#include "common/obs/metrics.h"
#include "common/obs/toml.h"
#include "common/obs/units.h"

namespace picket {
namespace {

std::string Repeated(std::string_view text, size_t times) {
  std::string out;
  for (size_t i = 0; i < times; ++i) out += text;
  return out;
}

TEST(QuantityGrammar, EverySpellingOfASizeIsAPowerOf1024) {
  for (const char* text :
       {"64MB", "64mb", "64 MB", "64Mi", "64 M B", " 64 MiB\r\n", "64\u00a0MB", "0.0625G", "65536kB"}) {
    EXPECT_EQ(ParseSize(text), uint64_t{64} << 20) << text;
  }
  EXPECT_EQ(ParseSize("1.5G"), uint64_t{3} << 29);
  EXPECT_EQ(ParseSize("1.1K"), 1126u);
  EXPECT_EQ(ParseSize("10 bytes"), 10u);
  EXPECT_EQ(ParseSize("15EiB"), uint64_t{15} << 60);
  EXPECT_EQ(ParseSize("15.99999999999999999999999E"), UINT64_MAX);
  for (const char* text : {"16E", "18446744073709551615K", "0.0001K", "1,5G", "1 000", "1G512M", "1MBB", " "}) {
    EXPECT_FALSE(ParseSize(text)) << text;
  }
}

TEST(QuantityGrammar, Durations) {
  const std::pair<const char*, Nanos> cases[] = {
      {"10 min", 10min}, {"1h30m", 90min},    {"1H30M", 90min}, {"1 hour 30 minutes", 90min},
      {"2w", 336h},      {"1 s", 1s},         {"1min", 1min},   {"500MS", 500ms},
      {" 3 Days ", 72h}, {"1m0.5s", 60500ms}, {"7ns", 7ns},     {"5\u00b5s", 5us},
      {"1.5us", 1500ns}};
  for (const auto& [text, duration] : cases) {
    EXPECT_EQ(ParseDuration(text), duration) << text;
    EXPECT_EQ(ParseDuration(FormatDuration(duration)), duration) << text;
  }
  EXPECT_EQ(FormatDuration(336h), "14d");
  for (const char* text :
       {"1h30", "30m1h", "1m1m", "1mo", "1y", "1h-5m", "15250w5d", "18446744073709551615w", "1:30"}) {
    EXPECT_FALSE(ParseDuration(text)) << text;
  }
  EXPECT_THAT(ParseDuration("1M").error().message, testing::HasSubstr("minutes or months"));
}

TEST(QuantityGrammar, ErrorsAreShortAndPrintable) {
  for (const std::string& text : {std::string("\x1b[2J"), std::string(100'000, '1')}) {
    for (const std::string& message : {ParseSize(text).error().message, ParseDuration(text).error().message}) {
      EXPECT_TRUE(IsPrintable(message));
      EXPECT_LT(message.size(), 400u);
    }
  }
}

class ConfigInput : public testing::Test {
 protected:
  ConfigInput() {
    config.Text("dir", &dir, "d");
    config.Name("rack", &rack, "d");
    config.List("disks", &disks, "d");
    config.Fraction("threshold", &threshold, "d");
    config.Duration("period", &period, 0s, 1h, "d");
    config.Address("http", &http, "d");
  }
  // Every refusal is also short and printable.
  void ExpectRefused(const Status& status, const std::string& cause) {
    ASSERT_FALSE(status) << cause;
    EXPECT_THAT(status.error().message, testing::HasSubstr(cause));
    EXPECT_TRUE(IsPrintable(status.error().message)) << Printable(status.error().message);
    EXPECT_LT(status.error().message.size(), 1000u) << cause;
  }
  Status File(const std::string& text) { return config.ParseToml(text, "c.toml"); }

  std::string dir, rack;
  std::vector<std::string> disks;
  double threshold = 0.5;
  Nanos period = 1s;
  Endpoint http;
  Config config;
};

TEST_F(ConfigInput, NumbersNeedNoQuotes) {
  for (const auto& [text, value] :
       {std::pair("0.99", 0.99), {"\"0.25\"", 0.25}, {"1", 1.0}, {"1e-7", 1e-7}, {"0.0", 0.0}}) {
    ASSERT_TRUE(File(std::string("threshold = ") + text)) << text;
    EXPECT_EQ(threshold, value);
  }
  ExpectRefused(File("threshold = 1.5"), "threshold = 1.5 is not accepted; write a number from 0 to 1");
  ExpectRefused(File("threshold = nan"), "not accepted");
  ASSERT_TRUE(File("period = 0"));
  EXPECT_EQ(period, 0s);
}

TEST_F(ConfigInput, ASmallSizeNeedsAUnit) {
  uint64_t rate = 7;
  config.Size("rate", &rate, 0, uint64_t{1} << 40, "d");
  for (const char* text : {"100", "\"100\"", "\" 100.0 \""})
    ExpectRefused(File(std::string("rate = ") + text), "c.toml:1: rate = 100 has no unit; write one, as in 100MiB");
  ExpectRefused(config.Set("rate", "999999", "--rate"), "--rate: rate = 999999 has no unit");
  EXPECT_EQ(rate, 7u);
  for (const auto& [text, value] : {std::pair("0", 0u), {"100B", 100u}, {"1k", 1024u}, {"1000000", 1'000'000u}}) {
    ASSERT_TRUE(config.Set("rate", text)) << text;
    EXPECT_EQ(rate, value);
  }
}

TEST_F(ConfigInput, ListsAreArraysOrCommaSeparated) {
  for (const char* text : {R"(["/a", "/b"])", "[\n  '/a', # first\n  '/b',\n]", R"("/a, /b,")", R"('["/a", "/b"]')"}) {
    disks.clear();
    ASSERT_TRUE(File(std::string("disks = ") + text)) << text;
    EXPECT_THAT(disks, testing::ElementsAre("/a", "/b")) << text;
  }
  ASSERT_TRUE(File("disks = []"));
  EXPECT_TRUE(disks.empty());
  ExpectRefused(File(R"(disks = ["/a", 2])"), "write an array of strings");
  ExpectRefused(File(R"(disks = ["/a,/b"])"), "contains a comma");
  ExpectRefused(File(R"(dir = ["/a"])"), "dir = an array is not accepted");
  EXPECT_TRUE(config.Set("disks", Repeated("/a,", 256)));
  ExpectRefused(config.Set("disks", Repeated("/a,", 257)), "limit of 256 elements");
}

TEST_F(ConfigInput, AnOptionalAddressMayBeEmpty) {
  ASSERT_TRUE(File("http = \"h:1\""));
  ASSERT_TRUE(config.Set("http", ""));
  EXPECT_EQ(http, Endpoint());
}

TEST_F(ConfigInput, TextsAreCheckedAndNeverEchoedRaw) {
  ExpectRefused(File(R"("a\u001b[2J\n\u009b\u202e" = 1)"), R"(unknown key a\x1b[2J\n\xc2\x9b\xe2\x80\xae)");
  ExpectRefused(File(R"(period = "\u009b\u202e")"), R"("\u009b\u202e")");
  ExpectRefused(File("\xc2\x9b = 1"), "c.toml:1: ");
  ExpectRefused(File(R"(dir = "/a\u0000b")"), "NUL");
  for (const std::string& name : {std::string("\xff"), std::string("a\nb"), std::string(257, 'r')}) {
    ExpectRefused(config.Set("rack", name), "UTF-8 without control characters, at most 256 bytes");
    ExpectRefused(config.Set("http", name + ":1"), "write an address");
  }
  EXPECT_TRUE(config.Set("rack", "b\u00e2timent 2"));
  EXPECT_TRUE(config.Set("dir", "/caf\xe9"));
}

TEST_F(ConfigInput, Limits) {
  EXPECT_TRUE(config.Set("dir", std::string(4096, 'a')));
  ExpectRefused(config.Set("dir", std::string(4097, 'a')), "dir has 4097 bytes; the limit is 4096");
  ExpectRefused(File(std::string(10'000, 'k') + " = 1"), "limit of 256 bytes");
  ExpectRefused(File("\n" + Repeated("a.", 200'000) + "a = 1"), "c.toml:2: nested deeper than the limit of 16");
  ExpectRefused(File("[" + Repeated("'a'.", 200'000) + "a]"), "nested deeper");
  ExpectRefused(File("a = " + Repeated("[", 200'000)), "nested deeper");
  ExpectRefused(File("a = " + Repeated("{a=", 200'000)), "nested deeper");
  ExpectRefused(File("a = [" + Repeated("1,", 200'000) + "]"), "limit of 10000");
  // Strings and comments do not count, and do not hide what follows them.
  const std::string marks = Repeated(".[{", 20);
  for (const std::string& value :
       {"\"\\\"" + marks + "\"", "'" + marks + "\\'", "\"\"\"\n" + marks + "\"\"\"\"", "'' # " + marks}) {
    EXPECT_TRUE(File("dir = " + value + "\n")) << value;
    ExpectRefused(File("dir = " + value + "\n" + Repeated("a.", 20) + "a = 1"), "nested deeper");
  }
}

TEST_F(ConfigInput, EditorsLeaveTheirMarks) {
  ASSERT_TRUE(
      File("\xef\xbb\xbf"
           "dir = \"/d\"\r\nperiod = \"1m\"\r\n"));
  EXPECT_EQ(dir, "/d");
  ExpectRefused(File("\ndir = \u201c/d\u201d"), "typographic quotes");
  ExpectRefused(File("period = 60s"), "need quotes");
  ExpectRefused(File(std::string("\xff\xfe"
                                 "d\0",
                                 4)),
                "UTF-16");
}

TEST(MetricsLabels, ControlCharactersAreEscaped) {
  MetricsPage page;
  page.Gauge("picket_a", "A.", 1, {{"rack", "\x1b\r\xc2\x9b\xff"}});
  EXPECT_THAT(page.Text(), testing::HasSubstr(R"(picket_a{rack="\\x1b\\r\\xc2\\x9b\\xff"} 1)"));
}

}  // namespace
}  // namespace picket

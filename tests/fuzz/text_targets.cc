// Text that people and programs write: paths, configuration, sizes, command lines.
#include <fmt/format.h>

#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/glob.h"
#include "client/cli/shell/remote_path.h"
#include "common/base/check.h"
#include "common/base/utf8.h"
#include "common/obs/config.h"
#include "common/obs/nearest.h"
#include "common/obs/toml.h"
#include "common/obs/units.h"
#include "master/metadata/namespace/path.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

void ParsePath(std::string_view input) {
  PICKET_CHECK(IsUtf8(Quoted(input)));
  auto path = Path::Parse(input);
  if (!path) return;
  const std::string text = path->ToString();
  auto again = Path::Parse(text);
  PICKET_CHECK(again && *again == *path && again->ToString() == text);
  PICKET_CHECK(path->IsWithin(path->Parent()));
  for (const std::string& name : path->names()) PICKET_CHECK(CheckName(name).has_value());
}

std::vector<std::string> Paths() {
  return {"/", "/a/b", "//a///b/", "/a/../b", "/\xc3\xa4/\xf0\x9f\x98\x80", "/.", "a/b"};
}

void ReadConfig(std::string_view input) {
  struct {
    std::string text, word = "info";
    int64_t number = 3;
    uint64_t size = 1 << 20;
    Nanos duration = 1s;
    bool flag = false;
    Endpoint address{"127.0.0.1", 1};
  } s;
  Config config;
  config.Text("dir", &s.text, "d");
  config.Required();
  config.Word("log.level", &s.word, {"info", "debug"}, "d");
  config.Integer("replication", &s.number, 1, 16, "d");
  config.Size("cache", &s.size, 1 << 20, uint64_t{1} << 40, "d");
  config.Duration("lease", &s.duration, 1s, 1h, "d");
  config.Bool("flag", &s.flag, "d");
  config.Address("listen", &s.address, "d", 7400);
  Choices choices(input);
  if (choices.Byte() % 2 == 0) {
    (void)config.ParseToml(choices.Rest(), "a.toml");
  } else {
    const auto& key = config.keys()[choices.Below(config.keys().size())];
    (void)config.Set(key.name, choices.Rest(), "flag");
  }
  PICKET_CHECK(s.number >= 1 && s.number <= 16 && s.size >= 1 << 20 && s.duration >= 1s && s.duration <= 1h);
  (void)config.Check();
}

std::vector<std::string> Configs() {
  return {std::string(1, '\0') + "dir = \"/d\"\nlisten = \"h:1\"\nlease = \"3s\"\n[log]\nlevel = 'debug'\n",
          std::string(1, '\0') + "cache = \"2GiB\"\nflag = true\nreplication = 0x3\n# c\n",
          std::string(1, '\0') + "a = [[1, 2.5], { b = 1979-05-27T07:32:00Z }]\n",
          "\x01\x05[::1]:80",
          "\x01\x03"
          "64MiB",
          "\x01\x04"
          "90s"};
}

void ReadUnits(std::string_view input) {
  if (auto size = ParseSize(input)) PICKET_CHECK(ParseSize(FormatSize(*size)) == *size);
  if (auto duration = ParseDuration(input)) PICKET_CHECK(ParseDuration(FormatDuration(*duration)) == *duration);
  auto quoted = ParseToml("k = " + TomlQuote(input), "t");
  if (IsUtf8(input)) PICKET_CHECK(quoted && quoted->at("k").text == input);
}

std::vector<std::string> Quantities() {
  return {"0", "64MiB", "1.5GiB", "18446744073709551615", "1e3", "500ms", "60s", "3d", "0.5h", "9223372036s", "-1s"};
}

// The words are separated by zeros.
void ReadArguments(std::string_view input) {
  using namespace cli;
  std::vector<std::string> words(1);
  for (const char c : input) {
    if (c == '\0') {
      words.emplace_back();
    } else {
      words.back().push_back(c);
    }
  }
  // The name is looked up, no command is run: some would remove local files.
  if (FindCommand(words[0]) == nullptr) (void)NearestCommand(words[0]);
  Context context(*FindCommand("put"), GlobalOptions{});
  bool force = false;
  std::string text;
  std::vector<std::string> texts, positionals;
  uint32_t number = 3, ms = 7;
  uint64_t bytes = 5;
  std::optional<uint64_t> maybe_bytes, maybe;
  Arguments arguments(context);
  arguments.Flag("-f,--force", force, "h")
      .Text("--owner", text, "NAME", "h")
      .Texts("--if", texts, "CONDITION", "h")
      .Number("-j,--jobs", number, 1, 64, "h")
      .Number("--at", maybe, "h")
      .Bytes("--chunk-size", bytes, "h")
      .Bytes("--limit", maybe_bytes, "h")
      .Duration("--wait", ms, "h")
      .Positionals("PATH", positionals, 1, 5, "h");
  const auto code = arguments.Parse(words);
  if (code) return;
  PICKET_CHECK(number >= 1 && number <= 64 && ms >= 1);
  PICKET_CHECK(positionals.size() >= 1 && positionals.size() <= 5);
}

std::vector<std::string> Lines() {
  auto line = [](std::initializer_list<std::string_view> words) {
    std::string joined;
    for (const std::string_view word : words) joined.append(joined.empty() ? "" : std::string(1, '\0')).append(word);
    return joined;
  };
  return {line({"put", "-f", "a", "b"}),
          line({"--jobs=4", "--chunk-size", "64MiB", "x"}),
          line({"--", "-f"}),
          line({"-skipTrash", "/a"}),
          line({"--wait", "5s", "--if=exists", "-"}),
          line({"-j", "65", "x"}),
          line({"--limit=1k", "--at", "18446744073709551615", "x"}),
          line({"lss"})};
}

void ReadCliText(std::string_view input) {
  using namespace cli;
  const std::string path = ResolvePath(input, "user");
  PICKET_CHECK(path.starts_with('/') && ResolvePath(path, "user") == path);
  PICKET_CHECK(IsWithin(path, ParentPath(path)));
  const std::string shown = Escaped(input);
  PICKET_CHECK(IsUtf8(shown) && shown.find('\n') == std::string::npos && shown.find('\x1b') == std::string::npos);
  if (auto id = ParseHexId(input)) PICKET_CHECK(HexId(*id) == input);
  (void)ParseBytes(input);
  (void)HasPattern(input);
  (void)Unescaped(input);
  const size_t half = input.size() / 2;
  (void)EditDistance(input.substr(0, std::min<size_t>(half, 100)), input.substr(half).substr(0, 100));
  if (input.size() > 300) return;  // a shell's line, not an attack on oneself
  for (const std::string& pattern : ExpandBraces(input.substr(0, half)))
    (void)MatchesPattern(pattern, input.substr(half));
}

std::vector<std::string> CliTexts() {
  return {"picket://h:1/a/../b", "{a,b{c,d}}*.txtab", "[a-z]?\\*[^x]abc*", "00000001000000ff", "64M",
          "a{b,{c,{d,e}}}****b", "\xff\x1b[31m\n",    "\xe2\x80\xae"};
}

}  // namespace

const Target kPath = {"path", "paths at the master", ParsePath, Paths, 5000};
const Target kConfig = {"config", "configuration files and flags", ReadConfig, Configs, 5000};
const Target kUnits = {"units", "sizes, durations, quoted text", ReadUnits, Quantities, 5000};
const Target kArguments = {"arguments", "a command line", ReadArguments, Lines, 300};
const Target kCliText = {"cli_text", "paths, patterns and numbers of a command line", ReadCliText, CliTexts, 2000};

}  // namespace picket::fuzz

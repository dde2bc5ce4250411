// The fuzz targets in the default suite: on their seeds, on the corpus (inputs that once found something, and what a
// fuzzer found worth keeping), and on a fixed number of inputs derived from both. Deterministic.
#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <iterator>
#include <set>
#include <sstream>

#include "common/base/rng.h"
#include "tests/fuzz/messages.h"
#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

std::vector<std::string> Corpus(const Target& target) {
  std::vector<std::filesystem::path> files;
  const std::filesystem::path dir = std::filesystem::path(PICKET_FUZZ_CORPUS) / target.name;
  if (std::filesystem::exists(dir)) {
    for (const auto& entry : std::filesystem::directory_iterator(dir)) files.push_back(entry.path());
  }
  std::sort(files.begin(), files.end());
  std::vector<std::string> inputs;
  for (const auto& file : files) {
    std::ifstream stream(file, std::ios::binary);
    inputs.emplace_back(std::istreambuf_iterator<char>(stream), std::istreambuf_iterator<char>());
  }
  return inputs;
}

std::string Derived(std::string input, const std::vector<std::string>& others, Rng* rng) {
  for (uint64_t changes = 1 + rng->Below(8); changes > 0; --changes) {
    const size_t at = rng->Below(input.size() + 1);
    switch (rng->Below(6)) {
      case 0:
        input.insert(at, 1 + rng->Below(8), static_cast<char>(rng->Below(256)));
        break;
      case 1:
        input.erase(at, 1 + rng->Below(16));
        break;
      case 2:
        input.resize(at);
        break;
      case 3:
        input.replace(at, 4, std::string(4, rng->Below(2) == 0 ? '\xff' : '\0'));
        break;
      case 4:
        input += others[rng->Below(others.size())].substr(0, 64);
        break;
      default:
        if (at < input.size()) input[at] = static_cast<char>(input[at] ^ (1 << rng->Below(8)));
    }
  }
  return input;
}

class FuzzCorpus : public testing::TestWithParam<Target> {};

TEST_P(FuzzCorpus, IsTaken) {
  const Target& target = GetParam();
  std::vector<std::string> inputs = target.seeds();
  for (std::string& input : Corpus(target)) inputs.push_back(std::move(input));
  ASSERT_FALSE(inputs.empty());
  target.run("");
  for (const std::string& input : inputs) target.run(input);
  const char* asked = std::getenv("PICKET_FUZZ_DERIVED");
  const int derived = asked != nullptr ? std::stoi(asked) : target.derived;
  Rng rng(1);
  for (int i = 0; i < derived; ++i) target.run(Derived(inputs[rng.Below(inputs.size())], inputs, &rng));
}

std::string NameOf(const testing::TestParamInfo<Target>& info) { return std::string(info.param.name); }

INSTANTIATE_TEST_SUITE_P(Targets, FuzzCorpus, testing::ValuesIn(Targets().begin(), Targets().end()), NameOf);

TEST(FuzzMessages, EveryMethodHasARequest) {
  // All but METHOD_UNKNOWN.
  EXPECT_EQ(Methods().size(), static_cast<size_t>(proto::Method_descriptor()->value_count()) - 1);
}

TEST(FuzzMessages, EveryFileIsPartOfIt) {
  std::set<std::string> known;
  for (const auto* file : Files()) known.emplace(file->name());
  std::istringstream names(PICKET_PROTO_FILES);
  for (std::string name; names >> name;) EXPECT_TRUE(known.contains("proto/" + name)) << name;
}

}  // namespace
}  // namespace picket::fuzz

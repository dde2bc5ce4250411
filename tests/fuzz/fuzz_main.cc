// picket-fuzz --target=NAME [CORPUS...] [libFuzzer's flags]: fuzzes one target.
// picket-fuzz --targets lists them; picket-fuzz --target=NAME --seeds=DIR writes its seeds to DIR and ends.
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <fstream>

#include "tests/fuzz/target.h"

namespace picket::fuzz {
namespace {

const Target* target = nullptr;

std::string_view Value(std::string_view arg, std::string_view flag) {
  return arg.starts_with(flag) ? arg.substr(flag.size()) : std::string_view();
}

void WriteSeeds(const std::filesystem::path& dir) {
  std::filesystem::create_directories(dir);
  int number = 0;
  for (const std::string& seed : target->seeds()) {
    std::ofstream(dir / ("seed-" + std::to_string(number++)), std::ios::binary) << seed;
  }
}

}  // namespace

// libFuzzer leaves arguments with two dashes alone.
void Initialise(int argc, char** argv) {
  std::string_view seeds;
  for (int i = 1; i < argc; ++i) {
    const std::string_view arg = argv[i];
    if (arg == "--targets") {
      for (const Target& each : Targets())
        std::printf("%-18.*s%.*s\n", int(each.name.size()), each.name.data(), int(each.what.size()), each.what.data());
      std::exit(0);
    }
    if (const auto name = Value(arg, "--target="); !name.empty()) target = Find(name);
    if (const auto dir = Value(arg, "--seeds="); !dir.empty()) seeds = dir;
  }
  if (target == nullptr) {
    std::fprintf(stderr, "picket-fuzz: --target=NAME, one of those that --targets lists\n");
    std::exit(2);
  }
  if (seeds.empty()) return;
  WriteSeeds(seeds);
  std::exit(0);
}

}  // namespace picket::fuzz

extern "C" int LLVMFuzzerInitialize(int* argc, char*** argv) {
  picket::fuzz::Initialise(*argc, *argv);
  return 0;
}

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  picket::fuzz::target->run(std::string_view(reinterpret_cast<const char*>(data), size));
  return 0;
}

// Reads everything once, when all is healed: closes what dead writers left open, reads each file whole, lists each
// tree of names. A file that cannot be read is tried again for a while, and then told as it is. A SIGTERM ends it
// before its time; then the history has no "complete".
#include "tests/fault/torture/worker/counter.h"
#include "tests/fault/torture/worker/names.h"
#include "tests/fault/torture/worker/steps.h"

namespace picket::torture {
namespace {

constexpr double kPatienceSeconds = 60;  // for one file

class Final {
 public:
  explicit Final(const Surroundings& in) : in_(in) {}

  void Run();

 private:
  template <class Step>
  void Insist(Step step);
  Listing Entries(const std::string& directory);
  void Files(const std::string& directory, Content content);
  void Counters(const std::string& directory);
  void Tree(const std::string& directory);

  const Surroundings& in_;
};

template <class Step>
void Final::Insist(Step step) {
  for (const double begin = Now(); !step() && Now() - begin < kPatienceSeconds;) {
    if (!in_.pace.Rest(std::chrono::milliseconds(500))) return;
  }
}

Listing Final::Entries(const std::string& directory) {
  Listing entries;
  Insist([&] {
    auto found = torture::Entries(in_, directory);
    if (found) entries = std::move(*found);
    return found.has_value();
  });
  return entries;
}

void Final::Run() {
  Files(in_.root + "/sequential", Content::kBlocks);
  Files(in_.root + "/overwrite", Content::kBlocks);
  Files(in_.root + "/contest", Content::kBlocks);
  Files(in_.root + "/records", Content::kRecords);
  Counters(in_.root + "/namespace/counters");
  Counters(in_.root + "/guarded/out/ledgers");
  for (const auto& tree : Entries(in_.root + "/namespace/trees")) Tree(tree.path);
  if (in_.pace.stopping()) return;
  in_.history.Succeeded(in_.history.Begin("complete", in_.root));
}

void Final::Files(const std::string& directory, Content content) {
  for (const auto& file : Entries(directory)) {
    if (in_.pace.stopping()) return;
    Insist([&] { return Recover(in_, file.path, true) && ReadAll(in_, file.path, content); });
  }
}

void Final::Counters(const std::string& directory) {
  for (const auto& file : Entries(directory)) {
    if (in_.pace.stopping()) return;
    Insist([&] { return ReadCounter(in_, file.path); });
  }
}

void Final::Tree(const std::string& directory) {
  Listing entries;
  Insist([&] { return ListNames(in_, directory, &entries); });
  for (const auto& entry : entries) {
    if (in_.pace.stopping()) return;
    if (entry.type == client::FileType::kDirectory) Tree(entry.path);
  }
}

}  // namespace

void RunFinal(const Surroundings& in) { Final(in).Run(); }

}  // namespace picket::torture

#include "tests/sim/checkers/interface_plan.h"

#include <algorithm>
#include <utility>

#include "common/base/rng.h"

namespace picket::sim::interfaces {
namespace {

bool IsHadoop(Interface interface) { return interface == Interface::kHdfs || interface == Interface::kJava; }

// kPut stands for all three ways to write a file.
bool Offers(Interface interface, Action action) {
  using enum Interface;
  switch (action) {
    case Action::kRename:
      return interface != kS3;
    case Action::kLink:
      return interface == kLibrary || interface == kMount || interface == kCli;
    case Action::kSetAcl:
      return interface != kS3 && interface != kPython;
    case Action::kGetAcl:  // a mount may show attributes that are a second old
      return interface != kS3 && interface != kPython && interface != kMount;
    case Action::kRenameDirectory:  // `picket mv` would move it into an existing target
      return interface != kS3 && interface != kCli;
    case Action::kDeleteDirectory:
      return interface != kS3 && interface != kMount;
    case Action::kSymlink:
      return interface == kLibrary;
    default:
      return true;
  }
}

// Random steps alone rarely meet on one name at the right time, so a round consists of short patterns around one file.
class RoundPlanner {
 public:
  RoundPlanner(uint64_t seed, std::vector<Interface> interfaces) : rng_(seed), interfaces_(std::move(interfaces)) {}

  std::vector<StepGroup> Plan() {
    constexpr size_t kMinGroups = 20;
    while (groups_.size() < kMinGroups) {
      if (file_.empty() || rng_.Chance(0.6)) file_ = OtherFile();
      Add(Make(Action::kPut));
      constexpr std::array kPatterns = {&RoundPlanner::Versions, &RoundPlanner::Race, &RoundPlanner::DisturbedUpload,
                                        &RoundPlanner::MovedName};
      (this->*kPatterns[rng_.Below(kPatterns.size())])();
      Add(Make(Action::kRead));
    }
    return std::move(groups_);
  }

 private:
  using enum Action;

  void Versions() {
    for (int i = 0; i < 2; ++i) {
      Add(Make(AnyChange(), Pick({Interface::kS3, Interface::kWebHdfs, Interface::kHdfs})));
      Add(Make(kPut));
    }
  }

  void Race() { groups_.push_back({Make(AnyChange()), Make(AnyChange()), Make(Pick({kRead, kGetAcl, kPut}))}); }

  void DisturbedUpload() {
    Add(Make(kSetAcl));
    Step upload = Make(kPut);
    upload.stall_ms = 600;
    upload.large = rng_.Chance(0.4);
    Step other = Make(rng_.Chance(0.5) ? kSetAcl : AnyChange());
    other.delay_ms += 300;
    groups_.push_back({upload, other});
    Add(Make(kGetAcl));
  }

  // A client uses a path, another changes where it leads, and the first uses it again.
  void MovedName() {
    const Interface interface = rng_.Chance(0.7) ? Interface::kMount : Pick(interfaces_);
    Step before = Make(kRead, interface);
    Step after = Make(Pick({kPut, kRead, kDelete, kDelete, kSetAcl, kRename, kLink}), interface);
    after.route = before.route;
    Step move = Make(Pick({kRenameDirectory, kRenameDirectory, kDeleteDirectory, kRename, kPut}));
    if (before.interface == Interface::kMount && after.interface == Interface::kMount && rng_.Chance(0.2)) {
      Add(Make(kSymlink)).to = Directory();
      move = Make(kSymlink);
      before.path = after.path = move.path + file_.substr(1);
    } else if (move.action == kRenameDirectory) {
      Add(Make(kDeleteDirectory)).path = move.to;
    } else if (rng_.Chance(0.5)) {
      Add(Make(kLink));
    }
    Add(before);
    Add(move);
    if (rng_.Chance(0.3)) Add(Make(kPut));
    Add(after);
  }

  Step Make(Action action) { return Make(action, Pick(interfaces_)); }

  Step Make(Action action, Interface preferred) {
    std::vector<Interface> able = interfaces_;
    std::erase_if(able, [action](Interface interface) { return !Offers(interface, action); });
    if (able.empty()) able = {Interface::kLibrary};
    Step step{.interface = std::ranges::count(able, preferred) > 0 ? preferred : Pick(able),
              .action = action,
              .path = file_,
              .route = static_cast<uint32_t>(rng_.Below(60)),
              .delay_ms = static_cast<uint32_t>(rng_.Below(40)),
              .hides_disconnection = rng_.Chance(0.5)};
    if (action == kPut && step.interface == Interface::kMount) step.action = kWrite;
    if (action == kPut && IsHadoop(step.interface)) step.action = kCreate;
    if (action == kPut || (action == kSetAcl && rng_.Chance(0.7))) step.value = ++last_value_;
    if (action == kRename || action == kLink) step.to = OtherFile();
    if (action == kRenameDirectory || action == kDeleteDirectory) step.path = Directory();
    if (action == kRenameDirectory || action == kSymlink) step.to = OtherDirectory();
    if (action == kSymlink) step.path = kSymlinkName;
    return step;
  }

  Step& Add(const Step& step) { return groups_.emplace_back(1, step).front(); }
  Action AnyChange() {
    return Pick({kPut, kPut, kDelete, kDelete, kRename, kLink, kSetAcl, kRenameDirectory, kDeleteDirectory});
  }
  std::string Directory() const { return file_.substr(0, 1); }
  std::string OtherDirectory() { return PickOther({"a", "b", "c"}, Directory()); }
  std::string OtherFile() { return PickOther({"a/f", "a/g", "b/f", "b/g", "c/f", "c/g"}, file_); }
  std::string PickOther(std::vector<std::string> names, const std::string& except) {
    std::erase(names, except);
    return Pick(names);
  }
  template <class T>
  T Pick(const std::vector<T>& choices) {
    return choices[rng_.Below(choices.size())];
  }
  template <class T>
  T Pick(std::initializer_list<T> choices) {
    return Pick(std::vector<T>(choices));
  }

  Rng rng_;
  const std::vector<Interface> interfaces_;
  std::vector<StepGroup> groups_;
  std::string file_;
  int last_value_ = 0;
};

}  // namespace

std::vector<StepGroup> PlanRound(uint64_t seed, const std::vector<Interface>& interfaces) {
  return RoundPlanner(seed, interfaces.empty() ? std::vector{Interface::kLibrary} : interfaces).Plan();
}

std::vector<Step> ReadBackSteps() {
  std::vector<Step> steps;
  for (const char* path : {"a/f", "a/g", "b/f", "b/g", "c/f", "c/g"}) {
    for (const Action action : {Action::kRead, Action::kGetAcl}) steps.push_back({.action = action, .path = path});
  }
  return steps;
}

}  // namespace picket::sim::interfaces

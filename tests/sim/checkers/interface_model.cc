#include "tests/sim/checkers/interface_model.h"

#include <algorithm>
#include <type_traits>
#include <utility>

namespace picket::sim::interfaces {
namespace {

bool FollowsLink(const Step& step) { return step.action != Action::kSymlink && step.path.starts_with(kSymlinkName); }
bool HasTargetFile(const Step& step) { return step.action == Action::kRename || step.action == Action::kLink; }

// The others act on a name in a directory, whichever file has it then.
bool ActsOnInode(const Step& step) {
  return step.reads() || step.action == Action::kSetAcl || step.action == Action::kLink;
}

}  // namespace

std::optional<TreeModel> TreeModel::Advance(size_t number, const Attempt& attempt) const {
  const Step& step = attempt.step;
  const bool refused = attempt.outcome == Outcome::kMissing || attempt.outcome == Outcome::kExists;
  TreeModel next = *this;
  const Progress& call = next.calls_[number];
  for (bool atomic = true; atomic;) {
    if (refused && next.ExplainsRefusal(call, attempt)) {
      next.Finish(number);
    } else if ((refused && call.stage == Stage::kAct) || !next.RunStage(number, attempt)) {
      return std::nullopt;
    }
    atomic =
        step.interface != Interface::kMount && call.stage < (step.action == Action::kRead ? Stage::kAct : Stage::kFill);
  }
  next.DropUnreachable();
  return next;
}

bool TreeModel::ExplainsRefusal(const Progress& call, const Attempt& attempt) const {
  const Step& step = attempt.step;
  if (attempt.outcome == Outcome::kExists) {
    return step.action == Action::kRenameDirectory ||
           (step.action == Action::kLink && EntryOf(call.target_parent, step.to) != 0);
  }
  if (call.stage == Stage::kFollowLink) return FollowsLink(step) && link_target_ == 0;
  if (call.parent == 0) return false;
  if (MayBeAbsent(call.parent) || (call.target_parent != 0 && MayBeAbsent(call.target_parent))) return true;
  // S3 must return one of the versions of an object that is being replaced.
  if (call.file != 0 && step.interface != Interface::kS3 && !HasName(call.file)) return true;
  const bool needs_file = ActsOnInode(step) || step.action == Action::kDelete || step.action == Action::kRename;
  return needs_file && EntryOf(call.parent, step.path) == 0;
}

bool TreeModel::RunStage(size_t number, const Attempt& attempt) {
  const Step& step = attempt.step;
  Progress& call = calls_[number];
  const Stage after_source = HasTargetFile(step) ? Stage::kFindTarget : Stage::kAct;
  switch (call.stage) {
    case Stage::kFollowLink:
      call.parent_name = FollowsLink(step) ? link_target_ : step.path[0];
      call.stage = step.action == Action::kSymlink ? Stage::kAct : Stage::kFindParent;
      return call.parent_name != 0;
    case Stage::kFindParent:
      call.parent = DirectoryAt(call.parent_name);
      call.stage = ActsOnInode(step) ? Stage::kFindFile : after_source;
      return true;
    case Stage::kFindFile:
      call.file = EntryOf(call.parent, step.path);
      call.stage = after_source;
      return call.file != 0;
    case Stage::kFindTarget:
      call.target_parent = DirectoryAt(step.to[0]);
      call.stage = Stage::kAct;
      return true;
    case Stage::kAct:
      return Act(number, attempt);
    case Stage::kFill:
      files_[call.file].value = static_cast<uint8_t>(step.value);
      --files_[call.file].writers;
      Finish(number);
      return true;
    case Stage::kFinished:
      break;
  }
  return false;
}

bool TreeModel::Act(size_t number, const Attempt& attempt) {
  const Step& step = attempt.step;
  if (step.action == Action::kCreate || step.action == Action::kWrite) {
    OpenForWriting(number, step);
    if (attempt.outcome == Outcome::kUnknown) Finish(number);
    return true;
  }
  const Progress call = calls_[number];
  Finish(number);
  const auto new_id = static_cast<Id>(kFirstNewId + number);
  const auto value = static_cast<uint8_t>(step.value);
  Id& entry = EntryOf(call.parent, step.path);
  Id& target = EntryOf(call.target_parent, step.to);
  File& file = files_[call.file];
  switch (step.action) {
    case Action::kPut:
      files_[new_id] = {.value = value, .acl = files_[entry].acl};
      entry = new_id;
      return true;
    case Action::kRead:
      return file.writers > 0 || file.value == attempt.seen;
    case Action::kDelete:
      return std::exchange(entry, 0) != 0 || step.interface == Interface::kS3;
    case Action::kRename:
      if (entry != target) target = std::exchange(entry, 0);  // POSIX leaves two names of one file as they are
      return target != 0;
    case Action::kLink:
      return std::exchange(target, call.file) == 0;
    case Action::kSetAcl:
      file.acl = value;
      return true;
    case Action::kGetAcl:
      return file.acl == attempt.seen;
    case Action::kRenameDirectory:
      if (!MayBeAbsent(DirectoryAt(step.to[0]))) return false;
      DirectoryAt(step.to[0]) = std::exchange(DirectoryAt(call.parent_name), new_id);
      return true;
    case Action::kDeleteDirectory:
      DirectoryAt(call.parent_name) = new_id;
      return true;
    case Action::kSymlink:
      link_target_ = step.to[0];
      return true;
    default:
      return false;
  }
}

void TreeModel::OpenForWriting(size_t number, const Step& step) {
  Id& entry = EntryOf(calls_[number].parent, step.path);
  if (entry == 0 || step.action == Action::kCreate) entry = static_cast<Id>(kFirstNewId + number);
  ++files_[entry].writers;
  calls_[number] = {.stage = Stage::kFill, .file = entry};
}

// States that no call can tell apart must have the same hash, or the search grows exponentially.
void TreeModel::DropUnreachable() {
  std::array<Directory, kIds> directories = {};
  std::array<File, kIds> files = {};
  const auto keep = [&](Id directory) {
    directories[directory] = directories_[directory];
    for (const Id file : directories[directory]) files[file] = files_[file];
  };
  std::ranges::for_each(top_, keep);
  for (const Progress& call : calls_) {
    if (call.parent != 0) keep(call.parent);
    if (call.target_parent != 0) keep(call.target_parent);
    if (call.file != 0) files[call.file] = files_[call.file];
  }
  directories_ = directories;
  files_ = files;
}

bool TreeModel::HasName(Id file) const {
  return std::ranges::any_of(top_, [&](Id directory) { return std::ranges::count(directories_[directory], file) > 0; });
}

bool TreeModel::MayBeAbsent(Id directory) const {
  return directories_[directory] == Directory{} || std::ranges::count(top_, directory) == 0;
}

std::string TreeModel::Describe(std::string_view path) const {
  if (path.starts_with(kSymlinkName)) return {link_target_};
  const Id parent = DirectoryAt(path[0]);
  std::string bytes(1, static_cast<char>(parent));
  for (const char* name : {"f", "g"}) {
    if (path.contains('/') && !path.ends_with(name)) continue;
    const Id id = EntryOf(parent, name);
    for (const uint8_t part : {id, files_[id].value, files_[id].acl}) bytes += static_cast<char>(part);
  }
  return bytes;
}

size_t TreeModel::Hash() const {
  static_assert(std::has_unique_object_representations_v<TreeModel>);
  return std::hash<std::string_view>()({reinterpret_cast<const char*>(this), sizeof *this});
}

}  // namespace picket::sim::interfaces

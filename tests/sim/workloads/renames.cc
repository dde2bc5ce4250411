// Programs on mounts, and native clients on the first machine, rename, replace, delete and make a few names, and use
// them again and again, by paths that may be old. NameJudge lists what must hold.
#include <fmt/format.h>

#include <list>

#include "common/base/inode_path.h"
#include "proto/links.pb.h"
#include "tests/sim/workloads/name_judge.h"

namespace picket::sim {
namespace {

using SystemCall = NameKernel::SystemCall;

class Renames final : public Workload {
 public:
  explicit Renames(const Surroundings& s) : in_(s), rng_(s.world->Stream("renames")), history_(s.world) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  void StoreOpened(MetaStore* store) override { history_.Watch(store); }
  void ProcessEnded(size_t client) override {
    if (hosts_.erase(client) > 0) judge_.MountDied();
  }
  Task<> Verify(Env*, FileSystem* fs) override { return Compare(fs, root_); }
  std::string Summary() const override { return judge_.Summary(); }

 private:
  static constexpr std::string_view kDirectory = "/renames";
  static constexpr size_t kMaxDepth = 3;
  static constexpr size_t kMaxSuspects = 16;
  static constexpr size_t kRecentPaths = 6;
  static constexpr uint64_t kMaxSteps = 4000;
  static constexpr Nanos kCalmMoment = 1500ms;
  static constexpr Nanos kMomentAfterFaults = 15s;

  struct Host {
    NameJudge::Machine machine;
    std::unique_ptr<NameKernel> kernel;
    std::string path = "";                       // the last one from the root that it has found
    std::string doomed = "";                     // that one when its clock stopped
    std::list<NameKernel::Place> suspects = {};  // working directories that were left with an old path
  };
  struct Program {
    Host* host = nullptr;
    uint32_t pid = 0;
    NameKernel::Place directory;
    std::string path = "/";  // that it uses for a while
  };

  Task<Host*> StartMount(Node* node, FileSystem* fs, size_t client);
  Task<> RunProgram(Host* host);
  Task<> Act(Program* program);
  Task<Result<SystemCall>> Make(Program* program, SystemCall call);
  Task<> RemoveTree(Program* program, NameKernel::Place from, std::string path, size_t depth);
  Task<> ChangeDirectory(Program* program, NameKernel::Place place);
  Task<> RunNative(Env* env, FileSystem* fs);
  Task<> ChangeBehindStoppedClocks(Env* env, FileSystem* fs);
  Task<std::optional<EntryHistory::Key>> Resolve(FileSystem* fs, std::string path);
  Task<> ChangeNatively(FileSystem* fs, EntryHistory::Key key, bool renames = false);
  Task<Result<uint64_t>> MakeNatively(FileSystem* fs, EntryHistory::Key key);
  Task<> Compare(FileSystem* fs, uint64_t directory);

  // The first letter of a name says what it usually is: a directory, a file or a link.
  std::string NameLike(char kind);
  std::string SomePath(uint64_t from, bool of_directory = false);
  std::string PathLike(const std::string& path);
  std::string PathToChange();
  std::string SomeTarget() { return rng_.Chance(0.3) ? NameLike(rng_.Chance(0.7) ? 'd' : 'f') : "/" + SomePath(root_); }
  // Some modes leave the right to search to the master.
  uint32_t SomeMode() { return (rng_.Chance(0.1) ? 0710U : 0711U) | static_cast<uint32_t>(rng_.Below(64) & 0066); }
  bool Goes() { return !stopping() && ++steps_ < kMaxSteps; }
  static char KindOf(const std::string& path) { return path[path.rfind('/') + 1]; }
  static std::string PathOf(const EntryHistory::Key& key) { return PathAt(key.directory) + "/" + key.name; }

  const Surroundings in_;
  Rng rng_;
  EntryHistory history_;
  NameJudge judge_{in_, &history_};
  const std::vector<std::string> names_ = {"d0", "d1", "d2", "f0", "f1", "f2", "l0", "l1"};
  // Of a mount's calls, and the native clients' pause. Many changes leave a directory without promises on its entries.
  const double change_share_ = std::array{0.02, 0.08, 0.3}[rng_.Below(3)];
  const int64_t native_pause_ms_ = std::array{300, 1000, 3000}[rng_.Below(3)];
  uint64_t root_ = 0;
  bool planted_ = false;
  std::map<size_t, Host> hosts_;
  std::deque<std::string> recent_;  // paths that programs use
  uint32_t last_pid_ = 0;
  uint64_t steps_ = 0;
};

// ---- choices ---------------------------------------------------------------------------------------

std::string Renames::NameLike(char kind) {
  while (true) {
    const std::string& name = names_[rng_.Below(names_.size())];
    if (name[0] == kind || rng_.Chance(0.02)) return name;
  }
}

std::string Renames::SomePath(uint64_t from, bool of_directory) {
  std::string path;
  for (size_t depth = 1;; ++depth) {
    auto entries = history_.EntriesOf(from);
    if (of_directory) std::erase_if(entries, [](const auto& entry) { return entry.first[0] == 'f'; });
    if (entries.empty() || rng_.Chance(0.1)) return path + NameLike(of_directory ? 'd' : "ddffl"[rng_.Below(5)]);
    const auto [name, inode] = entries[rng_.Below(entries.size())];
    path += name;
    if (name[0] == 'f' || depth == kMaxDepth || rng_.Chance(of_directory ? 0.6 : 0.3)) return path;
    path += "/";
    from = inode;
  }
}

// A new name for it, often in the same directory.
std::string Renames::PathLike(const std::string& path) {
  const std::string name = NameLike(KindOf(path));
  if (rng_.Chance(0.6)) return path.substr(0, path.rfind('/') + 1) + name;
  return rng_.Chance(0.4) ? "/" + name : fmt::format("/{}/{}", SomePath(root_, /*of_directory=*/true), name);
}

// Often a part of a path that is in use.
std::string Renames::PathToChange() {
  if (recent_.empty() || rng_.Chance(0.3)) return "/" + SomePath(root_);
  std::string path = recent_[rng_.Below(recent_.size())];
  while (path.rfind('/') > 0 && rng_.Chance(0.5)) path.resize(path.rfind('/'));
  return path;
}

// ---- mounts ----------------------------------------------------------------------------------------

Task<> Renames::Work(Env* env, FileSystem* fs, size_t client) {
  // A rename stores what was written first, which waits while the chunkservers register with a new group.
  if (in_.calm && root_ == 0) co_await env->Sleep(2s);
  while (!stopping() && root_ == 0) {
    if (const auto made = co_await fs->Mkdir(std::string(kDirectory), true, 0755)) root_ = made->inode();
    co_await env->Sleep(10ms);
  }
  if (client == 0) {
    co_return co_await InLanes(
        env, 3, 3, [&](size_t i) { return i < 2 ? RunNative(env, fs) : ChangeBehindStoppedClocks(env, fs); });
  }
  Host* const host = co_await StartMount(&dynamic_cast<Node&>(*env), fs, client);
  if (host == nullptr) co_return;
  co_await InLanes(env, 3, static_cast<size_t>(rng_.Range(1, 3)), [&](size_t) { return RunProgram(host); });
  while (!stopping()) co_await env->Sleep(1s);
  co_await env->Sleep(in_.calm ? kCalmMoment : kMomentAfterFaults);
  for (const NameKernel::Place& place : host->suspects)
    judge_.HasOldPath(host->machine, place, kCalmMoment, /*report=*/true);
  judge_.CheckRefusals(host->machine);
  co_await host->kernel->mount().Stop(10min);
}

Task<Renames::Host*> Renames::StartMount(Node* node, FileSystem* fs, size_t client) {
  const mount::Options options{.root = std::string(kDirectory),
                               .mount_id = fmt::format("mount-{}", client),
                               .several_users = rng_.Chance(0.4),
                               .soft_limit_ms = 4'000,
                               .cache_timeout = std::array<Nanos, 8>{0s, 200ms, 5s, 1s, 1s, 1s, 1s, 1s}[rng_.Below(8)],
                               .max_nodes = rng_.Chance(0.25) ? 4 + rng_.Below(10) : 100'000};
  const NameKernel::Traits traits{.prunes = rng_.Chance(0.5),
                                  .checks_permissions = options.several_users,
                                  .late_replies = !in_.calm && rng_.Chance(0.3) ? 0.01 : 0,
                                  .stalls = !in_.calm && rng_.Chance(0.3) ? 0.01 : 0,
                                  .detached = rng_.Chance(0.15)};
  Host& host = hosts_[client] = {
      .machine = {client, node, options.cache_timeout, traits.detached},
      .kernel = std::make_unique<NameKernel>(*node, client, *fs, options, traits, Rng(rng_.Next()), &history_)};
  judge_.MountStarts(host.machine);
  while (!stopping()) {
    if (co_await host.kernel->mount().Start()) break;
    co_await node->Sleep(100ms);
  }
  co_return stopping() ? nullptr : &host;
}

Task<> Renames::RunProgram(Host* host) {
  Program program{.host = host, .pid = ++last_pid_, .directory = host->kernel->Root(root_)};
  while (Goes()) {
    co_await Act(&program);
    judge_.HasOldPath(host->machine, program.directory, judge_.MomentWhenCalm(), /*report=*/in_.calm);
    if (rng_.Chance(0.005)) host->kernel->Shrink();
    // After the longest pause the mount may have returned its lease.
    const int64_t pause_ms = rng_.Chance(0.02) ? 2500 : rng_.Chance(0.3) ? 5 : 120;
    co_await host->machine.node->Sleep(rng_.Range(10, pause_ms * 1000) * 1us);
  }
  host->suspects.push_back(std::move(program.directory));
}

Task<Result<SystemCall>> Renames::Make(Program* program, SystemCall call) {
  Host& host = *program->host;
  call.caller.pid = program->pid;
  if (!call.from.dentry) call.from = call.path.starts_with('/') ? host.kernel->Root(root_) : program->directory;
  call.mode = SomeMode();
  call.writes =
      (call.verb == NameKernel::Verb::kOverwrite || call.verb == NameKernel::Verb::kCreate) && rng_.Chance(0.1);
  const Mono begun = host.machine.node->Now();
  const Status outcome = co_await host.kernel->Run(&call);
  judge_.CheckCall(host.machine, call, begun, outcome, names_);
  if (!outcome && call.path == program->path && rng_.Chance(0.3)) program->path = "/";
  if (!outcome) co_return Fail(outcome.error());
  if (call.path.starts_with('/') && call.path.size() > 1) host.path = call.path;
  co_return call;
}

Task<> Renames::ChangeDirectory(Program* program, NameKernel::Place place) {
  Host& host = *program->host;
  if (!co_await host.kernel->Enter({.pid = program->pid}, place)) co_return;
  std::swap(program->directory, place);
  if (host.suspects.size() < kMaxSuspects && judge_.HasOldPath(host.machine, place, 0ns, /*report=*/false)) {
    host.suspects.push_back(std::move(place));
  }
}

Task<> Renames::Act(Program* program) {
  if (program->path == "/" || rng_.Chance(0.08)) {
    program->path = "/" + SomePath(root_);
    recent_.push_back(program->path);
    if (recent_.size() > kRecentPaths) recent_.pop_front();
  }
  // The first calls after a stop of the clock are the ones that can go astray.
  Node& node = *program->host->machine.node;
  const bool blind = NameJudge::IsBlind(node, node.Now());
  const bool bold = blind && rng_.Chance(0.5);
  if (blind && !program->host->doomed.empty()) program->path = program->host->doomed;
  const std::string path = rng_.Chance(0.25) ? SomePath(NameKernel::InodeOf(program->directory)) : program->path;
  const size_t slash = path.rfind('/');
  const std::string directory = KindOf(path) == 'd' && rng_.Chance(0.5) ? path
                                : slash == std::string::npos            ? ""
                                                                        : path.substr(0, std::max<size_t>(slash, 1));
  if (!bold && !rng_.Chance(change_share_)) {
    const NameKernel::Verb verb = std::array{NameKernel::Verb::kStat, NameKernel::Verb::kStat, NameKernel::Verb::kStat,
                                             NameKernel::Verb::kStat, NameKernel::Verb::kStat, NameKernel::Verb::kRead,
                                             NameKernel::Verb::kList, NameKernel::Verb::kReach}[rng_.Below(8)];
    const bool of_directory = verb == NameKernel::Verb::kList || verb == NameKernel::Verb::kReach;
    auto made = co_await Make(program, {.verb = verb, .path = of_directory ? directory : path});
    if (made && verb == NameKernel::Verb::kReach && rng_.Chance(0.5))
      co_await ChangeDirectory(program, std::move(made->reached));
    co_return;
  }
  const char kind = KindOf(path);
  const uint64_t pick = rng_.Below(20);
  if (pick < 5) {
    std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kRename, .path = path, .other = PathLike(path)});
  } else if (pick < 9) {
    const NameKernel::Verb verb = kind == 'd'   ? NameKernel::Verb::kMkdir
                                  : kind == 'l' ? NameKernel::Verb::kSymlink
                                                : NameKernel::Verb::kCreate;
    std::ignore = co_await Make(program, {.verb = verb, .path = path, .other = SomeTarget()});
  } else if (pick < 12) {
    std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kChmod, .path = path});
  } else if (pick < 15) {
    const std::string file = kind == 'd' ? path + "/" + NameLike('f') : path;
    std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kOverwrite, .path = file});
  } else if (pick < 17) {
    auto entered = co_await Make(program, {.verb = NameKernel::Verb::kReach, .path = directory});
    if (!entered) co_return;
    co_await ChangeDirectory(program, std::move(entered->reached));
    if (rng_.Chance(0.5))
      std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kOverwrite, .path = NameLike('f')});
  } else if (pick < 18) {
    std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kLink, .path = path, .other = PathLike(path)});
  } else if (kind == 'd') {
    co_await RemoveTree(program, {}, path, 0);
  } else {
    std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kUnlink, .path = path});
  }
}

// As `rm -r` does it, with a descriptor of each directory.
Task<> Renames::RemoveTree(Program* program, NameKernel::Place from, std::string path, size_t depth) {
  const auto listing = co_await Make(program, {.verb = NameKernel::Verb::kList, .from = from, .path = path});
  if (!listing || depth > kMaxDepth) co_return;
  for (const auto& [name, kind] : listing->listed) {
    if (kind == mount::Kind::kDirectory) {
      co_await RemoveTree(program, listing->reached, name, depth + 1);
    } else {
      std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kUnlink, .from = listing->reached, .path = name});
    }
  }
  std::ignore = co_await Make(program, {.verb = NameKernel::Verb::kRmdir, .from = from, .path = path});
}

// ---- native clients --------------------------------------------------------------------------------

Task<> Renames::RunNative(Env* env, FileSystem* fs) {
  constexpr int kFirstNames = 25;
  for (int i = std::exchange(planted_, true) ? kFirstNames : 0; i < kFirstNames && Goes(); ++i) {
    const std::string parent = i < 6 ? "" : "/" + SomePath(root_, /*of_directory=*/true);
    const char kind = i < 3 ? 'd' : "ddffl"[rng_.Below(5)];
    if (const auto key = co_await Resolve(fs, parent + "/" + NameLike(kind))) {
      std::ignore = co_await MakeNatively(fs, *key);
    }
  }
  while (Goes()) {
    // In a calm run it also reads, so that it may learn of a change before its author.
    const bool reads = in_.calm && rng_.Chance(0.8);
    const auto key = co_await Resolve(fs, PathToChange() + (reads ? "/f0" : ""));
    if (key && !reads) co_await ChangeNatively(fs, *key);
    co_await env->Sleep(rng_.Range(1, native_pause_ms_ / (in_.calm ? 5 : 1)) * 1ms);
  }
}

// Changes a name that a machine has used just before its clock stopped.
Task<> Renames::ChangeBehindStoppedClocks(Env* env, FileSystem* fs) {
  for (; !stopping(); co_await env->Sleep(100ms)) {
    const auto stopped = std::ranges::find_if(hosts_, [](const auto& host) {
      Node& node = *host.second.machine.node;
      return node.paused() && node.clock_stopped_at() == node.Now() && !host.second.path.empty();
    });
    if (stopped == hosts_.end()) continue;
    std::string path = stopped->second.doomed = std::exchange(stopped->second.path, "");
    while (path.rfind('/') > 0 && rng_.Chance(0.6)) path.resize(path.rfind('/'));
    auto key = co_await Resolve(fs, path);
    if (!key) key = co_await Resolve(fs, path.substr(0, path.find('/', 1)));
    if (!key) continue;
    const bool renames = key->name[0] == 'd' || rng_.Chance(0.5);
    co_await ChangeNatively(fs, *key, renames);
  }
}

Task<std::optional<EntryHistory::Key>> Renames::Resolve(FileSystem* fs, std::string path) {
  EntryHistory::Key key{root_};
  for (size_t at = 1;; at += key.name.size() + 1) {
    key.name = path.substr(at, path.find('/', at) - at);
    if (at + key.name.size() == path.size()) co_return key;
    const Nanos begun = in_.world->now();
    const auto status = co_await fs->Stat(PathOf(key));
    const bool missing = !status && status.error().code == Code::kNotFound && !history_.MayBeDeleted(key.directory);
    if (status || missing) history_.NoteRead(key, status ? status->inode() : 0, begun);
    if (!status || status->type() != proto::DIRECTORY) co_return std::nullopt;
    key.directory = status->inode();
  }
}

// It replaces a file or a link.
Task<Result<uint64_t>> Renames::MakeNatively(FileSystem* fs, EntryHistory::Key key) {
  if (key.name[0] == 'd') {
    const auto made = co_await fs->Mkdir(PathOf(key), /*parents=*/false, SomeMode());
    if (!made) co_return Fail(made.error());
    co_return made->inode();
  }
  proto::MakeNodeRequest request;
  request.set_path(PathOf(key));
  request.set_mode(SomeMode());
  request.set_overwrite(true);
  if (key.name[0] == 'l') {
    request.mutable_special()->set_kind(proto::SpecialFile::SYMLINK);
    request.mutable_special()->set_target(SomeTarget());
  }
  const auto made = co_await fs->Change<proto::NewNameResponse>(proto::MAKE_NODE, std::move(request));
  if (!made) co_return Fail(made.error());
  co_return made->status().inode();
}

Task<> Renames::ChangeNatively(FileSystem* fs, EntryHistory::Key key, bool renames) {
  const uint64_t pick = renames ? 0 : rng_.Below(20);
  std::optional<EntryHistory::Key> to;
  if (pick < 9 && rng_.Chance(0.6)) {
    to = EntryHistory::Key{key.directory, NameLike(key.name[0])};
  } else if (pick < 9) {
    to = co_await Resolve(fs, PathLike("/" + key.name));
  }
  const Nanos begun = in_.world->now();
  const auto acknowledge = [&](const EntryHistory::Key& changed, uint64_t value) {
    history_.Acknowledge(changed, value, begun, 0);
    judge_.CheckWait(begun, in_.world->now() - begun);
    if (in_.world->config().print) in_.world->Note(nullptr, LogLevel::kInfo, "c0: " + history_.Describe(changed));
  };
  if (to && *to != key) {
    if (!co_await fs->Rename(PathOf(key), PathOf(*to), {.overwrite = true, .replace_empty_directory = true})) co_return;
    acknowledge(key, 0);
    acknowledge(*to, EntryHistory::kAnyInode);
    if (rng_.Chance(0.5)) co_await ChangeNatively(fs, key);
  } else if (pick < 16) {
    if (const auto made = co_await MakeNatively(fs, key)) acknowledge(key, *made);
  } else if (pick < 18) {
    if (const auto status = co_await fs->SetMode(PathOf(key), SomeMode()))
      acknowledge({status->inode()}, status->mode());
  } else if (co_await fs->Remove(PathOf(key), {.recursive = true, .skip_trash = true, .only_inode = {}})) {
    acknowledge(key, 0);
  }
}

Task<> Renames::Compare(FileSystem* fs, uint64_t directory) {
  if (directory == 0) co_return;
  const auto page = co_await fs->List(PathAt(directory), "", 0);
  if (!page) co_return in_.world->Fail("name-error", page.error().ToString());
  for (const std::string& name : names_) {
    const auto entry = std::ranges::find(page->entries(), name, &proto::FileStatus::name);
    const uint64_t inode = entry == page->entries().end() ? 0 : entry->inode();
    if (!history_.Allows({directory, name}, inode, {.since = in_.world->now()})) {
      in_.world->Fail("acked-lost", fmt::format("{:x} is left, but {}", inode, history_.Describe({directory, name})));
    }
    if (inode != 0 && entry->type() == proto::DIRECTORY) co_await Compare(fs, inode);
  }
}

}  // namespace

std::unique_ptr<Workload> MakeRenames(const Surroundings& surroundings) {
  return std::make_unique<Renames>(surroundings);
}

}  // namespace picket::sim

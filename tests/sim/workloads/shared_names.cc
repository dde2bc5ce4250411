// All clients change, look at and list one small tree of directories at once: made, renamed with what is in them,
// removed, and changed only if they are as somebody saw them last. Some order of the operations must explain every
// answer (name_history.h). A tree is left after some operations and a new one begun: histories stay small.
#include <fmt/format.h>

#include <deque>

#include "tests/sim/checkers/history.h"
#include "tests/sim/checkers/name_history.h"
#include "tests/sim/workloads/workload.h"

namespace picket::sim {
namespace {

class SharedNames final : public Workload {
 public:
  explicit SharedNames(const Surroundings& s) : in_(s), rng_(s.world->Stream("shared_names")), at_(s.clients) {}

  Task<> Work(Env* env, FileSystem* fs, size_t client) override;
  Task<> Verify(Env* env, FileSystem* fs) override;
  std::string Summary() const override {
    return fmt::format("trees={} name-calls={} unknown={} undecided={}", trees_.size(), calls_, unknown_, undecided_);
  }

 private:
  struct Tree {
    Tree(std::string r, Ticks* ticks) : root(std::move(r)), history(ticks) {}
    std::string root;
    bool made = false;  // acknowledged; its maker may be killed before
    History<NameOp> history;
    std::map<std::string, uint64_t> versions;  // as somebody saw them last
  };

  static constexpr size_t kMaxTrees = 8;  // of one run: bounds its time
  static constexpr size_t kFinalReads = 8;

  static bool Full(const Tree& tree) { return tree.history.size() + kFinalReads >= kMaxCalls; }
  std::string DrawPath();
  NameOp DrawOp(const Tree& tree);
  // Nothing: a fault answered, and of a change nobody knows whether it happened.
  Task<> Call(FileSystem* fs, Tree* tree, NameOp op);
  Task<std::optional<Code>> Send(FileSystem* fs, const std::string& root, NameOp* op);
  void Judge(const Tree& tree);

  const Surroundings in_;
  Rng rng_;
  Ticks ticks_;
  std::deque<Tree> trees_;
  std::vector<Tree*> at_;  // where each client works
  uint64_t calls_ = 0;
  uint64_t unknown_ = 0;
  uint64_t undecided_ = 0;
};

std::string SharedNames::DrawPath() {
  std::string path;
  for (uint64_t depth = rng_.Chance(0.7) ? 1 : 2; depth > 0; --depth) path += fmt::format("/{}", "abc"[rng_.Below(3)]);
  return path;
}

NameOp SharedNames::DrawOp(const Tree& tree) {
  using Kind = NameOp::Kind;
  NameOp op;
  op.path = DrawPath();
  const uint64_t dice = rng_.Below(100);
  op.kind = dice < 30 ? Kind::kMkdir : dice < 50 ? Kind::kRename : dice < 62 ? Kind::kRemove : dice < 80 ? Kind::kSetMode
            : dice < 92 ? Kind::kStat : Kind::kList;
  if (op.kind == Kind::kRename) op.to = DrawPath();
  if (op.kind == Kind::kRemove) op.recursive = rng_.Chance(0.5);
  if (op.kind == Kind::kMkdir || op.kind == Kind::kSetMode) op.mode = static_cast<uint32_t>(rng_.Below(0777));
  if (op.kind == Kind::kList && rng_.Chance(0.5)) op.path.clear();
  const auto seen = tree.versions.find(op.path);
  if (op.kind == Kind::kSetMode && seen != tree.versions.end() && rng_.Chance(0.7)) op.if_version = seen->second;
  return op;
}

Task<std::optional<Code>> SharedNames::Send(FileSystem* fs, const std::string& root, NameOp* op) {
  using Kind = NameOp::Kind;
  const std::string path = root + op->path;
  Result<proto::FileStatus> status = proto::FileStatus();
  if (op->kind == Kind::kMkdir) {
    auto made = co_await fs->Mkdir(path, false, op->mode);
    status = std::move(made);
  } else if (op->kind == Kind::kSetMode) {
    proto::Conditions conditions;
    if (op->if_version) conditions.set_if_version(*op->if_version);
    auto set = co_await fs->SetMode(path, op->mode, conditions);
    status = std::move(set);
  } else if (op->kind == Kind::kStat) {
    auto found = co_await fs->Stat(path);
    status = std::move(found);
  } else if (op->kind == Kind::kRename) {
    auto renamed = co_await fs->Rename(path, root + op->to, false);
    if (!renamed) status = Fail(renamed.error());
  } else if (op->kind == Kind::kRemove) {
    auto removed = co_await fs->Remove(path, op->recursive, rng_.Chance(0.5));
    if (!removed) status = Fail(removed.error());
  } else {
    auto page = co_await fs->List(path, "", 100);
    if (!page) status = Fail(page.error());
    if (page) {
      for (const auto& entry : page->entries()) op->names.insert(entry.name());
    }
  }
  if (!status && FaultsExplain(status.error().code)) co_return std::nullopt;
  if (!status) co_return status.error().code;
  op->inode = status->inode();
  op->version = status->mod_revision();
  if (op->kind == Kind::kStat) op->mode = status->mode();
  co_return Code::kOk;
}

Task<> SharedNames::Call(FileSystem* fs, Tree* tree, NameOp op) {
  ++calls_;
  const size_t call = tree->history.Called(op);
  const std::optional<Code> answer = co_await Send(fs, tree->root, &op);
  op.answer = answer;
  if (answer) {
    tree->history.op(call) = op;
    tree->history.Answered(call);
    if (op.version != 0) tree->versions[op.path] = op.version;
  } else {
    ++unknown_;
  }
}

Task<> SharedNames::Work(Env* env, FileSystem* fs, size_t client) {
  at_[client] = nullptr;
  while (!stopping()) {
    if (at_[client] == nullptr || Full(*at_[client])) {
      Tree* left = std::exchange(at_[client], nullptr);
      // The last one to go judges.
      if (left != nullptr && std::ranges::find(at_, left) == at_.end()) Judge(*left);
      if (trees_.empty() || Full(trees_.back())) {
        if (trees_.size() == kMaxTrees) co_return;
        trees_.emplace_back(fmt::format("/names/{}", trees_.size()), &ticks_);
      }
      Tree* next = &trees_.back();
      auto made = co_await fs->Mkdir(next->root, true, 0755);
      if (made) at_[client] = next;
      if (made) next->made = true;
    } else {
      co_await Call(fs, at_[client], DrawOp(*at_[client]));
    }
    co_await env->Sleep(std::chrono::milliseconds(rng_.Below(rng_.Chance(0.1) ? 4000 : 300)));
  }
}

void SharedNames::Judge(const Tree& tree) {
  const auto& ops = tree.history.ops();
  const LinearizableResult result = CheckLinearizable(tree.history.calls(), *EmptyTree(&ops));
  if (result.verdict == Linearizable::kUnknown) ++undecided_;
  if (result.verdict != Linearizable::kNo) return;
  for (size_t i = 0; i < ops.size(); ++i) {
    const sim::Call& call = tree.history.calls()[i];
    in_.world->Note(nullptr, LogLevel::kInfo,
                    fmt::format("{} {}..{} {}", tree.root, call.begin, call.certain ? std::to_string(call.end) : "", ToText(ops[i])));
  }
  const size_t last = result.order.empty() ? 0 : result.order.back();
  in_.world->Fail("names-linearizable",
                  fmt::format("no order of the {} operations in {} explains their answers; {} could be put in order, up to \"{}\"",
                              ops.size(), tree.root, result.order.size(), ToText(ops[last])));
}

Task<> SharedNames::Verify(Env*, FileSystem* fs) {
  for (Tree& tree : trees_) {
    if (!tree.made) continue;
    NameOp list{.kind = NameOp::Kind::kList, .path = ""};
    co_await Call(fs, &tree, list);
    for (const std::string path : {"/a", "/b", "/c"}) {
      list.path = path;
      co_await Call(fs, &tree, list);
      NameOp stat{.path = path};
      co_await Call(fs, &tree, stat);
    }
    Judge(tree);
    if (in_.world->failed()) co_return;
  }
}

}  // namespace

std::unique_ptr<Workload> MakeSharedNames(const Surroundings& s) { return std::make_unique<SharedNames>(s); }

}  // namespace picket::sim

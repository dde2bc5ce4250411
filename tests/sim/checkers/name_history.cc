#include "tests/sim/checkers/name_history.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace picket::sim {
namespace {

using Kind = NameOp::Kind;

// A fact that is not known yet is learned from the first answer that has it; from then on it is compared.
bool Agrees(uint64_t* known, uint64_t answered) {
  if (*known == 0) *known = answered;
  return *known == answered;
}

class Tree final : public SequentialState {
 public:
  explicit Tree(const std::vector<NameOp>* ops) : ops_(ops) {}

  std::unique_ptr<SequentialState> After(size_t call) const override {
    const NameOp& op = (*ops_)[call];
    auto next = std::make_unique<Tree>(*this);
    if (op.answer) return next->Explains(op) ? std::move(next) : nullptr;
    // Whether or not it happened: without an effect it makes no difference.
    const bool changes = op.kind != Kind::kStat && op.kind != Kind::kList && next->Apply(op) == Code::kOk;
    return changes ? std::move(next) : nullptr;
  }

  std::string Key() const override {
    std::string key;
    for (const std::string& path : model_.Paths()) {
      const NamespaceModel::Node& node = *model_.Find(path);
      key += fmt::format("{} {} {} {}\n", path, node.mode, node.inode, node.version);
    }
    return key;
  }

 private:
  Code Apply(const NameOp& op) {
    Code code = Code::kOk;
    switch (op.kind) {
      case Kind::kMkdir: code = model_.Mkdir(op.path, false); break;
      case Kind::kRename: code = model_.Rename(op.path, op.to, false); break;
      case Kind::kRemove: code = model_.Remove(op.path, op.recursive); break;
      case Kind::kSetMode: return SetMode(op);
      case Kind::kStat:
      case Kind::kList: return model_.Find(op.path) == nullptr ? Code::kNotFound : Code::kOk;
    }
    if (code != Code::kOk) return code;
    Forget(ParentOf(op.path));
    if (op.kind == Kind::kMkdir) model_.Find(op.path)->mode = op.mode;
    if (op.kind == Kind::kRename) {
      Forget(op.to);
      Forget(ParentOf(op.to));
    }
    return code;
  }

  Code SetMode(const NameOp& op) {
    NamespaceModel::Node* node = model_.Find(op.path);
    if (node == nullptr) return op.if_version && op.answer == Code::kConflict ? Code::kConflict : Code::kNotFound;
    // A version that nobody knows may be the one that was expected: the answer tells.
    if (op.if_version && node->version == 0 && op.answer == Code::kConflict) return Code::kConflict;
    if (op.if_version && node->version != 0 && node->version != *op.if_version) return Code::kConflict;
    node->mode = op.mode;
    node->version = 0;
    return Code::kOk;
  }

  bool Explains(const NameOp& op) {
    if (Apply(op) != *op.answer) return false;
    if (*op.answer != Code::kOk || op.kind == Kind::kRename || op.kind == Kind::kRemove) return true;
    NamespaceModel::Node* node = model_.Find(op.path);
    if (op.kind == Kind::kList) {
      return std::ranges::equal(node->children, op.names, {}, [](const auto& child) { return child.first; });
    }
    return node->mode == op.mode && Agrees(&node->inode, op.inode) && Agrees(&node->version, op.version);
  }

  void Forget(const std::string& path) { model_.Find(path)->version = 0; }

  const std::vector<NameOp>* ops_;
  NamespaceModel model_;
};

}  // namespace

std::string ToText(const NameOp& op) {
  const std::string answer = op.answer ? std::string(CodeName(*op.answer)) : "unknown";
  const std::string facts = fmt::format("{} mode {:o} inode {:x} version {}", answer, op.mode, op.inode, op.version);
  switch (op.kind) {
    case Kind::kMkdir: return fmt::format("mkdir {}: {}", op.path, facts);
    case Kind::kRename: return fmt::format("rename {} to {}: {}", op.path, op.to, answer);
    case Kind::kRemove: return fmt::format("remove {}{}: {}", op.recursive ? "-r " : "", op.path, answer);
    case Kind::kSetMode:
      return fmt::format("chmod {}{}: {}", op.path, op.if_version ? fmt::format(" if {}", *op.if_version) : "", facts);
    case Kind::kStat: return fmt::format("stat {}: {}", op.path, facts);
    case Kind::kList: return fmt::format("list {}/: {} {}", op.path, answer, fmt::join(op.names, " "));
  }
  return {};
}

std::unique_ptr<SequentialState> EmptyTree(const std::vector<NameOp>* ops) { return std::make_unique<Tree>(ops); }

}  // namespace picket::sim

#include "master/writing/files/replace_guard.h"

#include <fmt/format.h>

#include <string>
#include <string_view>

#include "common/base/mutation.h"
#include "master/metadata/namespace/request_rules.h"
#include "master/writing/files/directory_defaults.h"

namespace picket {
namespace {

bool TrashesReplaced(const proto::Caller& writer, const proto::ReplaceRules& rules) {
  return rules.trash_replaced() && (RulesOfCaller(writer).has_trash || PICKET_MUTANT(volume_replace_no_trash));
}

std::unexpected<Error> NameChanged(const Resolved& at, std::string_view how) {
  return Fail(Error(Code::kConflict, fmt::format("{} {} since this file was opened", at.path.Quoted(), how))
                  .WithDetail(ErrorDetail::kNameChanged));
}

}  // namespace

proto::NameState NameStateOf(const Resolved& at, uint64_t revision) {
  proto::NameState state;
  state.set_revision(revision);
  if (at.directory) state.set_directory(at.directory->id.value);
  if (at.target) {
    state.set_inode(at.target->id.value);
    state.set_version(at.target->inode.mod_revision());
  }
  return state;
}

Status ReplaceGuard::CheckStayedFree(uint64_t since, const Resolved& at, proto::ReplaceOutcome* outcome) const {
  const bool has_same_entries = at.directory && at.directory->inode.mod_revision() <= since;
  if (has_same_entries || PICKET_MUTANT(replace_history)) return {};
  PICKET_ASSIGN(removal, history_.FindRemoval(at.path, since));
  if (removal == RecentChanges::Removal::kFound) return NameChanged(at, "has been removed or renamed");
  // A refusal would lose every file that stays open for long on a busy cluster, and this one replaces nothing.
  outcome->set_history_forgotten(removal == RecentChanges::Removal::kForgotten);
  return {};
}

Status ReplaceGuard::CheckUnchanged(const proto::NameState& state, const Resolved& at,
                                    proto::ReplaceOutcome* outcome) const {
  const proto::NameState now = NameStateOf(at, 0);
  if (now.directory() != state.directory()) return NameChanged(at, "has got another directory");
  if (now.inode() != state.inode()) {
    if (now.inode() == 0) return NameChanged(at, "has been removed or renamed");
    return NameChanged(at, state.inode() == 0 ? "has been created" : "has been replaced");
  }
  if (now.inode() == 0) return CheckStayedFree(state.revision(), at, outcome);
  if (now.version() != state.version()) return NameChanged(at, "has been changed");
  // What a writer has not sealed yet has no version.
  const auto session = sessions_.Find(InodeId(now.inode()));
  if (session && (!session->lock || !session->open_chunks.empty() || session->recovering)) {
    return NameChanged(at, "is open for writing, so it may have changed");
  }
  return {};
}

Status ReplaceGuard::Check(const proto::Caller& writer, const Resolved& at, Replacing* replacing) const {
  const proto::ReplaceRules& rules = *replacing->rules;
  if (rules.has_if_unchanged() && !PICKET_MUTANT(replace_unchanged)) {
    PICKET_TRY(CheckUnchanged(rules.if_unchanged(), at, &replacing->outcome));
  }
  if (!at.target || !TrashesReplaced(writer, rules)) return {};
  const std::string user = Trash::UserFor(writer.user());
  if (user != kSnapshotsName) return CheckName(user);
  return Fail(Error(Code::kInvalidArgument, fmt::format("{} cannot go to the trash of user {}, a reserved name",
                                                        at.path.Quoted(), Quoted(user))));
}

Status ReplaceGuard::Apply(Batch* batch, const proto::Caller& writer, Resolved* at, Replacing* replacing) const {
  replacing->outcome.set_replaced(at->target.has_value());
  if (!at->target || !TrashesReplaced(writer, *replacing->rules) || PICKET_MUTANT(replace_trash)) return {};
  PICKET_ASSIGN(policy, PolicyAt(names_, *at->directory));
  PICKET_TRY(names_.DropPurgedNames(batch, &*at->target));
  PICKET_ASSIGN(trashed, trash_.Move(batch, *at, Trash::UserFor(writer.user())));
  at->target.reset();
  if (trashed.is_root()) return {};
  replacing->outcome.set_trash_path(trashed.ToString());
  replacing->outcome.set_trash_retention_ms(policy.trash_retention_ms.value_or(default_retention_ms_));
  return {};
}

}  // namespace picket

// Answers what the namespace and mutations ask about guards, locks and write sessions. It keeps the survey of a large
// rename going between the client's attempts. Runs on the master's executor.
#pragma once

#include <map>
#include <memory>

#include "common/env/sync.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/answer_table.h"
#include "master/writing/attachments/attachment_table.h"
#include "master/writing/guards/border_survey.h"

namespace picket {

class GuardBorder final : public GuardedWriters, public GuardFence {
 public:
  static constexpr size_t kMaxMoves = 64;    // further renames wait for their surveys to begin
  static constexpr Nanos kKeepSurvey = 30s;  // after the last attempt

  // Registers itself with `answers` and `names`.
  GuardBorder(Env& env, AnswerTable& answers, Namespace& names, const SessionTable& sessions, const LockFence& locks,
              const AttachmentTable& attachments, BorderWatch& watch);
  void AddTasks(TaskRunner* tasks);

  bool NamesLock(const proto::Caller& caller, InodeId lock) const override;
  void NoteRefusal(const proto::Caller& caller, InodeId guard) const override;
  Status CheckAttached(const proto::Caller& caller) const override { return attachments_.Check(caller.attachment()); }
  std::string HolderOfVolume(InodeId volume) const override { return attachments_.DescribeHolderOf(volume); }
  Status CheckMove(const proto::Caller& caller, const Resolved& from, const Resolved& to) override;
  Status Check(proto::Method method, const google::protobuf::MessageLite& request, const proto::Caller& caller,
               InodeId file) const override;

 private:
  struct Move {
    std::unique_ptr<BorderSurvey> survey;
    Mono asked;
  };
  Result<BorderFindings> SurveyTree(const BorderSurvey::Goal& goal, const Path& path);
  StepResult Step(const TaskContext& task);

  Env& env_;
  const Namespace& names_;
  const SessionTable& sessions_;
  const LockFence& locks_;
  const AttachmentTable& attachments_;
  BorderWatch& watch_;
  std::map<BorderSurvey::Goal, Move> moves_;
  Signal begun_;
};

}  // namespace picket

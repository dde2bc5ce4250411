#include "client/mount/state/write_back_rules.h"

#include "common/base/mutation.h"

namespace picket::mount {
namespace {

WriteStep StepAtTick(const WriteFacts& facts, WritePolicy policy) {
  using enum WriteState;
  if (facts.state == kRefused || facts.state == kEndRefused) {
    if (PICKET_MUTANT(mount_retries_refused)) return WriteStep::kNothing;
    return facts.state == kEndRefused ? WriteStep::kEnd : WriteStep::kSync;
  }
  if (facts.nameless || facts.state == kUnwritten || PICKET_MUTANT(mount_writes_behind)) return WriteStep::kNothing;
  if (policy.caches && facts.idle && !PICKET_MUTANT(volume_sessions_bounded)) return WriteStep::kEnd;
  if (facts.overdue) return WriteStep::kSyncAndDescribe;
  // A sequential writer sends full packets anyway, and a flush would only stall its pipeline.
  if (facts.state == kBuffered && !facts.streaming) return WriteStep::kFlush;
  return facts.state == kSynced && !policy.caches ? WriteStep::kDescribe : WriteStep::kNothing;
}

WriteStep StepAtClose(const WriteFacts& facts, WritePolicy policy) {
  using enum WriteState;
  // A shell closes one descriptor of a new file before the command writes to another.
  if (facts.nameless || facts.state == kUnwritten || PICKET_MUTANT(mount_close_commits)) return WriteStep::kNothing;
  if (!policy.caches || facts.last_writer) return WriteStep::kEnd;
  // The processes of a database open and close its files all the time, while others go on writing.
  const bool durable = facts.state == kSynced || facts.state == kDescribed;
  return facts.wrote && !durable ? WriteStep::kSync : WriteStep::kNothing;
}

}  // namespace

WriteStep NextStep(WriteEvent event, const WriteFacts& facts, WritePolicy policy) {
  using enum WriteState;
  switch (event) {
    case WriteEvent::kTick:
      return StepAtTick(facts, policy);
    case WriteEvent::kClose:
      return StepAtClose(facts, policy);
    case WriteEvent::kDataSync:
    case WriteEvent::kSync:
      if (policy.caches) return WriteStep::kSync;
      return event == WriteEvent::kSync ? WriteStep::kSyncAndDescribe : WriteStep::kSyncAndPublish;
    case WriteEvent::kNewName:
      if (facts.nameless || facts.state == kUnwritten || facts.state == kDescribed) return WriteStep::kNothing;
      return WriteStep::kSyncAndDescribe;
    case WriteEvent::kOpenUp:
      if (facts.nameless || !facts.outdated || PICKET_MUTANT(mount_rights_follow_writes)) return WriteStep::kNothing;
      return facts.state == kUnwritten || facts.state == kSynced || facts.state == kDescribed ? WriteStep::kNothing
                                                                                              : WriteStep::kSync;
    case WriteEvent::kSettle:
      return facts.nameless ? WriteStep::kNothing : WriteStep::kEnd;
  }
  return WriteStep::kNothing;
}

bool NeedsTicks(const WriteFacts& facts, WritePolicy policy) {
  WriteFacts later = facts;
  later.streaming = false;
  later.overdue = facts.state != WriteState::kDescribed;
  later.idle = true;
  return NextStep(WriteEvent::kTick, later, policy) != WriteStep::kNothing;
}

}  // namespace picket::mount

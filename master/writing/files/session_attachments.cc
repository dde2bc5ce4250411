// The part of SessionTable that concerns the sessions of mounts.
#include "common/base/mutation.h"
#include "master/writing/files/session_table.h"

namespace picket {

std::vector<InodeId> SessionTable::OfAttachment(uint64_t attachment) const {
  std::vector<InodeId> files;
  for (auto it = of_attachment_.lower_bound({attachment, InodeId()});
       it != of_attachment_.end() && it->first == attachment; ++it) {
    files.push_back(it->second);
  }
  return files;
}

void SessionTable::RenewAttached(uint64_t attachment) {
  for (const InodeId file : OfAttachment(attachment)) {
    Session& session = sessions_.at(file);
    session.holders[0].renewed = env_.Now();
    session.evict = false;
  }
}

Status SessionTable::CheckAttached(const Session& session) const {
  if (session.attachment == 0 || attachments_ == nullptr || PICKET_MUTANT(attachment_session_steps)) return {};
  return attachments_->Check(session.attachment);
}

// The mount's other sessions and its locks must not outlast this one: its program takes them for one whole.
void SessionTable::EndSilentAttachment(Batch* batch, const Session& session) {
  if (session.attachment == 0 || attachments_ == nullptr || session.recovering) return;
  attachments_->EndIfSilent(batch, session.attachment, session.inode);
}

}  // namespace picket

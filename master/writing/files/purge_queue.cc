#include "master/writing/files/purge_queue.h"

#include "common/base/mutation.h"
#include "master/metadata/store/keys.h"
#include "master/writing/files/trash.h"

namespace picket {

void PurgeQueue::Add(Batch* batch, Entry entry, std::string_view reason) {
  const InodeId directory = Namespace::ParentId(entry.inode);
  AddFrom(batch, std::move(entry), directory, reason);
}

void PurgeQueue::AddFrom(Batch* batch, Entry entry, InodeId directory, std::string_view reason) {
  Queue(batch, std::move(entry), directory, read_grace(), reason);
}

void PurgeQueue::AddForGood(Batch* batch, Entry entry, std::string_view reason) {
  const InodeId directory = Namespace::ParentId(entry.inode);
  Queue(batch, std::move(entry), directory, mount_grace(), reason);
}

void PurgeQueue::AddChild(Batch* batch, Entry child, const Entry& directory) {
  child.inode.clear_readable_until_ns();  // only the grace of its directory counts now
  const Nanos left(directory.inode.readable_until_ns() - grace_.NowNs());
  Queue(batch, std::move(child), directory.id, std::max(left, mount_grace()), {});
}

void PurgeQueue::Queue(Batch* batch, Entry entry, InodeId directory, Nanos period, std::string_view reason) {
  if (Namespace::HasOtherNames(entry.inode) && Namespace::IsLinked(entry.inode)) Namespace::Reread(*batch, &entry);
  if (Namespace::HasOtherNames(entry.inode) && !PICKET_MUTANT(link_last_name)) {
    if (Namespace::IsLinked(entry.inode)) names_.Unlink(batch, &entry);
    names_.PutRemainingNames(batch, &entry);
    return;
  }
  // Nobody would seal the open chunks of a file that is being written, and only their deletion stops its writer.
  const auto session = sessions_.Find(entry.id);
  const bool empty = entry.is_file() && entry.inode.length() == 0;
  const bool unsettled =
      session && ((session->created && !empty) || session->recovering || !session->open_chunks.empty());
  if (empty) period = std::min(period, mount_grace());
  const record::Inode grace = unsettled ? record::Inode() : grace_.Begin(entry, directory, period);
  if (entry.is_file() && !reason.empty()) sessions_.ends().NoteFile(entry.id, std::string(reason));
  if (Namespace::IsLinked(entry.inode)) names_.Unlink(batch, &entry);
  sessions_.Drop(batch, entry.id);
  Trash::Forget(batch, &entry);
  if (entry.inode.kept_for() != 0) batch->Remove(keys::KeptFile(entry.inode.kept_for(), entry.id));
  entry.inode.clear_kept_for();
  entry.inode.clear_replaces();
  entry.inode.clear_replaces_name();
  entry.inode.clear_publication();
  entry.inode.MergeFrom(grace);
  names_.PutInode(batch, &entry);
  // A directory is taken apart at once, and passes its grace on to its entries.
  const bool waits = entry.is_file() && grace.readable_until_ns() != 0;
  batch->Put(waits ? ReadGrace::RowOf(entry) : keys::Purge(entry.id), std::string());
  added_.NotifyAll();
}

void PurgeQueue::Keep(Batch* batch, Entry file, InodeId directory, uint64_t attachment) {
  const record::Inode grace = grace_.Begin(file, directory, mount_grace());  // other mounts may have it open too
  sessions_.ends().NoteFile(file.id, "it was deleted");
  if (Namespace::IsLinked(file.inode)) names_.Unlink(batch, &file);
  Trash::Forget(batch, &file);
  file.inode.MergeFrom(grace);
  file.inode.set_kept_for(attachment);
  names_.PutInode(batch, &file);
  batch->Put(keys::KeptFile(attachment, file.id), std::string());
}

}  // namespace picket

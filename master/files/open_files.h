// The life of a file that is being written: create, close, abandon (design §3).
//
// 1. A new name is visible at once, marked open. Over an existing file the new inode stays nameless
//    (inode.replaces, replaces_name) until Close swaps it in: the old content is readable until then, and
//    goes to the purge queue in the very batch of the swap. Of two such writers the last close wins, unless
//    the conditions it was created under do not hold any more (conditions.h).
// 2. A logical writer that comes back gives up what its old self was making under the same name, in the
//    batch of the new Create: the old self finds its file gone.
// 3. Only the session that made a file may abandon it.
// 4. A file of the S3 interface is pending even if its name is free (I570).
// Runs on the master's executor; every change goes into the caller's batch (namespace.h, 3).
#pragma once

#include <functional>
#include <utility>
#include <vector>

#include "master/files/file_layout.h"
#include "master/files/purge_queue.h"
#include "master/files/session_table.h"
#include "master/files/upload_table.h"
#include "master/namespace/conditions.h"
#include "master/namespace/namespace.h"

namespace picket {

class ChunkTable;

// The file as clients see it, with what its write session adds.
proto::FileStatus StatusWithSession(const Entry& entry, const std::optional<SessionTable::Session>& session);

class OpenFiles {
 public:
  OpenFiles(Env& env, Namespace& names, SessionTable& sessions, PurgeQueue& purge, ChunkTable& chunks)
      : env_(env), names_(names), sessions_(sessions), purge_(purge), chunks_(chunks) {
    names.quotas().SetEvictor([&sessions](InodeId file) { return sessions.RequestEviction(file); });
  }

  struct CreateSpec {
    bool overwrite = false;
    bool replace_now = false;   // with overwrite: in the batch of Create instead of that of Close
    bool parents = false;
    uint32_t parents_mode = 0755;
    Namespace::Ownership as;
    uint32_t replication = 0;   // checked by the caller; 0 = as its directory says, …
    uint64_t chunk_size = 0;
    uint32_t default_replication = 0;  // … or, where none does, this
    uint64_t default_chunk_size = 0;
    int64_t mtime_ns = 0;       // 0 = now
    uint64_t expected_bytes = 0;  // its size, if known: it must fit into the quotas
    bool charged_already = false;  // its batch frees as much in the same quotas
    uint64_t min_chunk_size = 0;  // see CreateRequest
    uint32_t bucket_depth = 0;    // not 0: from the S3 interface
    std::optional<record::Xattrs> xattrs;
    proto::Conditions conditions;
    SessionTable::Spec session;  // checked by the caller; `inode` is filled in
  };
  // Where the file would be made.
  struct Site {
    std::vector<Entry> leftovers;    // of an old self of its writer
    FileLayout layout;
  };
  // Refuses as Create does, as far as the parent is there. Changes nothing, but takes a leftover out of `at`.
  Result<Site> Survey(const CreateSpec& spec, Resolved* at) const;
  struct Created {
    Entry entry;
    SessionTable::Session session;
  };
  // kConflict: a condition. kAlreadyExists tells whether the file is open, with holder and generation (mark);
  // kIsDirectory. kQuotaExceeded.
  Result<Created> Create(Batch* batch, const CreateSpec& spec, Resolved* at);

  // Checks that the parent exists, or creates it if the spec allows. It is the last thing in a change that may fail.
  Status MakeParents(Batch* batch, const CreateSpec& spec, Resolved* at);

  // Before Close. It is ignored unless the file is a pending one of the S3 interface. Returns whether it was taken.
  static Result<bool> TakeContentTag(const proto::ContentTag& tag, Entry* file);
  // Closes the session and, for a pending overwrite, swaps it in. `entry` is the inode as this batch
  // leaves it (chunk_count and length included); mtime_ns 0 = now. The caller has checked the writer
  // and that every chunk is sealed. kNotFound / kIsDirectory when the name to swap is gone for good;
  // kConflict when a condition does not hold any more.
  Result<Entry> Close(Batch* batch, Entry entry, int64_t mtime_ns, EventKind event = EventKind::kClose);

  // The inode of a new file, with the ownership and extended attributes of `spec`. It has no name yet.
  Entry NewFile(Batch* batch, const Entry& directory, const CreateSpec& spec, InodeId id = {});
  // Gives `file`, which has no name, that of `present`, which goes to the purge queue; or a new one.
  void SwapIn(Batch* batch, Entry* directory, std::string_view name, std::optional<Entry> present, Entry* file);

  // kConflict when others hold the session too: one of them does not end it for all. REQUIRES: open.
  Status CheckAlone(InodeId inode) const;
  // kConflict naming a chunk that is open, or that an attempt to open it again left between two sets.
  Status CheckAllSealed(const Entry& entry, ChunkId but = ChunkId()) const;
  // kQuotaExceeded: the session created the file, which does not fit. Its writer can abandon it. REQUIRES: open.
  Status CheckQuotaAtClose(const Entry& entry) const;

  // Gives the file up. A file that does not exist any more is success; kInvalidArgument: the file was there
  // before the session.
  Status Abandon(Batch* batch, InodeId inode, Generation generation, ClientId holder);

  // A chunk of it is open, or it is being recovered: its content changes without a number of its own.
  bool InChange(InodeId inode) const;
  // Whether the conditions hold of what is at the path (conditions.h). CheckTarget also requires that it exists.
  Status CheckConditionsAt(const proto::Conditions& conditions, const Resolved& at) const;
  Status CheckTarget(const proto::Conditions& conditions, const Resolved& at) const;
  // For a request that only reads attributes: `at`, or else the removed file that "at:INODE" names, during its grace.
  Result<Resolved> OrInGrace(Result<Resolved> at, const proto::Caller& caller, std::string_view path) const;
  // As clients see it.
  proto::FileStatus StatusOf(const Entry& entry) const;
  bool IsSnapshottable(InodeId directory) const { return names_.snapshots().snapshottable().contains(directory); }
  UploadTable uploads() const;

  // Whether all servers support chunk sizes that are not powers of two.
  Status CheckWholeMib() const { return check_whole_mib_ ? check_whole_mib_() : Status(); }
  void SetWholeMibCheck(std::function<Status()> check) { check_whole_mib_ = std::move(check); }

 private:
  // The spec's replication and chunk size, or what the directories say.
  Result<FileLayout> LayoutOf(const CreateSpec& spec, const Entry& directory) const;
  // What an old self of that writer was making as `name` of `directory`; `present` is what has the name.
  Result<std::vector<Entry>> Leftovers(const SessionTable::Spec& writer, InodeId directory, std::string_view name,
                                       const std::optional<Entry>& present) const;
  // kQuotaExceeded when the name or the expected bytes do not fit. What the file replaces counts as freed.
  Status CheckFits(const CreateSpec& spec, const Resolved& at, const Site& site) const;
  // The name may have got another user's file since the overwrite began.
  Status CheckMayReplace(InodeId file, const Entry& directory, const Entry& present) const;

  Env& env_;
  Namespace& names_;
  SessionTable& sessions_;
  PurgeQueue& purge_;
  ChunkTable& chunks_;
  std::function<Status()> check_whole_mib_;
};

}  // namespace picket

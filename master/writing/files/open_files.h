// The life of a file that is being written: create, close, abandon (design §3).
//
// 1. A new name is visible at once, marked open. Over an existing file the new inode stays nameless
//    (inode.replaces, replaces_name) until Close swaps it in: the old content is readable until then, and
//    goes to the purge queue in the very batch of the swap. Of two such writers the last close wins, unless
//    the conditions it was created under do not hold any more (conditions.h).
// 2. A logical writer that comes back gives up what its old self was making under the same name, in the
//    batch of the new Create: the old self finds its file gone.
// 3. Only the session that made a file may abandon it.
// 4. With publish_at_close a file is pending even if its name is free (I570). See publication.h for its close.
// Runs on the master's executor; every change goes into the caller's batch (namespace.h, 3).
#pragma once

#include <utility>
#include <vector>

#include "master/metadata/namespace/conditions.h"
#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/file_layout.h"
#include "master/writing/files/purge_queue.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/upload_table.h"

namespace picket {

class ChunkTable;
class ReplaceGuard;
struct Replacing;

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
    bool publish_at_close = false;
    bool exclusive = false;     // a name that a pending file has reserved counts as taken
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
    uint32_t bucket_depth = 0;    // not 0: the file is an object
    bool public_read = false;
    std::optional<record::Xattrs> xattrs;
    proto::Conditions conditions;
    SessionTable::Spec session;  // checked by the caller; `inode` is filled in
    std::optional<record::Inode::Publication> publication;  // of a pending file
  };
  class AttributeKeeper {
   public:
    // For a new pending file: notes the request in `spec`, and makes the file private until Apply.
    virtual Status Defer(const proto::CreateRequest& request, const Resolved& at, CreateSpec* spec) const = 0;
    // Gives the pending `file` the attributes that `request` would give a new one now. A failure changes only `file`.
    virtual Status Apply(Batch* batch, proto::CreateRequest request, const Resolved& at, Entry* file) = 0;

   protected:
    ~AttributeKeeper() = default;
  };
  // Before the first request.
  void SetAttributeKeeper(AttributeKeeper* keeper) { keeper_ = keeper; }
  void SetReplaceGuard(const ReplaceGuard* guard) { replace_guard_ = guard; }

  // Where the file would be made.
  struct Site {
    std::vector<Entry> leftovers;    // of an old self of its writer
    FileLayout layout;
    std::vector<Entry> expired;      // pending files whose writers have lost their reservation of the name
  };
  // Refuses as Create does, as far as the parent is there. Changes nothing, but takes a leftover out of `at`.
  Result<Site> Survey(const CreateSpec& spec, Resolved* at) const;
  struct Created {
    Entry entry;
    SessionTable::Session session;
  };
  // kConflict: a condition. kAlreadyExists tells whether the file is open, with holder and generation (mark);
  // kIsDirectory. kQuotaExceeded. REQUIRES: the spec's `request`, if the file may become a pending one.
  Result<Created> Create(Batch* batch, CreateSpec spec, Resolved* at, const proto::CreateRequest* request = nullptr);

  // Checks that the parent exists, or creates it if the spec allows. It is the last thing in a change that may fail.
  Status MakeParents(Batch* batch, const CreateSpec& spec, Resolved* at);

  // Before Close. It is ignored unless the file is a pending one of the S3 interface. Returns whether it was taken.
  static Result<bool> TakeContentTag(const proto::ContentTag& tag, Entry* file);
  // Closes the session and, for a pending overwrite, swaps it in. `entry` is the inode as this batch
  // leaves it (chunk_count and length included); mtime_ns 0 = now. The caller has checked the writer
  // and that every chunk is sealed. kNotFound / kIsDirectory when the name to swap is gone for good;
  // kConflict when a condition does not hold any more; kPermissionDenied and kAlreadyExists as for a Create.
  Result<Entry> Close(Batch* batch, Entry entry, int64_t mtime_ns, EventKind event = EventKind::kClose,
                      const proto::Caller* closer = nullptr, Replacing* replacing = nullptr);

  // The inode of a new file, with the ownership and extended attributes of `spec`. It has no name yet.
  Entry NewFile(Batch* batch, const Entry& directory, const CreateSpec& spec, InodeId id = {});
  // Gives `file`, which has no name, that of `present`, which goes to the purge queue; or a new one.
  void SwapIn(Batch* batch, Entry* directory, std::string_view name, std::optional<Entry> present, Entry* file);

  // kConflict when others hold the session too: one of them does not end it for all. REQUIRES: open.
  Status CheckAlone(InodeId inode) const;
  // kConflict naming a chunk that is open, or that an attempt to open it again left between two sets.
  Status CheckAllSealed(const Entry& entry, ChunkId but = ChunkId()) const;
  // kQuotaExceeded: the session created the file, which does not fit. Its writer can abandon it. REQUIRES: open.
  Status CheckQuotaAtClose(const Entry& entry, bool accepted) const;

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

 private:
  // The spec's replication and chunk size, or what the directories say.
  Result<FileLayout> LayoutOf(const CreateSpec& spec, const Entry& directory) const;
  // What an old self of that writer was making as `name` of `directory`; `present` is what has the name.
  Result<std::vector<Entry>> Leftovers(const SessionTable::Spec& writer, InodeId directory, std::string_view name,
                                       const std::optional<Entry>& present) const;
  // kQuotaExceeded when the name or the expected bytes do not fit. What the file replaces counts as freed.
  Status CheckFits(const CreateSpec& spec, const Resolved& at, const Site& site) const;
  // Close, for a pending file.
  Result<Entry> Publish(Batch* batch, Entry file, EventKind event, const proto::Caller* closer, Replacing* replacing);

  Env& env_;
  Namespace& names_;
  SessionTable& sessions_;
  PurgeQueue& purge_;
  ChunkTable& chunks_;
  AttributeKeeper* keeper_ = nullptr;
  const ReplaceGuard* replace_guard_ = nullptr;
};

}  // namespace picket

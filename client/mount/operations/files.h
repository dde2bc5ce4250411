// The life of a file's handle: create, open, flush and release. These give close-to-open consistency (I350).
#pragma once

#include <map>

#include "client/mount/operations/lengths.h"
#include "client/mount/operations/locks.h"
#include "client/mount/operations/names.h"
#include "client/mount/operations/open_file_reports.h"
#include "client/mount/operations/set_ids.h"

namespace picket::mount {

class Files {
 public:
  Files(Env& env, const Options& options, Attachment& attachment, NodeTable& nodes, Handles& handles, Fence& fence,
        Revalidation& revalidation, Sessions& sessions, Writes& writes, WriteBack& write_back, Lengths& lengths,
        Locks& locks, Names& names, SetIds& set_ids, OpenFileReports& reports, NameLease& lease)
      : env_(env),
        options_(options),
        attachment_(attachment),
        nodes_(nodes),
        handles_(handles),
        fence_(fence),
        revalidation_(revalidation),
        sessions_(sessions),
        writes_(writes),
        write_back_(write_back),
        lengths_(lengths),
        locks_(locks),
        names_(names),
        set_ids_(set_ids),
        reports_(reports),
        lease_(lease) {}

  Task<Result<Created>> Create(Caller caller, NodeId parent, std::string name, NewNode made, OpenFlags flags);
  Task<Result<Opened>> Open(Caller caller, NodeId node, OpenFlags flags);
  Task<Status> Flush(Caller caller, HandleRef handle, uint64_t lock_owner);
  Task<Status> Fsync(Caller caller, HandleRef handle, bool data_only);
  Task<> Release(HandleId id);
  // After ESTALE, the kernel walks the path and repeats the open exactly once. These three track which threads are in
  // that second attempt, where another ESTALE would reach the program (I947).
  void LookupEnded(uint32_t pid, Mono begun, bool found);
  // The thread has got ESTALE, so its second attempt follows.
  void NoteStale(uint32_t pid);
  // Whether the thread may be in its second attempt.
  bool MayBeLastWalk(uint32_t pid) const;

 private:
  static constexpr size_t kMaxToldStale = 1024;
  static constexpr Nanos kRepeatedWithin = 1s;  // only with cache_names
  static constexpr Nanos kHiddenRepeatedWithin = 10s;
  static constexpr Nanos kLookupRepeatedWithin = 100ms;

  struct ToldStale {
    Mono when;
    bool name_missing = false;  // at the latest lookup, which ended at `when`
  };

  Task<Result<Created>> CreateNew(Caller caller, NodeRef parent, std::string name, NewNode made, OpenFlags flags);
  Task<Result<Created>> OpenExisting(Caller caller, NodeId parent, std::string name, OpenFlags flags);
  // `looked_up`: the kernel has just looked the name up, and will not do so again.
  Task<Result<Opened>> OpenNode(Caller caller, NodeRef node, OpenFlags flags, bool looked_up);
  Task<Result<Opened>> Prepare(Caller caller, NodeRef node, OpenFlags flags, bool looked_up);
  Task<Result<Opened>> OpenOwned(Caller caller, NodeRef node, OpenFlags flags);
  Task<Result<proto::GetFileResponse>> AskAt(Caller caller, NodeRef node, std::string path, bool locate);
  // Gets the status as that user, and checks the rights. Returns the master's revision.
  Task<Result<uint64_t>> Ask(Caller caller, NodeRef node, OpenFlags flags, bool by_name);
  // The same for a file that has just lost its name. Nothing if that is not possible.
  Task<std::optional<uint64_t>> AskForReplaced(Caller caller, NodeRef node, OpenFlags flags);
  // Whether the open has failed only because the file was deleted after its lookup.
  Task<bool> HasVanished(Caller caller, NodeRef node, Error error);
  Opened AddHandle(const Caller& caller, const NodeRef& node, OpenFlags flags);

  Env& env_;
  const Options& options_;
  Attachment& attachment_;
  NodeTable& nodes_;
  Handles& handles_;
  Fence& fence_;
  Revalidation& revalidation_;
  Sessions& sessions_;
  Writes& writes_;
  WriteBack& write_back_;
  Lengths& lengths_;
  Locks& locks_;
  Names& names_;
  SetIds& set_ids_;
  OpenFileReports& reports_;
  NameLease& lease_;
  // Threads whose open got ESTALE. The kernel repeats an open only once.
  std::map<uint32_t, ToldStale> told_stale_;
};

}  // namespace picket::mount

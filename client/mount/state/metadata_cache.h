// Answers questions about names, attributes and rights: from the known answers under the name lease, and otherwise
// from the master (docs/protocol/mount.md, I481, I482). What is in a snapshot is always asked for.
#pragma once

#include <string>

#include "client/mount/state/listing_use.h"
#include "client/mount/state/name_lease.h"

namespace picket::mount {

template <class T>
struct Answer {
  Result<T> value;
  Mono as_of;  // the value shows all changes that were made before this time
};

class MetadataCache {
 public:
  // Recorded before a request about a directory's entries, to tell afterwards whether its response may be cached.
  struct Question {
    NodeRef directory;
    Ticket ticket;  // without a period if the answer cannot be kept
    uint64_t entry_changes = 0;
    Mono asked;

    // Asks for promises. A change of names must then be given to NoteChange, whatever its outcome.
    void Stamp(proto::Caller* sent) const { sent->mutable_name_holder()->set_period(ticket.period); }
  };

  MetadataCache(Env& env, Attachment& attachment, NodeTable& nodes, KnownAnswers& answers, NameLease& lease)
      : env_(env), attachment_(attachment), nodes_(nodes), answers_(answers), lease_(lease) {}

  Task<Answer<proto::FileStatus>> Name(Caller caller, NodeRef parent, std::string name);
  Task<Answer<proto::FileStatus>> Stat(UserRef user, NodeRef node);
  // The same, always from the master.
  Task<Answer<proto::FileStatus>> AskStat(UserRef user, NodeRef node);
  // `limit` 0: a page of the usual size.
  Task<Answer<proto::ListResponse>> List(Caller caller, NodeRef directory, std::string after, uint32_t limit);
  Task<Status> Access(UserRef user, NodeRef node, uint32_t rights);

  ListingUse& listing_use() { return listing_use_; }

  // The node has been entered under that name. Notes the promise on it, if there is one.
  void NoteName(const UserRef& user, const Node& parent, const std::string& name, Node& node);
  // The same for the kernel.
  Entry EntryOf(const UserRef& user, const Node& parent, const std::string& name, Node& node) {
    NoteName(user, parent, name, node);
    return nodes_.EntryOf(parent, node);
  }

  Question Begin(NodeRef directory);
  // This mount has given the name to `status`, or with null has removed it. Call it before NodeTable::EntriesChanged.
  void NoteChange(const UserRef& user, const Question& question, const std::string& name,
                  const proto::FileStatus* status, uint64_t revision, const proto::Promises& granted);
  // The same for the old name of what it has renamed.
  void NoteMoved(const UserRef& user, const Question& question, const std::string& name,
                 const proto::FileStatus& status, uint64_t revision);
  // The name may not lead where it was known to.
  void Forget(const Node& parent, const std::string& name) { answers_.ForgetName(parent.key.first, name); }
  // This mount may have taken a right to a directory away.
  void RightsChanged(uint64_t revision) { answers_.RightsChanged(revision); }

 private:
  static constexpr uint32_t kPageEntries = 1000;
  // A program that asks for several names of a directory usually goes on, so the mount then lists the next page.
  static constexpr uint32_t kLookupsBeforeListing = 8;
  static constexpr uint32_t kLookupsPerMiss = 4;
  static constexpr uint32_t kFirstEntriesAhead = 256;
  static constexpr size_t kMaxEntriesAhead = 4096;
  static constexpr Nanos kListingPause = 10s;  // before it begins again, as in a busy directory
  static constexpr int kMaxOvertaken = 3;

  // The result of `find`, if the lease allows its use. `find` runs first, so that a miss never waits for the lease.
  template <class T, class Find>
  Task<std::optional<Answer<T>>> Known(Find find);
  Task<Answer<proto::FileStatus>> FindName(Caller caller, NodeRef parent, std::string name);
  Task<std::optional<Answer<proto::FileStatus>>> KnownName(UserRef user, NodeRef parent, std::string name);
  // Returns whether it has listed a page.
  Task<bool> ListAhead(Caller caller, NodeRef directory);
  Task<Answer<proto::FileStatus>> AskName(Caller caller, NodeRef parent, std::string name);
  Task<Answer<proto::ListResponse>> AskPage(Caller caller, NodeRef directory, std::string after, uint32_t limit,
                                            bool for_lookups);
  // Repeats the request if the master has forgotten the holder. `question` is renewed for each attempt.
  template <class Response, class Request>
  Task<Result<Response>> Ask(Caller caller, proto::Method method, Request request, Question* question);
  // An open file grows without any change at the master.
  bool IsWrittenElsewhere(const proto::FileStatus& status) const;
  bool MayKeep(const Question& question) const;

  Env& env_;
  Attachment& attachment_;
  NodeTable& nodes_;
  KnownAnswers& answers_;
  NameLease& lease_;
  ListingUse listing_use_;
};

}  // namespace picket::mount

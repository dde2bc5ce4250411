// The events of namespace changes, as bytes in table `j` (docs/formats/master.md). Pure.
//
// A batch collects its events in EventNotes. Staging appends them, as one record, to the single events row of the
// batch's commit group, so they become durable, are replicated and are backed up together with the change.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "common/base/ids.h"
#include "master/metadata/store/commit_group.h"

namespace picket {

// The numbers are stored, and equal those of proto::WatchEvent.
// Watchers never get kSilent: a request for that name has ended without another event, as a delete of a missing file
// does.
enum class EventKind : uint8_t { kCreate = 1, kClose, kTruncate, kAttributes, kRename, kDelete, kAppend, kSilent };
inline constexpr uint32_t kEventDirectory = 1;
inline constexpr uint32_t kEventOverwrite = 2;
inline constexpr uint32_t kEventMode = 4;
inline constexpr uint32_t kEventOwner = 8;
inline constexpr uint32_t kEventMtime = 16;
inline constexpr uint32_t kEventReplication = 32;
inline constexpr uint32_t kEventXattrSet = 64;
inline constexpr uint32_t kEventXattrRemoved = 128;
inline constexpr uint32_t kEventAcl = 256;
inline constexpr uint32_t kEventPruned = 512;  // an implicit directory has become empty; watchers do not get this flag

// The counter with the revision up to which events have been removed.
inline constexpr std::string_view kCompactedCounter = "compacted";

// Everything but the path. It does not own its text.
struct NamespaceEvent {
  EventKind kind = EventKind::kCreate;
  uint32_t flags = 0;
  InodeId inode;
  InodeId parent;     // none for the root
  InodeId to_parent;  // of a rename
  uint32_t mode = 0;
  uint32_t replication = 0;
  uint64_t chunk_size = 0;
  uint64_t length = 0;
  int64_t mtime_ns = 0;
  std::string_view owner;
  std::string_view group;
  std::string_view detail;  // the new path of a rename, the name of an extended attribute, or a proto::Acl
};

class EventNotes {
 public:
  // The event's path is `name` in the directory with these names.
  void Add(const NamespaceEvent& event, std::span<const std::string> directory, std::string_view name);
  bool empty() const { return bytes_.empty(); }
  // For TakeEvent.
  std::string_view bytes() const { return bytes_; }
  // What AppendTo adds to the row.
  size_t record_bytes() const;
  // Appends the record of the group's last revision to the group's events row, whose key becomes that revision.
  void AppendTo(CommitGroup* group, int64_t time_ns) const;

  uint64_t arrival_ticket = 0;  // of the request that makes the change (proto::MutationId); it is not stored

 private:
  std::string bytes_;
  std::string previous_path_;  // a path is stored as the length that it shares with this one, and the rest
  std::string path_;
};

// The events of one revision.
struct EventRecord {
  uint64_t revision = 0;
  int64_t time_ns = 0;
  std::string_view events;
};
// Takes the first record off a row. False if the row does not begin with a whole one.
bool TakeEventRecord(std::string_view* row, EventRecord* record);
// Takes the first event off a record's events. `path` holds the path of the event before it, and gets this one's.
// False if it does not parse.
bool TakeEvent(std::string_view* events, NamespaceEvent* event, std::string* path);

}  // namespace picket

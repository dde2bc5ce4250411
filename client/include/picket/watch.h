// Changes of the namespace, as Client::Watch reports them.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace picket::client {

// New kinds may be added.
enum class WatchKind : uint8_t {
  kCreate,      // a name appeared; a directory may already have entries
  kClose,       // a file's writer ended, or files were concatenated to it
  kTruncate,    // a file was cut
  kAttributes,  // mode, ACL, owner, time, replication factor, a directory's defaults or an extended attribute was set
  kRename,      // from `path` to `to`, with everything in it
  kDelete,      // a name disappeared, with everything in it; also by a move to the trash
};

// "create", "close", ...
std::string_view WatchKindName(WatchKind kind);

struct WatchEvent {
  WatchKind kind = WatchKind::kCreate;
  std::string path;
  std::string to;  // of kRename
  bool is_directory = false;
  bool overwrite = false;  // kCreate, kRename: it replaced what had that name
  uint64_t inode = 0;
  uint64_t length = 0;    // of a file, after the change
  int64_t time_ns = 0;    // of the change, since the Unix epoch, by the master's clock
  uint64_t revision = 0;  // of the change; one change can have several events
  std::string cursor;     // resumes right after this event
};

struct WatchOptions {
  bool recursive = false;     // everything below the path, not only its entries
  std::string cursor = {};    // of an event or a page, or a revision in decimal; empty: only get the present cursor
  uint32_t wait_ms = 30'000;  // for the first event
};

struct WatchPage {
  std::vector<WatchEvent> events;  // at most 1,000, in the order in which they happened
  std::string cursor;              // for the next call; it advances even without events
  bool more = false;               // further events may be ready
};

}  // namespace picket::client

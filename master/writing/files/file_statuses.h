// Files and directories as clients see them.
// Runs on the master's executor.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "master/metadata/namespace/directory_pages.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/store/meta_store.h"
#include "master/writing/files/open_files.h"
#include "master/writing/files/session_table.h"
#include "master/writing/files/trash.h"
#include "proto/client_master.pb.h"

namespace picket {

class FileStatuses {
 public:
  FileStatuses(MetaStore& store, const SessionTable& sessions, const OpenFiles& files, const Trash& trash);

  proto::FileStatus Of(const Entry& entry) const;
  // The file or directory as it is now, added to a serialised message as its field `number`. `name`: by which
  // it was found.
  Status Append(InodeId id, std::string_view name, int number, std::string* message);
  // Up to `limit` entries of a directory as it is now, with names > start_after, in byte order; each is added to a
  // serialised message, as its repeated field `number`. Returns whether there are more.
  Result<bool> AppendEntries(InodeId directory, std::string_view start_after, size_t limit, int number,
                             std::string* message);

 private:
  // Appends the status, except for a file with several names, which it returns: the caller knows which one is meant.
  Result<std::optional<Entry>> AppendRow(InodeId id, std::optional<std::string_view> row, int number,
                                         std::string* message) const;

  MetaStore& store_;
  const SessionTable& sessions_;
  const OpenFiles& files_;
  const Trash& trash_;
  DirectoryPages pages_{store_};
};

}  // namespace picket

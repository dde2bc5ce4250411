// The names under which a client sees files. Pure.
//
// Hadoop's Path takes a name with a colon for a URI, so one such name would fail the listing of its directory. Clients
// that use that class see each colon as "~u003A". Where a stored name has that text itself, with two or more zeros, it
// is shown with one more zero. So every file has a name of its own that these clients can use (I642).
#pragma once

#include <string>

#include "proto/file_status.pb.h"

namespace picket::hadoop_rules {

struct NameMapping {
  // Both take a name or a path. A colon that a client sends stands for itself.
  std::string Shown(std::string stored) const;
  std::string Stored(std::string shown) const;
  // The same for the target of a symbolic link. One that is a URI stays as it is.
  std::string ShownTarget(std::string stored) const;
  std::string StoredTarget(std::string shown) const;
  // Maps the name and the target.
  void Show(proto::FileStatus* status) const;

  bool escapes_colons = false;
};

}  // namespace picket::hadoop_rules

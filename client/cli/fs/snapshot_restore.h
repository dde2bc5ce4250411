// picket snapshot restore.
#pragma once

#include <string>

#include "client/cli/shell/arguments.h"

namespace picket::cli {

class SnapshotRestoreOptions {
 public:
  void AddTo(Arguments& arguments);
  const std::string& to() const { return to_; }
  // Without a name, `path` is in a snapshot.
  int Run(Context& context, client::Client& client, const std::string& path, const std::string& name) const;

 private:
  std::string to_;
  bool overwrite_ = false;
};

}  // namespace picket::cli

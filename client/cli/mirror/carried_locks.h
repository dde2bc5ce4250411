// Gives the second site the lock files that carried guards need, and their marks.
#pragma once

#include <string>

#include "client/cli/mirror/tree_settings.h"
#include "client/cli/shell/context.h"

namespace picket::cli {

// What the user may not give away stays hers, with a warning.
client::Result<> SetCarriedPermissions(Context& context, client::Client& client, const std::string& path,
                                       const proto::CarriedLock::Permissions& permissions);

class CarriedLocks {
 public:
  CarriedLocks(Context& context, client::Client& client, std::string top, const DormantState& dormant);

  // Creates the file and its parents if they are missing, and checks that this user can guard a directory with it. Each
  // gets its name only with its permissions, so this can be repeated after a crash. What exists stays as it is.
  client::Result<> Provide(const proto::CarriedLock& lock) const;
  // Warns if a file that was there already lets others take the lock than the source's does.
  void NameOtherPermissions(const proto::CarriedLock& lock) const;
  // Never lowers the one that the lock has here (I1055).
  client::Result<> RaiseMark(const proto::CarriedLock& lock) const;

 private:
  client::Result<> Create(const std::string& path, bool directory, proto::CarriedLock::Permissions permissions) const;
  client::Result<> CheckUsable(const client::FileStatus& file, const proto::CarriedLock& lock) const;

  Context& context_;
  client::Client& client_;
  const std::string top_;
  const bool superuser_;
  // An ordinary user can store any settings at her copy, so they get nothing from a superuser that she could not have
  // done herself. Empty: they are a superuser's, or this user's own.
  std::string limited_to_;
};

}  // namespace picket::cli

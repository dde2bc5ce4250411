// Options that several commands share: conditions of a change, and how a file is held while it is written.
#pragma once

#include <cstddef>
#include <string>

#include "client/cli/shell/arguments.h"
#include "picket/client.h"

namespace picket::cli {

// --if-revision, --if-version, --if-absent.
void AddConditions(Arguments& arguments, client::Conditions& into);
// A revision or version is that of one object: it cannot be demanded of several. Reports the mistake.
bool FitConditions(Context& context, const client::Conditions& conditions, size_t paths);
// The same, and of this very object: its name may mean another one by now.
inline client::Conditions OfObject(client::Conditions conditions, const client::FileStatus& object) {
  if (!conditions.if_revision) conditions.if_revision = object.create_revision;
  return conditions;
}

// -r and -R of cp(1), which have no effect.
void AddRecursive(Arguments& arguments);

// Options of hdfs that have no effect here, for the reasons that their help texts give.
void AddHdfsDirect(Arguments& arguments);     // -d
void AddHdfsQueueSize(Arguments& arguments);  // -q N
void AddHdfsIgnoreCrc(Arguments& arguments);  // -ignoreCrc

// --writer-id, --soft-limit, --hard-limit.
struct HoldOptions {
  std::string writer_id;
  uint32_t soft_limit_ms = 0;
  uint32_t hard_limit_ms = 0;

  void AddTo(Arguments& arguments);
  template <class Options>
  void ApplyTo(Options& options) const {
    options.writer_id = writer_id;
    options.soft_limit_ms = soft_limit_ms;
    options.hard_limit_ms = hard_limit_ms;
  }
};

}  // namespace picket::cli

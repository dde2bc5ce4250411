// The lowest part of an active master: the namespace, and the two ways to change the store, which are a client's
// mutation and a background task. In every part, members stand before those that use them.
#pragma once

#include <string>

#include "common/identity/cluster_secret.h"
#include "master/metadata/events/fencing_log.h"
#include "master/metadata/namespace/namespace.h"
#include "master/metadata/tasks/age_clock_keeper.h"
#include "master/metadata/tasks/task_runner.h"
#include "master/metadata/txn/answer_table.h"
#include "master/metadata/txn/change.h"
#include "master/metadata/txn/duty_handle.h"
#include "master/metadata/txn/metadata_room.h"
#include "master/metadata/txn/serving.h"
#include "master/options/master_options.h"

namespace picket {

// What Metadata asks of the parts above it.
class MetadataUpcalls {
 public:
  virtual ~MetadataUpcalls() = default;
  // Whether a mutation of that kind may begin now.
  virtual Status MayChange(proto::Method method) const = 0;
};

class Metadata {
 public:
  // `dir` is the store's.
  Metadata(Env& env, const MasterOptions& o, MetaStore& meta_store, const ClusterSecret& cluster_secret,
           std::string dir);

  // Before Load.
  void Connect(const MetadataUpcalls* upcalls);
  // After the store is opened.
  Task<Status> Load();
  void AddTasks();

  MetaStore& store;
  const ClusterSecret& secret;
  const DutyIssuer issuer;
  Serving serving;
  TaskRunner tasks;
  AgeClockKeeper clock_keeper;
  MetadataRoom room;
  AnswerTable answers;
  Changes changes;
  Namespace names;
  FencingLog fencing_log;
};

}  // namespace picket

// Takes metadata backups into a local directory, and deletes old ones.
#pragma once

#include "master/admin/backup_service.h"
#include "master/store/backup_status.h"
#include "master/txn/serving.h"

namespace picket {

class BackupSchedule {
 public:
  BackupSchedule(Env&, BackupService&, const Serving&, const ClusterSecret&, BackupOptions options, uint64_t)
      : status_{.options = std::move(options)} {}
  const BackupStatus& status() const { return status_; }

 private:
  BackupStatus status_;
};

}  // namespace picket

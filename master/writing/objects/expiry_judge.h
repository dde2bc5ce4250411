// Decides what expires in one bucket (I871, I872). It only reads, and it and its results are valid until the next
// change or suspension. A guard or a missing right of the owner is kPermissionDenied. Runs on the master's executor.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "master/writing/attachments/files_in_use.h"
#include "master/writing/attachments/lock_table.h"
#include "master/writing/files/upload_table.h"
#include "master/writing/objects/expiry_clock.h"

namespace picket {

class ExpiryJudge {
 public:
  static constexpr size_t kPageEntries = 64;

  struct Sources {
    const Namespace& names;
    const SessionTable& sessions;
    const RangeLockTable& locks;
    const FilesInUse& in_use;
    PurgeQueue& purge;
    const ExpiryClock& clock;

    UploadTable uploads() const { return {names.store(), names, purge}; }
  };
  struct Page {
    std::vector<std::string> candidates;   // for PlanDeletion or PlanAbort
    std::vector<std::string> directories;  // names of those in which something can expire
    std::string last;                      // to go on after; empty at the end
    size_t entries = 0;
  };
  struct Deletion {
    proto::DeleteRequest request;
    std::string rule_id;
  };
  struct Abort {
    StoredUpload upload;
    std::string user;  // whose rights apply
    std::string rule_id;
  };

  // kNotFound if the bucket is deleted or has no rules. kConflict if it was moved to another directory.
  static Result<ExpiryJudge> Of(const Sources& sources, InodeId bucket);

  // `directory` is empty, or a key that ends with "/".
  Result<Page> ListObjects(const std::string& directory, const std::string& after) const;
  Result<Page> ListUploads(const std::string& after) const;

  // Nothing if it stays. These also read the rows that the change will need.
  Result<std::optional<Deletion>> PlanDeletion(const std::string& key) const;
  Result<std::optional<Abort>> PlanAbort(const std::string& row_key) const;

 private:
  ExpiryJudge(const Sources& sources, proto::Lifecycle rules, const Entry& bucket, Path path);

  std::string PathOfKey(const std::string& key) const { return path_.Absolute() + "/" + key; }
  std::string UploadRows() const;
  // The ID of the rule by which the entry is due, if it is.
  Result<std::optional<std::string_view>> DueBy(const std::string& key, const Entry& entry, int64_t moved_ns) const;
  // The latest arrival of the bucket and the directories from there to the target.
  Result<int64_t> LastMove(const Resolved& at) const;
  bool IsInUse(InodeId file) const;
  Status ReadRowsOfRemoval(const Entry& entry, const Path& path) const;

  const Sources& in_;
  proto::Lifecycle rules_;
  Path path_;
  proto::Caller owner_;
};

}  // namespace picket

// Tells the master which files are being read, so that one that is replaced or deleted outlasts its readers (I640).
// Expiry spares a file that one reader keeps open from one report to the next (I872).
//
// A report is sent every few seconds, and only while there are readers, so a short read costs no request. Shared by all
// users of a client. Runs on one executor.
#pragma once

#include <map>
#include <memory>
#include <vector>

#include "client/core/session/location_cache.h"
#include "client/core/session/master_client.h"

namespace picket {

class ReadReports : public std::enable_shared_from_this<ReadReports> {
 public:
  // One reader of one file. It is reported until it is destroyed: buffers hide the progress of a slow consumer.
  class Reader {
   public:
    Reader(std::shared_ptr<ReadReports> reports, std::shared_ptr<MasterClient> user, FileView file)
        : reports_(std::move(reports)), user_(std::move(user)), file_(file) {}

    // Puts the file into the next report even if this reader is gone by then. For a client that reads a file in many
    // short requests.
    void ReportOnce();

   private:
    friend class ReadReports;
    bool NeedsReports() const;

    const std::shared_ptr<ReadReports> reports_;
    const std::shared_ptr<MasterClient> user_;
    const FileView file_;
    bool reported_ = false;
  };

  explicit ReadReports(Env& env) : env_(env) {}

  // As the master states it. Nothing is reported while it is 0.
  void SetReadGrace(Nanos period);
  std::shared_ptr<Reader> Begin(std::shared_ptr<MasterClient> user, FileView file);

 private:
  static constexpr Nanos kMinInterval = 100ms;
  static constexpr Nanos kMaxInterval = 4s;  // a new master waits 10 s for reports
  static constexpr int kMaxFilesPerRequest = 1024;
  static constexpr size_t kMaxReportedOnce = 16384;  // in one interval

  struct UserFiles {
    std::shared_ptr<MasterClient> user;
    std::map<InodeId, bool> files;  // whether it is `held`
  };

  void DropEnded();
  // False if the next report has the file already.
  bool AddToNextReport(const Reader& reader, bool held = false);
  void Start();
  static Task<> Run(std::shared_ptr<ReadReports> self);
  Task<> Send(UserFiles report);

  Env& env_;
  Nanos read_grace_{};
  std::vector<std::weak_ptr<Reader>> readers_;
  size_t drop_at_size_ = 0;
  std::map<ClientId, UserFiles> next_report_;
  size_t reported_once_ = 0;
  bool running_ = false;
};

}  // namespace picket

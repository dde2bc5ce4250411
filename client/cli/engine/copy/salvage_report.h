// `get --salvage`: copies files with zeros for what is lost, and keeps the list of those ranges. Thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <mutex>
#include <string_view>

#include "client/cli/shell/context.h"
#include "picket/salvage.h"

namespace picket::cli {

class SalvageReport {
 public:
  explicit SalvageReport(Context& context) : context_(context) {}

  // Replaces the content of `fd`, and returns its length. Needs a Deferral.
  client::Result<uint64_t> CopyTo(int fd, client::Client& client, const client::FileStatus& file);
  // Writes the file to standard output, and reports the outcome.
  void Print(client::Client& client, const client::FileStatus& file);

  Json Ranges();
  // Context::Finish, but kExitCorrupt if bytes were lost and nothing else has failed.
  int Finish();

 private:
  // `write` gets the bytes with their offset. Warns of each lost range.
  client::Result<uint64_t> Copy(client::Client& client, const client::FileStatus& file,
                                const std::function<client::Result<>(uint64_t, std::string_view)>& write);

  Context& context_;
  std::mutex mutex_;
  Json ranges_ = Json::array();
};

}  // namespace picket::cli

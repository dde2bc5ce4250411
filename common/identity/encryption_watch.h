// Finds out how the directories to which a server writes are encrypted at rest, for `picket cluster status`.
// Runs on one executor.
#pragma once

#include <deque>
#include <string>
#include <string_view>
#include <vector>

#include "common/env/env.h"
#include "common/env/volume.h"
#include "proto/common.pb.h"

namespace picket {

class Config;

using EncryptionReports = google::protobuf::RepeatedPtrField<proto::DirectoryEncryption>;

// "fscrypt", "luks", "declared", "none" or "unknown".
std::string_view EncryptionName(proto::DirectoryEncryption::Kind kind);
bool IsEncrypted(const proto::DirectoryEncryption& directory);
void BindSelfEncrypting(Config* config, std::vector<std::string>* paths);

struct WrittenDirectory {
  std::string purpose;
  std::string path;
  std::vector<std::string> parts = {};  // names in it, each of which may be a mount point or a link to another disk
};
struct ExaminedDirectory {
  proto::DirectoryEncryption encryption;  // names the part that is not encrypted, if the rest is
  uint64_t file_system = 0;               // see StorageInfo
};
// A path in `self_encrypting` covers what is below it on the same file system. Fails only for a resource shortage.
Task<Result<ExaminedDirectory>> ExamineDirectory(Fs* fs, WrittenDirectory directory,
                                                 std::vector<std::string> self_encrypting);

class EncryptionWatch {
 public:
  static constexpr Nanos kPeriod = 10s;

  EncryptionWatch(Env& env, std::vector<std::string> self_encrypting)
      : env_(env), self_encrypting_(std::move(self_encrypting)) {}

  // Examines it now and every kPeriod, for as long as the Env runs. An empty path is ignored.
  void Add(WrittenDirectory directory);
  // One that cannot be examined.
  void AddUnknown(const std::string& purpose, const std::string& path);
  // A directory is UNKNOWN until it has been examined.
  EncryptionReports Report() const { return {latest_.begin(), latest_.end()}; }

 private:
  Task<> Watch(WrittenDirectory directory, proto::DirectoryEncryption* latest);

  Env& env_;
  const std::vector<std::string> self_encrypting_;
  std::deque<proto::DirectoryEncryption> latest_;
};

}  // namespace picket

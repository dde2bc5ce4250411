// Every kind of change that a client can make, on paths that the caller chooses. Many fail, for a missing file or the
// like; the caller judges the outcome.
#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "client/core/file_system.h"
#include "client/core/records/record_appender.h"

namespace picket::sim {

struct ChangeArguments {
  FileSystem* fs = nullptr;
  std::string path;
  std::string source;
  uint64_t number = 0;  // random; it chooses variants and values
};

struct ChangeKind {
  enum class Target : uint8_t { kFile, kDirectory };
  enum class Changes : uint8_t { kPath, kPathAndSource, kOnlyStorage };
  std::string_view name;
  Target target;
  Changes changes;
  Task<Status> (*make)(ChangeArguments);
};
// A kind may be listed several times, which makes it more likely.
std::span<const ChangeKind> ChangeKinds();

// A file that stays open over several steps, through one of the kinds of writer.
class OpenStream {
 public:
  Task<Status> Open(ChangeArguments a);
  // Acknowledged on return. REQUIRES: Open has succeeded.
  Task<Status> Write(std::string text);
  Task<Status> Close();
  const std::string& path() const { return path_; }

 private:
  std::string path_;
  std::unique_ptr<FileWriter> sequential_;
  std::unique_ptr<RandomWriter> random_;
  std::unique_ptr<RecordAppender> records_;
};

}  // namespace picket::sim

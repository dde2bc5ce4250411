#include "master/metadata/database/leveldb_support.h"

#include <fmt/format.h>

#include <array>
#include <memory>

namespace picket {
namespace {

struct Shortage {
  std::string_view text;
  Code code;
  std::string_view next_step;
};

// A leveldb::Status carries no errno, only its strerror(3) text. The first match counts.
constexpr auto kShortages = std::to_array<Shortage>({
    {"no free inodes", Code::kNoSpace, "make room on the master's disk by removing files"},
    {"No space left on device", Code::kNoSpace, "make room on the master's disk"},
    {"no space left on the device", Code::kNoSpace, "make room on the master's disk"},
    {"Disk quota exceeded", Code::kNoSpace, "make room on the master's disk, or raise its disk quota"},
    {"Too many open files in system", Code::kUnavailable, "close files on the master's machine, or raise fs.file-max"},
    {"Too many open files", Code::kUnavailable, "close connections to the master, or raise its limit on open files"},
    {"Cannot allocate memory", Code::kUnavailable, "free memory on the master's machine"},
    {"Resource temporarily unavailable", Code::kUnavailable, "try again"},
    {"Interrupted system call", Code::kUnavailable, "try again"},
});

}  // namespace

Error CorruptMetadata(std::string message) {
  return Error(Code::kCorrupt, std::move(message))
      .WithNextStep("put a good copy of that file back, or restore the metadata from a backup: picket-master restore");
}

Error FromLevelDb(const leveldb::Status& status, std::string_view what) {
  const std::string cause = status.ToString();
  std::string message = fmt::format("{}: {}", what, cause);
  if (status.IsCorruption()) return CorruptMetadata(std::move(message));
  for (const Shortage& shortage : kShortages) {
    if (!cause.contains(shortage.text)) continue;
    return Error(shortage.code, std::move(message)).WithNextStep(std::string(shortage.next_step));
  }
  return Error(Code::kIoError, std::move(message))
      .WithNextStep("check the master's disk and the permissions of that file");
}

Result<std::string> ReadWholeFile(leveldb::Env* env, const std::string& path) {
  leveldb::SequentialFile* opened = nullptr;
  leveldb::Status status = env->NewSequentialFile(path, &opened);
  const std::unique_ptr<leveldb::SequentialFile> file(opened);
  std::string content;
  std::string scratch(size_t{256} << 10, '\0');
  while (status.ok()) {
    leveldb::Slice piece;
    status = file->Read(scratch.size(), &piece, scratch.data());
    if (status.ok() && piece.empty()) return content;
    if (status.ok()) content.append(piece.data(), piece.size());
  }
  return Fail(FromLevelDb(status, "reading " + path));
}

std::optional<uint64_t> TakeLevelDbVarint(std::string_view* bytes) {
  uint64_t value = 0;
  for (int shift = 0; shift < 64 && !bytes->empty(); shift += 7) {
    const auto byte = static_cast<uint8_t>(bytes->front());
    bytes->remove_prefix(1);
    value |= uint64_t{byte & 0x7fu} << shift;
    if (byte < 0x80) return value;
  }
  return std::nullopt;
}

}  // namespace picket

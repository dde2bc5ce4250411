#include "tests/sim/network/jobs.h"

#include <fmt/format.h>

#include "client/core/records/record_appender.h"
#include "client/core/records/record_reader.h"
#include "common/base/crc32c.h"
#include "tests/sim/checkers/pattern.h"

namespace picket::sim {
namespace {

// One repeated byte, which simulated disks store cheaply, with stamps that depend on the path and the offset.
Buffer Content(const std::string& path, uint64_t offset, size_t size) {
  constexpr uint64_t kStampInterval = 128 * kKiB;
  constexpr uint64_t kStampBytes = 8;
  Buffer bytes = Buffer::Allocate(size);
  std::memset(bytes.data(), 'x', size);  // zeros would not be sent
  for (uint64_t stamp = offset - offset % kStampInterval; stamp < offset + size; stamp += kStampInterval) {
    const uint64_t begin = std::max(stamp, offset);
    const uint64_t end = std::min(stamp + kStampBytes, offset + size);
    if (begin < end) FillPattern(Crc32c(path), begin, bytes.span().subspan(begin - offset, end - begin));
  }
  return bytes;
}

Status CheckContent(const std::string& path, uint64_t offset, size_t size, const Result<Buffer>& read) {
  if (!read) return Fail(read.error());
  if (read->view() == Content(path, offset, size).view()) return {};
  return Fail(Code::kCorrupt, fmt::format("{}: the {} bytes at {} are not those written", path, size, offset));
}

Task<> ReadChunkInBlocks(FileReader* reader, const TestFile* file, uint64_t index, Status* outcome) {
  const uint64_t end = std::min(file->bytes, (index + 1) * file->chunk_size);
  for (uint64_t offset = index * file->chunk_size; offset < end && *outcome; offset += 4 * kMiB) {
    const uint64_t size = std::min(4 * kMiB, end - offset);
    const Status checked = CheckContent(file->path, offset, size, co_await reader->ReadAt(offset, size));
    if (!checked) *outcome = checked;
  }
}

std::string SmallFilePath(const std::string& prefix, size_t i) { return fmt::format("{}-{}", prefix, i); }

}  // namespace

Task<Result<uint64_t>> TestClient::Write(TestFile file) {
  const uint64_t expected = file.streamed ? kMaxPutPayload + 1 : file.bytes;
  auto writer = co_await fs.Create(file.path, {.chunk_size = file.chunk_size, .expected_bytes = expected});
  if (!writer) co_return Fail(writer.error());
  for (uint64_t offset = 0; offset < file.bytes; offset += kMiB) {
    PICKET_CO_TRY(co_await (*writer)->Write(Content(file.path, offset, std::min(kMiB, file.bytes - offset))));
  }
  PICKET_CO_TRY(co_await (*writer)->Close());
  std::ranges::copy((*writer)->warnings(), std::back_inserter(warnings));
  written.push_back(file.path);
  co_return file.bytes;
}

Task<Result<uint64_t>> TestClient::Read(TestFile file) {
  auto reader = co_await fs.Open(file.path);
  if (!reader) co_return Fail(reader.error());
  for (uint64_t offset = 0; offset < file.bytes;) {
    const auto piece = co_await (*reader)->Read();
    if (!piece) co_return Fail(piece.error());
    if (piece->empty()) co_return Fail(Code::kCorrupt, fmt::format("{} ends at {}", file.path, offset));
    PICKET_CO_TRY(CheckContent(file.path, offset, piece->size(), piece));
    offset += piece->size();
  }
  co_return file.bytes;
}

Task<Result<uint64_t>> TestClient::ReadRanges(TestFile file) {
  auto reader = co_await fs.Open(file.path);
  if (!reader) co_return Fail(reader.error());
  Status outcome;
  const auto read = [&](size_t index) { return ReadChunkInBlocks(reader->get(), &file, index, &outcome); };
  co_await InLanes(&env, 6, (file.bytes + file.chunk_size - 1) / file.chunk_size, read);
  PICKET_CO_TRY(outcome);
  co_return file.bytes;
}

Task<Result<uint64_t>> TestClient::AppendRecords(std::string path, size_t count, size_t record_bytes) {
  auto appender = co_await fs.AppendRecords(path, {});
  if (!appender) co_return Fail(appender.error());
  const std::vector<std::string> records(count, std::string(Content(path, 0, record_bytes).view()));
  const auto offsets = co_await (*appender)->AppendAll(records, /*sync=*/false);
  for (const auto& offset : offsets) {
    if (!offset) co_return Fail(offset.error());
  }
  PICKET_CO_TRY(co_await (*appender)->Close());
  std::ranges::copy((*appender)->warnings(), std::back_inserter(warnings));
  written.push_back(path);
  co_return uint64_t{count} * record_bytes;
}

Task<Result<uint64_t>> TestClient::ReadRecords(std::string path, size_t count, size_t record_bytes) {
  auto reader = co_await fs.ReadRecords(path);
  if (!reader) co_return Fail(reader.error());
  size_t found = 0;
  for (;; ++found) {
    const auto record = co_await (*reader)->Next();
    if (!record) co_return Fail(record.error());
    if (!*record) break;
    PICKET_CO_TRY(CheckContent(path, 0, record_bytes, (*record)->bytes));
  }
  if (found != count) co_return Fail(Code::kCorrupt, fmt::format("{} has {} records, not {}", path, found, count));
  co_return uint64_t{count} * record_bytes;
}

Task<Result<uint64_t>> TestClient::WriteSmallFiles(std::string prefix, size_t count, size_t file_bytes) {
  Result<uint64_t> result = count * file_bytes;
  const auto give = [&](size_t i) -> Result<WholeFile> {
    const std::string path = SmallFilePath(prefix, i);
    return WholeFile{path, Content(path, 0, file_bytes), {}};
  };
  const auto take = [&](size_t i, const Result<proto::FileStatus>& status, const std::vector<std::string>& texts) {
    std::ranges::copy(texts, std::back_inserter(warnings));
    if (status) written.push_back(SmallFilePath(prefix, i));
    if (!status && result) result = Fail(status.error());
  };
  co_await fs.WriteFiles(count, give, take);
  co_return result;
}

Task<Result<uint64_t>> TestClient::ReadSmallFiles(std::string prefix, size_t count, size_t file_bytes) {
  Result<uint64_t> result = count * file_bytes;
  const auto give = [&](size_t i) -> Result<std::string> { return SmallFilePath(prefix, i); };
  const auto take = [&](size_t i, const proto::FileStatus&, const Result<Buffer>& bytes) {
    const Status checked = CheckContent(SmallFilePath(prefix, i), 0, file_bytes, bytes);
    if (!checked && result) result = Fail(checked.error());
  };
  co_await fs.ReadFiles(count, give, file_bytes, take);
  co_return result;
}

}  // namespace picket::sim

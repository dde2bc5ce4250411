#include "master/operations/group/catch_up_log.h"

#include <fmt/format.h>

#include <algorithm>

#include "common/base/crc32c.h"
#include "common/base/mutation.h"
#include "common/obs/log.h"
#include "common/obs/units.h"
#include "common/rpc/message_bytes.h"

namespace picket {
namespace {

constexpr Nanos kSpoolPeriod = 200ms;

}  // namespace

std::string LogEntriesMac(const ClusterSecret& secret, const std::string& group, const std::string& entries) {
  return HmacSha256(secret.key, "picket log entries\n" + group + "\n" + entries);
}

void CatchUpLog::NoteCopying(uint64_t offset) {
  if (!spool_ && offset == 0 && !PICKET_MUTANT(catch_up_log)) {
    spool_ = std::make_shared<Spool>();
    spool_->begun = spool_->kept_until = env_.Now();
    env_.Spawn(Run(spool_));
  }
  if (!spool_) return;
  spool_->copied = std::max(spool_->copied, offset);
  spool_->kept_until = env_.Now() + kGrace + kInstallFactor * (env_.Now() - spool_->begun);
}

void CatchUpLog::Add(const JournalEntry& entry) {
  if (!spool_) return;
  std::deque<Block>& blocks = spool_->blocks;
  if (blocks.empty() || blocks.back().bytes.size() >= kBlockBytes) blocks.emplace_back();
  Block& block = blocks.back();
  const size_t before = block.bytes.size();
  AppendField(proto::LogEntries::kEntriesFieldNumber, entry.bytes, &block.bytes);
  block.last_revision = entry.end.revision;
  spool_->unwritten += block.bytes.size() - before;
  if (spool_->unwritten <= kMaxUnwritten && bytes() <= std::max(kMaxBytes, spool_->copied)) return;
  PICKET_LOG(env_, kWarning, "the {} of changes since a member began to copy the metadata are not kept: {}",
             FormatSizeRounded(bytes()),
             spool_->unwritten > kMaxUnwritten ? "the disk is too slow" : "another copy would be smaller");
  spool_.reset();
}

Task<Status> CatchUpLog::WriteBlocks(Spool* spool) {
  PICKET_CO_TRY(store_.CheckWritable());
  for (; spool->blocks_written + 1 < spool->blocks.size(); ++spool->blocks_written) {
    if (!spool->file) {
      PICKET_CO_ASSIGN(file, co_await env_.fs().Open(path_, OpenMode::kCreate));
      spool->file = std::move(file);
      PICKET_CO_TRY(co_await env_.fs().Unlink(path_));  // so that no crash leaves it behind
    }
    Block& block = spool->blocks[spool->blocks_written];
    PICKET_CO_TRY(co_await spool->file->WriteAt(spool->written, Buffer::Copy(block.bytes)));
    block.offset = spool->written;
    block.size = block.bytes.size();
    block.crc = Crc32c(block.bytes);
    std::string().swap(block.bytes);
    spool->written += block.size;
    spool->unwritten -= block.size;
  }
  co_return Status();
}

Task<> CatchUpLog::Run(std::shared_ptr<Spool> spool) {
  Status written;
  do {
    co_await env_.Sleep(kSpoolPeriod);
    written = co_await WriteBlocks(spool.get());
  } while (written && spool_ == spool && env_.Now() < spool->kept_until);
  if (!written) {
    PICKET_LOG(env_, kWarning, "the changes since a member began to copy the metadata are not kept: {}",
               written.error().message);
  }
  if (spool_ == spool) spool_.reset();
}

Task<Result<proto::LogEntries>> CatchUpLog::After(uint64_t revision) {
  const Error gone(Code::kCompacted, fmt::format("this master has not kept the entry after revision {}", revision));
  const std::shared_ptr<Spool> spool = spool_;
  if (!spool) co_return Fail(gone);
  const auto found = std::ranges::upper_bound(spool->blocks, revision, {}, &Block::last_revision);
  if (found == spool->blocks.end()) co_return Fail(gone);
  Block block = *found;
  if (block.bytes.empty()) {
    const Buffer bytes = Buffer::Allocate(block.size);
    const auto read = co_await spool->file->ReadAt(block.offset, bytes);
    if (!read || *read != block.size || Crc32c(bytes.view()) != block.crc) co_return Fail(gone);
    block.bytes = bytes.view();
  }
  proto::LogEntries page;
  if (!page.ParseFromString(block.bytes)) co_return Fail(gone);
  record::LogEntry entry;
  for (int skipped = 0; skipped < page.entries_size() && entry.ParseFromString(page.entries(skipped)); ++skipped) {
    if (entry.revision() - entry.earlier_batches() != revision + 1) continue;
    page.mutable_entries()->DeleteSubrange(0, skipped);
    spool->kept_until = std::max(spool->kept_until, env_.Now() + kGrace);
    co_return page;
  }
  co_return Fail(gone);
}

}  // namespace picket

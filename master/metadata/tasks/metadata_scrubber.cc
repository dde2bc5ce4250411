#include "master/metadata/tasks/metadata_scrubber.h"

#include <fmt/format.h>

#include <memory>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/obs/log.h"
#include "master/metadata/database/meta_database.h"
#include "master/metadata/tasks/task_rule.h"

namespace picket {
namespace {

std::string Encode(const record::MetadataScrub& record) {
  const std::string bytes = record.SerializeAsString();
  std::string out;
  PutFixed(&out, Crc32c(bytes));
  return out + bytes;
}

// Nothing but work done twice depends on it: what does not read is nothing.
record::MetadataScrub Decode(std::string_view bytes) {
  record::MetadataScrub record;
  if (bytes.size() < sizeof(uint32_t)) return record;
  const std::string_view rest = bytes.substr(sizeof(uint32_t));
  if (LoadFixed<uint32_t>(bytes.data()) != Crc32c(rest)) return record;
  if (!record.ParseFromArray(rest.data(), static_cast<int>(rest.size()))) record.Clear();
  return record;
}

}  // namespace

struct MetadataScrubber::Checked {
  uint64_t number = 0;
  uint64_t size = 0;
  Result<MetaDatabase::TableCheck> result;
};

Task<std::shared_ptr<MetadataScrubber::Checked>> MetadataScrubber::Check(uint64_t from) {
  std::shared_ptr<Checked> checked = std::make_shared<Checked>();
  Fn check = [database = store_.database(), from, checked]() mutable {
    const auto tables = database->Tables();
    const auto table = tables.lower_bound(from);
    if (table == tables.end()) return;
    checked->number = table->first;
    checked->size = table->second;
    // What looks damaged is read once more: the memory may have been at fault.
    for (int attempt = 0; attempt < 2; ++attempt) {
      checked->result = database->CheckTable(table->first, table->second);
      if (!checked->result || checked->result->problem.empty()) break;
    }
    database.reset();
  };
  co_await env_.Offload(std::move(check));
  if (checked->number == 0) checked.reset();
  co_return checked;
}

Task<> MetadataScrubber::Load() {
  auto bytes = co_await ReadFile(&env_.fs(), options_.file);
  if (bytes) record_ = Decode(*bytes);
}

Task<> MetadataScrubber::Save() {
  saved_ = env_.Now();
  std::string bytes = Encode(record_);
  auto written = co_await WriteFileAtomic(&env_.fs(), options_.file, std::move(bytes));
  if (!written) PICKET_LOG(env_, kWarning, "how far reading the metadata is: {}", written.error().ToString());
}

void MetadataScrubber::EndPass() {
  record_.set_last_ended_ns(env_.WallNanos());
  record_.set_last_tables(record_.pass_tables());
  record_.set_last_bytes(record_.pass_bytes());
  PICKET_LOG(env_, kInfo, "the metadata are read again: {} tables, {} bytes, as they were written", record_.last_tables(),
             record_.last_bytes());
  record_.clear_pass_began_ns();
  record_.clear_next_table();
  record_.clear_pass_tables();
  record_.clear_pass_bytes();
}

Task<> MetadataScrubber::Step() {
  const auto checked = co_await Check(record_.next_table());
  if (checked == nullptr) {
    EndPass();
    co_await Save();
    co_return;
  }
  if (!checked->result) {
    trouble_ = checked->result.error().message;
    PICKET_LOG(env_, kWarning, "{}; it is tried again", trouble_);
    co_await env_.Sleep(kReadAgain);
    co_return;
  }
  trouble_.clear();
  if (!checked->result->problem.empty()) {
    store_.Condemn(Error(Code::kCorrupt, checked->result->problem)
                       .WithNextStep("stop the master and put a good copy of that file back, or restore the metadata from a "
                                     "backup: picket-master restore"));
    co_return;
  }
  if (checked->result->unknown) {
    PICKET_LOG(env_, kInfo, "table {} of the metadata had no checksum: it is taken as it is", checked->number);
  }
  record_.set_next_table(checked->number + 1);
  record_.set_pass_tables(record_.pass_tables() + 1);
  record_.set_pass_bytes(record_.pass_bytes() + checked->size);
  if (env_.Now() - saved_ >= kSaveEvery) co_await Save();
  if (options_.bytes_per_second == 0) co_return;
  co_await env_.Sleep(Nanos(static_cast<int64_t>(1e9 * static_cast<double>(checked->size) /
                                                 static_cast<double>(options_.bytes_per_second))));
}

std::string MetadataScrubber::DescribeDelay() const {
  if (options_.period == 0ns) return "the master does not scrub its metadata: metadata_scrub_period is 0";
  const int64_t began_ns = record_.pass_began_ns();
  if (began_ns == 0 || Nanos(env_.WallNanos() - began_ns) <= options_.period + 10min) return "";
  return "the master's scrub of its metadata is overdue: raise metadata_scrub_bandwidth or metadata_scrub_period";
}

Task<> MetadataScrubber::Run() {
  co_await Load();
  while (options_.period > 0ns) {
    const Status readable = store_.CheckReadable();
    if (!readable && readable.error().code == Code::kCorrupt) co_return;
    // A standby scrubs too, and has no state but that of its store.
    if (!JudgeTask({.unreadable = !readable}, TaskEffect::kVerifiesMetadata).runs()) {
      co_await env_.Sleep(kLook);
    } else if (record_.pass_began_ns() != 0) {
      co_await Step();
    } else if (const Nanos since(env_.WallNanos() - record_.last_ended_ns()); since >= 0ns && since < options_.period) {
      co_await env_.Sleep(options_.period - since);
    } else {
      record_.set_pass_began_ns(env_.WallNanos());
    }
  }
}

}  // namespace picket

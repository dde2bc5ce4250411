#include "master/metadata/store/event_rows.h"

#include <google/protobuf/io/coded_stream.h>

#include <algorithm>
#include <array>
#include <utility>

#include "common/base/coding.h"
#include "master/metadata/database/leveldb_support.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/shared_prefix.h"

namespace picket {
namespace {

constexpr size_t kEventRecordHead = 20;  // revision, time, size
constexpr size_t kEventNumbers = 11;
constexpr size_t kEventTexts = 4;
constexpr size_t kLongestVarint = 10;

}  // namespace

void EventNotes::Add(const NamespaceEvent& event, std::span<const std::string> directory, std::string_view name) {
  using google::protobuf::io::CodedOutputStream;
  path_.clear();
  for (const std::string& above : directory) (path_ += '/') += above;
  (path_ += '/') += name;
  const size_t shared = SharedPrefixSize(path_, previous_path_);
  const std::array<uint64_t, kEventNumbers> numbers = {static_cast<uint64_t>(event.kind),
                                                       event.flags,
                                                       event.inode.value,
                                                       event.parent.value,
                                                       event.to_parent.value,
                                                       event.mode,
                                                       event.replication,
                                                       event.chunk_size,
                                                       event.length,
                                                       static_cast<uint64_t>(event.mtime_ns),
                                                       shared};
  const std::array<std::string_view, kEventTexts> texts = {std::string_view(path_).substr(shared), event.owner,
                                                           event.group, event.detail};
  const size_t begin = bytes_.size();
  size_t room = (kEventNumbers + kEventTexts) * kLongestVarint;
  for (const std::string_view text : texts) room += text.size();
  bytes_.resize(begin + room);
  auto* const base = reinterpret_cast<uint8_t*>(bytes_.data());
  uint8_t* at = base + begin;
  for (const uint64_t number : numbers) at = CodedOutputStream::WriteVarint64ToArray(number, at);
  for (const std::string_view text : texts) {
    at = std::copy(text.begin(), text.end(), CodedOutputStream::WriteVarint64ToArray(text.size(), at));
  }
  bytes_.resize(static_cast<size_t>(at - base));
  previous_path_.swap(path_);
}

size_t EventNotes::record_bytes() const { return kEventRecordHead + bytes_.size(); }

void EventNotes::AppendTo(CommitGroup* group, int64_t time_ns) const {
  std::string row;
  // Rows of this table that the group removes are of earlier groups, and so have lower keys.
  auto at = group->rows.lower_bound(keys::Events(group->first_revision));
  if (at != group->rows.end() && at->first.starts_with(keys::kEvents)) {
    row = std::move(at->second).value_or(std::string());
    at = group->rows.erase(at);
  } else {
    row.reserve(record_bytes());
  }
  PutFixed(&row, group->last_revision);
  PutFixed(&row, time_ns);
  PutFixed(&row, static_cast<uint32_t>(bytes_.size()));
  row += bytes_;
  group->rows.emplace_hint(at, keys::Events(group->last_revision), std::move(row));
  group->bytes += record_bytes();
}

bool TakeEventRecord(std::string_view* row, EventRecord* record) {
  if (row->size() < kEventRecordHead) return false;
  const size_t size = LoadFixed<uint32_t>(row->data() + 16);
  if (row->size() - kEventRecordHead < size) return false;
  *record = {LoadFixed<uint64_t>(row->data()), LoadFixed<int64_t>(row->data() + 8),
             row->substr(kEventRecordHead, size)};
  row->remove_prefix(kEventRecordHead + size);
  return true;
}

bool TakeEvent(std::string_view* events, NamespaceEvent* event, std::string* path) {
  std::array<uint64_t, kEventNumbers> numbers{};
  for (uint64_t& number : numbers) {
    const auto taken = TakeLevelDbVarint(events);
    if (!taken) return false;
    number = *taken;
  }
  std::array<std::string_view, kEventTexts> texts;
  for (std::string_view& text : texts) {
    const auto size = TakeLevelDbVarint(events);
    if (!size || *size > events->size()) return false;
    text = events->substr(0, *size);
    events->remove_prefix(*size);
  }
  const auto [kind, flags, inode, parent, to_parent, mode, replication, chunk_size, length, mtime_ns, shared] = numbers;
  if (kind == 0 || kind > static_cast<uint64_t>(EventKind::kSilent) || shared > path->size()) return false;
  path->resize(shared);
  path->append(texts[0]);
  *event = {.kind = static_cast<EventKind>(kind),
            .flags = static_cast<uint32_t>(flags),
            .inode = InodeId(inode),
            .parent = InodeId(parent),
            .to_parent = InodeId(to_parent),
            .mode = static_cast<uint32_t>(mode),
            .replication = static_cast<uint32_t>(replication),
            .chunk_size = chunk_size,
            .length = length,
            .mtime_ns = static_cast<int64_t>(mtime_ns),
            .owner = texts[1],
            .group = texts[2],
            .detail = texts[3]};
  return path->starts_with('/');
}

}  // namespace picket

#include "master/metadata/namespace/directory_pages.h"

#include <fmt/format.h>
#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "master/metadata/namespace/upload_directories.h"
#include "master/metadata/store/keys.h"

namespace picket {
namespace {

using google::protobuf::internal::WireFormatLite;

// Each id as its distance from the one before: a byte where names were made in their order, three or four elsewhere.
std::string Pack(const std::vector<InodeId>& ids) {
  std::string page;
  for (uint64_t before = 0; const InodeId id : ids) {
    uint8_t varint[10];
    const auto distance = static_cast<int64_t>(id.value - std::exchange(before, id.value));
    page.append(varint, WireFormatLite::WriteSInt64NoTagToArray(distance, varint));
  }
  return page;
}

std::vector<InodeId> Unpack(std::string_view page) {
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(page.data()), static_cast<int>(page.size()));
  std::vector<InodeId> ids;
  ids.reserve(page.size());
  for (uint64_t id = 0, distance = 0; in.ReadVarint64(&distance);) {
    ids.emplace_back(id += static_cast<uint64_t>(WireFormatLite::ZigZagDecode64(distance)));
  }
  return ids;
}

// Removes the uploads among `ids`. `candidates` are the positions of those that have an upload's name.
Status EraseUploads(MetaStore& store, const std::vector<size_t>& candidates, std::vector<InodeId>* ids) {
  for (const size_t index : candidates) {
    InodeId& id = (*ids)[index];
    auto inode = store.GetAs<record::Inode>(keys::Inode(id));
    if (!inode) return Fail(inode.error());
    if (*inode && IsUploadDirectory(Entry{id, std::move(**inode)})) id = InodeId();
  }
  std::erase(*ids, InodeId());
  return {};
}

}  // namespace

Result<ScannedEntries> ScanDirectory(MetaStore& store, InodeId directory, std::string_view start_after, size_t limit) {
  constexpr size_t kFurtherPage = 256;
  ScannedEntries found;
  record::Dentry dentry;
  bool parsed = true;
  std::string last = keys::Dentry(directory, start_after);
  for (size_t size = limit; !last.empty() && found.ids.size() < limit; size = kFurtherPage) {
    const std::string after = std::exchange(last, {});
    const size_t full = found.ids.size() + size;
    std::vector<size_t> candidates;
    PICKET_TRY(store.Scan(keys::Dentry(directory, ""), after, size, [&](std::string_view key, std::string_view row) {
      parsed &= dentry.ParseFromArray(row.data(), static_cast<int>(row.size()));
      const InodeId id(dentry.inode());
      if (dentry.type() == kDirectoryInode && IsUploadNameOf(id, keys::DentryName(key))) {
        candidates.push_back(found.ids.size());
      }
      found.ids.push_back(id);
      if (found.ids.size() == full) last = key;
    }));
    if (!parsed) return Fail(Code::kCorrupt, fmt::format("an entry of directory {} does not parse", ToString(directory)));
    if (candidates.empty()) continue;
    found.met_upload = true;
    PICKET_TRY(EraseUploads(store, candidates, &found.ids));
  }
  if (found.ids.size() > limit) found.ids.resize(limit);
  return found;
}

Task<size_t> LoadEntries(Env* env, MetaStore* store, InodeId directory, std::string start_after, size_t limit,
                         Deadline* caller) {
  constexpr size_t kLoadedAtOnce = 64;
  const Mono end = env->Now() + 2s;
  Result<ScannedEntries> entries;
  co_await store->ReadWithoutWaiting([&] { entries = ScanDirectory(*store, directory, start_after, limit + 1); }, caller);
  const size_t count = entries ? std::min(entries->ids.size(), limit) : 0;
  for (size_t done = 0; done < count;) {
    if (done > 0 && env->Now() >= end) co_return done;
    std::vector<std::string> rows;
    while (done < count && rows.size() < kLoadedAtOnce) rows.push_back(keys::Inode(entries->ids[done++]));
    co_await store->LoadRows(std::move(rows), caller);
  }
  co_return limit;
}

DirectoryPages::DirectoryPages(MetaStore& store) : store_(store) {
  store_.AddHook(BatchHook::kObserver, [this](Batch* batch) {
    for (const Batch::Row& row : batch->rows()) {
      const std::string_view key = row.key;
      if (key.starts_with(keys::kDentries)) stamps_.Forget(key.substr(0, key.size() - keys::DentryName(key).size()));
    }
  });
  store_.OnFailure([this] { stamps_.Clear(); });
}

Result<std::vector<InodeId>> DirectoryPages::Get(InodeId directory, std::string_view start_after, size_t limit) {
  PICKET_TRY(store_.CheckReadable());
  const std::string key = PageKey(directory, start_after, limit);
  if (const auto page = pages_.Find(key)) {
    store_.NoteRangeRead(keys::Dentry(directory, ""));
    return Unpack(**page);
  }
  auto entries = ScanDirectory(store_, directory, start_after, limit);
  if (!entries) return Fail(entries.error());
  if (!entries->met_upload) pages_.Put(key, Pack(entries->ids));
  return std::move(entries->ids);
}

std::string DirectoryPages::PageKey(InodeId directory, std::string_view start_after, size_t limit) {
  const std::string prefix = keys::Dentry(directory, "");
  const auto known = stamps_.Find(prefix);
  const RowCache::Value stamp = known ? *known : stamps_.Put(prefix, keys::EncodeU64(++last_stamp_));
  return keys::EncodeU64(limit).append(*stamp).append(start_after);
}

}  // namespace picket

#include "chunkserver/store/quarantine.h"

#include <algorithm>

#include "chunkserver/disk/step_budget.h"
#include "common/env/step_pacer.h"
#include "common/obs/log.h"

namespace picket::cs {
namespace {

constexpr uint64_t kMetaBytes = kTableOffset + kSlotSize;

// A file's name without .meta or .data; empty if it has neither.
std::string_view EntryNameOf(std::string_view file) {
  return file.ends_with(".meta") || file.ends_with(".data") ? file.substr(0, file.size() - 5) : std::string_view();
}

}  // namespace

Task<Result<Buffer>> ReadHead(Fs* fs, std::string path, size_t size) {
  auto file = co_await fs->Open(path, OpenMode::kReadOnly);
  if (!file) co_return Fail(file.error());
  Buffer bytes = Buffer::Allocate(size);
  auto n = co_await (*file)->ReadAt(0, bytes);
  if (!n) co_return Fail(n.error());
  co_return bytes.Slice(0, *n);
}

Task<Status> Quarantine::SaveMeta(Slot slot) {
  auto content = co_await ReadFile(&env_.fs(), replicas_dir_ + "/" + ReplicaFile::MetaName(slot.chunk));
  if (!content) co_return Fail(content.error());
  std::string saved = EncodeSlot(slot);
  saved.resize(2 * kSlotSize);
  if (content->size() > saved.size()) saved += content->substr(saved.size());
  // Nothing is lost with a torn one: the replica is still there, and its deletion begins anew.
  auto file = co_await env_.fs().Open(Stem(slot) + ".meta", OpenMode::kCreate);
  if (!file) co_return Fail(file.error());
  Buffer bytes = Buffer::Copy(saved);
  PICKET_CO_TRY(co_await (*file)->WriteAt(0, bytes));
  std::vector<Task<Status>> syncs;
  syncs.push_back((*file)->Sync());
  syncs.push_back(DirSync::Run(names_));
  PICKET_CO_TRY(co_await AllSucceed(&env_, std::move(syncs)));
  co_return Status();
}

Task<Status> Quarantine::MoveData(Slot slot) {
  const std::string path = replicas_dir_ + "/" + ReplicaFile::DataName(slot.chunk);
  const bool kept = slot.retired != Retired::kUnfinished;
  Status moved;
  if (kept) {
    moved = co_await env_.fs().Rename(path, Stem(slot) + ".data");
  } else {
    moved = co_await env_.fs().Unlink(path);
  }
  if (!moved && moved.error().code == Code::kNotFound) co_return Status();
  if (!moved) co_return moved;
  if (!kept) co_return co_await DirSync::Run(replica_names_);
  Note({slot.chunk, slot.instance}, slot.deleted_ns, slot.length + kMetaBytes);
  PICKET_CO_TRY(co_await DirSync::Run(names_));
  PICKET_CO_TRY(co_await DirSync::Run(replica_names_));
  // Of a sealed one that was done when it was sealed.
  if (slot.state != ReplicaState::kSealed) co_await GiveBackReserved(Stem(slot) + ".data");
  co_return Status();
}

void Quarantine::AddPacked(const PackedPtr& packed) {
  const PutRecord record = packed->record();
  if (!record.quarantined()) return;
  with_files_.Erase({record.slot.chunk, record.slot.instance});
  puts_->quarantined().Add(packed);
}

QuarantineId Quarantine::IdOf(std::string_view name) {
  QuarantineId id;
  return ParseName(name, &id.chunk) && FromHex(name.substr(17), &id.instance.value) ? id : QuarantineId();
}

PackedPtr Quarantine::PackedOf(std::string_view name) const {
  const PackedPtr* const packed = puts_->quarantined().Find(IdOf(name));
  return packed != nullptr ? *packed : nullptr;
}

bool Quarantine::Knows(QuarantineId id) const {
  return with_files_.Find(id) != nullptr || puts_->quarantined().Find(id) != nullptr;
}

bool Quarantine::AnswersFromMemory() const { return looked_ && with_files_.size() > kItemsPerStep; }

Slot Quarantine::SlotOf(const Packed& packed) const {
  Slot slot = puts_->SlotOf(packed);
  slot.state = (packed.record().flags & PutRecord::kWasCorrupt) != 0 ? ReplicaState::kCorrupt : ReplicaState::kSealed;
  return slot;
}

Task<> Quarantine::GiveBackReserved(std::string path) {
  auto file = co_await env_.fs().Open(path, OpenMode::kReadWrite);
  if (!file) co_return;
  auto size = co_await (*file)->Size();
  if (!size) co_return;
  auto freed = co_await (*file)->Truncate(*size);
  if (!freed) PICKET_LOG(env_, kWarning, "{} keeps the space reserved for its chunk: {}", path, freed.error().message);
}

bool Quarantine::ParseName(std::string_view name, ChunkId* chunk) {
  uint64_t instance = 0;
  return name.size() == 33 && name[16] == '.' && FromHex(name.substr(0, 16), &chunk->value) &&
         FromHex(name.substr(17), &instance) && ToHex(chunk->value) == name.substr(0, 16) &&
         ToHex(instance) == name.substr(17);
}

Task<Result<uint64_t>> Quarantine::SizeOf(std::string path) {
  auto file = co_await env_.fs().Open(path, OpenMode::kReadOnly);
  if (!file) co_return Fail(file.error());
  auto size = co_await (*file)->Size();
  co_return size;
}

Task<Result<std::set<std::string>>> Quarantine::FileNames(QuarantineQuery query) {
  auto files = co_await env_.fs().List(dir_);
  if (!files) co_return Fail(files.error());
  std::set<std::string> names;
  StepPacer pacer(env_, kItemsPerStep);
  for (const std::string& file : *files) {
    if (pacer.Spend()) co_await pacer.Yield();
    const std::string_view name = EntryNameOf(file);
    ChunkId chunk;
    if (name <= query.after || !ParseName(name, &chunk)) continue;
    if (query.chunks.empty() || query.chunks.contains(chunk)) names.emplace_hint(names.end(), name);
    if (names.size() == query.limit) break;  // the listing is sorted
  }
  co_return names;
}

Task<Result<Quarantined>> Quarantine::Read(std::string name) {
  Quarantined entry;
  ParseName(name, &entry.chunk);
  if (const PackedPtr packed = PackedOf(name)) {
    co_return Quarantined{std::move(name), entry.chunk, SlotOf(*packed), packed->record().size};
  }
  auto head = co_await ReadHead(&env_.fs(), dir_ + "/" + name + ".meta", 2 * kSlotSize);
  if (!head && IsResourceShortage(head.error())) co_return Fail(head.error());
  if (head) {
    auto slot = NewestSlot(head->view());
    if (slot && *slot) entry.slot = std::move(**slot);
  }
  auto size = co_await SizeOf(dir_ + "/" + name + ".data");
  if (!size && IsResourceShortage(size.error())) co_return Fail(size.error());
  if (size) entry.bytes = *size;
  entry.name = std::move(name);
  co_return entry;
}

template <class Item>
Task<> Quarantine::AddNames(const QuarantineIndex<Item>* index, const QuarantineQuery* query,
                            std::set<std::string>* names) {
  StepPacer pacer(env_, kItemsPerStep);
  size_t left = query->limit;
  for (std::optional<QuarantineId> id = index->From(IdOf(query->after)); id && left > 0;) {
    if (pacer.Spend()) co_await pacer.Yield();
    if (!query->chunks.empty() && !query->chunks.contains(id->chunk)) {
      const auto next = query->chunks.upper_bound(id->chunk);
      if (next == query->chunks.end()) break;
      id = index->From({*next, InstanceId()});
      continue;
    }
    if (std::string name = NameOf(*id); name > query->after) {
      names->insert(std::move(name));
      --left;
    }
    id = index->Above(*id);
  }
}

Task<Result<std::set<std::string>>> Quarantine::Names(QuarantineQuery query) {
  Result<std::set<std::string>> names;
  if (AnswersFromMemory()) {
    co_await AddNames(&with_files_, &query, &*names);
  } else {
    names = co_await FileNames(query);
    if (!names) co_return names;
  }
  co_await AddNames(&puts_->quarantined(), &query, &*names);
  while (names->size() > query.limit) names->erase(std::prev(names->end()));
  co_return names;
}

Task<Result<uint64_t>> Quarantine::Count() {
  if (AnswersFromMemory()) co_return puts_->quarantined().size() + with_files_.size();
  auto files = co_await env_.fs().List(dir_);
  if (!files) co_return Fail(files.error());
  const auto with_files = std::ranges::count_if(*files, [](const auto& f) { return f.ends_with(".meta"); });
  co_return puts_->quarantined().size() + static_cast<uint64_t>(with_files);
}

Task<Result<Quarantine::Meta>> Quarantine::ReadMeta(std::string name) {
  if (const PackedPtr packed = PackedOf(name)) {
    PICKET_CO_TRY(co_await puts_->Confirm(packed));
    if (packed->record().quarantined()) co_return Meta{SlotOf(*packed), "", packed};
  }
  auto content = co_await ReadFile(&env_.fs(), dir_ + "/" + name + ".meta");
  if (!content) co_return Fail(content.error());
  auto slot = NewestSlot(std::string_view(*content).substr(0, 2 * kSlotSize));
  if (!slot) co_return Fail(slot.error());
  if (!*slot) co_return Fail(Code::kCorrupt, "the meta file of " + name + " in quarantine is empty");
  Meta meta;
  meta.slot = std::move(**slot);
  if (content->size() > 2 * kSlotSize) meta.rest = content->substr(2 * kSlotSize);
  co_return meta;
}

Task<Status> Quarantine::TakeData(std::string name, ChunkId chunk) {
  PICKET_CO_TRY(
      co_await env_.fs().Rename(dir_ + "/" + name + ".data", replicas_dir_ + "/" + ReplicaFile::DataName(chunk)));
  PICKET_CO_TRY(co_await env_.fs().SyncDir(replicas_dir_));
  co_return co_await env_.fs().SyncDir(dir_);
}

Task<Result<uint64_t>> Quarantine::Remove(std::string name) {
  const PackedPtr packed = PackedOf(name);
  std::optional<uint64_t> size;
  if (packed) size = packed->record().size;
  if (packed) PICKET_CO_TRY(co_await puts_->Change(packed, PutRecord::kPurged));
  if (const auto* const noted = with_files_.Find(IdOf(name)); noted != nullptr && !size) {
    size = noted->bytes - kMetaBytes;
  }
  with_files_.Erase(IdOf(name));
  if (!size) size = (co_await SizeOf(dir_ + "/" + name + ".data")).value_or(0);
  std::unique_ptr<File> data;
  if (!packed) data = (co_await env_.fs().Open(dir_ + "/" + name + ".data", OpenMode::kReadWrite)).value_or(nullptr);
  // Before format 5 a packed one may have had files too.
  bool any = false;
  for (const char* part : {".data", ".meta"}) {
    Status gone = co_await env_.fs().Unlink(dir_ + "/" + name + part);
    if (!gone && gone.error().code != Code::kNotFound) co_return Fail(gone.error());
    any = any || gone;
  }
  if (!any && packed) co_return *size;
  if (!any) co_return Fail(Code::kNotFound, name + " is not in quarantine");
  PICKET_CO_TRY(co_await DirSync::Run(names_));
  // A stopped reader's descriptor would keep the space (I1206). Only now, so that no crash leaves an empty entry, and
  // an operator's hard link keeps its bytes.
  if (data && data->IsRemoved() && !PICKET_MUTANT(purge_truncates)) std::ignore = co_await data->Truncate(0);
  co_return *size;
}

void Quarantine::Note(QuarantineId id, int64_t since_ns, uint64_t bytes) {
  if (puts_->quarantined().Find(id) == nullptr) with_files_.Add({{since_ns, id}, bytes});
}

Task<Status> Quarantine::Look(AgeReading now) {
  const auto files = co_await env_.fs().List(dir_);
  if (!files) co_return Fail(files.error());
  StepPacer pacer(env_, kItemsPerStep);
  std::string name;
  for (const std::string& file : *files) {
    if (pacer.Spend()) co_await pacer.Yield();
    if (EntryNameOf(file) == name) continue;  // the listing is sorted, so this is the entry's other file
    name = EntryNameOf(file);
    if (ChunkId chunk; !ParseName(name, &chunk) || Knows(IdOf(name))) continue;
    const auto entry = co_await Read(name);
    if (!entry) co_return Fail(entry.error());
    if (!entry->slot && !co_await Has(name)) continue;  // purged since it was listed
    if (Knows(IdOf(name))) continue;
    if (!entry->slot || entry->bytes < entry->slot->length) {
      PICKET_LOG(env_, kWarning, "{}/{} cannot be restored: its {} file is missing, damaged or unreadable", dir_, name,
                 entry->slot ? "data" : "meta");
    }
    Note(IdOf(name), entry->slot ? entry->slot->deleted_ns : now.stamp_ns(), entry->bytes + kMetaBytes);
  }
  looked_ = true;
  co_return Status();
}

std::vector<Leaver> Quarantine::Offer(AgeReading now, uint64_t lacking_bytes, size_t limit) {
  const int64_t expired_ns = now.CutoffNs(kept_for_);
  const int64_t until_ns = lacking_bytes == 0 ? expired_ns : INT64_MAX;
  std::vector<QuarantineEntry> oldest;
  with_files_.AppendOldest(offered_, until_ns, limit, &oldest);
  puts_->quarantined().AppendOldest(offered_, until_ns, limit, &oldest);
  std::ranges::sort(oldest, {}, &QuarantineEntry::age);
  std::vector<Leaver> out;
  uint64_t freed = 0;
  bool more = false;
  for (const auto& [age, bytes] : oldest) {
    const bool early = age.since_ns > expired_ns;
    more = out.size() == limit || (early && freed >= lacking_bytes);
    if (more) break;
    out.push_back({NameOf(age.id), age.id.chunk, early});
    freed += bytes;
    offered_ = age;
  }
  if (!more) offered_ = {};
  return out;
}

Task<bool> Quarantine::Has(std::string name) {
  if (Knows(IdOf(name))) co_return true;
  if (co_await env_.fs().Exists(dir_ + "/" + name + ".meta")) co_return true;
  co_return co_await env_.fs().Exists(dir_ + "/" + name + ".data");
}

}  // namespace picket::cs

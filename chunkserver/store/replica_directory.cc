#include "chunkserver/store/replica_directory.h"

#include <algorithm>
#include <utility>

#include "common/base/mutation.h"

namespace picket::cs {
namespace {

using DirectoryEntry = ReplicaDirectory::Entry;

// The bits of Entry::flags above those of the ReplicaFile.
constexpr unsigned kWasVerified = 1U << ReplicaFile::kRestingFlags;
constexpr unsigned kReadableFromMark = kWasVerified << 1U;
constexpr unsigned kMayLackIndex = kWasVerified << 2U;

// What a boot knows of a replica, besides those bits. It is all zeros for most records of the put log.
struct BootKnowledge {
  uint64_t last_serial = 0;
  uint64_t out_of_step = 0;
  uint64_t known_acked = 0;
  uint64_t reread_at = 0;
  uint64_t answered = 0;
  uint64_t answered_at = 0;
  uint64_t readable_earlier = 0;
  uint64_t readable_from = 0;
  bool operator==(const BootKnowledge&) const = default;

  static constexpr auto Fields() {
    return std::array{&BootKnowledge::last_serial,      &BootKnowledge::out_of_step,  &BootKnowledge::known_acked,
                      &BootKnowledge::reread_at,        &BootKnowledge::answered,     &BootKnowledge::answered_at,
                      &BootKnowledge::readable_earlier, &BootKnowledge::readable_from};
  }
};

uint64_t TicksOf(Mono time) { return static_cast<uint64_t>(time.time_since_epoch().count()); }
Mono TimeOf(uint64_t ticks) { return Mono(Mono::duration(static_cast<int64_t>(ticks))); }

BootKnowledge KnowledgeOf(const Replica& replica, Mono now) {
  BootKnowledge known{replica.last_serial, replica.out_of_step.value, replica.known_acked};
  if (now - Replica::kRereadAfter < replica.reread_at) {
    known.reread_at = TicksOf(replica.reread_at) ^ TicksOf(Mono::min());
  }
  if (replica.answered_at) {
    known.answered = 1;
    known.answered_at = TicksOf(*replica.answered_at);
  }
  if (replica.readable_from && *replica.readable_from != replica.file->slot().version) {
    known.readable_earlier = 1;
    known.readable_from = replica.readable_from->value;
  }
  return known;
}

void Remember(const BootKnowledge& known, unsigned flags, Replica* replica) {
  replica->last_serial = known.last_serial;
  replica->out_of_step = Version(known.out_of_step);
  replica->known_acked = known.known_acked;
  replica->reread_at = TimeOf(known.reread_at ^ TicksOf(Mono::min()));
  if (known.answered != 0) replica->answered_at = TimeOf(known.answered_at);
  if (known.readable_earlier != 0) replica->readable_from = Version(known.readable_from);
  if ((flags & kReadableFromMark) != 0) replica->readable_from = replica->file->slot().version;
  replica->verified = (flags & kWasVerified) != 0;
}

// All that rests of a replica.
struct RestingReplica {
  Slot slot;
  ReplicaFile::Resting file;
  BootKnowledge known;
};

DirectoryEntry::Numbers PackResting(const RestingReplica& replica) {
  NumberWriter numbers;
  numbers.Add(replica.slot);
  numbers.Add(replica.file.index_position);
  numbers.Add(replica.file.length ^ replica.slot.length);
  for (const auto field : BootKnowledge::Fields()) numbers.Add(replica.known.*field);
  DirectoryEntry::Numbers bytes(new char[numbers.bytes().size()]);
  std::ranges::copy(numbers.bytes(), bytes.get());
  return bytes;
}

RestingReplica UnpackResting(const DirectoryEntry& entry, const Disk& disk) {
  RestingReplica replica;
  replica.file.flags = entry.flags;
  if (const auto* const packed = std::get_if<PackedPtr>(&entry.form)) {
    // Compaction may have read the record meanwhile. The store must still find that it differs, and report it.
    const bool as_indexed = ReplicaFile::IsUnconfirmed(entry.flags) && (*packed)->confirmed;
    replica.slot = as_indexed ? disk.puts->IndexedSlotOf(*packed) : (*packed)->record().slot;
    replica.file.length = replica.slot.length;
    return replica;
  }
  NumberReader numbers(std::get<DirectoryEntry::Numbers>(entry.form).get());
  replica.slot = numbers.NextSlot();
  replica.file.index_position = static_cast<uint32_t>(numbers.Next());
  replica.file.length = numbers.Next() ^ replica.slot.length;
  for (const auto field : BootKnowledge::Fields()) replica.known.*field = numbers.Next();
  return replica;
}

// Whether the record says all that the file does. Compaction may have made its data durable meanwhile.
bool IsDescribedByRecord(const ReplicaFile& file, const Disk& disk) {
  Slot recorded = file.unconfirmed() ? disk.puts->IndexedSlotOf(file.packed()) : disk.puts->SlotOf(*file.packed());
  recorded.durable_length = file.slot().durable_length;
  recorded.tail_crc = file.slot().tail_crc;
  return recorded == file.slot() && file.length() == recorded.length;
}

}  // namespace

// ---- lookup ----------------------------------------------------------------------------------------

ReplicaPtr ReplicaDirectory::Find(ChunkId chunk) {
  const auto found = entries_.Of(chunk);
  if (found.empty()) return nullptr;
  if (const auto* const awake = std::get_if<Entry::Awake>(&found.front().form)) return **awake;
  ReplicaPtr replica = Wake(&found.front());
  NoteAwake(replica);
  return replica;
}

ReplicaPtr ReplicaDirectory::FindOrAdd(ChunkId chunk) {
  if (ReplicaPtr known = Find(chunk)) return known;
  auto replica = std::make_shared<Replica>(env_, chunk);
  entries_.Insert({chunk, std::make_unique<ReplicaPtr>(replica)});
  NoteAwake(replica);
  return replica;
}

void ReplicaDirectory::Erase(ChunkId chunk) {
  if (Find(chunk)) entries_.Erase(chunk, entries_.Of(chunk).front());
}

ListedReplica ReplicaDirectory::Describe(const Entry& entry) const {
  if (const auto* const awake = std::get_if<Entry::Awake>(&entry.form)) {
    const Replica& replica = ***awake;
    if (!replica.file) return {};
    return {replica.file->slot(), replica.file->length(), replica.disk.get(),
            replica.busy(),       replica.unconfirmed(),  replica.file->Indexable()};
  }
  const Disk& disk = *disks_[entry.disk].disk;
  RestingReplica resting = UnpackResting(entry, disk);
  return {std::move(resting.slot),           resting.file.length, &disk, false, ReplicaFile::IsUnconfirmed(entry.flags),
          (entry.flags & kMayLackIndex) != 0};
}

std::vector<ListedReplica> ReplicaDirectory::Scan(ChunkId* after, size_t limit) const {
  std::vector<ListedReplica> out;
  out.reserve(std::min(limit, entries_.size()));
  size_t looked = 0;
  entries_.Above(*after, [&](const Entry& entry) {
    if (ListedReplica replica = Describe(entry); replica.slot.state != ReplicaState::kNone) {
      out.push_back(std::move(replica));
    }
    *after = entry.chunk;
    return ++looked < limit;
  });
  if (looked < limit) *after = ChunkId();
  return out;
}

// ---- what a start finds ----------------------------------------------------------------------------

ReplicaDirectory::Entry ReplicaDirectory::Logged(PackedPtr packed) {
  const Slot slot = packed->record().slot;
  const unsigned flags = ReplicaFile::FlagsAtStart(/*own_files=*/false, packed->confirmed) |
                         (slot.state == ReplicaState::kSealed ? kReadableFromMark : 0);
  return {slot.chunk, std::move(packed), static_cast<uint16_t>(flags)};
}

ReplicaDirectory::Entry ReplicaDirectory::Indexed(const Slot& slot, uint32_t position) {
  const unsigned flags = ReplicaFile::FlagsAtStart(/*own_files=*/true, /*confirmed=*/false) | kReadableFromMark;
  return {slot.chunk, PackResting({slot, {.index_position = position, .length = slot.length}, {}}),
          static_cast<uint16_t>(flags)};
}

ListedReplica ReplicaDirectory::AddResting(Entry entry, const DiskPtr& disk) {
  entry.disk = UseDisk(disk);
  ListedReplica replica = Describe(entry);
  entries_.Insert(std::move(entry));
  return replica;
}

// ---- waking and resting ----------------------------------------------------------------------------

std::shared_ptr<ReplicaFile> ReplicaDirectory::FileOf(const Entry& entry, const Disk& disk) const {
  RestingReplica resting = UnpackResting(entry, disk);
  resting.slot.cluster = cluster_;
  auto file = std::make_shared<ReplicaFile>(env_, disk.names, std::move(resting.slot));
  if (const auto* const packed = std::get_if<PackedPtr>(&entry.form)) file->SetLogged(disk.puts, *packed, true);
  file->Resume(resting.file, disk.index);
  return file;
}

ReplicaPtr ReplicaDirectory::Wake(Entry* entry) {
  auto replica = std::make_shared<Replica>(env_, entry->chunk);
  DiskUse& use = disks_[entry->disk];
  replica->disk = use.disk;
  if (--use.replicas == 0) use.disk.reset();
  replica->file = FileOf(*entry, *replica->disk);
  const bool knows_more = std::holds_alternative<Entry::Numbers>(entry->form) && !PICKET_MUTANT(resting_remembers);
  Remember(knows_more ? UnpackResting(*entry, *replica->disk).known : BootKnowledge(), entry->flags, replica.get());
  replica->share_ = Inventory::ShareOf(replica->file->slot(), replica->file->length());
  entry->form = std::make_unique<ReplicaPtr>(replica);
  env_.Reached("replica_woken");
  return replica;
}

void ReplicaDirectory::NoteAwake(const ReplicaPtr& replica) {
  for (int i = 0; i < kExaminedPerWake && !awake_.empty(); ++i) {
    const ReplicaPtr oldest = awake_.front().lock();
    awake_.pop_front();
    if (oldest && !TryToRest(oldest)) awake_.emplace_back(oldest);
  }
  awake_.emplace_back(replica);
}

bool ReplicaDirectory::TryToRest(const ReplicaPtr& replica) {
  // The two holders are the entry and the caller. A second object for the chunk would have a second lock.
  if (replica.use_count() > 2 && !PICKET_MUTANT(held_stays_awake)) return false;
  if (replica->place_ || replica->busy() || replica->file.use_count() != 1 || !replica->route.expired()) return false;
  const ReplicaFile& file = *replica->file;
  if (!file.Rest()) return false;
  const BootKnowledge known = KnowledgeOf(*replica, env_.Now());
  if (file.packed() && (known != BootKnowledge() || !IsDescribedByRecord(file, *replica->disk))) return false;
  const auto found = entries_.Of(replica->chunk);
  const auto* const awake = found.empty() ? nullptr : std::get_if<Entry::Awake>(&found.front().form);
  if (awake == nullptr || **awake != replica) return false;  // it was erased, and somebody still holds it

  before_rest_(replica.get());
  const RestingReplica resting{file.slot(), file.Rest().value_or(ReplicaFile::Resting()), known};
  Entry& entry = found.front();
  entry.flags = static_cast<uint16_t>(resting.file.flags | (replica->verified ? kWasVerified : 0) |
                                      (replica->readable_from == file.slot().version ? kReadableFromMark : 0) |
                                      (file.Indexable() ? kMayLackIndex : 0));
  entry.disk = UseDisk(replica->disk);
  if (file.packed()) {
    entry.form = file.packed();
  } else {
    entry.form = PackResting(resting);
  }
  return true;
}

uint32_t ReplicaDirectory::UseDisk(const DiskPtr& disk) {
  auto use = std::ranges::find(disks_, disk, &DiskUse::disk);
  if (use == disks_.end()) use = std::ranges::find(disks_, DiskPtr(), &DiskUse::disk);
  if (use == disks_.end()) use = disks_.emplace(use);
  use->disk = disk;
  ++use->replicas;
  return static_cast<uint32_t>(use - disks_.begin());
}

}  // namespace picket::cs

// VolumeProgram: the changes.
#include "tests/sim/workloads/volume_program.h"

#include <algorithm>

#include "tests/sim/checkers/pattern.h"

namespace picket::sim {
namespace {

const mount::Caller& TheProcess() {
  static const mount::Caller kCaller{.pid = 1};
  return kCaller;
}

bool IsVolumeFull(const Status& status) { return !status && status.error().detail == ErrorDetail::kVolumeFull; }

}  // namespace

Task<> VolumeProgram::Step() {
  ++volume_.steps;
  if (mount().volume_lost()) {
    ended_ = true;
    const auto entry = co_await host_.Lookup(DrawPath());
    if (entry || !IsFenced(entry.error().code)) Report("volume-undead", "a lookup is answered");
    co_return;
  }
  const uint64_t kind = rng_.Below(100);
  Descriptor* const open = &descriptors_[rng_.Below(descriptors_.size())];
  if (kind < 62) {
    if (open->handle == 0) co_await Open(open);
    for (uint64_t calls = 1 + rng_.Below(3); calls > 0 && open->handle != 0 && !ended_; --calls) co_await Use(open);
    co_return;
  }
  if (kind < 72) co_return co_await ChangeName();
  if (kind < 80) co_return co_await CheckLookup(DrawPath());
  if (kind < 85) co_return co_await CheckListing(DrawDirectory());
  if (kind < 89) co_return co_await CheckRows(DrawDirectory());
  if (kind < 93) co_return host_.Forget(/*directories=*/!browsing_);
  if (kind < 97) {
    if (!std::exchange(browsing_, true)) env().Spawn(Browse());
  } else if (kind < 99) {
    if (volume_.takes_snapshots) co_await CheckSnapshot(DrawPath());
  } else {
    co_await env().Sleep(6s);  // the background work catches up
    co_await CheckRows(DrawDirectory());
  }
}

Task<> VolumeProgram::Use(Descriptor* open) {
  const uint64_t kind = rng_.Below(100);
  const uint64_t length = open->file->accepted().size();
  if (kind < 42) co_return co_await Write(open);
  if (kind < 57) co_return co_await CheckRead(*open);
  if (kind < 69) co_return co_await Sync(*open);
  if (kind < 78) {
    const uint64_t to = rng_.Chance(0.25) ? 0 : DrawOffset(length + length / 2);
    co_return co_await Truncate(*open, to);
  }
  if (kind < 84) co_return co_await Allocate(*open);
  if (kind < 87) co_return co_await SetMode(*open);
  co_await Close(open);
}

Task<> VolumeProgram::Finish() {
  co_await AwaitBrowser();
  // A call may hear of the attachment's end before the mount does.
  if (const auto refusal = fenced_by_; refusal && co_await StillHolds()) {
    Report("mount-error", "the holder is fenced: " + refusal->ToString());
  }
  for (Descriptor& open : descriptors_) co_await Close(&open);
  const std::vector<std::string> lost = co_await mount().Stop(10min);
  if (mount().volume_lost()) co_return;
  if (!lost.empty() || mount().counters().bytes_discarded > 0) {
    co_return Report("accepted-lost", "a mount has discarded bytes: " + (lost.empty() ? "" : lost.front()));
  }
  for (const auto& [path, file] : model().names) file->Sync();
  CheckPromise();
}

// Most files stay small, and some get a few bytes around the end of a chunk.
uint64_t VolumeProgram::DrawOffset(uint64_t length) {
  if (rng_.Chance(0.08)) return (1 + rng_.Below(2)) * VolumeUnderTest::kChunkBytes - 20'000 + rng_.Below(40'000);
  return std::min(kMaxFileBytes, rng_.Chance(0.4) ? length : rng_.Below(length + 5'000));
}

Task<> VolumeProgram::Open(Descriptor* open) {
  const std::string path = DrawPath();
  const bool exists = model().names.contains(path);
  const auto file = exists ? model().names.at(path) : std::make_shared<VolumeFile>();
  const bool truncate = exists && rng_.Chance(0.15);
  if (!exists) {
    co_await AwaitBrowser();
    file->mode = 0644;
    model().attempted.emplace(model().names).emplace(path, file);
  }
  if (truncate) file->Attempt({.offset = 0});
  const uint32_t mode = exists ? 0 : file->mode;
  const auto opened = co_await host_.Open(path, mode, truncate);
  const bool succeeded = Succeeded(opened, truncate ? Excuse::kShortage : Excuse::kNone);
  if (ended_) co_return;
  if (!succeeded) {
    // It may have been cut, so it is cut again.
    const auto entry = co_await host_.Lookup(path);
    if (Succeeded(entry)) co_await Truncate({.node = entry->node, .file = file}, 0);
    co_return;
  }
  *open = {opened->opened.handle, opened->entry.node, file};
  if (truncate) file->Accept();
  if (exists) co_return;
  file->inode = opened->entry.attributes.inode;
  model().names.emplace(path, file);
  model().attempted.reset();
  CheckPromise();
}

Task<> VolumeProgram::Close(Descriptor* open) {
  if (open->handle == 0) co_return;
  const Status closed = co_await host_.Close(open->handle);
  if (Succeeded(closed) && open->has_written && !ended_) NoteStored(open->file.get());
  *open = {};
}

void VolumeProgram::NoteStored(VolumeFile* file) {
  file->Sync();
  for (Descriptor& open : descriptors_) {
    if (open.file.get() == file) open.has_written = false;
  }
  CheckPromise();
}

Task<> VolumeProgram::Write(Descriptor* open) {
  VolumeFile& file = *open->file;
  const bool append = file.accepted().size() < kMaxFileBytes && rng_.Chance(0.1);
  const uint64_t offset = append ? file.accepted().size() : DrawOffset(file.accepted().size());
  const uint64_t size = 1 + rng_.Below(rng_.Chance(0.06) ? 600'000 : 12'000);
  const bool mapped = offset + size <= file.reserved && rng_.Chance(0.2);
  const Buffer bytes = PatternBuffer(rng_.Next(), 0, size);
  file.Attempt({offset, std::string(bytes.view())});
  const Status written =
      co_await mount().Write(TheProcess(), open->handle, offset, bytes, {.append = append, .from_cache = mapped});
  if (IsVolumeFull(written)) {
    file.Withdraw();
    CheckRefusal(file, offset + size);
  } else if (Succeeded(written)) {
    file.Accept();
    open->has_written = true;
    ++volume_.accepted;
  }
}

// A shortage may leave a truncation half done, so it is repeated.
Task<> VolumeProgram::Truncate(Descriptor open, uint64_t length) {
  open.file->Attempt({.offset = length});
  for (; !ended_; co_await env().Sleep(1s)) {
    const auto cut = co_await mount().SetAttributes(TheProcess(), open.node,
                                                    {.size = length, .mtime_now = true, .handle = open.handle});
    if (!Succeeded(cut, Excuse::kShortage)) continue;
    open.file->Accept();
    co_return CheckAttributes("a truncated file", *open.file, *cut);
  }
}

Task<> VolumeProgram::Allocate(Descriptor open) {
  VolumeFile& file = *open.file;
  const uint64_t before = file.accepted().size();
  const uint64_t end = DrawOffset(before) + 1 + rng_.Below(50'000);
  const uint64_t begin = rng_.Chance(0.6) ? 0 : rng_.Below(end);
  // A sync may store a part of the range, and a longer file keeps its length.
  file.Attempt({.offset = std::max(before, end)});
  const Status allocated = co_await mount().Allocate(TheProcess(), open.handle, begin, end - begin);
  if (IsVolumeFull(allocated)) {
    file.Withdraw();
    co_return CheckRefusal(file, end);
  }
  if (!Succeeded(allocated)) co_return;
  file.Accept();
  if (begin <= file.reserved) file.reserved = std::max(file.reserved, end);
}

Task<> VolumeProgram::SetMode(Descriptor open) {
  const auto mode = static_cast<uint32_t>(0600 + rng_.Below(0100));
  open.file->attempted_mode = mode;
  const auto set = co_await mount().SetAttributes(TheProcess(), open.node, {.mode = mode});
  if (!Succeeded(set)) co_return;
  open.file->mode = mode;
  CheckAttributes("a file with a new mode", *open.file, *set);
  CheckPromise();
}

Task<> VolumeProgram::Sync(Descriptor open) {
  if (!Succeeded(co_await mount().Fsync(TheProcess(), open.handle, /*data_only=*/rng_.Chance(0.5)))) co_return;
  NoteStored(open.file.get());
}

// Unlinks a file, links it, or renames it, also over another one.
Task<> VolumeProgram::ChangeName() {
  const std::string from = DrawPath();
  const std::string to = DrawPath();
  if (!model().names.contains(from)) co_return;
  const std::shared_ptr<VolumeFile> file = model().names.at(from);
  const bool replaces = model().names.contains(to);
  const bool unlinks = (replaces && model().names.at(to) == file) || rng_.Chance(0.3);
  const bool links = !unlinks && !replaces && rng_.Chance(0.3);

  co_await AwaitBrowser();
  const auto entry = co_await host_.Lookup(from);
  const auto source = co_await host_.Locate(from);
  const auto target = co_await host_.Locate(to);
  if (!Succeeded(entry) || !Succeeded(source) || !Succeeded(target)) co_return;
  if (replaces && !Succeeded(co_await host_.Lookup(to))) co_return;

  VolumeModel::Names after = model().names;
  if (!links) after.erase(from);
  if (!unlinks) after[to] = file;
  model().attempted = after;
  bool changed = false;
  if (unlinks) {
    changed = Succeeded(co_await mount().Unlink(TheProcess(), source->first, source->second));
  } else if (links) {
    const auto linked = co_await mount().Link(TheProcess(), entry->node, target->first, target->second);
    changed = Succeeded(linked, Excuse::kShortage);
    if (changed) host_.Remember(*linked);
  } else {
    changed =
        Succeeded(co_await mount().Rename(TheProcess(), source->first, source->second, target->first, target->second,
                                          /*no_replace=*/false),
                  Excuse::kShortage);
  }
  if (ended_) co_return;
  model().attempted.reset();
  if (!changed) co_return;
  model().names = std::move(after);
  if (!unlinks) file->Sync();  // a new name publishes no half of a file
  CheckPromise();
}

}  // namespace picket::sim

#include "tests/model/features/sharing_model.h"

#include <algorithm>

namespace picket::model {
namespace {

using Sharing = SharingState;

bool IsBeingCloned(const Sharing& s, size_t chunk) {
  return std::ranges::any_of(s.clones, [chunk](Sharing::Clone c) { return c.from == chunk || c.to == chunk; });
}

NamedStep<Sharing> CutPowerOfReplicas(const Sharing& s) {
  NamedStep<Sharing> step{{"the chunkservers", 0, "lose power"}, s};
  for (Sharing::Chunk& chunk : step.next.chunks) chunk.content = chunk.durable_content;
  for (Sharing::File& file : step.next.files) {
    const uint8_t left = step.next.chunks[file.chunk].content;
    if (file.durable && file.content != left) step.violation = "I147: a power failure changes a durable file";
    file.content = left;
  }
  return step;
}

}  // namespace

SharingState SharingModel::Initial() const {
  State s;
  s.chunks[1] = {.record = State::Record::kLive, .content = 1, .durable_content = 1};
  s.files[0] = {.chunk = 1, .content = 1, .durable = true};
  return s;
}

// ChunkTable::TurnToGarbage, and SharedChunks::Settle in the same batch.
void SharingModel::DropReference(State::Chunk* chunk) const {
  if (chunk->references > 1 && rules_.shared_counted != 0) {
    --chunk->references;
    return;
  }
  chunk->references = 0;
  chunk->record = State::Record::kGarbage;
}

void SharingModel::UseFile(const State& s, size_t i, std::vector<Step>* out) const {
  const State::File& file = s.files[i];
  const State::Chunk& chunk = s.chunks[file.chunk];
  const auto step = [&](const char* text) -> State& {
    out->push_back({{"file", i + 1, text}, s});
    return out->back().next;
  };
  State& deleted = step("is deleted");
  deleted.files[i] = {};
  DropReference(&deleted.chunks[file.chunk]);

  // WholeFiles::Shareable. A file that the copy replaces is deleted in a later batch.
  const bool shareable = (!file.open || rules_.copy_closed == 0) && (!chunk.unsynced || rules_.copy_synced == 0);
  for (size_t to = 0; to < s.files.size() && shareable; ++to) {
    if (s.files[to].chunk != 0 || s.clones[to].to != 0) continue;
    State& copied = step("is copied");
    copied.files[to] = {.chunk = file.chunk, .content = file.content, .durable = true};
    copied.chunks[file.chunk].references = static_cast<uint8_t>(std::max<int>(chunk.references, 1) + 1);
    break;
  }
  if (!file.open) {
    if (chunk.references == 0 || rules_.shared_unchanged == 0) step("is reopened").files[i].open = true;
    return;
  }
  State& written = step("is written");
  written.files[i].content = written.chunks[file.chunk].content = file.content == 1 ? 2 : 1;
  written.files[i].durable = false;
  State& closed = step("is closed without a sync");
  closed.files[i].open = false;
  closed.chunks[file.chunk].unsynced = true;
  State& synced = step("is closed with a sync");
  synced.files[i].open = synced.chunks[file.chunk].unsynced = false;
  synced.files[i].durable = true;
  synced.chunks[file.chunk].durable_content = chunk.content;
}

// ChunkCopier::Copy.
void SharingModel::Unshare(const State& s, size_t i, std::vector<Step>* out) const {
  const auto [from, to] = s.clones[i];
  const uint8_t present = s.files[i].chunk;
  State next = s;
  if (to == 0) {
    for (size_t id = 1; id < s.chunks.size() && s.chunks[present].references > 0; ++id) {
      if (s.chunks[id] != State::Chunk() || IsBeingCloned(s, id)) continue;
      next.clones[i] = {present, static_cast<uint8_t>(id)};
      out->push_back({{"file", i + 1, "is to change: the master orders a clone"}, next});
      break;
    }
    return;
  }
  const bool made = s.chunks[to].content != 0;
  if (!made && s.chunks[from].content != 0) {
    State cloned = s;
    cloned.chunks[to].content = s.chunks[from].content;
    if (rules_.clone_synced != 0) cloned.chunks[to].durable_content = s.chunks[from].content;
    out->push_back({{"file", i + 1, "has its clone made"}, cloned});
  }
  next.clones[i] = {};
  next.chunks[to].record = State::Record::kGarbage;
  out->push_back({{"file", i + 1, "has its clone discarded"}, next});
  if ((!made && rules_.clone_awaited != 0) || (present != from && rules_.clone_rechecked != 0)) return;
  if (present == from) {
    next.files[i].chunk = to;
    next.chunks[to].record = State::Record::kLive;
  }
  DropReference(&next.chunks[from]);
  out->push_back({{"file", i + 1, "gets its clone, and gives up the shared chunk"}, next});
}

void SharingModel::Successors(const State& s, std::vector<Step>* out) const {
  for (size_t i = 0; i < s.files.size(); ++i) {
    if (s.files[i].chunk != 0) UseFile(s, i, out);
    Unshare(s, i, out);
  }
  for (size_t id = 1; id < s.chunks.size(); ++id) {
    // A clone has no record yet. It is spared because orphan_grace is longer than its order lasts.
    const State::Record record = s.chunks[id].record;
    if (record == State::Record::kLive || (record == State::Record::kNone && IsBeingCloned(s, id))) continue;
    out->push_back({{"chunk", id, "is collected"}, s});
    out->back().next.chunks[id] = {};
  }
  out->push_back({{"the master", 0, "restarts"}, s});
  out->back().next.clones = {};
  out->push_back(CutPowerOfReplicas(s));
}

std::string SharingModel::Check(const State&, const Step& step) const {
  if (*step.violation != '\0') return step.violation;
  const State& s = step.next;
  for (const State::File& file : s.files) {
    if (file.chunk == 0) continue;
    if (s.chunks[file.chunk].record != State::Record::kLive) return "I146: the chunk of a file is garbage";
    if (s.chunks[file.chunk].content != file.content) return "I146: a file does not have its own content";
  }
  for (size_t id = 1; id < s.chunks.size(); ++id) {
    const bool named = std::ranges::any_of(s.files, [id](const State::File& file) { return file.chunk == id; });
    if (s.chunks[id].record == State::Record::kLive && !named) return "I146: a chunk outlives its last file";
  }
  return {};
}

std::string SharingModel::Describe(const State& s) const {
  std::string text = "   chunks of the files:";
  for (const State::File& file : s.files) text += " " + std::to_string(file.chunk) + (file.open ? " (open)" : "");
  for (size_t id = 1; id < s.chunks.size(); ++id) {
    const State::Chunk& chunk = s.chunks[id];
    if (chunk == State::Chunk()) continue;
    text += "; chunk " + std::to_string(id) + ": content " + std::to_string(chunk.content) + ", on disk " +
            std::to_string(chunk.durable_content) + ", " + std::to_string(chunk.references) + " references" +
            (chunk.record == State::Record::kGarbage ? ", garbage" : "");
  }
  return text + "\n";
}

}  // namespace picket::model

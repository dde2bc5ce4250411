#include "chunkserver/maintenance/scrub_log.h"

#include <algorithm>
#include <limits>

#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/printable.h"

namespace picket::cs {
namespace {

constexpr std::string_view kMagic = "PCKTSCB1";

}  // namespace

Result<ScrubLog> ScrubLog::Decode(std::string_view bytes) {
  ScrubLog log;
  const size_t head = kMagic.size() + 4;
  const bool good = bytes.size() >= head && bytes.starts_with(kMagic) &&
                    LoadFixed<uint32_t>(bytes.data() + kMagic.size()) == Crc32c(bytes.substr(head)) &&
                    log.record_.ParseFromArray(bytes.data() + head, static_cast<int>(bytes.size() - head));
  if (!good) return Fail(Code::kCorrupt, "it does not hold what a scrubber has written");
  return log;
}

std::string ScrubLog::Encode() const {
  const std::string body = record_.SerializeAsString();
  std::string out(kMagic);
  PutFixed(&out, Crc32c(body));
  return out + body;
}

void ScrubLog::Begin(int64_t wall_ns, bool hurried) {
  record_.set_pass_began_ns(wall_ns);
  record_.set_hurried(hurried);
  record_.set_after(0);
  record_.set_chunk(0);
  record_.set_offset(0);
  record_.set_replicas(0);
  record_.set_bytes(0);
}

void ScrubLog::End(int64_t wall_ns) {
  record_.set_last_began_ns(record_.pass_began_ns());
  record_.set_last_ended_ns(wall_ns);
  record_.set_pass_began_ns(0);
}

void ScrubLog::Passed(ChunkId chunk) {
  record_.set_after(chunk.value);
  record_.set_chunk(0);
  record_.set_offset(0);
}

record::Scrub::Finding* ScrubLog::FindOpen(ChunkId chunk) {
  for (auto& finding : *record_.mutable_findings()) {
    if (finding.chunk() == chunk.value && finding.healed_ns() == 0) return &finding;
  }
  return nullptr;
}

bool ScrubLog::Found(ChunkId chunk, std::string what, int64_t wall_ns, const std::string& directory) {
  if (FindOpen(chunk) != nullptr) return false;
  auto* findings = record_.mutable_findings();
  if (findings->size() >= kMaxFindings) {
    auto oldest = std::ranges::find_if(*findings, [](const auto& f) { return f.healed_ns() != 0; });
    findings->erase(oldest == findings->end() ? findings->begin() : oldest);
  }
  auto* finding = findings->Add();
  finding->set_chunk(chunk.value);
  finding->set_found_ns(wall_ns);
  finding->set_what(std::move(what));
  finding->set_directory(WithValidUtf8(directory));
  return true;
}

void ScrubLog::Healed(ChunkId chunk, std::string by, int64_t wall_ns) {
  auto* finding = FindOpen(chunk);
  if (finding == nullptr) return;
  finding->set_healed_ns(wall_ns);
  finding->set_healed_by(std::move(by));
  record_.set_healed(record_.healed() + 1);
}

std::vector<ChunkId> ScrubLog::Open() const {
  std::vector<ChunkId> out;
  for (const auto& finding : record_.findings()) {
    if (finding.healed_ns() == 0) out.emplace_back(finding.chunk());
  }
  return out;
}

void ScrubLog::Report(proto::ScrubStatus* status) const {
  status->set_pass_began_ns(record_.pass_began_ns());
  if (under_way()) {
    status->set_pass_replicas(record_.replicas());
    status->set_pass_bytes(record_.bytes());
  }
  status->set_last_began_ns(record_.last_began_ns());
  status->set_last_ended_ns(record_.last_ended_ns());
  status->set_healed(record_.healed());
  for (int i = record_.findings_size() - 1; i >= 0; --i) {
    const auto& from = record_.findings(i);
    if (from.healed_ns() == 0) status->set_corrupt(status->corrupt() + 1);
    auto* to = status->add_findings();
    to->set_chunk(from.chunk());
    to->set_found_ns(from.found_ns());
    to->set_what(from.what());
    to->set_healed_ns(from.healed_ns());
    to->set_healed_by(from.healed_by());
  }
  if (status->corrupt() >= kMaxFindings) {
    status->mutable_state()->append("; more replicas may be corrupt than are counted here: see 'picket fsck /'");
  }
}

proto::Space::Damage ScrubLog::DamageIn(const std::string& directory, int64_t since_ns) const {
  proto::Space::Damage damage;
  damage.set_path(WithValidUtf8(directory));
  for (const auto& finding : record_.findings()) {
    if (finding.found_ns() < since_ns || finding.directory() != damage.path()) continue;
    damage.set_replicas(damage.replicas() + 1);
    damage.set_last_ns(finding.found_ns());
  }
  return damage;
}

uint64_t ScrubRate(uint64_t left, Nanos time_left, uint64_t limit) {
  const uint64_t most = limit == 0 ? std::numeric_limits<uint64_t>::max() : limit;
  if (time_left < 1s) return most;
  return std::clamp<uint64_t>(left / static_cast<uint64_t>(time_left / 1s), 1, most);
}

}  // namespace picket::cs

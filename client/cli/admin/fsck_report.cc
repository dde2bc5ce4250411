#include "client/cli/admin/fsck_report.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <utility>

#include "client/cli/output/coding_text.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"

namespace picket::cli {
namespace {

using client::ChunkCheck;
using client::FileCheck;
using client::Health;

bool IsUnreadable(Health health) { return health == Health::kMissing || health == Health::kLost; }

Json Counts(const uint64_t (&by_health)[client::kHealths]) {
  Json out;
  for (size_t i = 0; i < client::kHealths; ++i) {
    std::string name(client::HealthName(static_cast<Health>(i)));
    std::ranges::replace(name, ' ', '_');
    out[name] = by_health[i];
  }
  return out;
}

Json FactsOf(const ChunkCheck& check) {
  Json facts = cli::FactsOf(check.chunk);
  facts["health"] = client::HealthName(check.health);
  facts["reason"] = check.reason;
  return facts;
}

Json FactsOf(const FileCheck& file) {
  Json chunks = Json::array();
  for (const ChunkCheck& chunk : file.chunks) chunks.push_back(FactsOf(chunk));
  return Json{{"path", file.path},
              {"health", client::HealthName(file.health)},
              {"reason", file.reason},
              {"inode", HexId(file.inode)},
              {"length", file.length},
              {"replication", file.replication},
              {"chunk_count", file.chunk_count},
              {"chunks", std::move(chunks)}};
}

// What would count, if its server were there, is told from what does.
std::string WorthText(const client::ReplicaInfo& replica, const client::ChunkInfo& chunk) {
  const bool good = replica.worth == "counted" || replica.worth == "member";
  std::string worth = good && !replica.counted ? "its server is dead" : replica.worth;
  if (!chunk.coding || replica.fragment == 0) return worth;
  const std::string fragment = "fragment " + FragmentText(*chunk.coding, replica.fragment_index);
  if (replica.state == "corrupt") return fragment + ": has a damaged block";
  return replica.readable ? fragment : fmt::format("{}: {}", fragment, worth);
}

uint64_t StoredLength(const client::ReplicaInfo& replica, const client::ChunkInfo& chunk) {
  if (!chunk.coding) return replica.length;
  const auto fragment = std::ranges::find(chunk.coding->fragments, replica.fragment, &client::FragmentInfo::id);
  return fragment == chunk.coding->fragments.end() ? replica.length : fragment->length;
}

std::string Percent(uint64_t part, uint64_t whole) {
  return whole == 0 ? "" : fmt::format(" ({:.1f} %)", 100.0 * static_cast<double>(part) / static_cast<double>(whole));
}

}  // namespace

const DamagedFile::Part* DamagedFile::Lost() const {
  const auto lost = std::ranges::find(parts, Health::kLost, &Part::health);
  return lost == parts.end() ? nullptr : &*lost;
}

uint64_t DamagedFile::bytes(Health health) const {
  uint64_t sum = 0;
  for (const Part& part : parts) sum += part.health == health ? part.length : 0;
  return sum;
}

std::string DamagedFile::Ranges(Health health) const {
  std::vector<std::pair<uint64_t, uint64_t>> runs;  // begin, end
  for (const Part& part : parts) {
    if (part.health != health || part.length == 0) continue;
    if (!runs.empty() && runs.back().second == part.offset) {
      runs.back().second += part.length;
    } else {
      runs.emplace_back(part.offset, part.offset + part.length);
    }
  }
  std::vector<std::string> texts;
  for (const auto& [begin, end] : runs) texts.push_back(fmt::format("{}-{}", begin, end - 1));
  return fmt::format("{}", fmt::join(texts, ", "));
}

void FsckReport::Add(client::FsckPage page) {
  totals_.directories += page.totals.directories;
  totals_.bytes += page.totals.bytes;
  totals_.replicas += page.totals.replicas;
  totals_.goals += page.totals.goals;
  totals_.chunks_above_goal += page.totals.chunks_above_goal;
  totals_.chunks_in_one_rack += page.totals.chunks_in_one_rack;
  totals_.chunks_misreplicated += page.totals.chunks_misreplicated;
  totals_.chunks_on_one_host += page.totals.chunks_on_one_host;
  totals_.chunks_misplaced += page.totals.chunks_misplaced;
  totals_.trash_chunks_unreadable += page.totals.trash_chunks_unreadable;
  totals_.trash_chunks_at_risk += page.totals.trash_chunks_at_risk;
  totals_.open_files += page.totals.open_files;
  totals_.coding.Add(page.totals.coding);
  totals_.fragments += page.totals.fragments;
  totals_.fragment_goals += page.totals.fragment_goals;
  for (size_t i = 0; i < client::kHealths; ++i) {
    totals_.files[i] += page.totals.files[i];
    totals_.chunks[i] += page.totals.chunks[i];
  }
  warning_ = std::move(page.warning);
  for (const FileCheck& file : page.files) {
    NoteDamage(file);
    if (!json_) {
      Print(file);
    } else if (Json facts = FactsOf(file); file.continued && !files_.empty() && files_.back()["path"] == file.path) {
      Json chunks = std::move(files_.back()["chunks"]);
      for (Json& chunk : facts["chunks"]) chunks.push_back(std::move(chunk));
      facts["chunks"] = std::move(chunks);
      files_.back() = std::move(facts);
    } else {
      files_.push_back(std::move(facts));
    }
  }
}

void FsckReport::NoteDamage(const FileCheck& file) {
  DamagedFile damage{file.path, file.inode, file.length, {}, {}};
  for (const ChunkCheck& check : file.chunks) {
    if (!IsUnreadable(check.health)) continue;
    damage.parts.push_back({check.chunk.id, check.chunk.index * file.chunk_size, check.chunk.length, check.health});
    damage.sought.push_back(check.chunk.id);
    if (!check.chunk.coding) continue;
    for (const client::FragmentInfo& fragment : check.chunk.coding->fragments) {
      if (ServersOfFragment(check.chunk.replicas, fragment.id).empty()) damage.sought.push_back(fragment.id);
    }
  }
  if (damage.parts.empty()) return;
  if (file.continued && !damaged_.empty() && damaged_.back().path == file.path) {
    auto& parts = damaged_.back().parts;
    parts.insert(parts.end(), damage.parts.begin(), damage.parts.end());
    auto& sought = damaged_.back().sought;
    sought.insert(sought.end(), damage.sought.begin(), damage.sought.end());
  } else {
    damaged_.push_back(std::move(damage));
  }
}

void FsckReport::PrintReplicas(const ChunkCheck& check) {
  using enum Table::Align;
  Table table({{""}, {""}, {""}, {"", kRight}, {"", kRight}, {""}, {""}});
  bool any = false;
  for (const client::ReplicaInfo& replica : check.chunk.replicas) {
    if (!options_.locations && (check.chunk.coding ? replica.readable : replica.counted)) continue;
    any = true;
    table.Add({replica.server, replica.address, out_.Name(replica.rack), TokenText(replica.version),
               fmt::format("{}", StoredLength(replica, check.chunk)), replica.state, WorthText(replica, check.chunk)});
  }
  if (any) out_.Write(table.Render(4));
}

void FsckReport::Print(const FileCheck& file) {
  // Its first chunks may have been well, and nothing was said of it.
  if (std::exchange(named_, file.path) != file.path || !file.continued) {
    out_.Print("{} {} bytes, {} chunks, replication {}: {}{}\n", out_.Name(file.path), file.length, file.chunk_count,
               file.replication, client::HealthName(file.health),
               file.reason.empty() ? "" : fmt::format(": {}", out_.Name(file.reason)));
  }
  for (const ChunkCheck& check : file.chunks) {
    out_.Print("  chunk {} index {}, {} bytes{}: {}{}\n", HexId(check.chunk.id), check.chunk.index, check.chunk.length,
               check.chunk.coding ? ", " + check.chunk.coding->code : "",
               client::HealthName(check.health), check.reason.empty() ? "" : fmt::format(": {}", check.reason));
    PrintReplicas(check);
  }
}

void FsckReport::AddSetAside(std::vector<client::SetAside> found) {
  set_aside_ = std::move(found);
  if (json_) return;
  for (const client::SetAside& entry : set_aside_) {
    out_.Print("A replica of chunk {} is in quarantine; to restore it: picket quarantine restore {} {}\n",
               HexId(entry.chunk), entry.server, out_.Name(entry.name));
  }
}

uint64_t FsckReport::CorruptFiles() const {
  return Files(Health::kMissing) + Files(Health::kLost) + Files(Health::kContradictory);
}

bool FsckReport::IsDegraded() const {
  return Files(Health::kUnderGoal) + Files(Health::kStuck) > 0 ||
         totals_.chunks_on_one_host + totals_.chunks_misplaced + totals_.trash_chunks_at_risk > 0;
}

std::string_view FsckReport::Status() const {
  if (CorruptFiles() + totals_.trash_chunks_unreadable > 0) return "CORRUPT";
  return IsDegraded() ? "DEGRADED" : "HEALTHY";
}

ExitCode FsckReport::CodeWithout(size_t given_up) const {
  if (CorruptFiles() > given_up || totals_.trash_chunks_unreadable > 0) return kExitCorrupt;
  return IsDegraded() ? kExitPartial : kExitOk;
}

void FsckReport::PrintSummary(const std::string& path) {
  uint64_t files = 0, chunks = 0;
  for (size_t i = 0; i < client::kHealths; ++i) {
    files += totals_.files[i];
    chunks += totals_.chunks[i];
  }
  const uint64_t readable = chunks - Chunks(Health::kStuck) - Chunks(Health::kMissing) - Chunks(Health::kLost);
  out_.Print("Status: {}\n", Status());
  Table table({{""}, {""}});
  const auto line = [&table](std::string name, std::string value) { table.Add({std::move(name), std::move(value)}); };
  const auto count = [&](std::string name, uint64_t n) {
    line(std::move(name), fmt::format("{}{}", n, Percent(n, chunks)));
  };
  line("Total size:", fmt::format("{} B", totals_.bytes));
  line("Total dirs:", fmt::format("{}", totals_.directories));
  line("Total files:", fmt::format("{} ({} being written)", files, totals_.open_files));
  line("Total chunks:",
       fmt::format("{}{}", chunks, chunks == 0 ? "" : fmt::format(" (avg. {} B)", totals_.bytes / chunks)));
  count("Minimally replicated chunks:", readable);
  count("Over-replicated chunks:", totals_.chunks_above_goal);
  count("Under-replicated chunks:", Chunks(Health::kUnderGoal));
  count("Mis-replicated chunks:", totals_.chunks_misreplicated);
  if (totals_.chunks_on_one_host > 0) count("Chunks on one host only:", totals_.chunks_on_one_host);
  if (totals_.chunks_misplaced > 0) count("Misplaced chunks:", totals_.chunks_misplaced);
  const uint64_t replicated = chunks - std::min(chunks, totals_.coding.coded.chunks);
  const double average = replicated == 0 ? 0 : static_cast<double>(totals_.replicas) / static_cast<double>(replicated);
  if (replicated > 0 || chunks == 0) line("Average chunk replication:", fmt::format("{:.2f}", average));
  if (totals_.coding.coded.chunks > 0) {
    line("Erasure coded:", CodedText(totals_.coding.coded));
    line("Fragments:", fmt::format("{} of {}", totals_.fragments, totals_.fragment_goals));
  }
  if (!totals_.coding.finished()) line("Left to convert:", out_.Name(LeftText(totals_.coding)));
  line("Stuck chunks:", fmt::format("{}", Chunks(Health::kStuck)));
  line("Missing chunks:", fmt::format("{}", Chunks(Health::kMissing)));
  line("Lost chunks:", fmt::format("{}", Chunks(Health::kLost)));
  line("Contradictory chunks:", fmt::format("{}", Chunks(Health::kContradictory)));
  line("Corrupt files:", fmt::format("{}", CorruptFiles()));
  out_.Write(table.Render(1));
  if (totals_.trash_chunks_unreadable + totals_.trash_chunks_at_risk > 0) {
    out_.Print(
        "\nChunks in the trash: {} unreadable, {} under-replicated or misplaced. 'picket fsck /.Trash' lists their "
        "files, and 'picket trash empty PATH' deletes one for good.\n",
        totals_.trash_chunks_unreadable, totals_.trash_chunks_at_risk);
  }
  out_.Print("\nThe filesystem under path '{}' is {}\n", out_.Name(path), Status());
}

void FsckReport::Finish(const std::string& path, Json more) {
  if (!json_) return PrintSummary(path);
  Json aside = Json::array();
  for (const client::SetAside& entry : set_aside_) {
    aside.push_back({{"chunk", HexId(entry.chunk)}, {"server", entry.server}, {"name", entry.name}});
  }
  Json document{{"path", path},
                {"status", Status()},
                {"warning", warning_.empty() ? Json() : Json(warning_)},
                {"bytes", totals_.bytes},
                {"directories", totals_.directories},
                {"open_files", totals_.open_files},
                {"files_by_health", Counts(totals_.files)},
                {"chunks_by_health", Counts(totals_.chunks)},
                {"replicas", totals_.replicas},
                {"goals", totals_.goals},
                {"chunks_above_goal", totals_.chunks_above_goal},
                {"chunks_in_one_rack", totals_.chunks_in_one_rack},
                {"chunks_on_one_host", totals_.chunks_on_one_host},
                {"chunks_misreplicated", totals_.chunks_misreplicated},
                {"chunks_misplaced", totals_.chunks_misplaced},
                {"trash_chunks_unreadable", totals_.trash_chunks_unreadable},
                {"trash_chunks_at_risk", totals_.trash_chunks_at_risk},
                {"fragments", totals_.fragments},
                {"fragment_goals", totals_.fragment_goals},
                {"conversion", cli::FactsOf(totals_.coding)},
                {"files", std::move(files_)},
                {"in_quarantine", std::move(aside)}};
  document.update(more);
  out_.PrintJson(document);
}

}  // namespace picket::cli

#include "client/cli/engine/sync/statistics.h"

#include <fmt/format.h>

#include <numeric>

namespace picket::cli {
namespace {

constexpr std::array<const char*, 5> kCountedTypes = {"reg", "dir", "link", "dev", "special"};

std::string WithCommas(uint64_t number) {
  return number < 1000 ? std::to_string(number) : fmt::format("{},{:03}", WithCommas(number / 1000), number % 1000);
}

uint64_t TotalOf(const TypeCounts& types) {
  return std::accumulate(types.counts.begin(), types.counts.end(), uint64_t{0});
}

// "5 (reg: 3, dir: 2)"
std::string TypeCountsText(const TypeCounts& types) {
  std::string parts;
  for (size_t i = 0; i < kCountedTypes.size(); ++i) {
    if (types.counts[i] == 0) continue;
    parts += fmt::format("{}{}: {}", parts.empty() ? " (" : ", ", kCountedTypes[i], WithCommas(types.counts[i]));
  }
  return WithCommas(TotalOf(types)) + parts + (parts.empty() ? "" : ")");
}

Json TypeCountsFacts(const TypeCounts& types) {
  Json facts{{"total", TotalOf(types)}};
  for (size_t i = 0; i < kCountedTypes.size(); ++i) facts[kCountedTypes[i]] = types.counts[i];
  return facts;
}

}  // namespace

void TypeCounts::Add(const PlannedItem& item) {
  if (!IsSpecial(item.special)) {
    ++counts[item.directory ? 1 : 0];
  } else if (IsSymlink(item.special)) {
    ++counts[2];
  } else {
    ++counts[IsDevice(item.special) ? 3 : 4];
  }
}

void TypeCounts::Add(const TypeCounts& other) {
  for (size_t i = 0; i < counts.size(); ++i) counts[i] += other.counts[i];
}

void SyncStatistics::AddSource(const PlannedItem& item) {
  files.Add(item);
  if (!item.directory) total_bytes += item.length + item.special.target.size();
}

void SyncStatistics::AddCopy(const PlannedItem& item) {
  if (!item.existing) created.Add(item);
  if (item.directory || item.is_link_or_special()) return;
  ++files_transferred;
  transferred_bytes += item.length;
}

std::string SyncStatistics::Text() const {
  return fmt::format(
      "Number of files: {}\nNumber of created files: {}\nNumber of deleted files: {}\n"
      "Number of regular files transferred: {}\nTotal file size: {} bytes\nTotal transferred file size: {} bytes\n"
      "Literal data: {} bytes\n",
      TypeCountsText(files), TypeCountsText(created), TypeCountsText(deleted), WithCommas(files_transferred),
      WithCommas(total_bytes), WithCommas(transferred_bytes), WithCommas(literal_bytes));
}

Json SyncStatistics::Facts() const {
  return {{"files", TypeCountsFacts(files)},      {"created", TypeCountsFacts(created)},
          {"deleted", TypeCountsFacts(deleted)},  {"files_transferred", files_transferred},
          {"total_bytes", total_bytes},           {"transferred_bytes", transferred_bytes},
          {"literal_bytes", literal_bytes.load()}};
}

}  // namespace picket::cli

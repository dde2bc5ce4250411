#include "common/identity/archive_name.h"

#include <fmt/format.h>

#include <array>

#include "common/base/ids.h"

namespace picket {

std::optional<ArchiveName> ArchiveName::Parse(std::string_view text) {
  constexpr size_t kDigits = 16;
  ArchiveName name;
  size_t at = 0;
  for (uint64_t* field : {&name.timeline, &name.epoch, &name.number, &name.key}) {
    if (text.size() < at + kDigits || !FromHex(text.substr(at, kDigits), field)) return std::nullopt;
    at += kDigits + 1;
  }
  for (const Kind kind : {Kind::kPartialBase, Kind::kBase, Kind::kLog}) {
    name.kind = kind;
    if (name.ToString() == text) return name;
  }
  return std::nullopt;
}

std::string ArchiveName::Stem() const {
  return fmt::format("{:016x}-{:016x}-{:016x}-{:016x}", timeline, epoch, number, key);
}

std::string ArchiveName::ToString() const {
  constexpr auto kExtensions = std::to_array<std::string_view>({"partial", "base", "log"});
  return fmt::format("{}.{}", Stem(), kExtensions.at(static_cast<size_t>(kind)));
}

}  // namespace picket

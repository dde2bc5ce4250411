// The names of the files of a metadata archive (docs/formats/master.md). They sort by age.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

namespace picket {

// The most data that one request writes or reads.
inline constexpr size_t kMaxArchiveWrite = size_t{1} << 20;
inline constexpr size_t kMaxArchiveRead = size_t{480} << 10;

struct ArchiveName {
  enum class Kind : uint8_t { kPartialBase, kBase, kLog };

  static std::optional<ArchiveName> Parse(std::string_view text);
  // Without the kind, which changes when a base becomes complete.
  std::string Stem() const;
  std::string ToString() const;
  friend auto operator<=>(const ArchiveName&, const ArchiveName&) = default;

  uint64_t timeline = 0;
  uint64_t epoch = 0;
  uint64_t number = 0;  // the master's clock in nanoseconds; it rises within an epoch
  uint64_t key = 0;     // the ID of the key that encrypts the file
  Kind kind = Kind::kLog;
};

}  // namespace picket

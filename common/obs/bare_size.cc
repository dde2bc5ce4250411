#include "common/obs/bare_size.h"

#include <fmt/format.h>

#include "common/obs/units.h"

namespace picket {

std::string MissingUnitMistake(std::string_view size) {
  const uint64_t bytes = ParseSize(size).value_or(0);
  const bool has_unit = size.find_first_of("BKMGTPEbkmgtpe") != std::string_view::npos;
  if (has_unit || bytes == 0 || bytes >= kMinBareSize) return "";
  return fmt::format("{0} has no unit; write one, as in {0}MiB or {0}GiB, or {0}B if you mean bytes", bytes);
}

}  // namespace picket

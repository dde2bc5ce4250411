#include "client/cli/fs/mode.h"

#include <algorithm>

namespace picket::cli {
namespace {

constexpr uint32_t kAll = 0777;
constexpr uint32_t kSticky = 01000;

// The three bits of a class, for every class.
uint32_t Spread(uint32_t bits) { return bits << 6 | bits << 3 | bits; }

uint32_t MaskOf(char who) {
  switch (who) {
    case 'u': return 0700;
    case 'g': return 0070;
    case 'o': return 0007;
    case 'a': return kAll;
    default: return 0;
  }
}

}  // namespace

std::optional<ModeChange> ModeChange::Parse(std::string_view text) {
  ModeChange change;
  if (text.empty()) return std::nullopt;
  if (std::ranges::all_of(text, [](char c) { return c >= '0' && c <= '7'; })) {
    if (text.size() > 4) return std::nullopt;
    uint32_t mode = 0;
    for (char c : text) mode = mode * 8 + static_cast<uint32_t>(c - '0');
    change.absolute_ = mode;
    return change;
  }
  while (true) {
    const size_t comma = std::min(text.find(','), text.size());
    const auto clause = ParseClause(text.substr(0, comma));
    if (!clause) return std::nullopt;
    change.clauses_.push_back(*clause);
    if (comma == text.size()) return change;
    text.remove_prefix(comma + 1);
  }
}

std::optional<ModeChange::Clause> ModeChange::ParseClause(std::string_view text) {
  Clause clause;
  for (; !text.empty() && MaskOf(text.front()) != 0; text.remove_prefix(1)) clause.who |= MaskOf(text.front());
  if (text.empty() || std::string_view("+-=").find(text.front()) == std::string_view::npos) return std::nullopt;
  clause.operation = text.front();
  text.remove_prefix(1);
  if (text.size() == 1 && (text == "u" || text == "g" || text == "o")) {
    clause.copy = text.front();
    return clause;
  }
  for (char c : text) {
    switch (c) {
      case 'r': clause.bits |= 4; break;
      case 'w': clause.bits |= 2; break;
      case 'x': clause.bits |= 1; break;
      case 'X': clause.enter = true; break;
      case 's': clause.set_id = true; break;
      case 't': clause.sticky = true; break;
      default: return std::nullopt;
    }
  }
  return clause;
}

uint32_t ModeChange::Apply(uint32_t mode, bool directory, uint32_t umask) const {
  if (absolute_) return *absolute_;
  for (const Clause& clause : clauses_) {
    uint32_t bits = clause.bits;
    if (clause.copy != 0) {
      const uint32_t shift = clause.copy == 'u' ? 6 : clause.copy == 'g' ? 3 : 0;
      bits = mode >> shift & 7;
    }
    if (clause.enter && (directory || (mode & 0111) != 0)) bits |= 1;
    const uint32_t who = clause.who != 0 ? clause.who : kAll;
    const uint32_t given = Spread(bits) & (clause.who != 0 ? clause.who : kAll & ~umask);
    if (clause.operation == '=') mode = (mode & ~who) | given;
    if (clause.operation == '+') mode |= given;
    if (clause.operation == '-') mode &= ~given;
    const uint32_t set_id = ((who & 0700) != 0 ? 04000 : 0) | ((who & 0070) != 0 ? 02000 : 0);
    if (clause.set_id) mode = clause.operation == '-' ? mode & ~set_id : mode | set_id;
    if (clause.sticky) mode = clause.operation == '-' ? mode & ~kSticky : mode | kSticky;
  }
  return mode;
}

}  // namespace picket::cli

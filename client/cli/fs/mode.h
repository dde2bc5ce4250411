// Modes as chmod(1) takes them: octal, or changes such as "u+rwX,go-w". Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace picket::cli {

class ModeChange {
 public:
  // nullopt: not a mode.
  static std::optional<ModeChange> Parse(std::string_view text);
  // The mode that it makes of `mode`. Without a u, g, o or a, the bits in `umask` are left alone.
  uint32_t Apply(uint32_t mode, bool directory, uint32_t umask) const;
  // It does not depend on the present mode.
  bool absolute() const { return absolute_.has_value(); }

 private:
  struct Clause {
    uint32_t who = 0;      // 0700, 0070, 0007, together; 0: everybody, within the umask
    char operation = '+';  // + - =
    uint32_t bits = 0;     // rwx of one class
    bool enter = false;    // X: x where it makes sense
    bool sticky = false;
    bool set_id = false;   // s
    char copy = 0;         // u, g or o: the bits of that class
  };
  static std::optional<Clause> ParseClause(std::string_view text);

  std::optional<uint32_t> absolute_;
  std::vector<Clause> clauses_;
};

}  // namespace picket::cli

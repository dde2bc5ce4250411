// Which rare paths (Env::Reached) runs took, and which they are expected to take.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace picket::sim {

using Marks = std::map<std::string, uint64_t>;  // how often each was reached

void AddTo(Marks* sum, const Marks& more);
// "grant_makes_equal:4,read_hedged:1"; "-" for none. ParseMarks takes what ToText gives, and is false for all else.
std::string ToText(const Marks& marks);
bool ParseMarks(std::string_view text, Marks* marks);

struct ExpectedMark {
  std::string name;
  std::string why_not;  // it need not be reached; empty: it must
};
// A mark a line, and after ": " why it need not be reached; empty lines and lines that begin with '#' do not count.
std::vector<ExpectedMark> ReadExpectedMarks(const std::string& path);

}  // namespace picket::sim

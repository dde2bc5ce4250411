#include "tests/sim/runner/marks.h"

#include <charconv>
#include <fstream>

namespace picket::sim {

void AddTo(Marks* sum, const Marks& more) {
  for (const auto& [mark, times] : more) (*sum)[mark] += times;
}

std::string ToText(const Marks& marks) {
  std::string text;
  for (const auto& [mark, times] : marks) text += (text.empty() ? "" : ",") + mark + ":" + std::to_string(times);
  return text.empty() ? "-" : text;
}

bool ParseMarks(std::string_view text, Marks* marks) {
  if (text == "-") return true;
  while (true) {
    const std::string_view item = text.substr(0, text.find(','));
    const size_t colon = item.find(':');
    if (colon == 0 || colon == std::string_view::npos) return false;
    uint64_t times = 0;
    const auto [end, error] = std::from_chars(item.data() + colon + 1, item.data() + item.size(), times);
    if (error != std::errc() || end != item.data() + item.size()) return false;
    (*marks)[std::string(item.substr(0, colon))] += times;
    if (item.size() == text.size()) return true;
    text.remove_prefix(item.size() + 1);
  }
}

std::vector<ExpectedMark> ReadExpectedMarks(const std::string& path) {
  std::vector<ExpectedMark> marks;
  std::ifstream in(path);
  for (std::string line; std::getline(in, line);) {
    if (line.empty() || line[0] == '#') continue;
    const size_t colon = line.find(": ");
    marks.push_back({line.substr(0, colon), colon == std::string::npos ? "" : line.substr(colon + 2)});
  }
  return marks;
}

}  // namespace picket::sim

// The rules of --include and --exclude, as in "PATTERN MATCHING RULES" of rsync(1). Pure.
#pragma once

#include <bitset>
#include <string_view>
#include <vector>

namespace picket::cli {

class Filter {
 public:
  // As in rsync, "+ " or "- " in front of the pattern overrides `include`, and "!" drops the earlier rules.
  void Add(bool include, std::string_view pattern);
  bool empty() const { return rules_.empty(); }
  // `path` is relative to the top of the tree. The first rule that matches decides. Takes time in proportion to the
  // lengths of the path and the patterns, multiplied.
  bool Excludes(std::string_view path, bool directory) const;

 private:
  // One byte of `bytes`, or any number of them.
  struct Element {
    std::bitset<256> bytes;
    bool repeats = false;
  };
  struct Rule {
    bool include = false;
    bool anchored = false;
    bool only_directories = false;
    bool leading_slash = false;    // "**/a" also matches a at the top
    bool directory_slash = false;  // "a/***" also matches the directory a
    std::vector<Element> elements = {};

    bool Matches(std::string_view path, bool directory) const;
  };

  std::vector<Rule> rules_;
};

}  // namespace picket::cli

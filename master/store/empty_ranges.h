// For each table, the last key range in which a scan found only removed rows. Work that makes hundreds of scans in one
// turn, such as a look into many emptied directories, then steps over those rows once instead of in each scan.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

namespace picket {

class EmptyRanges {
 public:
  // Before each scan, with MetaDatabase::writes(). Any write ends what is known.
  void Update(uint64_t writes) {
    if (std::exchange(writes_, writes) != writes) ranges_.clear();
  }
  // The database has no row from `begin` up to, but not including, `end`.
  void Note(const std::string& begin, std::string_view end) { ranges_[begin[0]] = {begin, std::string(end)}; }
  // A key at which a seek finds the same row as at `from`.
  std::string_view Skip(const std::string& from) const {
    const auto found = ranges_.find(from[0]);
    const bool within = found != ranges_.end() && found->second.first <= from && from < found->second.second;
    return within ? found->second.second : from;
  }

 private:
  uint64_t writes_ = 0;
  std::map<char, std::pair<std::string, std::string>> ranges_;
};

}  // namespace picket

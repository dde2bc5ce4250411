// Counts the names and bytes below a directory in bounded steps, while the tree changes (I460).
//
// 1. The walk is depth first, and has a cursor and a partial sum for each directory that it is in. A change behind a
//    cursor is added to that sum. The walk will see one that is ahead of it.
// 2. It keeps the totals of the large directories that it has finished up to date too, and never reads those again.
// 3. If a large directory without a total moves, the sums that this affects are counted anew.
// The state is in memory, so the next master begins again. Runs on the master's executor.
#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "master/metadata/namespace/quota/quotas.h"

namespace picket {

class TreeCount {
 public:
  TreeCount(Namespace& names, InodeId top);
  ~TreeCount();
  TreeCount(const TreeCount&) = delete;

  // At the end, returns what Quotas::Below would return now.
  Result<std::optional<Quotas::Tally>> Step();
  // Has the next step's rows loaded (MetaStore::Preload).
  Task<> Preload() const;

  static constexpr size_t kRowsPerStep = 512;
  static constexpr size_t kPage = 64;          // a smaller tree is counted together with its parent
  static constexpr uint64_t kTotalFrom = 500;  // names

 private:
  friend class Quotas;
  using Row = std::optional<record::Inode>;
  using ReadRow = std::function<Result<Row>(InodeId)>;
  struct Level {
    InodeId directory;
    std::string after = {};  // the last name that was counted or entered
    Quotas::Tally sum = {};
  };
  // A level or a total that includes an inode.
  struct Place {
    InodeId directory;
    bool trash = false;
    bool operator==(const Place&) const = default;
  };

  // `read` gives the other inodes as far as the batch has been counted.
  Status NoteChange(InodeId id, const Row& before, const Row& after, const ReadRow& read);
  // What is charged to the directory from now on is not among its entries.
  void NoteAccount(InodeId directory);
  void Restart();

  // True: that was the last page of the top.
  Result<bool> CountPage(size_t* rows);
  // What is below a directory; nothing if more than `limit` rows would have to be read.
  Result<std::optional<Quotas::Tally>> ContentOf(InodeId directory, size_t limit, size_t* rows) const;
  Result<std::vector<Place>> PlacesOf(const Row& inode, const ReadRow& read);
  void Add(const std::vector<Place>& places, QuotaUse use, QuotaUse trash);
  void CountAgain(InodeId directory);
  void CountAgainIfOnlyIn(const std::vector<Place>& places, const std::vector<Place>& others);
  std::vector<Level>::iterator LevelOf(InodeId directory);

  const Namespace& names_;
  Quotas& quotas_;
  std::vector<Level> levels_;  // the top first
  std::map<InodeId, Quotas::Tally> totals_;
};

}  // namespace picket

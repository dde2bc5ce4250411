// Finds what keeps a tree from coming under a guard, or from leaving one: files with a name on the other side of the
// border (I672), and write sessions that do not end with the guard's lock (I671).
//
// A survey takes bounded steps, between which other requests run. It looks again at whatever is moved, linked or opened
// meanwhile, so its findings are true of the turn of its last step. Runs on the master's executor.
#pragma once

#include <compare>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "master/metadata/namespace/ancestors.h"
#include "master/metadata/namespace/namespace.h"
#include "master/writing/files/session_table.h"

namespace picket {

class BorderSurvey;

// Tells the surveys that are under way what changes.
class BorderWatch {
 public:
  BorderWatch(const Namespace& names, const SessionTable& sessions);
  BorderWatch(const BorderWatch&) = delete;

 private:
  friend class BorderSurvey;
  void Observe(const Batch::Row& row);

  const Namespace& names_;
  const SessionTable& sessions_;
  std::vector<BorderSurvey*> surveys_;
};

struct BorderFindings {
  InodeId crossing;              // a file with a name on the other side; the survey has stopped there
  std::vector<InodeId> writers;  // some of the files with unbound sessions

  bool empty() const { return !crossing && writers.empty(); }
  // The message begins with `what`, and names the files that the caller may see. REQUIRES: not empty.
  Error ToError(const Namespace& names, const proto::Caller& caller, std::string_view what,
                std::string_view how_to_recover) const;
};

class BorderSurvey {
 public:
  struct Goal {
    InodeId top;
    InodeId guard;  // the directory whose guard is to cover it, and that guard's lock; both 0 for none
    InodeId lock;

    auto operator<=>(const Goal&) const = default;
  };
  static constexpr size_t kPage = 128;
  static constexpr size_t kWorkPerStep = 1024;      // entries
  static constexpr size_t kMaxRemembered = 65'536;  // changed inodes, and directories above hard links
  static constexpr size_t kMaxWriters = 64;         // in the findings

  BorderSurvey(BorderWatch& watch, Goal goal);
  ~BorderSurvey();
  BorderSurvey(const BorderSurvey&) = delete;

  // Nothing: yield and call again. It may also be called again after findings. REQUIRES: the top is a directory.
  Result<std::optional<BorderFindings>> Step();
  // Has the next step's rows loaded (MetaStore::Preload). The survey may be destroyed meanwhile.
  Task<> Preload() const;
  // The whole survey of a top that is a file, of which the selected name is to move.
  Result<BorderFindings> OfFile(Entry file);

 private:
  friend class BorderWatch;
  enum class Side : uint8_t { kSame, kOther };  // names in the trash and in deleted trees count as kSame
  struct Pending {
    InodeId directory;
    std::string after;
  };

  void Restart();
  void NoteChange(InodeId id, bool moves_others);
  Result<std::optional<BorderFindings>> Advance();
  Status FollowMoves();
  Status ExamineChanged(InodeId id, Subtree* tree);
  // Returns the number of entries.
  Result<size_t> ExaminePage(const Pending& page);
  Result<BorderFindings> ConfirmWriters(Subtree* tree);
  // Nothing unless the inode has, or is about to get, a name in the tree. That name is selected.
  Result<std::optional<Entry>> FindInTree(InodeId id, Subtree* tree) const;
  bool HasUnboundSession(InodeId file) const;
  Result<bool> HasNameBeyond(Entry file);
  Result<Side> SideOf(InodeId directory);
  std::optional<Side> KnownSideOf(InodeId directory) const;

  BorderWatch& watch_;
  const Namespace& names_;
  const Goal goal_;
  std::vector<Pending> pending_;  // at most a page of directories for each level
  std::set<InodeId> due_;         // to be examined before the walk goes on
  std::set<InodeId> writers_;
  InodeId crossing_;
  // The directories on whose places the verdicts about hard links rest, and those of them that have moved.
  std::map<InodeId, Side> sides_;
  std::set<InodeId> moved_;
  bool forgot_sides_ = false;  // then any move begins the survey anew
  size_t changes_ = 0;         // since the last step
};

}  // namespace picket

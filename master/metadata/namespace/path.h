// Absolute paths: parsed once at the edge, then a list of checked names. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/error.h"
#include "common/base/utf8.h"

namespace picket {

inline constexpr size_t kMaxNameBytes = 255;
inline constexpr size_t kMaxPathBytes = 8192;
inline constexpr size_t kMaxPathDepth = 1024;
// In every directory, and in no list of one: its snapshots, and those of the files in it.
inline constexpr std::string_view kSnapshotsName = ".snapshot";
inline constexpr std::string_view kTrashName = ".Trash";  // in the root

// One name: 1 to 255 bytes of valid UTF-8 without '/' and NUL, not "." or "..". kInvalidArgument.
// Control characters are allowed: who prints a name on a terminal escapes it.
Status CheckName(std::string_view name);

// `text` in single quotes for a one-line message: control characters and bytes that are not UTF-8
// as \xNN, cut after 300 bytes.
std::string Quoted(std::string_view text);

class Path;
// kPermissionDenied: it is in a snapshot, which nobody changes.
Status CheckChangeable(const Path& path);

class Path {
 public:
  // Accepts "/", "/a/b", and normalises "//a///b/" to "/a/b". kInvalidArgument names what is wrong.
  static Result<Path> Parse(std::string_view text) { return Parse(text, /*limited=*/true); }
  // For a path that the master has produced. Renames of directories can make it longer and deeper than Parse allows.
  static Result<Path> ParseUnlimited(std::string_view text) { return Parse(text, /*limited=*/false); }
  // REQUIRES: every name passes CheckName.
  static Path Join(std::vector<std::string> names) {
    Path path;
    path.names_ = std::move(names);
    return path;
  }

  bool is_root() const { return names_.empty(); }
  const std::vector<std::string>& names() const { return names_; }
  std::string_view name() const { return names_.empty() ? std::string_view() : names_.back(); }
  Path Parent() const;  // the root's is the root
  // The first `count` names, or all.
  Path Prefix(size_t count) const;
  // REQUIRES: the name passes CheckName.
  Path Child(std::string_view name) const {
    Path path = *this;
    path.names_.emplace_back(name);
    return path;
  }
  // True for the path itself and everything below it.
  bool IsWithin(const Path& ancestor) const;
  // Something in a snapshot, or the directory of the snapshots.
  bool IsInSnapshot() const;
  bool IsInTrash() const { return !is_root() && names_.front() == kTrashName; }  // or the trash itself
  // For messages and answers: "/a/b", or "at:4294967298/b" if it is anchored.
  std::string ToString() const;
  // "/a/b" in any case.
  std::string Absolute() const;
  std::string Quoted() const { return picket::Quoted(ToString()); }
  bool operator==(const Path& other) const { return names_ == other.names_; }

  // An anchored path was given relative to an inode, and its text conceals the names that lead there (I320).
  struct Anchor {
    uint64_t inode = 0;     // 0: none
    size_t depth = 0;       // how many names lead to it
    bool nameless = false;  // a kept file; its one name is made up
  };
  const Anchor& anchor() const { return anchor_; }
  void set_anchor(Anchor anchor) { anchor_ = anchor; }
  bool is_anchored() const { return anchor_.inode != 0; }

 private:
  static Result<Path> Parse(std::string_view text, bool limited);

  std::vector<std::string> names_;
  Anchor anchor_;
};

}  // namespace picket

// The rules of fail points: which file operation of a process goes wrong, and how.
//
// One rule per line; `#` begins a comment:
//
//   <op> <path glob> <action> [p=PROB] [after=N] [count=N]
//   seed N
//
// op      write (and setting a file's size), read, fsync (every kind), open, rename, fallocate, unlink; persist:
//         all but read and open; any: all of these; statfs: statvfs(3), for erofs and noinodes
// glob    fnmatch(3) on the absolute path; `*` spans slashes. A rename matches by either name
// action  eio, enospc, edquot, erofs, eacces, emfile, enfile, enomem, eagain, eintr
//                       the call fails with that errno, and nothing has happened; statfs with erofs reports ST_RDONLY
//         short         pwrite and preadv2 transfer only the first half of the bytes
//         zero          pwrite, and preadv2 with RWF_NOWAIT, return 0 (readv(2), BUGS)
//         noinodes      statfs reports that no inode is free
//         delay:MS      the call is made that much later; rules after this one apply too
//         torn          a prefix of a write is written, then the process ends by SIGKILL; otherwise as kill
//         kill          SIGKILL instead of the call
// p       of the calls that come into question, that share is hit (default 1)
// after   the first N matching calls are spared: `kill after=N-1` is the crash at the Nth one
// count   at most so many are hit
//
// A call is met by the first rule that makes it fail, after all delays before that one. Decisions follow from the
// seed, the rule's place and how many calls it has matched: equal sequences of calls meet equal faults.
//
// Not thread safe. No allocation, nothing but libc.
#pragma once

#include <cstddef>
#include <cstdint>

namespace picket::failpoints {

enum class Op : uint8_t { kWrite, kRead, kFsync, kOpen, kRename, kFallocate, kUnlink, kPersist, kAny, kStatfs };
enum class Action : uint8_t {
  kNone, kEio, kEnospc, kDelay, kTorn, kKill, kEdquot, kErofs, kEacces, kEmfile, kEnfile, kEnomem, kEagain, kEintr,
  kShort, kZero, kNoInodes,
};

const char* Name(Op op);
const char* Name(Action action);

struct Rule {
  char text[512] = {};  // as written, without surrounding blanks: its identity
  char glob[512] = {};
  int line = 0;
  Op op = Op::kAny;
  Action action = Action::kNone;
  double share = 1;
  uint64_t delay_ms = 0;
  uint64_t after = 0;
  uint64_t count = UINT64_MAX;
  uint64_t seen = 0;  // calls that matched
  uint64_t hits = 0;  // calls that it did something to
};

struct Verdict {
  Action action = Action::kNone;
  uint64_t delay_ms = 0;
  uint64_t random = 0;  // for whatever the action leaves open
  struct Hit {
    int line;
    Action action;
    uint64_t number;
  };
  static constexpr size_t kHitsMax = 8;
  Hit hits[kHitsMax] = {};
  size_t hit_count = 0;
};

class Rules {
 public:
  static constexpr size_t kMax = 64;
  using Complain = void (*)(int line, const char* what);

  // Replaces the rules by those of the text. A rule whose line is as before keeps its counts. A line that is none
  // is reported and left out.
  void Parse(const char* text, Complain complain);

  // What becomes of this call; counts it.
  Verdict Judge(Op op, const char* path, const char* other_path = nullptr);

  bool empty() const { return size_ == 0; }
  size_t size() const { return size_; }
  const Rule& operator[](size_t i) const { return rules_[i]; }

 private:
  Rule rules_[kMax];
  size_t size_ = 0;
  uint64_t seed_ = 0;
};

}  // namespace picket::failpoints

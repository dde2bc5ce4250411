#include "rules.h"

#include <errno.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <string.h>

namespace picket::failpoints {
namespace {

constexpr const char* kOps[] = {"write",     "read",   "fsync",   "open", "rename",
                                "fallocate", "unlink", "persist", "any",  "statfs"};
constexpr const char* kActions[] = {"none",   "eio",    "enospc", "delay",  "torn",   "kill",
                                    "edquot", "erofs",  "eacces", "emfile", "enfile", "enomem",
                                    "eagain", "eintr",  "short",  "zero",   "noinodes"};
constexpr const char* kBlank = " \t\r";

// SplitMix64 (Steele, Lea, Flood 2014).
uint64_t Mix(uint64_t x) {
  x += 0x9e3779b97f4a7c15;
  x = (x ^ (x >> 30)) * 0xbf58476d1ce4e5b9;
  x = (x ^ (x >> 27)) * 0x94d049bb133111eb;
  return x ^ (x >> 31);
}

bool Number(const char* text, uint64_t& into) {
  if (*text < '0' || *text > '9') return false;
  char* end;
  errno = 0;
  into = strtoull(text, &end, 10);
  return *end == 0 && errno == 0;
}

bool Share(const char* text, double& into) {
  char* end;
  into = strtod(text, &end);
  return end != text && *end == 0 && into >= 0 && into <= 1;
}

const char* AfterPrefix(const char* text, const char* prefix) {
  const size_t size = strlen(prefix);
  return strncmp(text, prefix, size) == 0 ? text + size : nullptr;
}

bool ParseOp(const char* word, Op& op) {
  for (size_t i = 0; i < sizeof kOps / sizeof *kOps; ++i) {
    if (strcmp(word, kOps[i]) == 0) return op = static_cast<Op>(i), true;
  }
  return false;
}

bool ParseAction(const char* word, Rule& rule) {
  if (const char* ms = AfterPrefix(word, "delay:")) {
    rule.action = Action::kDelay;
    return Number(ms, rule.delay_ms);
  }
  for (size_t i = 1; i < sizeof kActions / sizeof *kActions; ++i) {
    const auto action = static_cast<Action>(i);
    if (action != Action::kDelay && strcmp(word, kActions[i]) == 0) return rule.action = action, true;
  }
  return false;
}

// What is wrong with the line, or nullptr. Cuts `line` into words.
const char* ParseRule(char* line, Rule& rule) {
  char* rest;
  const char* op = strtok_r(line, kBlank, &rest);
  const char* glob = strtok_r(nullptr, kBlank, &rest);
  const char* action = strtok_r(nullptr, kBlank, &rest);
  if (!action) return "not `op glob action`";
  if (!ParseOp(op, rule.op)) return "unknown op";
  if (!ParseAction(action, rule)) return "unknown action";
  strcpy(rule.glob, glob);  // a part of a line that fits
  while (const char* word = strtok_r(nullptr, kBlank, &rest)) {
    const char* value;
    const bool good = (value = AfterPrefix(word, "p="))       ? Share(value, rule.share)
                      : (value = AfterPrefix(word, "after=")) ? Number(value, rule.after)
                      : (value = AfterPrefix(word, "count=")) ? Number(value, rule.count)
                                                              : false;
    if (!good) return "not p=PROB, after=N or count=N";
  }
  return nullptr;
}

// The line at `text` without comment and blanks, in `into`; the next line, or nullptr. Too long a one is `fits` = no.
const char* NextLine(const char* text, char* into, size_t size, bool& fits) {
  const size_t length = strcspn(text, "\n");
  const char* next = text[length] ? text + length + 1 : nullptr;
  const char* from = text + strspn(text, kBlank);
  const char* end = text + length;
  for (const char* at = from; at < end; ++at) {
    if (*at == '#') end = at;
  }
  while (end > from && strchr(kBlank, end[-1])) --end;
  const size_t kept = end > from ? static_cast<size_t>(end - from) : 0;
  fits = kept < size;
  memcpy(into, from, fits ? kept : 0);
  into[fits ? kept : 0] = 0;
  return next;
}

bool Matches(const Rule& rule, Op op, const char* path, const char* other_path) {
  const bool meant =
      rule.op == op || rule.op == Op::kAny || (rule.op == Op::kPersist && op != Op::kRead && op != Op::kOpen);
  if (!meant || (op == Op::kStatfs && rule.op != op)) return false;
  return fnmatch(rule.glob, path, 0) == 0 || (other_path && fnmatch(rule.glob, other_path, 0) == 0);
}

}  // namespace

const char* Name(Op op) { return kOps[static_cast<size_t>(op)]; }
const char* Name(Action action) { return kActions[static_cast<size_t>(action)]; }

void Rules::Parse(const char* text, Complain complain) {
  // Counts move over by text; static because two of these are too much for a small thread's stack.
  static Rule old[kMax];
  const size_t old_size = size_;
  memcpy(old, rules_, sizeof old);
  size_ = 0;
  seed_ = 0;
  for (int number = 1; text; ++number) {
    char line[sizeof Rule::text];
    bool fits;
    text = NextLine(text, line, sizeof line, fits);
    if (!fits) complain(number, "longer than 511 characters");
    if (*line == 0) continue;
    if (const char* seed = AfterPrefix(line, "seed ")) {
      if (!Number(seed, seed_)) complain(number, "not a number");
      continue;
    }
    if (size_ == kMax) return complain(number, "more than 64 rules");
    Rule& rule = rules_[size_] = Rule{};
    strcpy(rule.text, line);
    rule.line = number;
    if (const char* wrong = ParseRule(line, rule)) {
      complain(number, wrong);
      continue;
    }
    for (size_t i = 0; i < old_size; ++i) {
      if (strcmp(old[i].text, rule.text) != 0) continue;
      rule.seen = old[i].seen;
      rule.hits = old[i].hits;
      old[i].text[0] = 0;  // two equal rules take one each
      break;
    }
    ++size_;
  }
}

Verdict Rules::Judge(Op op, const char* path, const char* other_path) {
  Verdict verdict;
  for (size_t i = 0; i < size_; ++i) {
    Rule& rule = rules_[i];
    if (!Matches(rule, op, path, other_path)) continue;
    const uint64_t number = rule.seen++;
    if (number < rule.after || rule.hits >= rule.count) continue;
    const uint64_t random = Mix(Mix(Mix(seed_) ^ i) ^ number);
    if (static_cast<double>(random >> 11) * 0x1p-53 >= rule.share) continue;
    ++rule.hits;
    if (verdict.hit_count < Verdict::kHitsMax) verdict.hits[verdict.hit_count++] = {rule.line, rule.action, number + 1};
    if (rule.action == Action::kDelay) {
      verdict.delay_ms += rule.delay_ms;
      continue;
    }
    verdict.action = rule.action;
    verdict.random = Mix(random);
    break;
  }
  return verdict;
}

}  // namespace picket::failpoints

// A model, in this process's memory: what becomes of fencing when the grantor's counter does not survive a restart.
#include <fmt/format.h>

#include "client/cli/demo/scenes.h"

namespace picket::cli::demo {
namespace {

// Hands out rising numbers; one that keeps them durably goes on after a restart, another begins anew.
class Grantor {
 public:
  explicit Grantor(bool durable) : durable_(durable) {}
  uint64_t Grant() {
    ++counter_;
    if (durable_) disk_ = counter_;
    return counter_;
  }
  void Restart() { counter_ = disk_; }

 private:
  const bool durable_;
  uint64_t counter_ = 0;
  uint64_t disk_ = 0;
};

// Fences as it should: a token below its mark is refused.
class Resource {
 public:
  bool Write(uint64_t token, std::string_view value) {
    if (token < mark_) return false;
    mark_ = token;
    value_ = value;
    return true;
  }
  const std::string& value() const { return value_; }
  uint64_t mark() const { return mark_; }

 private:
  uint64_t mark_ = 0;
  std::string value_;
};

struct Outcome {
  uint64_t a = 0;
  uint64_t b = 0;
  bool late_write_accepted = false;
  uint64_t mark = 0;
  std::string value;
};

Outcome Run(bool durable) {
  Grantor grantor(durable);
  Resource resource;
  Outcome outcome;
  outcome.a = grantor.Grant();
  resource.Write(outcome.a, "A");
  grantor.Restart();
  outcome.b = grantor.Grant();
  resource.Write(outcome.b, "B");
  outcome.late_write_accepted = resource.Write(outcome.a, "A, late");
  outcome.mark = resource.mark();
  outcome.value = resource.value();
  return outcome;
}

}  // namespace

Status PlayVolatileGrantor(Play& play) {
  Story& story = play.story;
  story.Begin("A lock service that forgets (a model, not this cluster)");
  story.Explain(
      "Generations, versions and epochs are all fencing tokens: rising numbers, of which only the newest is accepted."
      " This scene is a small calculation that shows why they must be stored on disk. The service that grants the "
      "tokens is restarted while A is paused, once with its counter in memory and once with it on disk.");
  const Outcome forgets = Run(/*durable=*/false);
  const Outcome remembers = Run(/*durable=*/true);
  if (forgets.a != forgets.b || !forgets.late_write_accepted || remembers.late_write_accepted) {
    return Fail(NotAsTold("the model does not show what it should"));
  }
  story.Tell("Counter in memory:",
             fmt::format("A gets token {}; restart; B gets token {} too. B writes, then A writes late: ACCEPTED, the "
                         "resource holds \"{}\", and B's write is silently lost",
                         forgets.a, forgets.b, forgets.value));
  story.Tell("Counter on disk:", fmt::format("A gets token {}; restart; B gets token {}. B writes, then A writes late",
                                            remembers.a, remembers.b));
  story.Refused("A (counter on disk)", "the modelled resource", "STALE (model)",
                fmt::format("token {} is older than the current token {}; the resource holds \"{}\"", remembers.a, remembers.mark,
                            remembers.value));
  story.End(
      "Fencing works only if no token is issued twice. Every token in Picket contains the master's epoch, which is on"
      " disk before the master answers its first request.");
  return {};
}

}  // namespace picket::cli::demo

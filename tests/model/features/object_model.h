// Objects of the S3 interface (I570 to I572, I574): two writers that create one key if it is absent, one by a stream
// and one by completing an upload; a neighbour in their implicit directory; and a writer of another interface.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/model/features/small_model.h"
#include "tests/model/fields.h"

namespace picket::model {

struct ObjectRules {
  int s3_pending = 1;           // a new object has no name before its close
  int s3_judged_at_close = 1;   // its condition is judged again then
  int s3_tag_dropped = 1;       // the tag goes when a chunk is reopened, and not only when it is sealed
  int s3_prune_pending = 1;     // a pending file keeps its directory
  int s3_pending_loaded = 1;    // ... also after a fail-over
  int s3_implicit_cleared = 1;  // a change through another interface keeps it too
  int s3_parts_current = 1;     // a completion checks in its batch that the parts it has read are unchanged
};
inline constexpr Field<ObjectRules> kObjectRules[] = {
    {"s3_pending", &ObjectRules::s3_pending},
    {"s3_judged_at_close", &ObjectRules::s3_judged_at_close},
    {"s3_tag_dropped", &ObjectRules::s3_tag_dropped},
    {"s3_prune_pending", &ObjectRules::s3_prune_pending},
    {"s3_pending_loaded", &ObjectRules::s3_pending_loaded},
    {"s3_implicit_cleared", &ObjectRules::s3_implicit_cleared},
    {"s3_parts_current", &ObjectRules::s3_parts_current},
};

struct ObjectState {
  enum class Content : uint8_t { kAbsent, kUnfinished, kAsTagged, kChanged, kDangling };
  bool directory = false;
  bool implicit = false;
  bool used_elsewhere = false;  // the directory
  bool neighbour = false;
  bool streaming = false;
  bool upload = false;
  Content content = Content::kAbsent;
  bool tagged = false;
  bool reopened = false;
  uint8_t winners = 0;  // since the key was last deleted
  // The master's memory.
  bool stream_indexed = false;
  bool parts_read = false;
  bool parts_replaced = false;  // since they were read

  uint64_t Hash() const { return HashBytes(*this); }
};

class ObjectModel {
 public:
  using State = ObjectState;
  using Step = NamedStep<ObjectState>;

  explicit ObjectModel(ObjectRules rules) : rules_(rules) {}
  State Initial() const { return {}; }
  void Successors(const State& state, std::vector<Step>* out) const;
  std::string Check(const State& before, const Step& step) const;
  std::string CheckQuiet(const State&) const { return {}; }
  std::string Describe(const State& state) const;

 private:
  void StreamSteps(const State& state, std::vector<Step>* out) const;
  void UploadSteps(const State& state, std::vector<Step>* out) const;
  void OtherSteps(const State& state, std::vector<Step>* out) const;
  void Prune(State* state) const;

  const ObjectRules rules_;
};

}  // namespace picket::model

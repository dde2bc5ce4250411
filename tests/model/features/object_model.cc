#include "tests/model/features/object_model.h"

namespace picket::model {
namespace {

using ObjectContent = ObjectState::Content;

// The result is valid until the next step is added.
ObjectState& AddObjectStep(const ObjectState& s, const char* who, const char* text,
                           std::vector<ObjectModel::Step>* out) {
  out->push_back({{who, 0, text}, s});
  return out->back().next;
}

ObjectState& WithParent(ObjectState& s) {
  if (!s.directory) s.directory = s.implicit = true;
  return s;
}

void PublishObject(ObjectState* s, ObjectContent content) {
  s->content = content;
  s->tagged = true;
  s->reopened = false;
  ++s->winners;
}

}  // namespace

void ObjectModel::Prune(State* s) const {
  const bool pending = s->stream_indexed && rules_.s3_prune_pending != 0;
  if (!s->implicit || s->neighbour || s->upload || s->content != ObjectContent::kAbsent || pending) return;
  s->directory = s->implicit = false;
}

void ObjectModel::StreamSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddObjectStep(s, "the stream", text, out); };
  const bool absent = s.content == ObjectContent::kAbsent;
  if (!s.streaming && absent) {
    State& next = WithParent(step("creates its file"));
    next.streaming = next.stream_indexed = true;
    if (rules_.s3_pending == 0) next.content = ObjectContent::kUnfinished;
  }
  if (!s.streaming) return;
  if (absent || rules_.s3_judged_at_close == 0) {
    State& next = step("closes its file");
    next.streaming = next.stream_indexed = false;
    PublishObject(&next, ObjectContent::kAsTagged);
  }
  State& next = step("is abandoned");
  next.streaming = next.stream_indexed = false;
  Prune(&next);
}

void ObjectModel::UploadSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddObjectStep(s, "the upload", text, out); };
  if (!s.upload) {
    WithParent(step("begins")).upload = true;
    return;
  }
  step("gets a part again, and the old chunk is collected").parts_replaced = s.parts_read;
  State& read = step("has its parts read");
  read.parts_read = true;
  read.parts_replaced = false;
  if (s.parts_read && s.content == ObjectContent::kAbsent && (!s.parts_replaced || rules_.s3_parts_current == 0)) {
    State& next = step("is published");
    next.upload = next.parts_read = next.parts_replaced = false;
    PublishObject(&next, s.parts_replaced ? ObjectContent::kDangling : ObjectContent::kAsTagged);
  }
  State& next = step("is aborted");
  next.upload = next.parts_read = next.parts_replaced = false;
  Prune(&next);
}

void ObjectModel::OtherSteps(const State& s, std::vector<Step>* out) const {
  const auto step = [&](const char* text) -> State& { return AddObjectStep(s, "another interface", text, out); };
  if (s.directory) {
    State& next = step("changes the directory");
    next.used_elsewhere = true;
    if (rules_.s3_implicit_cleared != 0) next.implicit = false;
  }
  if (s.reopened) {
    step("writes").content = ObjectContent::kChanged;
    State& next = step("seals the chunk");
    next.reopened = next.tagged = false;
  } else if (s.content != ObjectContent::kAbsent) {
    State& next = step("reopens a chunk");
    next.reopened = true;
    if (rules_.s3_tag_dropped != 0) next.tagged = false;
  }
}

void ObjectModel::Successors(const State& s, std::vector<Step>* out) const {
  StreamSteps(s, out);
  UploadSteps(s, out);
  OtherSteps(s, out);
  State& toggled = WithParent(AddObjectStep(s, "the neighbour", s.neighbour ? "is deleted" : "is written", out));
  toggled.neighbour = !s.neighbour;
  Prune(&toggled);
  if (s.content != ObjectContent::kAbsent) {
    State& next = AddObjectStep(s, "the key", "is deleted", out);
    next.content = ObjectContent::kAbsent;
    next.tagged = next.reopened = false;
    next.winners = 0;
    Prune(&next);
  }
  State& next = AddObjectStep(s, "the master", "fails over", out);
  next.parts_read = next.parts_replaced = false;
  next.stream_indexed = s.streaming && rules_.s3_pending_loaded != 0;
}

std::string ObjectModel::Check(const State& /*before*/, const Step& step) const {
  const State& s = step.next;
  if (s.content == ObjectContent::kUnfinished) return "I570: an unfinished object is visible";
  if (s.winners > 1) return "I570: two conditional writes have won";
  if (s.tagged && s.content == ObjectContent::kChanged) return "I571: a tag describes other content";
  if (!s.directory && (s.streaming || s.used_elsewhere)) return "I572: a directory in use was pruned";
  if (s.implicit && !s.streaming && !s.upload && !s.neighbour && s.content == ObjectContent::kAbsent) {
    return "I572: an unused implicit directory is left";
  }
  return s.content == ObjectContent::kDangling ? "I574: an object names the chunk of a replaced part" : "";
}

std::string ObjectModel::Describe(const State& s) const {
  return std::string(s.directory ? "     directory" : "     no directory") + (s.implicit ? ", implicit" : "") +
         (s.streaming ? "; pending file" : "") + (s.upload ? "; upload" : "") +
         (s.content == ObjectContent::kAbsent ? "" : "; object") + (s.tagged ? ", tagged" : "") + "\n";
}

}  // namespace picket::model

#include "common/identity/sequencer_text.h"

#include "common/base/base64.h"
#include "common/base/quiet_parse.h"

namespace picket {
namespace {

constexpr std::string_view kTextPrefix = "picket1.";

}  // namespace

std::string SequencerText(const proto::Sequencer& sequencer) {
  return std::string(kTextPrefix) + Base64Url(sequencer.SerializeAsString());
}

Result<proto::Sequencer> ParseSequencer(std::string_view text) {
  auto fail = [] {
    return Fail(Error(Code::kTokenForged, "this is not a sequencer")
                    .WithNextStep("pass the text of PICKET_SEQUENCER as `picket lock` gave it"));
  };
  if (text.size() > kMaxSequencerText || !text.starts_with(kTextPrefix)) return fail();
  const auto bytes = FromBase64Url(text.substr(kTextPrefix.size()));
  proto::Sequencer parsed;
  if (!bytes || !ParseQuietly(*bytes, &parsed)) return fail();
  // Only the known fields, each once and in order: what is not signed is not let in either.
  proto::Sequencer known;
  known.set_cluster(parsed.cluster());
  known.set_path(parsed.path());
  known.set_inode(parsed.inode());
  known.set_mode(parsed.mode());
  known.set_generation(parsed.generation());
  known.set_holder(parsed.holder());
  known.set_key(parsed.key());
  known.set_signature(parsed.signature());
  if (SequencerText(known) != text) return fail();
  return known;
}

}  // namespace picket

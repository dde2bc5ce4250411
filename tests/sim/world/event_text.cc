#include "tests/sim/world/event_text.h"

#include <fmt/format.h>

#include "common/base/error.h"
#include "tests/sim/world/world.h"

namespace picket::sim {
namespace {

using Kind = ProtocolEvent::Kind;

// What `value` is.
std::string ValueText(const ProtocolEvent& e) {
  switch (e.kind) {
    case Kind::kEpochActivated: return fmt::format("epoch {}", e.value);
    case Kind::kVersionCommitted: return fmt::format("{} members", e.value);
    case Kind::kGenerationMinted:
    case Kind::kRecoveryBegun: return fmt::format("inode {:016x}", e.value);
    case Kind::kMarkRaised: return fmt::format("{} bytes there", e.value);
    case Kind::kMutationApplied:
    case Kind::kOverwriteApplied: return fmt::format("serial {}", e.value);
    case Kind::kMutationRefused: return std::string(CodeName(static_cast<Code>(e.value)));
    case Kind::kReplicaSealed:
    case Kind::kChunkSealed: return fmt::format("digest {:08x}", e.value);
    case Kind::kRecordAcknowledged: return fmt::format("sequence {}", e.value);
    default: return e.value == 0 ? "" : fmt::format("value {}", e.value);
  }
}

}  // namespace

std::string ToText(const ProtocolEvent& e) {
  std::string text;
  if (e.chunk.value != 0) text += " chunk " + ToString(e.chunk);
  if (e.version.value != 0) text += " version " + e.version.ToString();
  if (e.generation.value != 0) text += " generation " + e.generation.ToString();
  if (e.length != 0) text += fmt::format(" length {}", e.length);
  if (e.kind == Kind::kLeaseGranted) text += " primary " + ToString(e.server);
  if (const std::string value = ValueText(e); !value.empty()) text += (text.empty() ? " " : ", ") + value;
  return fmt::format("{}:{}", KindName(e.kind), text);
}

}  // namespace picket::sim

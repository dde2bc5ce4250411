// What the tests of lease recovery at chunkservers share.
#pragma once

#include "tests/unit/chunkserver/cluster.h"

namespace picket::cs::recovery_test {

inline constexpr Version kSecond(3, 2);
inline constexpr Version kThird(3, 3);
inline constexpr Version kFourth(3, 4);
inline constexpr Generation kRecovery(3, 7);
inline constexpr Generation kNewerRecovery(3, 8);

// After a moment of silence, the writer announces its acknowledged length.
inline void LetAckedBeKnown(Cluster* c) { c->world.RunFor(300ms); }

}  // namespace picket::cs::recovery_test

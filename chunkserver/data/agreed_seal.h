// What several servers answer that sealed one chunk, as one answer: every one of them, with one digest. Pure.
#pragma once

#include <vector>

#include "common/base/error.h"
#include "common/base/ids.h"
#include "proto/data.pb.h"

namespace picket::cs {

// The first failure decides. kIntegrity, naming a server: two digests.
Result<proto::SealResponse> AgreedSeal(ChunkId chunk, const std::vector<Result<proto::SealResponse>>& answers);

}  // namespace picket::cs

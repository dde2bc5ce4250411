// Reads what is left of a file that has bad sectors.
#pragma once

#include "common/env/fs.h"

namespace picket::cs {

// Fills `into` as far as it can. After a read error it tries each `unit` by itself. Where that fails it leaves zeros
// and sets `*failed`. Only a resource shortage is returned.
Task<Status> ReadAroundErrors(File* file, uint64_t offset, Buffer into, size_t unit, bool* failed);

}  // namespace picket::cs

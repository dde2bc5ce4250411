// Recognises a master that lacks the methods of release 0.3.0.
#pragma once

#include "client/core/file_system.h"

namespace picket {

// `refusal` answered such a method. Returns kUnsupported if the master does not know it, and otherwise the refusal.
Task<Error> UnsupportedIfOldMaster(FileSystem* fs, Error refusal);

}  // namespace picket

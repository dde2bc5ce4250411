// Reads small text files that people name, copy or edit.
#pragma once

#include <string>

#include "common/env/fs.h"

namespace picket {

// The content as DecodeText returns it. `path` may be a pipe. kInvalidArgument for a directory, and for more than
// `max_bytes`, where reading stops; otherwise the errors of Fs.
Task<Result<std::string>> ReadTextFile(Fs* fs, std::string path, uint64_t max_bytes);

}  // namespace picket

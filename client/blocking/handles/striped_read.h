// Reading several chunks of a file at once, for `picket get`. Not part of the public library.
#pragma once

#include "picket/client.h"

namespace picket::client {

struct PlacedBytes {
  uint64_t offset = 0;
  std::string_view bytes;
};

// Reader::Next, from so many chunks in turn and so not in file order. `chunks` may grow from call to call.
// REQUIRES: `reader` is from Client::Open, and Read has left no part of a piece.
Result<PlacedBytes> NextStriped(Reader& reader, size_t chunks);

}  // namespace picket::client

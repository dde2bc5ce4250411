// Reading one file of the store into a local file.
#pragma once

#include <cstdint>

#include "client/cli/output/progress.h"
#include "picket/client.h"

namespace picket::cli {

// Reads all of it into `fd`, up to `streams` ranges at once, and checks that it has not changed. Returns its length.
// With `sparse`, holes and blocks of zeros are not written. Needs a Deferral. `reader` is from Client::Open.
client::Result<uint64_t> Download(client::Client& client, client::Reader& reader, int fd, Progress& progress,
                                  uint32_t streams, bool sparse);

}  // namespace picket::cli

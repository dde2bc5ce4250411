// The size and ETag of a file that is open for writing.
//
// Its writer can change the bytes of an unsealed chunk without telling the master, so those are read. The ETag thus
// changes with the content, and stays the same while the writer is idle. Runs on one executor.
#pragma once

#include "client/gateway/s3/call.h"

namespace picket::gateway::s3 {

// Takes the bytes that it reads from call.etag_read_budget. If that is too small, the ETag is one that never matches.
Task<S3Result<ObjectSummary>> SummarizeOpenFile(Call& call, FileReader& file);

}  // namespace picket::gateway::s3

#include "client/cli/cluster/status.h"

namespace picket::cli {

int RunClusterStatus(Context& context) { return context.UsageError("status is not available"); }

}  // namespace picket::cli

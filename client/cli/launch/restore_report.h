// picket cluster restore-report, with which `cluster restore` and `dev restore` end.
#pragma once

#include "client/cli/shell/context.h"
#include "picket/protection.h"

namespace picket::cli {

void PrintRestoreReport(Context& context, const client::RestoreReport& report);
// Fails with kExitUnavailable while the restore is not finished.
int RunRestoreReport(Context& context);

}  // namespace picket::cli

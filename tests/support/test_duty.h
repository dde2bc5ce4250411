// Lets tests and benchmarks stage batches of their own.
#pragma once

#include "master/metadata/txn/duty_handle.h"

namespace picket {

struct TestDuty {
  static DutyHandle Of(MetaStore& store) { return {store, MasterDuty::kTest}; }
};

}  // namespace picket

// Hadoop's rules, which the gateway shares with the library, under their unqualified names.
#pragma once

#include "client/hadoop/acls.h"
#include "client/hadoop/actor.h"
#include "client/hadoop/checksums.h"
#include "client/hadoop/file_blocks.h"
#include "client/hadoop/java_exception.h"
#include "client/hadoop/operations.h"
#include "client/hadoop/reserved_paths.h"
#include "client/hadoop/snapshots.h"

namespace picket::gateway {
using namespace hadoop_rules;
}  // namespace picket::gateway

// Statuses, listings and block locations, as Statuses.java reads them. Runs on one executor.
#pragma once

#include "client/gateway/hadoop/actor.h"
#include "client/java/jni/wire.h"

namespace picket::java {

void PutStatus(const proto::FileStatus& status, Encoder& reply);

// These are operations of a Session.
Task<Status> GetFileInfo(gateway::Actor& actor, Decoder& arguments, Encoder& reply);
Task<Status> GetListing(gateway::Actor& actor, Decoder& arguments, Encoder& reply);
Task<Status> GetBlockLocations(gateway::Actor& actor, Decoder& arguments, Encoder& reply);

}  // namespace picket::java

// A message of Picket's protocol as JSON, for the console's scripts. Pure.
#pragma once

#include <google/protobuf/message.h>

#include "client/gateway/http/json.h"

namespace picket::gateway {

// Members have the names of the fields, and all scalar fields are present. Ids and tokens (fixed64) are 16 hex digits,
// enumerators are names, and bytes are escaped as by Printable. Signed tokens are left out.
// An unset field is null if it is `optional` or has the type of its own message.
Json MessageJson(const google::protobuf::Message& message);

}  // namespace picket::gateway

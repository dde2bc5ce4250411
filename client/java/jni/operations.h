// What a Session can be asked: the operations of client/gateway/hadoop, with their arguments and results on the wire.
#pragma once

#include <string_view>

#include "client/java/jni/session.h"

namespace picket::java {

// Null for an unknown name.
const Operation* FindOperation(std::string_view name);

}  // namespace picket::java

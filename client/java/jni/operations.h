// The calls of a Session by name, with their arguments and results on the wire.
#pragma once

#include <string>

#include "client/java/jni/wire.h"

namespace picket::java {

hadoop::Outcome<std::string> Perform(const hadoop::Session& session, Request request);

}  // namespace picket::java

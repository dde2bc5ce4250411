// Protocol events in words, for whoever reads what happened.
#pragma once

#include <string>

#include "common/env/env.h"

namespace picket::sim {

// "mark raised: chunk 000000010000000c version 1.5 generation 1.7, length 4096"; without what does not apply.
std::string ToText(const ProtocolEvent& event);

}  // namespace picket::sim

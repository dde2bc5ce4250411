// The settings that a restore from a snapshot leaves out. Runs on the master's executor.
#pragma once

#include <string>
#include <vector>

#include "master/metadata/namespace/namespace.h"

namespace picket {

// For people: each setting that `source`, an entry of a snapshot, had and that `restored` lacks. They stay out because
// they may have been withdrawn on purpose, or need rights that the caller lacks.
std::vector<std::string> OmittedSettings(const Namespace& names, const Entry& source, const Entry& restored);

}  // namespace picket

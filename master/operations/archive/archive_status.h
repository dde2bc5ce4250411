// The state of the metadata archive, for `picket cluster status`.
#pragma once

#include <string>

namespace picket {

struct ArchiveStatus {
  std::string summary;
  std::string problem;  // empty if there is none
};

}  // namespace picket

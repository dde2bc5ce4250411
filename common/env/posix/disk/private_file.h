// Whether a file is fit to hold a private key.
#pragma once

#include <string>

namespace picket::posix {

// Whether other users can read or change the file; false if it is missing.
//
// Kubernetes' fsGroup gives the files of a volume to one of the pod's groups at each start, and makes its directories
// set-group-ID. Such rights do not count, and are taken away again if the volume allows that.
bool IsExposedFile(const std::string& path);

}  // namespace picket::posix

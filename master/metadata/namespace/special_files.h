// Symbolic links, FIFOs, sockets and devices: files that have a kind and no content (I322). Pure.
#pragma once

#include <cstddef>
#include <string_view>

#include "common/base/error.h"
#include "master/metadata/namespace/namespace.h"

namespace picket {

inline constexpr size_t kMaxSymlinkTargetBytes = 4095;

bool IsDevice(const proto::SpecialFile& special);
// kInvalidArgument: the kind is unknown, or the other fields do not fit it.
Status CheckSpecialFile(const proto::SpecialFile& special);
// kUnsupported with kSpecialFile, naming the kind and the target, if the entry is a special file. `subject` is how the
// message calls it.
Status CheckHasContent(const Entry& entry, std::string_view subject);

}  // namespace picket

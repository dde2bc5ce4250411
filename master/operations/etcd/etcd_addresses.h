// The setting `etcd`: addresses, or URLs as etcd and etcdctl write them.
#pragma once

#include <string_view>
#include <vector>

#include "common/env/net.h"

namespace picket {

// An empty text has none. Repeated addresses are dropped. `tls` tells whether `etcd_ca` is set, and a URL
// whose scheme says otherwise is refused (I241). kInvalidArgument.
Result<std::vector<Endpoint>> ParseEtcdAddresses(std::string_view text, bool tls);

}  // namespace picket

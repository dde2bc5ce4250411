// The document LifecycleConfiguration. Its limits are those of ParseXml and CheckLifecycle. Pure.
#pragma once

#include <string_view>

#include "client/gateway/s3/wire/xml.h"
#include "proto/lifecycle.pb.h"

namespace picket::gateway::s3 {

// Refuses an unknown or repeated element, because a filter that is ignored would delete too much (I870). A rule without
// an ID gets one.
S3Result<proto::Lifecycle> ParseLifecycle(std::string_view document);
XmlWriter LifecycleXml(const proto::Lifecycle& lifecycle);

}  // namespace picket::gateway::s3

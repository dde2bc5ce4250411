// What the loops need to know about a pod. Pure.
#pragma once

#include <string>

#include "client/csi/kubernetes/json.h"

namespace picket::csi {

// NAMESPACE/NAME
std::string FullNameOf(const Json& pod);
std::string PathOfPod(const Json& pod);
bool IsTerminating(const Json& pod);
bool HasController(const Json& pod);
// The first toleration that matches the taint, which is the one that Kubernetes uses; or null.
const Json* TolerationOf(const Json& pod, const Json& taint);

// These take an entry of the pod's spec.volumes.
//
// The API path of its PersistentVolumeClaim; empty for an inline volume.
std::string ClaimOf(const Json& pod, const Json& volume);
std::string PathOfClaim(const std::string& space, const std::string& name);
bool IsReadOnly(const Json& pod, const Json& volume);
// Whether no other node can reach it, as with an emptyDir, and unlike an iSCSI disk.
bool IsNodeLocal(const Json& volume);

}  // namespace picket::csi

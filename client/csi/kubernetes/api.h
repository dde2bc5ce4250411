// A client of the Kubernetes API, as far as the driver's loops need one. For one thread.
#pragma once

#include <functional>
#include <memory>
#include <nlohmann/json.hpp>
#include <string>

#include "client/csi/kubernetes/loops.h"
#include "common/base/error.h"

namespace picket::csi {

using Json = nlohmann::json;

// The value at a JSON pointer, or null.
const Json& At(const Json& object, const char* pointer);
// Empty unless that is a string.
std::string TextAt(const Json& object, const char* pointer);

class KubernetesApi {
 public:
  explicit KubernetesApi(KubernetesOptions options);

  // kNotFound, kConflict, kPermissionDenied, and kUnavailable for the rest.
  Result<Json> Get(const std::string& path) { return Send("GET", path, nullptr); }
  // Visits the items of a collection, a page at a time.
  Status List(const std::string& path, const std::string& field_selector, const std::function<void(Json&)>& visit);
  // Never deletes a later object of the same name. It succeeds if the object is gone.
  Status Delete(const std::string& path, const Json& object, bool force = false);
  Status Patch(const std::string& path, const Json& json_patch);
  // Adds a warning to the pod's events, once for each reason. A failure is only logged.
  void Warn(const Json& pod, const std::string& reason, const std::string& message);

 private:
  Result<Json> Send(const char* method, const std::string& path, const Json& body,
                    const char* content_type = "application/json");
  std::string Escaped(const std::string& text) const;

  const KubernetesOptions options_;
  const std::unique_ptr<void, void (*)(void*)> curl_;
};

}  // namespace picket::csi

// A client of the Kubernetes API, as far as the driver's loops need one. For one thread.
//
// After a response with Retry-After, it sends nothing for that long, and then repeats the request a few times.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/csi/kubernetes/json.h"
#include "client/csi/kubernetes/loops.h"
#include "common/base/error.h"

namespace picket::csi {

inline constexpr const char* kAttachmentsPath = "/apis/storage.k8s.io/v1/volumeattachments";
inline constexpr const char* kUnfinishedPods = "status.phase!=Succeeded,status.phase!=Failed";

inline std::string PathOfNode(const std::string& name) { return "/api/v1/nodes/" + name; }

struct Selectors {
  std::string fields;
  std::string labels;
};

// The errors are kNotFound, kConflict, kPermissionDenied, and kUnavailable for the rest.
class KubernetesApi {
 public:
  explicit KubernetesApi(KubernetesOptions options);

  // Null if the API server says that there is no such object.
  Result<Json> Find(const std::string& path);
  // Visits the items of a collection, a page at a time.
  Status List(const std::string& path, const Selectors& selectors, const std::function<void(Json&)>& visit);
  // Never deletes a later object of the same name. It succeeds if the object is gone.
  Status Delete(const std::string& path, const Json& object, bool force = false);
  Status Patch(const std::string& path, const Json& json_patch);
  // Logs a warning, and adds it to the pod's events, unless they have that message for that occasion.
  Status Warn(const Json& pod, const std::string& reason, const std::string& message, const std::string& occasion = "");

 private:
  Result<Json> Send(const char* method, const std::string& path, const Json& body,
                    const char* content_type = "application/json");
  Result<Json> SendOnce(const char* method, const std::string& path, const Json& body, const char* content_type);
  std::string Escaped(const std::string& text) const;

  const KubernetesOptions options_;
  const std::unique_ptr<void, void (*)(void*)> curl_;
  std::chrono::seconds retry_after_{};  // of the last response
  std::chrono::steady_clock::time_point answered_at_;
};

// Without those that have finished.
Result<std::vector<Json>> PodsOfNode(KubernetesApi& api, const std::string& node);

}  // namespace picket::csi

#include "client/csi/kubernetes/api.h"

#include <curl/curl.h>
#include <fmt/chrono.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <thread>

#include "client/csi/base/log.h"
#include "client/csi/kubernetes/pods.h"
#include "common/base/check.h"
#include "common/base/text_input.h"
#include "common/env/posix/process/config_file.h"

namespace picket::csi {
namespace {

constexpr size_t kMaxResponseBytes = 256 << 20;
constexpr int kItemsPerPage = 500;
constexpr int kMaxAttempts = 4;
constexpr curl_off_t kMaxRetryAfterSeconds = 300;
constexpr long kConnectTimeoutSeconds = 5;
constexpr long kRequestTimeoutSeconds = 15;

size_t AppendResponse(char* bytes, size_t, size_t size, void* response) {
  auto& text = *static_cast<std::string*>(response);
  if (text.size() + size > kMaxResponseBytes) return 0;
  text.append(bytes, size);
  return size;
}

Code CodeOfHttp(long status) {
  if (status == 404) return Code::kNotFound;
  if (status == 409) return Code::kConflict;
  return status == 401 || status == 403 ? Code::kPermissionDenied : Code::kUnavailable;
}

}  // namespace

KubernetesApi::KubernetesApi(KubernetesOptions options)
    : options_(std::move(options)), curl_(curl_easy_init(), curl_easy_cleanup) {
  PICKET_CHECK(curl_ != nullptr);
}

Result<Json> KubernetesApi::Send(const char* method, const std::string& path, const Json& body,
                                 const char* content_type) {
  for (int attempt = 1;; ++attempt) {
    std::this_thread::sleep_until(answered_at_ + std::exchange(retry_after_, {}));
    auto answer = SendOnce(method, path, body, content_type);
    if (answer || retry_after_ == 0s || attempt == kMaxAttempts) return answer;
  }
}

Result<Json> KubernetesApi::SendOnce(const char* method, const std::string& path, const Json& body,
                                     const char* content_type) {
  const auto token = ReadConfigFile(options_.service_account + "/token");  // the kubelet replaces it every hour
  if (!token) return Fail(Code::kUnavailable, token.error().message);
  std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(nullptr, curl_slist_free_all);
  for (const std::string& header :
       {fmt::format("Authorization: Bearer {}", TrimSpace(*token)), fmt::format("Content-Type: {}", content_type)}) {
    headers.reset(curl_slist_append(headers.release(), header.c_str()));
  }
  const std::string content = body.dump(-1, ' ', false, Json::error_handler_t::replace);
  std::string response;
  std::array<char, CURL_ERROR_SIZE> cause{};
  CURL* const curl = curl_.get();
  curl_easy_reset(curl);  // it keeps its connection
  curl_easy_setopt(curl, CURLOPT_URL, (options_.api_server + path).c_str());
  curl_easy_setopt(curl, CURLOPT_CAINFO, (options_.service_account + "/ca.crt").c_str());
  curl_easy_setopt(curl, CURLOPT_CAPATH, nullptr);
  curl_easy_setopt(curl, CURLOPT_CUSTOMREQUEST, method);
  curl_easy_setopt(curl, CURLOPT_HTTPHEADER, headers.get());
  if (!body.is_null()) curl_easy_setopt(curl, CURLOPT_POSTFIELDS, content.c_str());
  curl_easy_setopt(curl, CURLOPT_USERAGENT, "picket-csi/" PICKET_VERSION);
  curl_easy_setopt(curl, CURLOPT_ACCEPT_ENCODING, "gzip");
  curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
  curl_easy_setopt(curl, CURLOPT_CONNECTTIMEOUT, kConnectTimeoutSeconds);
  curl_easy_setopt(curl, CURLOPT_TIMEOUT, kRequestTimeoutSeconds);
  // With HTTP/2, a request that has timed out would leave its dead connection to the next one.
  curl_easy_setopt(curl, CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1});
  curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, AppendResponse);
  curl_easy_setopt(curl, CURLOPT_WRITEDATA, &response);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, cause.data());
  const CURLcode sent = curl_easy_perform(curl);
  curl_easy_setopt(curl, CURLOPT_ERRORBUFFER, nullptr);
  const auto failure = [&](Code code, std::string_view why) {
    return Fail(code, fmt::format("{} {}{}: {}", method, options_.api_server, path.substr(0, path.find('?')), why));
  };
  if (sent != CURLE_OK) return failure(Code::kUnavailable, cause[0] != 0 ? cause.data() : curl_easy_strerror(sent));
  long status = 0;
  curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
  curl_off_t retry_after = 0;
  curl_easy_getinfo(curl, CURLINFO_RETRY_AFTER, &retry_after);
  retry_after_ = std::chrono::seconds(std::clamp<curl_off_t>(retry_after, 0, kMaxRetryAfterSeconds));
  answered_at_ = std::chrono::steady_clock::now();
  Json answer = Json::parse(response, nullptr, /*allow_exceptions=*/false);
  if (!answer.is_object()) return failure(Code::kUnavailable, fmt::format("HTTP status {}, without JSON", status));
  if (status / 100 == 2) return answer;
  // A server that is starting may not know a path yet, and then asks for a retry.
  return failure(retry_after_ > 0s ? Code::kUnavailable : CodeOfHttp(status), TextAt(answer, "/message"));
}

std::string KubernetesApi::Escaped(const std::string& text) const {
  const std::unique_ptr<char, void (*)(void*)> escaped(curl_easy_escape(curl_.get(), text.c_str(), 0), curl_free);
  PICKET_CHECK(escaped != nullptr);
  return escaped.get();
}

Result<Json> KubernetesApi::Find(const std::string& path) {
  auto found = Send("GET", path, nullptr);
  if (!found && found.error().code == Code::kNotFound) return Json();
  return found;
}

Status KubernetesApi::List(const std::string& path, const Selectors& selectors,
                           const std::function<void(Json&)>& visit) {
  const std::string query = fmt::format("{}?limit={}&fieldSelector={}&labelSelector={}&continue=", path, kItemsPerPage,
                                        Escaped(selectors.fields), Escaped(selectors.labels));
  for (std::string next;;) {
    PICKET_ASSIGN(page, Send("GET", query + Escaped(next), nullptr));
    // Otherwise a proxy's answer would read as a node without pods.
    if (!page.contains("items")) return Fail(Code::kUnavailable, fmt::format("GET {}: the answer is no list", path));
    for (Json& item : page["items"]) visit(item);
    next = TextAt(page, "/metadata/continue");
    if (next.empty()) return {};
  }
}

Status KubernetesApi::Delete(const std::string& path, const Json& object, bool force) {
  Json terms = {{"apiVersion", "v1"}, {"kind", "DeleteOptions"}};
  terms["preconditions"]["uid"] = TextAt(object, "/metadata/uid");
  if (force) terms["gracePeriodSeconds"] = 0;
  const auto deleted = Send("DELETE", path, terms);
  if (deleted || deleted.error().code == Code::kNotFound || deleted.error().code == Code::kConflict) return {};
  return Fail(deleted.error());
}

Status KubernetesApi::Patch(const std::string& path, const Json& json_patch) {
  PICKET_TRY(Send("PATCH", path, json_patch, "application/json-patch+json"));
  return {};
}

Status KubernetesApi::Warn(const Json& pod, const std::string& reason, const std::string& message,
                           const std::string& occasion) {
  const std::string space = TextAt(pod, "/metadata/namespace");
  Log("pod {}: {}", FullNameOf(pod), message);
  const std::string name =
      fmt::format("{}.{:x}", TextAt(pod, "/metadata/uid"), std::hash<std::string>()(occasion + message));
  const std::string now = fmt::format("{:%FT%TZ}", fmt::gmtime(std::time(nullptr)));
  Json event = {{"apiVersion", "v1"}, {"kind", "Event"},       {"type", "Warning"},    {"reason", reason},
                {"message", message}, {"firstTimestamp", now}, {"lastTimestamp", now}, {"count", 1}};
  event["metadata"]["name"] = name;
  event["source"]["component"] = options_.driver_name;
  event["involvedObject"] = {{"apiVersion", "v1"},
                             {"kind", "Pod"},
                             {"namespace", space},
                             {"name", At(pod, "/metadata/name")},
                             {"uid", At(pod, "/metadata/uid")}};
  const auto sent = Send("POST", fmt::format("/api/v1/namespaces/{}/events", space), event);
  if (!sent && sent.error().code != Code::kConflict) return Fail(sent.error());
  return {};
}

Result<std::vector<Json>> PodsOfNode(KubernetesApi& api, const std::string& node) {
  std::vector<Json> pods;
  PICKET_TRY(api.List("/api/v1/pods", {.fields = fmt::format("{},spec.nodeName={}", kUnfinishedPods, node)},
                      [&pods](Json& pod) { pods.push_back(std::move(pod)); }));
  return pods;
}

}  // namespace picket::csi

// A secure cluster with a gateway that serves S3, and a client that signs its requests. Ann owns the bucket "data".
#pragma once

#include <fmt/format.h>
#include <gmock/gmock.h>

#include <map>
#include <string>

#include "client/core/bucket.h"
#include "client/gateway/s3/wire/digest.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/hex.h"
#include "common/identity/cluster_secret.h"
#include "tests/sim/security/sasl_scene.h"

namespace picket::sim {

class SecureS3Scene : public SaslScene {
 protected:
  using Key = proto::DelegationResponse;  // an empty one sends no signature
  using Headers = std::map<std::string, std::string>;
  struct Answer {
    int status = 0;
    std::string body;
  };
  static constexpr char kAllRights[] = "may_read: true may_list: true may_write: true may_delete: true";

  explicit SecureS3Scene(bool s3_public = true) {
    gateways_.resize(1);
    StartGateways([&](gateway::Options& options) {
      options.s3 = Endpoint(gateways_[0]->host(), gateway::kS3Port);
      options.s3_public = s3_public;
    });
    EXPECT_EQ(Said(Do(admin_, admin_.fs->SetMode("/", 01777))), "");
    Must(anns_, "PUT /data");
  }

  Result<Key> Delegate(Client& as, const std::string& request) {
    return Do(as, CallDelegation(as.fs.get(), FromText<proto::DelegationRequest>(request)));
  }
  Key ScopedKey(Client& as, const std::string& scope) {
    return Delegate(as, "action: ISSUE_CUSTOM_ACCESS_KEY key_scope { bucket: '/data' " + scope + " }").value();
  }
  static CallContext CallerWith(const Key& key) {
    if (!key.has_token())
      return {.user = "admin", .authentication = proto::Caller::ANONYMOUS, .public_bucket = "/data"};
    return {
        .user = key.token().owner(), .authentication = proto::Caller::ACCESS_KEY, .token_number = key.token().number()};
  }
  template <class T>
  static ErrorDetail RefusalOf(const Result<T>& result) {
    return result ? ErrorDetail::kNone : result.error().detail;
  }
  // Straight to the master, as a gateway with a fault might send it.
  template <proto::Method M>
  ErrorDetail Direct(const Key& key, const std::string& text) {
    auto request = FromText<typename proto::Messages<M>::Request>(text);
    *request.mutable_caller() = CallerOf(CallerWith(key));
    if constexpr (requires { request.mutation(); }) *request.mutable_mutation() = NewMutation();
    return RefusalOf(Send(host_, MasterAddress(), M, request.SerializeAsString()));
  }

  // `line` is the method and the target, whose query is in the canonical form of Signature Version 4.
  Answer Http(const Key& key, const std::string& line, const std::string& body = "", Headers headers = {}) {
    headers["host"] = "localhost";
    if (key.has_token()) Sign(key, line, &headers);
    std::string text = fmt::format("{} HTTP/1.1\r\nConnection: close\r\nContent-Length: {}\r\n", line, body.size());
    for (const auto& [name, value] : headers) text += fmt::format("{}: {}\r\n", name, value);
    const Stream stream = Dial(gateway::kS3Port, "", &bob_);
    stream->Send(text + "\r\n");
    constexpr size_t kPieceBytes = 32 << 10;
    for (size_t sent = 0; sent < body.size(); sent += kPieceBytes) stream->Send(body.substr(sent, kPieceBytes));
    std::string response;
    while (const auto piece = Do(bob_, stream->ReadSome(kPieceBytes))) response += piece->view();
    return {std::stoi(response.substr(response.find(' '))), response.substr(response.find("\r\n\r\n") + 4)};
  }
  std::string Must(const Key& key, const std::string& line, const std::string& body = "", Headers headers = {}) {
    Answer answer = Http(key, line, body, std::move(headers));
    EXPECT_LT(answer.status, 300) << line << answer.body;
    return std::move(answer.body);
  }
  // With one part, "x". Returns its ID.
  std::string BeginUpload(const Key& key, const std::string& path, Headers headers = {}) {
    const std::string begun = Must(key, "POST " + path + "?uploads=", "", std::move(headers));
    std::string id = begun.substr(begun.find("</UploadId>") - 32, 32);
    Must(key, fmt::format("PUT {}?partNumber=1&uploadId={}", path, id), "x");
    return id;
  }
  static constexpr char kOnePart[] =
      "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>9dd4e461268c8034f5c8564e155c67a6</ETag></Part>"
      "</CompleteMultipartUpload>";
  static Headers Acl(const std::string& name) { return {{"x-amz-acl", name}}; }
  static Headers From(const std::string& path) { return {{"x-amz-copy-source", path}}; }
  static std::string Policy(const std::string& action, const std::string& resource, const std::string& more = "") {
    return fmt::format(
        R"({{"Statement":[{{"Effect":"Allow","Principal":"*","Action":"s3:{}","Resource":"arn:aws:s3:::{}"{}}}]}})",
        action, resource, more);
  }
  uint64_t InodeAt(const std::string& path) { return Do(admin_, admin_.fs->Stat(path)).value().inode(); }

  Client& host_ = Connect({.role = Role::kHost, .name = "sim"}, "");
  const Key nobody_ = {};
  const Key anns_ = Delegate(ann_, "action: ISSUE_ACCESS_KEY").value();
  const Key bobs_ = Delegate(bob_, "action: ISSUE_ACCESS_KEY").value();

 private:
  void Sign(const Key& key, std::string line, Headers* headers) {
    using namespace gateway::s3;
    std::string time = IsoDate(SecondsOf(gateways_[0]->WallNanos())).substr(0, 19) + "Z";
    std::erase_if(time, [](char c) { return c == '-' || c == ':'; });
    headers->insert({{"x-amz-date", time}, {"x-amz-content-sha256", "UNSIGNED-PAYLOAD"}});
    line += line.contains('?') ? "\n" : "\n\n";
    std::ranges::replace_if(line, [](char c) { return c == ' ' || c == '?'; }, '\n');
    std::string names;
    for (const auto& [name, value] : *headers) {
      line += fmt::format("{}:{}\n", name, value);
      names += (names.empty() ? "" : ";") + name;
    }
    const std::string day = time.substr(0, 8);
    const std::string scope = day + "/us-east-1/s3/aws4_request";
    const std::string hash = BytesToHex(DigestOf(Algorithm::kSha256, line + "\n" + names + "\nUNSIGNED-PAYLOAD"));
    const std::string text = fmt::format("AWS4-HMAC-SHA256\n{}\n{}\n{}", time, scope, hash);
    std::string signature = "AWS4" + key.password();
    for (const char* step : {day.c_str(), "us-east-1", "s3", "aws4_request", text.c_str()}) {
      signature = picket::HmacSha256(signature, step);
    }
    (*headers)["authorization"] = fmt::format("AWS4-HMAC-SHA256 Credential={}/{}, SignedHeaders={}, Signature={}",
                                              key.token().access_key_id(), scope, names, BytesToHex(signature));
  }
};

}  // namespace picket::sim

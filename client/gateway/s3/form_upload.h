// An upload from an HTML form (PostObject). Runs on one executor.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "client/gateway/s3/content.h"
#include "client/gateway/s3/wire/form_decoder.h"

namespace picket::gateway::s3 {

class FormUpload final : public ContentSource {
 public:
  // Reads up to the beginning of the file. The client is not authenticated yet, so it has kRequestTimeout for that.
  static Task<S3Result<std::unique_ptr<FormUpload>>> ReadFields(Env& env, Exchange& http);
  FormUpload(Exchange& http, FormDecoder form) : http_(http), form_(std::move(form)) {}

  const Fields& fields() const { return form_.fields(); }
  // Checks the policy, and returns the PUT that the form stands for. REQUIRES: the policy's signature is verified.
  S3Result<Request> Admit(const Request& post, int64_t now_seconds);
  // REQUIRES: Admit has succeeded.
  Task<S3Result<Buffer>> Read() override;

 private:
  // Replaces `content_`. False at the end of a complete form.
  Task<S3Result<bool>> Receive();

  Exchange& http_;
  FormDecoder form_;
  std::optional<BodyDecoder> file_;
  std::string content_;  // received, and not read yet
  uint64_t read_bytes_ = 0;
  uint64_t min_bytes_ = 0;
};

}  // namespace picket::gateway::s3

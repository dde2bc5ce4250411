#include "client/gateway/s3/form_upload.h"

#include <fmt/format.h>

#include <algorithm>

#include "client/gateway/http/client_origin.h"
#include "client/gateway/http/url.h"
#include "client/gateway/s3/operations.h"
#include "client/gateway/s3/wire/form_policy.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/printable.h"

namespace picket::gateway::s3 {
namespace {

// Empty if the form asks for no redirect. As in S3, one that is no URL is ignored.
std::string RedirectOfForm(const Fields& form, const ObjectName& name, const std::string& etag) {
  std::string url(FieldIn(form, form.contains("success_action_redirect") ? "success_action_redirect" : "redirect"));
  if (!IsHeaderValue(url) || (!url.starts_with("http://") && !url.starts_with("https://"))) return "";
  const size_t end = std::min(url.find('#'), url.size());
  return url.insert(
      end, fmt::format("{}bucket={}&key={}&etag={}", url.find('?') < end ? '&' : '?', PercentEncoded(name.bucket),
                       PercentEncoded(name.key, false), PercentEncoded(etag)));
}

}  // namespace

Task<S3Result<std::unique_ptr<FormUpload>>> FormUpload::ReadFields(Env& env, Exchange& http) {
  PICKET_CO_ASSIGN(decoder, FormDecoder::For(http.request().Header("content-type")));
  auto upload = std::make_unique<FormUpload>(http, std::move(decoder));
  for (const Mono deadline = env.Now() + kRequestTimeout; !upload->form_.file_begun();) {
    if (env.Now() > deadline)
      co_return Refuse({"RequestTimeout"},
                       fmt::format("the form's fields did not arrive within {} s", kRequestTimeout / 1s));
    PICKET_CO_TRY(co_await upload->Receive());
  }
  co_return upload;
}

S3Result<Request> FormUpload::Admit(const Request& post, int64_t now_seconds) {
  PICKET_ASSIGN(put, PutRequestOfForm(post, fields()));
  PICKET_ASSIGN(policy, FormPolicy::Parse(std::string(FieldIn(fields(), "policy"))));
  PICKET_TRY(policy.Check(fields(), put.name.bucket, now_seconds));
  PICKET_ASSIGN(checksum, ChecksumPlan::Parse(put.Header("x-amz-checksum-algorithm"), ""));
  if (put.Header("x-amz-content-sha256").starts_with("STREAMING-"))
    return Refuse(kInvalidArgument, "a form's file cannot be sent in aws-chunked encoding");
  const BodyRules rules{.max_bytes = std::min(policy.max_bytes, kMaxPutBytes), .checksum = checksum.algorithm};
  PICKET_ASSIGN(decoder, BodyDecoder::For(put, std::nullopt, rules));
  file_.emplace(std::move(decoder));
  min_bytes_ = policy.min_bytes;
  return std::move(put);
}

Task<S3Result<bool>> FormUpload::Receive() {
  PICKET_CO_ASSIGN(input, co_await http_.ReadBody());
  if (input.empty()) PICKET_CO_TRY(form_.Finish());
  PICKET_CO_ASSIGN(content, form_.Feed(input.view()));
  content_ = std::move(content);
  co_return !input.empty();
}

Task<S3Result<Buffer>> FormUpload::Read() {
  while (content_.empty()) {
    PICKET_CO_ASSIGN(more, co_await Receive());
    if (more) continue;
    if (read_bytes_ < min_bytes_)
      co_return Refuse(kEntityTooSmall,
                       fmt::format("the file has {} bytes, but the form's policy needs {}", read_bytes_, min_bytes_));
    PICKET_CO_ASSIGN(digests, file_->Finish());
    SetTag(digests);
    co_return Buffer();
  }
  PICKET_CO_TRY(file_->Feed(content_));
  read_bytes_ += content_.size();
  co_return Buffer::Copy(std::exchange(content_, {}));
}

Task<S3Status> PostObject(Call& call) {
  FormUpload& form = *call.form;
  PICKET_CO_TRY(co_await StoreObject(call, form));
  const std::string etag = '"' + form.tag.etag() + '"';
  const std::string redirect = RedirectOfForm(form.fields(), call.name, etag);
  const std::string location =
      Printable(ClientOrigin::Of(call.http, call.context.options).ToString()) + PercentEncoded(call.request.path);
  call.http.AddHeader("Location", redirect.empty() ? location : redirect);
  if (!redirect.empty()) co_return call.reply.SendEmpty(303);
  const std::string_view status = FieldIn(form.fields(), "success_action_status");
  if (status != "201") co_return call.reply.SendEmpty(status == "200" ? 200 : 204);
  XmlWriter xml("PostResponse");
  xml.Add("Location", location).Add("Bucket", call.name.bucket).Add("Key", call.name.key).Add("ETag", etag);
  co_return co_await call.reply.SendXml(xml, 201);
}

}  // namespace picket::gateway::s3

#include "client/gateway/s3/wire/signature.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "client/gateway/http/url.h"
#include "client/gateway/s3/wire/digest.h"
#include "client/gateway/s3/wire/text.h"
#include "common/base/base64.h"
#include "common/base/hex.h"
#include "common/base/mutation.h"
#include "common/base/utc_time.h"
#include "common/identity/cluster_secret.h"

namespace picket::gateway::s3 {
namespace {

constexpr std::string_view kVersion4 = "AWS4-HMAC-SHA256";

std::string Sha256Hex(std::string_view bytes) { return BytesToHex(DigestOf(Algorithm::kSha256, bytes)); }

S3Status CheckNotExpired(int64_t expiry, int64_t now) {
  if (now <= expiry) return {};
  return Refuse(kAccessDenied, "Request has expired; the gateway's time is " + IsoDate(now));
}

std::string_view AuthorizationField(std::string_view fields, std::string_view name) {
  while (!fields.empty()) {
    std::string_view field = Trim(TakeUntil(',', &fields));
    if (TakeUntil('=', &field) == name) return field;
  }
  return {};
}

// Returns the time of signing.
S3Result<int64_t> CheckSigningTime(const Request& request, bool presigned, int64_t now) {
  const auto signed_at = ParseDate(request.Header(request.headers.contains("x-amz-date") ? "x-amz-date" : "date"));
  if (!signed_at || *signed_at < 0) return Refuse(kAccessDenied, "the request has no valid x-amz-date or Date");
  if (*signed_at > now + kMaxClockSkewSeconds || (!presigned && *signed_at < now - kMaxClockSkewSeconds)) {
    return Refuse(kRequestTimeTooSkewed,
                  fmt::format("the request was signed at {}, but the gateway's time is {}; set the clocks",
                              IsoDate(*signed_at), IsoDate(now)));
  }
  if (!presigned) return *signed_at;
  std::string_view expires = request.Parameter("X-Amz-Expires");
  const bool negative = expires.starts_with('-');
  const auto lifetime = ParseNumber<uint64_t>(expires.substr(negative ? 1 : 0));
  if (!lifetime || std::cmp_greater(*lifetime, kMaxPresignedSeconds))
    return Refuse(kAuthorizationQueryParametersError,
                  fmt::format("X-Amz-Expires must be at most {} seconds", kMaxPresignedSeconds));
  PICKET_TRY(
      CheckNotExpired(negative || *lifetime == 0 ? INT64_MIN : *signed_at + static_cast<int64_t>(*lifetime), now));
  return *signed_at;
}

// `credentials` is KEY:SIGNATURE from the header, or nothing for a presigned URL.
S3Result<Signature> ParseVersion2(const Request& request, std::optional<std::string_view> credentials, int64_t now) {
  if (request.Header("x-amz-content-sha256").contains(kVersion4))
    return Refuse(kInvalidRequest, "signed chunks need Signature Version 4");
  Signature signature{.version2 = true};
  if (credentials) {
    const size_t colon = credentials->rfind(':');
    if (colon == credentials->npos)
      return Refuse(kInvalidArgument, "the header Authorization must be AWS KEY:SIGNATURE");
    PICKET_TRY(CheckSigningTime(request, /*presigned=*/false, now));
    signature.key_id = credentials->substr(0, colon);
    signature.value = credentials->substr(colon + 1);
    signature.timestamp = request.Header("date");
    // A number would be the Expires of a presigned URL, whose signature must not serve in a header.
    if (ParseNumber<uint64_t>(signature.timestamp)) return Refuse(kAccessDenied, "the request has no valid Date");
    return signature;
  }
  signature.key_id = request.Parameter("AWSAccessKeyId");
  signature.value = request.Parameter("Signature");
  signature.timestamp = request.Parameter("Expires");
  const auto expiry = ParseNumber<uint64_t>(signature.timestamp);
  if (!expiry || signature.value.empty() ||
      std::cmp_greater(*expiry, now + kMaxPresignedSeconds + kMaxClockSkewSeconds))
    return Refuse(kAuthorizationQueryParametersError, "a presigned URL needs Signature, and Expires within 7 days");
  PICKET_TRY(CheckNotExpired(static_cast<int64_t>(*expiry), now));
  return signature;
}

bool IsScopeOf(std::string_view scope, std::string_view timestamp) {
  return std::ranges::count(scope, '/') == 3 && scope.ends_with("/s3/aws4_request") &&
         TakeUntil('/', &scope) == timestamp.substr(0, 8);
}

S3Status CheckSignedHeaders(std::string_view list, const HttpRequest& sent) {
  std::set<std::string_view> names;
  while (!list.empty()) {
    // Repeating a long header would make the canonical request huge.
    if (!names.insert(TakeUntil(';', &list)).second) return Refuse(kAccessDenied, "SignedHeaders repeats a name");
  }
  if (!names.contains("host")) return Refuse(kAccessDenied, "the header 'host' must be signed");
  for (const auto& [name, value] : sent.headers) {
    // The payload's hash is always part of the canonical request.
    if (!name.starts_with("x-amz-") || name == "x-amz-content-sha256" || names.contains(name)) continue;
    if (!PICKET_MUTANT(s3_unsigned_header))
      return Refuse(kAccessDenied, "the header " + Quote(name) + " must be signed");
  }
  return {};
}

std::string CanonicalRequest(const Request& request, std::string_view path, std::string_view signed_headers) {
  FieldList query = request.repeated_parameters;
  query.insert(query.end(), request.parameters.begin(), request.parameters.end());
  std::erase_if(query, [](const auto& field) { return field.first == "X-Amz-Signature"; });
  for (auto& field : query) field = {PercentEncoded(field.first, false), PercentEncoded(field.second, false)};
  std::ranges::sort(query);
  std::string text = fmt::format("{}\n{}\n", request.method, path);
  for (const auto& [name, value] : query) text.append(name).append("=").append(value) += '&';
  if (!query.empty()) text.pop_back();
  text += '\n';
  for (std::string_view names = signed_headers; !names.empty();) {
    const std::string_view name = TakeUntil(';', &names);
    text.append(name) += ':';
    for (const char c : request.Header(name)) {
      const bool space = c == ' ' || c == '\t';
      if (!space || text.back() != ' ') text += space ? ' ' : c;
    }
    text += '\n';
  }
  const std::string_view payload = request.Header("x-amz-content-sha256");
  return fmt::format("{}\n{}\n{}", text, signed_headers, payload.empty() ? kUnsignedPayload : payload);
}

std::string Version2Text(const Request& request, std::string_view time, bool slash_after_bucket) {
  // Version 2 signs only these parameters. Every subresource through which something can be changed must be here.
  constexpr std::string_view kSigned =
      "accelerate acl attributes cors delete lifecycle location logging notification object-lock partNumber policy "
      "replication requestPayment tagging uploadId uploads versionId versioning versions website";
  std::string text = fmt::format("{}\n{}\n{}\n{}\n", request.method, request.Header("content-md5"),
                                 request.Header("content-type"), time);
  for (const auto& [name, value] : request.headers) {
    if (name.starts_with("x-amz-")) text += fmt::format("{}:{}\n", name, value);
  }
  if (request.virtual_host) text += "/" + PercentEncoded(request.name.bucket, false);
  text += request.encoded_path();
  if (slash_after_bucket && request.name.key.empty() && !text.ends_with('/')) text += '/';
  char separator = '?';
  for (const auto& [name, value] : request.parameters) {
    if (!name.starts_with("response-") && !ListContains(kSigned, ' ', name)) continue;
    text += fmt::format("{}{}{}{}", std::exchange(separator, '&'), name, value.empty() ? "" : "=", value);
  }
  return text;
}

// What a client may have signed. With x-amz-date, the specification leaves Date out, but botocore does not.
std::vector<std::string> Version2Texts(const Request& request, const Signature& signature) {
  if (!signature.policy.empty()) return {signature.policy};
  std::vector<std::string> texts;
  for (const bool slash : {true, false}) {
    texts.push_back(Version2Text(request, signature.timestamp, slash));
    if (!request.Header("authorization").empty() && request.headers.contains("x-amz-date"))
      texts.push_back(Version2Text(request, "", slash));
  }
  return texts;
}

}  // namespace

bool IsSigned(const Request& request) {
  return !request.Header("authorization").empty() || request.parameters.contains("AWSAccessKeyId") ||
         request.headers.contains("x-amz-algorithm") || request.headers.contains("x-amz-credential") ||
         request.headers.contains("x-amz-signature");
}

S3Result<Signature> Signature::OfForm(const Fields& form) {
  Signature signature{.version2 = form.contains("awsaccesskeyid")};
  if (!signature.version2 && !form.contains("x-amz-credential"))
    return Refuse(kAccessDenied, "nobody may upload without a key; put a signed policy before the form's file");
  signature.policy = FieldIn(form, "policy");
  signature.value = FieldIn(form, signature.version2 ? "signature" : "x-amz-signature");
  if (signature.policy.empty() || signature.value.empty())
    return Refuse(kInvalidArgument, "the form needs a policy and its signature before the file");
  if (signature.version2) {
    signature.key_id = FieldIn(form, "awsaccesskeyid");
    return signature;
  }
  std::string_view credential = FieldIn(form, "x-amz-credential");
  signature.key_id = TakeUntil('/', &credential);
  signature.scope = credential;
  if (FieldIn(form, "x-amz-algorithm") == kVersion4 && IsScopeOf(credential, FieldIn(form, "x-amz-date")))
    return signature;
  return Refuse(kInvalidArgument,
                "the form needs the x-amz-algorithm AWS4-HMAC-SHA256, and the x-amz-credential "
                "KEY/DATE/REGION/s3/aws4_request with the date of its x-amz-date");
}

S3Result<Signature> Signature::Parse(const Request& request, const HttpRequest& sent, int64_t now_seconds) {
  std::string_view header = request.Header("authorization");
  const bool presigned = request.parameters.contains("X-Amz-Algorithm");
  const bool presigned_v2 = request.parameters.contains("AWSAccessKeyId");
  const int forms = int{!header.empty()} + int{presigned} + int{presigned_v2};
  if (forms == 0) return Refuse(kAccessDenied, "the signature is incomplete; check that the whole URL was copied");
  if (forms > 1) return Refuse(kInvalidArgument, "the request has more than one signature");
  if (presigned_v2) return ParseVersion2(request, std::nullopt, now_seconds);
  if (header.starts_with("AWS ")) return ParseVersion2(request, Trim(header.substr(4)), now_seconds);
  if ((presigned ? request.Parameter("X-Amz-Algorithm") : TakeUntil(' ', &header)) != kVersion4)
    return Refuse(kNotImplemented, "this kind of signature is not supported; use AWS4-HMAC-SHA256");

  const auto field = [&](const std::string& name) {
    return presigned ? request.Parameter("X-Amz-" + name) : AuthorizationField(header, name);
  };
  PICKET_ASSIGN(signed_at, CheckSigningTime(request, presigned, now_seconds));
  Signature signature;
  std::string_view credential = field("Credential");
  signature.key_id = TakeUntil('/', &credential);
  signature.scope = credential;
  signature.value = field("Signature");
  signature.signed_headers = field("SignedHeaders");
  signature.timestamp = FormatUtc(signed_at * 1'000'000'000, "%Y%m%dT%H%M%SZ");
  if (signature.value.empty() || !IsScopeOf(credential, signature.timestamp)) {
    return Refuse(
        presigned ? kAuthorizationQueryParametersError : kAuthorizationHeaderMalformed,
        "the request needs a Signature, and the Credential KEY/DATE/REGION/s3/aws4_request with its own date");
  }
  if (!presigned && request.Header("x-amz-content-sha256").empty())
    return Refuse(kInvalidRequest, "the header x-amz-content-sha256 is missing; it may be UNSIGNED-PAYLOAD");
  PICKET_TRY(CheckSignedHeaders(signature.signed_headers, sent));
  return signature;
}

S3Result<SignatureChain> Signature::Verify(const Request& request, std::string_view secret) const {
  SignatureChain chain{"AWS4" + std::string(secret), timestamp + "\n" + scope, value};
  if (version2) {
    for (const std::string& text : Version2Texts(request, *this)) {
      if (ConstantTimeEqual(value, ToBase64(Hmac(Algorithm::kSha1).Of(secret, text)))) return chain;
    }
  } else {
    Hmac hmac(Algorithm::kSha256);
    for (std::string_view rest = scope; !rest.empty();) chain.key = hmac.Of(chain.key, TakeUntil('/', &rest));
    // Most clients sign the path as they send it. A proxy or a browser may have changed its escapes since.
    for (const std::string& path : {std::string(request.encoded_path()), PercentEncoded(request.path)}) {
      const std::string text = !policy.empty()
                                   ? policy
                                   : fmt::format("{}\n{}\n{}", kVersion4, chain.time_and_scope,
                                                 Sha256Hex(CanonicalRequest(request, path, signed_headers)));
      if (ConstantTimeEqual(value, BytesToHex(hmac.Of(chain.key, text)))) return chain;
    }
  }
  std::string message =
      "the signature does not match the request; check the secret key, and that no proxy changes the Host header";
  // Version 2 signs the bucket, wherever the client has put it.
  if (version2 && !request.virtual_host) message.append("; ").append(kAddressingRemedy);
  return Refuse(kSignatureDoesNotMatch, std::move(message));
}

S3Status SignatureChain::Advance(std::string_view kind, std::string_view hashes, std::string_view signature) {
  const std::string text = fmt::format("{}-{}\n{}\n{}\n{}", kVersion4, kind, time_and_scope, previous, hashes);
  previous = BytesToHex(Hmac(Algorithm::kSha256).Of(key, text));
  if (ConstantTimeEqual(previous, signature) || PICKET_MUTANT(s3_chunk_signature)) return {};
  return Refuse(kSignatureDoesNotMatch, "a signature in the body does not match its chunk or trailer");
}

S3Status SignatureChain::VerifyChunk(std::string_view sha256, std::string_view signature) {
  return Advance("PAYLOAD", Sha256Hex("") + "\n" + BytesToHex(sha256), signature);
}

S3Status SignatureChain::VerifyTrailer(std::string_view trailer, std::string_view signature) {
  return Advance("TRAILER", Sha256Hex(trailer), signature);
}

}  // namespace picket::gateway::s3

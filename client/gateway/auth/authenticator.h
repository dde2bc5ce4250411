// Verifies the clients of all ports with the master, and issues the credentials that the master does not store.
//
// I288  A block token or a ticket opens one file in one mode.
// I289  A client is served only on an answer of the master that is at most kRecheckAfter old.
// A bad credential is ErrorDetail::kInvalidToken; an unreachable master is kUnavailable. Runs on one executor.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "client/gateway/base/context.h"
#include "common/security/hadoop_token.h"
#include "proto/hdfs/hadoop.pb.h"

namespace picket::gateway {

enum class AccessMode : uint8_t { kRead = 1, kWrite = 2 };  // Hadoop's numbers

struct Credential {
  TokenPurpose purpose = TokenPurpose::kDelegation;
  std::string identifier;
  std::string password = {};
};

struct VerifiedClient {
  static constexpr Nanos kIssuedLifetime = 10h;

  CallContext caller;
  std::string user_key = {};
  uint32_t key_id = 0;
  int64_t master_time_ms = 0;
  Mono valid_until = {};
  hadoop::Claims claims = {};   // of a block token, a data key or a ticket
  bool clear_requests = false;  // see SaslOutcome

  // A credential of this user, with the object, mode and revision of `granted`.
  Credential Issue(TokenPurpose purpose, hadoop::Claims granted) const;
  int64_t issued_expiry_ms() const { return master_time_ms + kIssuedLifetime / 1ms; }
  Status CheckOpens(std::string_view object, AccessMode mode) const;
};

// The owner of an S3 access key. A request may act as `caller` only once its signature is verified with `secret`.
struct AccessKey {
  CallContext caller;
  std::string secret;
};

// What an identifier says, which nothing has verified yet.
Result<VerifiedClient> ParseCredential(const Credential& credential);
// The error for a credential whose password is not the right one.
Error WrongPassword(TokenPurpose purpose);

class Authenticator {
 public:
  static constexpr Nanos kRecheckAfter = 5s;
  static constexpr size_t kMaxCached = 16384;
  static constexpr size_t kMaxLoggedPerMinute = 100;

  explicit Authenticator(Context& context) : context_(context) {}

  Task<Result<VerifiedClient>> Verify(Credential credential, std::string address);
  // The password of an identifier that is in force, for a mechanism in which the client does not send it.
  Task<Result<std::string>> PasswordOf(Credential credential, std::string address);
  // For a `user` who has authenticated by Kerberos or a certificate. `do_as` is another user to act for, or empty.
  Task<Result<VerifiedClient>> Admit(std::string user, std::string do_as, proto::Caller::Authentication method,
                                     std::string address);

  // kPermissionDenied without a detail if this gateway may not act for the key's owner.
  Task<Result<AccessKey>> FindAccessKey(std::string id, std::string address);

  // The user of a Kerberos principal, by the gateway's auth_to_local.
  Result<std::string> UserOf(std::string_view principal) const;

  // A ticket for a WebHDFS redirect needs no escapes in a URL.
  Task<Result<std::string>> IssueTicket(CallContext caller, std::string path, AccessMode mode);
  Task<Result<VerifiedClient>> VerifyTicket(std::string ticket, std::string path, AccessMode mode, std::string address);

  // Logs, audits and counts a refusal. An error that the client should retry is only logged. `protocol` is a literal.
  // The first loop does this for all.
  void ReportFailure(std::string_view protocol, const std::string& address, const std::string& claimed_user,
                     const Error& error, std::string_view method = {});

 private:
  // One request to the master, which concurrent clients share.
  struct MasterCheck {
    explicit MasterCheck(Env& env) : answered(env) {}
    Signal answered;
    std::optional<Result<proto::CheckCredentialResponse>> answer;
    Mono valid_until = Mono::max();
  };

  using SendCheck = std::function<Task<Result<proto::CheckCredentialResponse>>(FileSystem* fs, Mono deadline)>;

  // The successful check that is cached under `key`, or else a new one.
  Task<Result<std::shared_ptr<MasterCheck>>> CachedCheck(std::string key, SendCheck send);
  Task<Result<VerifiedClient>> Resolve(Credential credential, std::string address);
  // Adds the master's answer to `client`: about a delegation token, or about its caller if `token` is empty.
  Task<Result<VerifiedClient>> AskMaster(VerifiedClient client, std::string token = {});
  void MakeRoom();

  Context& context_;
  std::map<std::string, std::shared_ptr<MasterCheck>> checks_;  // pending or successful
  Mono log_window_end_;
  size_t logged_ = 0;
};

}  // namespace picket::gateway

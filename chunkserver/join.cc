#include "chunkserver/join.h"

#include <fmt/format.h>

#include "chunkserver/disk/data_dirs.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/maintenance/security_keeper.h"
#include "common/identity/data_dir.h"

namespace picket {
namespace {

// With `secret_file`, also writes the cluster secret.
Task<Status> EnrolInto(Env* env, std::string dir, proto::Invitation invitation, ServerId server, bool secret_file) {
  proto::CertificateRequest request;
  request.set_name(ToString(server));
  PICKET_CO_ASSIGN(enrolment, co_await Enrol(env, std::move(invitation), std::move(request)));
  if (secret_file)
    PICKET_CO_TRY(
        co_await WriteFileAtomic(&env->fs(), dir + "/" + cs::kSecretFile, enrolment.response.cluster_secret()));
  const cs::StoredSecurity security{enrolment.response.state(), std::move(enrolment.credentials)};
  co_return co_await cs::SaveSecurity(&env->fs(), dir, security);
}

}  // namespace

Task<Result<std::string>> JoinChunkserver(Env* env, std::string dir, std::string invitation_text, std::string masters,
                                          bool is_new) {
  PICKET_CO_ASSIGN(invitation, ParseInvitation(invitation_text));
  if (invitation.role() != proto::Principal::CHUNKSERVER && invitation.machine_roles().empty()) {
    co_return Fail(Error(Code::kInvalidArgument, "this invitation is not for a chunkserver")
                       .WithNextStep("make one with 'picket server invite'"));
  }
  if (!masters.empty()) invitation.set_masters(std::move(masters));
  if (is_new) {
    ServerId server;
    if (invitation.new_server() && !FromHex(invitation.name(), &server.value)) {
      co_return Fail(Code::kInvalidArgument, "this invitation has no valid chunkserver id");
    }
    while (!server) server = ServerId(env->Random());
    std::map<std::string, std::string> files;
    files[cs::kStateFile] = cs::ServerState::Initial(server);
    // The invitation is used up only once the directory has been found fit.
    std::function<Task<Status>()> fill = [&] { return EnrolInto(env, dir, invitation, server, /*secret_file=*/true); };
    std::vector<std::string> filled = {cs::kSecretFile, std::string(kSecurityDir)};
    PICKET_CO_TRY(co_await InitDataDir(env, dir, cs::kRole, invitation.cluster(), server, std::move(files),
                                       std::move(fill), std::move(filled)));
    co_return fmt::format("{} is now chunkserver {} of cluster {}", dir, ToString(server), invitation.cluster());
  }
  PICKET_CO_ASSIGN(opened, co_await DataDir::Open(env, dir, cs::kRole));
  const DirIdentity& identity = opened.identity();
  if (identity.cluster != invitation.cluster()) {
    co_return Fail(Code::kWrongCluster, fmt::format("{} belongs to cluster {}, the invitation to cluster {}", dir,
                                                    identity.cluster, invitation.cluster()));
  }
  PICKET_CO_TRY(co_await EnrolInto(env, opened.path(), invitation, identity.server, /*secret_file=*/false));
  co_return fmt::format("chunkserver {} in {} has a new certificate", ToString(identity.server), dir);
}

}  // namespace picket

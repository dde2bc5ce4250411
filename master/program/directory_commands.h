// The command lines of `picket-master init`, `credentials` and `new-ca`.
#pragma once

#include <string>

#include "common/daemon/daemon.h"
#include "common/env/posix/process/os_user.h"
#include "common/obs/config.h"
#include "master/master.h"
#include "master/tools/security_tools.h"

namespace picket {

inline Task<Result<std::string>> InitPlainMaster(Env* env, std::string dir) {
  PICKET_CO_ASSIGN(secret, co_await InitMaster(env, dir));
  co_return "cluster " + secret.cluster + " made in " + dir + "; chunkservers need a copy of " + dir + "/" +
      std::string(kSecretFile);
}

// `init`, and the commands that use the CA's key.
struct DirectoryTools {
  DirectoryTools() {
    init.Text("dir", &options.dir, "The directory to create; its parent must exist.");
    init.Required();
    init.Bool("secure", &secure, "Require TLS: create a CA and the superuser's credentials.");
    for (Config* config : {&credentials, &new_ca}) {
      config->Text("dir", &options.dir, "The master's directory.");
      config->Required();
    }
    for (Config* config : {&init, &new_ca}) {
      config->Text("ca", &options.ca, "A PEM file with the certificate and the key of your own CA. Empty: a new CA.");
      config->Name("superuser", &options.user, "The superuser's name. Empty: the user who runs this command.");
      config->Text("credentials", &options.out, "The directory for the superuser's credentials. Empty: DIR/superuser.");
    }
    credentials.Name("user", &options.user, "A user whom the master knows.");
    credentials.Required();
    credentials.Text("out", &options.out, "The directory for the credentials; its parent must exist.");
    credentials.Required();
    credentials.Bool(
        "make_superuser", &options.make_superuser,
        "Also make the user a superuser, even an unknown or revoked one. In a group, use the active master.");
    for (Config* config : {&init, &new_ca, &credentials}) {
      config->Addresses("address", &address, "The address of the master, to be stored with the credentials.",
                        kMasterPort);
    }
  }

  SecurityToolOptions Completed() const {
    SecurityToolOptions out = options;
    if (!address.host.empty()) out.masters = address.ToString();
    if (out.user.empty()) out.user = OsUser();
    out.groups = out.user == OsUser() ? OsGroups(256) : OsGroupsOf(out.user, 256);
    return out;
  }

  Task<Result<std::string>> RunInit(Env* env) const {
    if (secure) co_return co_await InitSecureMaster(env, Completed());
    if ((options.ca + options.user + options.out + address.host).empty())
      co_return co_await InitPlainMaster(env, options.dir);
    co_return Fail(Code::kInvalidArgument, "--ca, --superuser, --credentials and --address need --secure");
  }

  void AddTo(DaemonSpec* spec) {
    spec->tools.push_back({"init", kInitSummary, &init, [this](Env& env) { return RunInit(&env); }, nullptr,
                           "--dir /var/lib/picket/master --secure --superuser admin --address master1"});
    spec->tools.push_back({"credentials", "Issue a user's credentials with the CA's key, and exit", &credentials,
                           [this](Env& env) { return IssueCredentials(&env, Completed()); }, nullptr,
                           "--dir /var/lib/picket/master --user admin --out ./admin"});
    spec->tools.push_back({"new-ca", "Set the CA after a restore or the loss of its key, and exit", &new_ca,
                           [this](Env& env) { return ReplaceAuthority(&env, Completed()); }, nullptr,
                           "--dir /var/lib/picket/master --ca authority.pem --superuser admin"});
  }

  SecurityToolOptions options;
  MasterList address;
  bool secure = false;
  Config init;
  Config credentials;
  Config new_ca;
};

}  // namespace picket

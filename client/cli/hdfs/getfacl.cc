#include "client/cli/engine/copy/acl_rules.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/public_text.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/error.h"

namespace picket::cli {

int RunGetfacl(Context& context, const std::vector<std::string>& args) {
  bool recursive = false;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-R,--recursive", recursive, "Include everything below directories")
      .Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files and directories");
  if (auto code = arguments.Parse(args)) return *code;
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  Output& out = context.out;
  ForEachNamed(context, *client, paths, recursive, [&](const client::FileStatus& entry) -> client::Result<Json> {
    PICKET_ASSIGN(acl, entry.has_acl ? client->GetAcl(entry.path) : AclOfMode(entry.mode));
    if (context.options.json) {
      Json facts = FactsOf(entry);
      for (const client::AclEntry& each : acl) facts["acl"].push_back(each.ToString());
      return facts;
    }
    out.Print("# file: {}\n# owner: {}\n# group: {}\n", out.Name(entry.path), out.Name(entry.owner),
              out.Name(entry.group));
    if ((entry.mode & 07000) != 0) {
      out.Print("# flags: {}{}{}\n", (entry.mode & 04000) != 0 ? 's' : '-', (entry.mode & 02000) != 0 ? 's' : '-',
                (entry.mode & 01000) != 0 ? PermissionText(entry.mode).back() : '-');
    }
    if (IsPublic(entry)) out.Print("# public: {}\n", PublicText(entry));
    for (const client::AclEntry& each : acl) {
      const uint32_t effective = EffectiveRights(acl, each);
      out.Print("{}{}\n", out.Name(each.ToString()),
                effective == each.rights ? "" : "\t#effective:" + PermissionText(effective).substr(6));
    }
    out.Write("\n");
    return Json();
  });
  return context.Finish();
}

}  // namespace picket::cli

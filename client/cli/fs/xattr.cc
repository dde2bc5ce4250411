// getfattr and setfattr, as hdfs has them.
#include <fmt/format.h>

#include <optional>

#include "client/cli/fs/value_text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/object_names.h"
#include "common/base/utf8.h"

namespace picket::cli {
namespace {

using client::FileStatus;
using client::Xattr;

}  // namespace

int RunGetfattr(Context& context, const std::vector<std::string>& args) {
  bool recursive = false;
  bool dump = false;
  std::string name;
  std::string encoding = "text";
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Flag("-R,--recursive", recursive, "Include everything below directories")
      .Text("-n,--name", name, "NAME", "Print this attribute")
      .Flag("-d,--dump", dump, "Print all attributes")
      .Text("-e,--encoding", encoding, "ENCODING", "text, hex or base64")
      .Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files and directories");
  if (auto code = arguments.Parse(args)) return *code;
  if (dump == !name.empty()) return context.UsageError("either -n with a name or -d is required");
  const auto how = ValueEncodingOf(encoding);
  if (!how) return context.UsageError(fmt::format("\"{}\" is not text, hex or base64", encoding));
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  ForEachNamed(context, *client, paths, recursive, [&](const FileStatus& entry) -> client::Result<Json> {
    const auto xattrs = client->Xattrs(entry.path, name);
    if (!xattrs) {
      // In a tree, most do not have it.
      if (recursive && xattrs.error().kind == client::ErrorKind::kNotFound) return Json();
      return std::unexpected(xattrs.error());
    }
    Json values = Json::object();
    for (const Xattr& xattr : *xattrs) {
      // JSON cannot hold other bytes than UTF-8.
      const bool binary = *how == ValueEncoding::kText && !IsUtf8(xattr.value);
      values[xattr.name] = ValueText(xattr.value, binary ? ValueEncoding::kBase64 : *how);
    }
    if (!context.options.json) {
      context.out.Print("# file: {}\n", context.out.Name(entry.path));
      for (const Xattr& xattr : *xattrs) {
        context.out.Print("{}={}\n", context.out.Name(xattr.name), context.out.Name(ValueText(xattr.value, *how)));
      }
    }
    return Json{{"path", entry.path}, {"attributes", std::move(values)}};
  });
  return context.Finish();
}

int RunSetfattr(Context& context, const std::vector<std::string>& args) {
  std::string name;
  std::string text;
  std::string removed;
  std::vector<std::string> paths;
  Arguments arguments(context);
  arguments.Text("-n,--name", name, "NAME", "The attribute to set: \"user.\" and a name")
      .Text("-v,--value", text, "VALUE", "Its value: text, \"text\", 0x and hex digits, or 0s and base64; without: empty")
      .Text("-x,--remove", removed, "NAME", "The attribute to remove")
      .Positionals("paths", paths, 1, Arguments::kAnyNumber, "Files and directories");
  if (auto code = arguments.Parse(args)) return *code;
  if (name.empty() == removed.empty()) return context.UsageError("either -n or -x with a name is required");
  if (!removed.empty() && !text.empty()) return context.UsageError("-v goes with -n");
  if (name == kPublicAttribute) {
    return context.UsageError(name + " only shows what is public; give the object the ACL public-read through S3");
  }
  const auto value = ParseValue(text);
  if (!value) return context.UsageError(fmt::format("\"{}\" is not valid hex (0x) or base64 (0s)", text));
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  ForEachNamed(context, *client, paths, false, [&](const FileStatus& entry) -> client::Result<Json> {
    const auto done = removed.empty() ? client->SetXattr(entry.path, {name, *value})
                                      : client->RemoveXattr(entry.path, removed);
    if (!done) return std::unexpected(done.error());
    return Json{{"path", entry.path}};
  });
  return context.Finish();
}

}  // namespace picket::cli

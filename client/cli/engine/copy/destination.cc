#include "client/cli/engine/copy/destination.h"

#include "client/blocking/error_map.h"
#include "client/cli/engine/copy/local_file.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

using client::ErrorKind;
using client::Result;

Result<Destination> Judge(Destination destination, bool needs_directory, std::string next_step) {
  if (needs_directory && !destination.exists) {
    return client::PublicFailure(Code::kNotFound, "no such directory", std::move(next_step));
  }
  if (needs_directory && !destination.is_directory) {
    return client::PublicFailure(Code::kNotDirectory, "the destination is a file, not a directory",
                                 "give a directory, or one source");
  }
  return destination;
}

}  // namespace

std::string Destination::For(std::string_view name) const {
  return is_directory && !name.empty() ? JoinPath(path, name) : path;
}

Result<Destination> RemoteDestination(client::Client& client, std::string_view argument, size_t sources,
                                      Globbing globbing) {
  const auto path = TargetPath(client, argument, globbing);
  if (!path) return std::unexpected(path.error());
  Destination destination{.path = *path};
  const auto status = client.Stat(destination.path);
  if (status) {
    destination.exists = true;
    destination.is_directory = status->type == client::FileType::kDirectory;
  } else if (status.error().kind != ErrorKind::kNotFound) {
    return std::unexpected(status.error());
  }
  return Judge(destination, sources > 1 || argument.ends_with('/'),
               "make it first: picket mkdir -p " + ShellQuoted(destination.path));
}

Result<Destination> LocalDestination(std::string_view argument, size_t sources) {
  Destination destination{.path = std::string(argument)};
  const auto status = StatLocal(destination.path, true);
  if (status) {
    destination.exists = true;
    destination.is_directory = status->type == LocalStatus::Type::kDirectory;
    if (status->type == LocalStatus::Type::kSpecial) {
      return client::PublicFailure(Code::kInvalidArgument, std::string("the destination is ") + status->type_name,
                                   "picket cat writes to standard output");
    }
  } else if (status.error().kind != ErrorKind::kNotFound) {
    return std::unexpected(status.error());
  }
  return Judge(destination, sources > 1 || argument.ends_with('/'),
               "make it first: mkdir -p " + ShellQuoted(destination.path));
}

}  // namespace picket::cli

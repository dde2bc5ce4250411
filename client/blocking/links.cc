// The library's calls for links and special files.
#include "client/core/links.h"

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/name_calls.h"
#include "client/blocking/settings.h"
#include "client/blocking/text_checks.h"

namespace picket::client {

static_assert(static_cast<int>(SpecialKind::kSymlink) == proto::SpecialFile::SYMLINK);
static_assert(static_cast<int>(SpecialKind::kBlockDevice) == proto::SpecialFile::BLOCK_DEVICE);

SpecialFile Public(const proto::SpecialFile& from) {
  const bool known = from.kind() >= proto::SpecialFile::SYMLINK && from.kind() <= proto::SpecialFile::BLOCK_DEVICE;
  return {known ? static_cast<SpecialKind>(from.kind()) : SpecialKind::kUnknown, from.target(), from.device_major(),
          from.device_minor()};
}

Result<FileStatus> NameCalls::MakeNode(std::string_view path, const SpecialFile& special, const NodeOptions& options) {
  if (special.kind == SpecialKind::kNone || special.kind >= SpecialKind::kUnknown) {
    return PublicFailure(Code::kInvalidArgument, "the kind of the special file is not given");
  }
  if (special.target.size() > kMaxTextBytes) {
    return PublicFailure(Code::kInvalidArgument, "the target of the link is longer than 4095 bytes");
  }
  proto::SpecialFile wire;
  wire.set_kind(static_cast<proto::SpecialFile::Kind>(special.kind));
  wire.set_target(special.target);
  wire.set_device_major(special.device_major);
  wire.set_device_minor(special.device_minor);
  const CreationMode mode(special.kind == SpecialKind::kSymlink ? std::optional(0777U) : options.mode, 0666);
  const links::NodeOptions core{mode.bits, mode.umasked_bits, options.mtime_ns, options.overwrite, options.parents};
  return StatusFrom(path, [&](FileSystem& files) { return links::MakeNode(&files, std::string(path), wire, core); });
}

Result<FileStatus> NameCalls::Link(std::string_view existing, std::string_view path, bool overwrite) {
  PICKET_TRY(Published(CheckText("path", existing)));
  PICKET_TRY(Published(CheckText("new path", path)));
  return StatusFrom(path, [&](FileSystem& files) {
    return links::Link(&files, std::string(existing), std::string(path), overwrite);
  });
}

Result<std::string> Client::ReadLink(std::string_view path) {
  PICKET_ASSIGN(status, Stat(path));
  if (status.special.kind == SpecialKind::kSymlink) return std::move(status.special.target);
  return PublicFailure(links::NotASymlink(path));
}

}  // namespace picket::client

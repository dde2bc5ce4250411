#include "client/csi/base/capability.h"

#include <fmt/ranges.h>

#include <algorithm>
#include <ranges>

#include "common/base/number.h"
#include "common/base/printable.h"

namespace picket::csi {
namespace {

constexpr std::string_view kOptionsOfDriver[] = {"grant", "wait", "credentials", "config", "log"};
constexpr size_t kMaxMountFlagsBytes = 4096;  // by the specification

Outcome<> AddMountOption(std::string_view option, Capability* capability) {
  const std::string_view name = option.substr(0, option.find('='));
  if (std::ranges::count(kOptionsOfDriver, name) > 0) {
    return Refuse(grpc::INVALID_ARGUMENT,
                  fmt::format("the mount option {} belongs to the driver; remove it from mountOptions", name));
  }
  if (option.contains('\0')) return Refuse(grpc::INVALID_ARGUMENT, "a mount option contains a NUL character");
  if (option == "ro") {
    capability->read_only = true;
  } else if (!option.empty()) {
    capability->mount_options.emplace_back(option);
  }
  return {};
}

}  // namespace

Outcome<Capability> ParseCapability(const v1::VolumeCapability& given, grpc::StatusCode unsupported) {
  using Access = v1::VolumeCapability::AccessMode;
  const Access::Mode mode = given.access_mode().mode();
  PICKET_TRY(Require(given.has_mount() || given.has_block(), "a volume capability"));
  PICKET_TRY(Require(mode != Access::UNKNOWN, "an access mode"));
  if (given.has_block()) return Refuse(unsupported, "a Picket volume is no block device; use volumeMode: Filesystem");
  if (!Access::Mode_IsValid(mode)) {
    return Refuse(unsupported, fmt::format("the driver does not know the access mode {}", static_cast<int>(mode)));
  }
  if (const std::string& type = given.mount().fs_type(); !type.empty() && type != "picket") {
    return Refuse(unsupported,
                  fmt::format("a Picket volume cannot have the file system {}; leave out fsType", Abbreviated(type)));
  }
  Capability capability;
  capability.several_nodes = mode == Access::MULTI_NODE_READER_ONLY || mode == Access::MULTI_NODE_SINGLE_WRITER ||
                             mode == Access::MULTI_NODE_MULTI_WRITER;
  capability.one_pod = !capability.several_nodes && mode != Access::SINGLE_NODE_MULTI_WRITER;
  capability.read_only = mode == Access::SINGLE_NODE_READER_ONLY || mode == Access::MULTI_NODE_READER_ONLY;
  size_t flags_bytes = 0;
  for (const std::string& flags : given.mount().mount_flags()) {
    flags_bytes += flags.size();
    if (flags_bytes > kMaxMountFlagsBytes) return Refuse(grpc::INVALID_ARGUMENT, "the mount options have over 4 KiB");
    for (const auto option : std::views::split(flags, ',')) {
      PICKET_TRY(AddMountOption(std::string_view(option.begin(), option.end()), &capability));
    }
  }
  capability.key = fmt::format("{},{},{}", static_cast<int>(mode), capability.read_only ? "ro" : "rw",
                               fmt::join(capability.mount_options, ","));
  if (const std::string& text = given.mount().volume_mount_group(); !text.empty()) {
    capability.group = ParseNumber<uint32_t>(text);
    if (!capability.group || capability.group == UINT32_MAX) {
      return Refuse(grpc::INVALID_ARGUMENT, fmt::format("the mount group \"{}\" is no group ID", Abbreviated(text)));
    }
  }
  return capability;
}

}  // namespace picket::csi

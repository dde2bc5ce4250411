#include "client/csi/base/capability.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <ranges>

#include "common/base/printable.h"

namespace picket::csi {
namespace {

constexpr std::string_view kOptionsOfDriver[] = {"grant", "wait", "credentials", "config", "log"};

Outcome<> AddMountOption(std::string_view option, Capability* capability) {
  const std::string_view name = option.substr(0, option.find('='));
  if (std::ranges::count(kOptionsOfDriver, name) > 0) {
    return Refuse(grpc::INVALID_ARGUMENT,
                  fmt::format("the mount option {} belongs to the driver; remove it from mountOptions", name));
  }
  if (option == "ro") {
    capability->read_only = true;
  } else {
    capability->mount_options.emplace_back(option);
  }
  return {};
}

}  // namespace

Outcome<Capability> ParseCapability(const v1::VolumeCapability& given) {
  using Access = v1::VolumeCapability::AccessMode;
  if (given.has_block()) {
    return Refuse(grpc::INVALID_ARGUMENT, "a Picket volume is no block device; use volumeMode: Filesystem");
  }
  const Access::Mode mode = given.access_mode().mode();
  PICKET_CSI_TRY(Require(given.has_mount(), "a volume capability"));
  PICKET_CSI_TRY(Require(mode != Access::UNKNOWN && Access::Mode_IsValid(mode), "a known access mode"));
  if (const std::string& type = given.mount().fs_type(); !type.empty() && type != "picket") {
    return Refuse(grpc::INVALID_ARGUMENT,
                  fmt::format("a Picket volume cannot have the file system {}; leave out fsType", Abbreviated(type)));
  }
  Capability capability{.several_nodes = mode == Access::MULTI_NODE_READER_ONLY ||
                                         mode == Access::MULTI_NODE_SINGLE_WRITER ||
                                         mode == Access::MULTI_NODE_MULTI_WRITER,
                        .one_pod = mode == Access::SINGLE_NODE_SINGLE_WRITER,
                        .read_only = mode == Access::SINGLE_NODE_READER_ONLY || mode == Access::MULTI_NODE_READER_ONLY};
  for (const std::string& flags : given.mount().mount_flags()) {
    for (const auto option : std::views::split(flags, ',')) {
      PICKET_CSI_TRY(AddMountOption(std::string_view(option.begin(), option.end()), &capability));
    }
  }
  if (const std::string& text = given.mount().volume_mount_group(); !text.empty()) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), capability.group.emplace());
    if (error != std::errc() || end != text.data() + text.size() || capability.group == UINT32_MAX) {
      return Refuse(grpc::INVALID_ARGUMENT, fmt::format("the mount group \"{}\" is no group ID", Abbreviated(text)));
    }
  }
  return capability;
}

}  // namespace picket::csi

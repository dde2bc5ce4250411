#include "client/csi/controller/attributes.h"

#include "client/csi/base/log.h"
#include "common/base/volume_paths.h"

namespace picket::csi {

Outcome<std::optional<std::string>> ReadAttribute(client::Client& picket, const std::string& volume,
                                                  std::string_view name) {
  auto found = picket.Xattrs(VolumePath(volume), name);
  if (!found && found.error().kind != client::ErrorKind::kNotFound) return Refuse(found.error());
  if (!found || found->empty()) return std::nullopt;
  return std::move(found->front().value);
}

Outcome<> WriteAttribute(client::Client& picket, const std::string& volume, std::string_view name, std::string value) {
  const auto set = picket.SetXattr(VolumePath(volume), {std::string(name), std::move(value)});
  if (set) return {};
  return Refuse(grpc::UNAVAILABLE, Describe(set.error()));
}

}  // namespace picket::csi

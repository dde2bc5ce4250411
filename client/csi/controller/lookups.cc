#include "client/csi/controller/lookups.h"

#include <fmt/format.h>

#include "client/csi/base/ids.h"
#include "common/base/printable.h"

namespace picket::csi {
namespace {

constexpr std::string_view kTokenPrefix = "after:";

}  // namespace

Outcome<std::optional<client::Volume>> FindVolume(client::Client& picket, const std::string& id) {
  PICKET_TRY(Require(!id.empty(), "the ID of a volume"));
  if (!IsVolumeId(id)) return std::nullopt;
  auto volume = picket.GetVolume(id);
  if (volume) return std::move(*volume);
  if (volume.error().kind == client::ErrorKind::kNotFound) return std::nullopt;
  return Refuse(volume.error());
}

Outcome<client::Volume> GetReadyVolume(client::Client& picket, const std::string& id) {
  PICKET_ASSIGN(found, FindVolume(picket, id));
  if (found && found->state == client::VolumeState::kReady) return std::move(*found);
  return Refuse(grpc::NOT_FOUND, fmt::format("Picket has no volume {}; see: picket volume ls --all", Abbreviated(id)));
}

Outcome<> CheckFits(const client::Volume& volume, const Capability& capability) {
  if (volume.shared || !capability.several_nodes) return {};
  return Refuse(grpc::INVALID_ARGUMENT,
                fmt::format("the volume {} is for one node at a time; use ReadWriteOnce, or a clone that was made with "
                            "--shared",
                            volume.name));
}

Outcome<Page> Page::Parse(int32_t max_entries, const std::string& token) {
  if (max_entries < 0) return Refuse(grpc::INVALID_ARGUMENT, "max_entries is negative");
  if (token.empty()) return Page{max_entries, ""};
  if (token.starts_with(kTokenPrefix)) return Page{max_entries, token.substr(kTokenPrefix.size())};
  return Refuse(grpc::ABORTED, "that starting token is not of this driver; list from the beginning");
}

std::string Page::TokenAfter(const std::string& id) { return std::string(kTokenPrefix) + id; }

}  // namespace picket::csi

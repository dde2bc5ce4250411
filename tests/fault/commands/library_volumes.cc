// Makes each call on volumes through the C++ library, and prints the expectations that fail.
#include <algorithm>
#include <iostream>
#include <string_view>

#include "picket/client.h"

namespace {

using picket::client::Client;
using picket::client::ErrorKind;
using picket::client::Result;
using picket::client::Volume;
using picket::client::VolumeState;

constexpr uint64_t kMiB = 1 << 20;

void Expect(bool holds, std::string_view what) {
  if (!holds) std::cerr << "not true: " << what << '\n';
}

template <class T>
bool FailsWith(const Result<T>& result, ErrorKind kind) {
  return !result && result.error().kind == kind;
}

void Manage(Client& client) {
  const auto made = client.CreateVolume("library", {.size = kMiB, .replication = 1});
  Expect(made && made->path == "/volumes/library/data" && made->size == kMiB && made->replication == 1, "created");
  Expect(FailsWith(client.CreateVolume("library", {.size = kMiB}), ErrorKind::kAlreadyExists), "the name is taken");
  Expect(FailsWith(client.CreateVolume("other", {}), ErrorKind::kInvalidArgument), "a size is required");
  Expect(FailsWith(client.GetVolume("other"), ErrorKind::kNotFound), "a refused volume does not exist");
  Expect(client.ResizeVolume("library", 2 * kMiB).value_or(Volume()).size == 2 * kMiB, "resized");

  const auto granted = client.GrantVolume("library", "node", "g");
  Expect(granted && granted->grants.size() == 1 && granted->grants[0].host == "node", "granted");
  Expect(FailsWith(client.GrantVolume("library", "node", "h"), ErrorKind::kLeaseHeld), "a grant is exclusive");
  Expect(FailsWith(client.RemoveVolume("library"), ErrorKind::kLeaseHeld), "a granted volume stays");
  Expect(client.RevokeVolume("library", "g").has_value(), "revoked");

  Expect(client.TakeSnapshot("/volumes/library/data", "s").has_value(), "a snapshot is taken");
  const auto clone = client.CloneVolume("library", "library-clone", {.snapshot = "s", .size = 3 * kMiB});
  Expect(clone && clone->state == VolumeState::kReady && clone->mounts.empty(), "cloned");
  const auto stays = client.RemoveVolume("library");
  Expect(stays && stays->value_or(Volume()).state == VolumeState::kRemoved, "it stays for its snapshot");
  const auto page = client.ListVolumes();
  Expect(page && page->next.empty() && std::ranges::count(page->volumes, "library", &Volume::name) == 1, "listed");
}

}  // namespace

int main() {
  const auto client = Client::Connect();
  if (!client) {
    std::cerr << client.error().ToString() << '\n';
    return 1;
  }
  Manage(**client);
  return 0;
}

// The reservation for one user's next whole file, which saves a request if files are written one after another
// (docs/protocol/writes.md, "Whole files"). Concurrent files share their requests instead. Pure.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <tuple>
#include <utility>

#include "common/env/task.h"
#include "proto/client_master.pb.h"

namespace picket {

class SpareReservation {
 public:
  // Its servers were chosen by what the master knew at the time.
  static constexpr Nanos kUsableFor = 2s;

  // Files of one place most likely get the same layout: the directory or bucket, and what the request asks for.
  using Place = std::tuple<std::string, uint32_t, uint64_t, uint64_t>;
  static Place PlaceOf(const proto::CreateRequest& file) {
    size_t end = file.has_from_s3() ? 0 : file.path().rfind('/');
    for (uint32_t i = 0; i < file.from_s3().bucket_depth() && end != std::string::npos; ++i) {
      end = file.path().find('/', end + 1);
    }
    return {file.path().substr(0, end), file.replication(), file.chunk_size(), file.min_chunk_size()};
  }

  // Held for as long as a file is being written.
  std::shared_ptr<const void> Enter() const { return writers_; }
  bool HasOneWriter() const { return writers_.use_count() == 2; }

  // Whether the latest file was in that place, a moment ago.
  bool Continues(const Place& place, Mono now) const { return now < until_ && place == place_; }
  bool IsHeld(Mono now) const { return grant_ && now < until_; }
  // Forgets the latest file too, so that no reservation is asked for after a failure.
  std::optional<proto::WriteGrant> Take(const Place& place, Mono now) {
    if (!Continues(place, now)) grant_.reset();
    until_ = Mono();
    return std::exchange(grant_, std::nullopt);
  }
  // `grant` may be empty.
  void Keep(Place place, proto::WriteGrant grant, Mono now) {
    place_ = std::move(place);
    grant_ = grant.chain().empty() ? std::nullopt : std::optional(std::move(grant));
    until_ = now + kUsableFor;
  }

 private:
  const std::shared_ptr<const void> writers_ = std::make_shared<char>();
  Place place_;
  std::optional<proto::WriteGrant> grant_;
  Mono until_;
};

}  // namespace picket

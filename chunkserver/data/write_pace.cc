#include "chunkserver/data/write_pace.h"

namespace picket::cs {

void WritePace::Took(ServerId server, bool sync, Mono begun, Nanos time, Nanos usual) {
  const std::pair key(server, sync);
  const auto before = late_.find(key);
  if (before != late_.end() && begun < before->second.ended) return;
  if (time >= usual * kMuchSlower && time >= usual + kFelt) {
    Late& late = late_[key];
    late.ended = begun + time;
    if (++late.times < kInARow) return;
    slow_.insert(server);
  }
  late_.erase(key);
}

}  // namespace picket::cs

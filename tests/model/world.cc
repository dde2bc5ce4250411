#include "tests/model/world.h"

#include <algorithm>
#include <bit>
#include <cstring>

namespace picket::model {
namespace {

constexpr const char* kKindNames[] = {
    "ADVANCE",       "ADVANCE answer", "CREATE",         "ADVANCE+set", "RECONCILE",    "set answer",
    "LEASE",         "FORWARD",        "FORWARD answer", "BEGIN",       "BEGIN answer", "FINISH",
    "FINISH answer", "SEAL",           "SEAL answer",    "DELETE",      "COPY"};
constexpr const char* kStateNames[] = {"none", "being filled", "open", "sealed", "recovering", "tombstone",
                                       "damaged", "in doubt"};
constexpr const char* kFileNames[] = {"first writer", "recovery", "closed", "deleted", "second writer"};

// Feeds the fields of a world, one after the other: its structs have gaps, so their bytes are not compared.
class Hasher {
 public:
  void Add(uint64_t value) {
    h_ ^= value * 0x9FB21C651E98DF25ull;
    h_ = std::rotl(h_, 29) * 0xD6E8FEB86659FD93ull;
  }
  template <class T, size_t N>
  void Add(const std::array<T, N>& values) {
    for (const T& value : values) Add(value);
  }
  void Add(ReplicaState state) { Add(static_cast<uint64_t>(state)); }
  void Add(const Content& content) { Add(std::bit_cast<uint16_t>(content)); }
  void Add(const Lease& l) {
    if (l.version == 0) return Add(uint64_t{0});
    Add(Pack(l.version, l.members, l.generation, l.incarnations[0], l.incarnations[1], l.incarnations[2]));
    Add(l.applied_at);
  }
  void Add(const Replica& r) {
    Add(Pack(r.version, r.generation, static_cast<uint8_t>(r.state), r.instance, r.sealed_generation, r.synced,
             r.known_acked, r.readable_from));
    Add(r.content);
    Add(r.lease);
  }
  void Add(const Server& s) { Add(Pack(s.epoch, s.incarnation, s.lost)); }
  void Add(const ChunkRecord& c) {
    Add(Pack(c.minted, c.current, c.members, c.incarnations[0], c.incarnations[1], c.incarnations[2],
             static_cast<uint8_t>(c.floor << 1 | c.sealed)));
    Add(c.content);
  }
  void Add(const Record& r) {
    Add(r.chunks);
    Add(Pack(r.chunk_count, r.generation, static_cast<uint8_t>(r.file), r.epoch, r.revision, r.keep));
  }
  void Add(const Answer& a) {
    Add(Pack(a.version_before, a.incarnation, a.known_acked, a.sealed_generation));
    Add(a.content);
  }
  void Add(const Attempt& a) {
    if (a.phase == Phase::kNone) return Add(uint64_t{0});
    Add(Pack(static_cast<uint8_t>(a.phase), a.to, a.from, a.generation, a.reopens, a.asked, a.answered));
    Add(Pack(a.done));
    Add(a.target);
    Add(a.answers);
  }
  void Add(const Master& m) {
    Add(m.record);
    Add(m.grants);
    Add(m.recoveries);
    Add(Pack(m.registered, m.delete_ordered[0], m.delete_ordered[1]));
  }
  void Add(const Message& m) {
    Add(Pack(static_cast<uint8_t>(m.kind), m.chunk, m.server, m.version, m.from, m.generation, m.epoch, m.incarnation));
    Add(Pack(m.incarnations[0], m.incarnations[1], m.incarnations[2], m.members, m.primary, m.operation, m.position,
             m.known_acked));
    Add(Pack(static_cast<uint8_t>(m.state), m.sealed_generation, m.instance, m.losses));
    Add(m.content);
  }
  template <class... Bytes>
  static uint64_t Pack(Bytes... bytes) {
    uint64_t out = 0;
    ((out = out << 8 | static_cast<uint8_t>(bytes)), ...);
    return out;
  }
  uint64_t value() const { return h_ ^ h_ >> 32; }

 private:
  uint64_t h_ = 0x9E3779B97F4A7C15ull;
};

}  // namespace

std::string Message::ToString() const {
  std::string out = std::string(kKindNames[static_cast<int>(kind)]) + " " + static_cast<char>('A' + server);
  if (chunk != 0) out += " chunk 2";
  if (from != 0) out += " from v" + std::to_string(from);
  out += " v" + std::to_string(version);
  if (generation != 0) out += " g" + std::to_string(generation);
  if (operation != 0) out += " op " + std::to_string(operation);
  if (content != Content()) out += " " + content.ToString();
  return out;
}

void World::Send(const Message& message) {
  const auto at = std::ranges::lower_bound(network, message);
  if (at == network.end() || *at != message) network.insert(at, message);
}

uint64_t World::Hash() const {
  Hasher h;
  h.Add(master);
  if (HasOldMaster()) h.Add(old_master);
  if (has_backup) h.Add(backup);
  h.Add(servers);
  h.Add(replicas);
  h.Add(truth.acked);
  h.Add(truth.cut);
  h.Add(truth.first_writer_version);
  h.Add(truth.highest_minted);
  h.Add(Hasher::Pack(truth.second_generation, used.recoveries, used.master_crashes, used.power_cuts, used.disk_losses,
                     used.clones, used.deletes, used.restores));
  h.Add(Hasher::Pack(used.takeovers, used.joiners, used.restarts, used.truncations, used.seals[0], used.seals[1],
                     has_backup, used.damages));
  if (reader.version != 0) h.Add(Hasher::Pack(reader.version, reader.listed, reader.acked));
  for (const Message& message : network) h.Add(message);
  return h.value();
}

World InitialWorld(const Configuration& config) {
  const Bounds& b = config.bounds;
  World w;
  w.master.registered = Bit(kServers) - 1;
  Record& record = w.master.record;
  record.generation = record.epoch = record.revision = 1;
  ChunkRecord& chunk = record.chunks[0];
  const auto first = static_cast<uint8_t>(b.epoch_versions != 0 ? 8 : 1);
  const auto current = static_cast<uint8_t>(first + b.outsider);
  chunk.minted = chunk.current = w.truth.highest_minted[0] = w.truth.first_writer_version[0] = current;
  chunk.members = static_cast<Mask>(Bit(b.replicas - b.outsider) - 1);
  for (int i = 0; i < b.replicas; ++i) {
    w.servers[i].epoch = 1;
    Replica& r = w.replicas[0][i];
    r.version = r.readable_from = Has(chunk.members, i) ? current : first;
    r.generation = r.instance = 1;
    r.state = ReplicaState::kOpen;
  }
  for (int i = b.replicas; i < kServers; ++i) w.servers[i].lost = true;
  if (b.closed != 0) {
    // Bytes that were there before the first operation.
    Content old;
    old.Append(9);
    record.file = FileState::kClosed;
    chunk.sealed = true;
    chunk.content = old;
    chunk.floor = 1;
    chunk.members = 0;
    for (int i = 0; i < b.replicas; ++i) {
      Replica& r = w.replicas[0][i];
      r.state = ReplicaState::kSealed;
      r.content = old;
      r.synced = r.sealed_generation = r.known_acked = 1;
    }
    return w;
  }
  Message lease;
  lease.kind = Kind::kLease;
  lease.version = current;
  lease.generation = 1;
  lease.members = chunk.members;
  w.Send(lease);
  return w;
}

bool Counts(const Configuration& config, const World& world, const Record& record, int chunk, int server) {
  const Replica& r = world.replicas[chunk][server];
  const ChunkRecord& c = record.chunks[chunk];
  const Rules& rules = config.rules;
  if (world.servers[server].lost || !r.Held()) return false;
  if (r.version < c.current || r.version > c.minted) return false;
  if (c.sealed) {
    return rules.sealed_digest == 0 ||
           (r.state == ReplicaState::kSealed && r.version == c.current && r.content == c.content);
  }
  if (rules.unclean != 0 && world.servers[server].incarnation != c.incarnations[server]) return false;
  return rules.membership == 0 || Has(c.members, server);
}

bool IsBetween(const World& world, const Record& record, int chunk, int server) {
  const Replica& r = world.replicas[chunk][server];
  const ChunkRecord& c = record.chunks[chunk];
  return c.sealed && !world.servers[server].lost && r.Held() && r.content == c.content && r.version > c.current &&
         r.version <= c.minted;
}

std::string Describe(const Configuration& config, const World& w) {
  std::string out;
  const Record& record = w.master.record;
  for (int c = 0; c < record.chunk_count; ++c) {
    const ChunkRecord& chunk = record.chunks[c];
    out += "     minted " + std::to_string(chunk.minted) + " current " + std::to_string(chunk.current);
    out += chunk.sealed ? " sealed " + chunk.content.ToString() : " members " + std::to_string(chunk.members);
    out += " generation " + std::to_string(record.generation) + " epoch " + std::to_string(record.epoch) +
           " file: " + kFileNames[static_cast<int>(record.file)] + " acknowledged " +
           std::to_string(w.truth.acked[c] >> 1) + " |";
    for (int i = 0; i < config.bounds.replicas; ++i) {
      const Replica& r = w.replicas[c][i];
      out += std::string(" ") + static_cast<char>('A' + i) + ":";
      out += w.servers[i].lost ? "lost" : kStateNames[static_cast<int>(r.state)];
      out += " v" + std::to_string(r.version) + " g" + std::to_string(r.generation) + " " + r.content.ToString();
      if (r.lease.version != 0) out += " primary of v" + std::to_string(r.lease.version);
      if (Counts(config, w, record, c, i)) out += " counts";
    }
    out += "\n";
  }
  return out;
}

}  // namespace picket::model

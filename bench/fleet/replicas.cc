#include "bench/fleet/replicas.h"

#include <fcntl.h>
#include <unistd.h>

#include "chunkserver/chunkserver.h"
#include "chunkserver/store/replica_store.h"
#include "common/env/posix/fd.h"
#include "master/master.h"

namespace picket::bench {
namespace {

// Without content it is a hole of a chunk's size. No worker is asked: that would take longer than the calls.
Status MakeFile(const std::string& path, std::string_view content) {
  const posix::UniqueFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL, 0600));
  if (file.get() < 0) return Fail(posix::ErrnoError(errno, "create", path));
  const bool made = content.empty() ? ::ftruncate(file.get(), Shape::kChunkSize) == 0
                                    : ::write(file.get(), content.data(), content.size()) == std::ssize(content);
  return made ? Status() : Fail(posix::ErrnoError(errno, "make", path));
}

}  // namespace

Task<Status> MakeReplicas(Env* env, std::string master_dir, std::string dir, Shape shape) {
  auto secret = co_await LoadClusterSecret(&env->fs(), master_dir + "/" + std::string(kSecretFile));
  if (!secret) co_return Fail(secret.error());
  if (auto server = co_await InitChunkserver(env, dir, *secret); !server) co_return Fail(server.error());
  PICKET_CO_TRY(co_await cs::ReplicaStore::Init(env, dir));
  cs::Slot slot;
  slot.cluster = secret->cluster;
  slot.state = cs::ReplicaState::kSealed;
  slot.version = Shape::kVersion;
  slot.generation = slot.sealed_generation = Shape::kGeneration;
  slot.length = slot.durable_length = slot.chunk_size = Shape::kChunkSize;
  slot.digest = Shape::Digest();
  std::string meta = std::string(cs::kTableOffset, '\0') + Shape::CrcTable();
  const std::string stem = cs::ReplicaStore::ReplicasDir(dir) + "/";
  for (uint64_t number = 1; number <= shape.chunks; ++number) {
    slot.chunk = Shape::Chunk(number);
    slot.instance = InstanceId(number);
    slot.inode = InodeId(number);  // as in a large cluster, where a server seldom has two chunks of a file
    meta.replace(0, cs::kSlotSize, cs::EncodeSlot(slot));
    PICKET_CO_TRY(MakeFile(stem + cs::ReplicaFile::DataName(slot.chunk), {}));
    PICKET_CO_TRY(MakeFile(stem + cs::ReplicaFile::MetaName(slot.chunk), meta));
  }
  co_return Status();
}

}  // namespace picket::bench

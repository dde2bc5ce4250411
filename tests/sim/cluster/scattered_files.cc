#include "tests/sim/cluster/scattered_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "common/base/block.h"
#include "common/base/crc32c.h"
#include "common/base/erasure/code.h"
#include "proto/coding.pb.h"
#include "tests/sim/checkers/pattern.h"

namespace picket::sim {
namespace {

constexpr uint64_t kScatteredPattern = 0x5ca7;
// More blocks than a chunk ever has replicas, and a short last one.
constexpr uint64_t kReplicatedBytes = (8 * kBlockSize) - 100;

bool IsIntact(const DiskReplica& replica) {
  std::vector<uint32_t> table;
  for (uint64_t at = 0; at < replica.slot.length; at += kBlockSize) {
    table.push_back(Crc32c(replica.Read(at, std::min(kBlockSize, replica.slot.length - at))));
  }
  return Crc32c(table.data(), table.size() * sizeof(uint32_t)) == replica.slot.digest;
}

}  // namespace

FileSystemOptions ScatteredFiles::ClientOptions() const {
  FileSystemOptions options;
  options.master = cluster_.master_endpoint();
  return options;
}

std::vector<DiskReplica> ScatteredFiles::SealedCopies(ChunkId id) const {
  std::vector<DiskReplica> copies;
  for (size_t i = 0; i < cluster_.servers().size(); ++i) {
    const auto replicas = cluster_.ReplicasOf(i);
    const auto found = replicas.find(id);
    if (found == replicas.end() || found->second.slot.state != cs::ReplicaState::kSealed) continue;
    copies.push_back(found->second);
  }
  return copies;
}

void ScatteredFiles::Prepare(uint64_t pick) {
  File& file = FileOf(pick);
  if (file.size > 0 || cluster_.servers().size() < 3 || world_.failed()) return;
  const ErasureCode code = cluster_.servers().size() < 5 ? ErasureCode{2, 1} : ErasureCode{3, 2};
  file.size = file.coded ? code.data * FragmentLayout::kPieceSize : kReplicatedBytes;
  const Status written = RunTask(world_, cluster_.observer(), Write(&file, code), 20min)
                             .value_or(Fail(Code::kDeadlineExceeded, "it takes too long"));
  if (!written && !world_.failed()) world_.Fail("start", file.path() + " is not stored: " + written.error().ToString());
  // The file stands for data at rest, which the kernel has written back. Until the put log's end mark is on the disk, a
  // start cannot tell a rotten last record from a torn one.
  for (Node* server : cluster_.servers()) std::ignore = server->disk().SyncAll();
}

Task<Status> ScatteredFiles::Write(File* file, ErasureCode code) {
  Node& desk = cluster_.observer();
  FileSystem fs(desk, ClientOptions());
  const CreateFileOptions options{.parents = true, .replication = 3, .chunk_size = 4 << 20};
  PICKET_CO_TRY(co_await fs.WriteFile(file->path(), PatternBuffer(kScatteredPattern, 0, file->size), options));
  if (file->coded) {
    proto::CodingRequest request;
    request.set_path(file->directory);
    request.set_action(proto::CodingRequest::SET);
    code.CopyTo(request.mutable_policy()->mutable_code());
    request.mutable_policy()->set_after_ms(0);
    PICKET_CO_TRY(co_await fs.Change<proto::CodingResponse>(proto::CODING, request));
  }
  for (;;) {
    auto chunks = co_await fs.Chunks(file->path());
    if (!chunks) co_return Fail(chunks.error());
    file->chunk = std::move(chunks->at(0));
    if (!file->coded || SealedCopies(ChunkId(file->chunk.chunk())).empty()) co_return Status();
    co_await desk.Sleep(15s);
  }
}

void ScatteredFiles::Damage(uint64_t pick) {
  const File& file = FileOf(pick);
  if (file.size == 0) return;
  std::vector<ChunkId> ids;
  for (const auto& fragment : file.chunk.coding().fragments()) ids.emplace_back(fragment.id());
  if (!file.coded) ids.emplace_back(file.chunk.chunk());
  std::vector<DiskReplica> copies;
  for (const ChunkId id : ids) {
    const std::vector<DiskReplica> some = SealedCopies(id);
    if (some.size() < (file.coded ? 1U : 3U) || !std::ranges::all_of(some, IsIntact)) return;
    copies.insert(copies.end(), some.begin(), some.end());
  }
  const uint64_t header =
      file.coded ? FragmentLayout(ErasureCode::From(file.chunk.coding().code()), file.size).HeaderLength() : 0;
  const uint64_t content = copies.front().slot.length - header;
  if (copies.size() > BlocksIn(content)) return;
  uint64_t block = pick / files_.size();
  for (const DiskReplica& copy : copies) {
    const uint64_t offset = std::min((block++ % BlocksIn(content) * kBlockSize) + (pick % kBlockSize), content - 1);
    copy.file->FlipBit(copy.at + header + offset, 0);
  }
  for (const ChunkId id : ids) cluster_.NoteScattered(id);
  ++damaged_;
  cluster_.observer().Spawn(Read(&file, /*must_succeed=*/false));
}

void ScatteredFiles::Verify() {
  for (const File& file : files_) {
    if (file.size == 0 || world_.failed()) continue;
    if (RunTask(world_, cluster_.observer(), Read(&file, /*must_succeed=*/true)) || world_.failed()) continue;
    world_.Fail("stuck", "the reading of " + file.path() + " does not end");
  }
}

Task<> ScatteredFiles::Read(const File* file, bool must_succeed) {
  FileSystem fs(cluster_.observer(), ClientOptions());
  const auto bytes = co_await fs.ReadFile(file->path(), file->size);
  if (!bytes) {
    if (must_succeed) world_.Fail("not-salvaged", file->path() + " cannot be read: " + bytes.error().ToString());
    co_return;
  }
  if (bytes->view() != PatternBuffer(kScatteredPattern, 0, file->size).view()) {
    world_.Fail("salvaged-bytes", file->path() + " is read with wrong bytes");
  }
}

}  // namespace picket::sim

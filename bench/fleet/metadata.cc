#include "bench/fleet/metadata.h"

#include "common/base/block.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "master/chunks/chunk_table.h"
#include "master/master.h"
#include "master/namespace/namespace.h"
#include "master/store/keys.h"
#include "master/store/meta_log.h"
#include "master/store/meta_store.h"

namespace picket::bench {
namespace {

constexpr uint64_t kFilesPerSync = 200;
constexpr size_t kCacheBytes = 32 << 20;

void AddCoding(Batch* batch, const Shape& shape, uint64_t number, record::Chunk* chunk) {
  record::Chunk fragment = *chunk;
  fragment.set_inode(kFragmentInode.value);
  fragment.set_fragment_of(Shape::Chunk(number).value);
  fragment.set_replication(1);
  proto::Coding& coding = *chunk->mutable_coding();
  Shape::kCode.CopyTo(coding.mutable_code());
  coding.set_version(Shape::kVersion.value);
  for (uint32_t index = 0; index < Shape::kCode.fragments(); ++index) {
    const ChunkId id = Shape::Chunk(shape.Fragment(number, index));
    proto::Coding::Fragment& entry = *coding.add_fragments();
    entry.set_index(index);
    entry.set_id(id.value);
    entry.set_digest(fragment.digest());
    fragment.set_index(index);
    fragment.set_length(shape.LengthOf(shape.Fragment(number, index)));
    batch->Put(keys::Chunk(id), fragment);
  }
  batch->Put(keys::Shares(Shape::Chunk(number)), keys::EncodeU64(1));
}

}  // namespace

const std::string& Shape::CrcTable() {
  static const std::string table = [] {
    const uint32_t crc = Crc32c(std::string(kBlockSize, '\0'));
    std::string entries;
    for (uint64_t block = 0; block < BlocksIn(kChunkSize); ++block) PutFixed(&entries, crc);
    return entries;
  }();
  return table;
}

uint32_t Shape::Digest() {
  static const uint32_t digest = Crc32c(CrcTable());
  return digest;
}

struct MetadataMaker::Tables {
  Tables(Env& env, const std::string& dir)
      : store(env, MetaStore::Options{dir + "/meta", kCacheBytes}), names(env, store), chunks(store) {}
  MetaStore store;
  Namespace names;
  ChunkTable chunks;
};

MetadataMaker::MetadataMaker(Env& env) : env_(env) {}
MetadataMaker::~MetadataMaker() = default;

Task<Status> MetadataMaker::Make(std::string dir, Shape shape) {
  auto secret = co_await InitMaster(&env_, dir);
  if (!secret) co_return Fail(secret.error());
  tables_ = std::make_unique<Tables>(env_, dir);
  PICKET_CO_TRY(co_await tables_->store.Open());
  PICKET_CO_TRY(co_await tables_->names.Open());
  for (uint64_t file = 0; file < shape.files(); ++file) {
    PICKET_CO_TRY(AddFile(file, shape));
    if (file % kFilesPerSync == 0) PICKET_CO_TRY(co_await tables_->store.ReadBarrier());
  }
  // A start checks the newest entries of the log: as a rule they are of small changes, not of whole files.
  for (size_t change = 0; change < MetaLog::kRevisionsKept; ++change) {
    auto root = tables_->names.Get(kRootInode);
    if (!root) co_return Fail(root.error());
    Batch batch;
    tables_->names.PutInode(&batch, &*root);
    auto staged = tables_->store.Stage(std::move(batch));
    if (!staged) co_return Fail(staged.error());
  }
  co_return co_await tables_->store.ReadBarrier();
}

Status MetadataMaker::AddFile(uint64_t number, Shape shape) {
  auto& [store, names, chunks] = *tables_;
  Batch batch;
  if (number % Shape::kFilesPerDirectory == 0) {
    auto at = names.Resolve(nullptr, Shape::Directory(number), Purpose::kLive);
    if (!at) return Fail(at.error());
    auto made = names.MakeDirectory(&batch, &*at, true, {"bench", "bench", 0755});
    if (!made) return Fail(made.error());
    directory_ = made->id;
  }
  const uint64_t count = std::min(Shape::kChunksPerFile, shape.chunks - number * Shape::kChunksPerFile);
  Entry file = names.NewInode(&batch, kFileInode, {"bench", "bench", 0644});
  file.inode.set_replication(static_cast<uint32_t>(shape.replication));
  file.inode.set_chunk_size(Shape::kChunkSize);
  file.inode.set_chunk_count(count);
  file.inode.set_length(count * Shape::kChunkSize);
  file.inode.set_stored_bytes(count * Shape::kChunkSize);
  file.inode.set_generation(Shape::kGeneration.value);
  names.Link(&batch, directory_, Shape::File(number), &file);
  for (uint64_t index = 0; index < count; ++index) {
    record::Chunk chunk;
    chunk.set_inode(file.id.value);
    chunk.set_index(index);
    chunk.set_minted(Shape::kVersion.value);
    chunk.set_current(Shape::kVersion.value);
    chunk.set_generation(Shape::kGeneration.value);
    chunk.set_sealed(true);
    chunk.set_length(Shape::kChunkSize);
    chunk.set_digest(Shape::Digest());
    chunk.set_chunk_size(Shape::kChunkSize);
    chunk.set_replication(static_cast<uint32_t>(shape.replication));
    const uint64_t chunk_number = number * Shape::kChunksPerFile + index + 1;
    if (shape.coded) AddCoding(&batch, shape, chunk_number, &chunk);
    chunks.Put(&batch, Shape::Chunk(chunk_number), chunk);
  }
  auto staged = store.Stage(std::move(batch));
  return staged ? Status() : Fail(staged.error());
}

}  // namespace picket::bench

// picket-many-files: the backup of a cluster with many files that never was, for measurements of a master's start.
//
//   picket-many-files FILES DIRECTORY      makes DIRECTORY/secret and DIRECTORY/backup, for `picket-master restore`
//
// A thousand files in each directory, each of one sealed chunk of 64 MiB with three replicas.
#include <algorithm>
#include <charconv>
#include <cstdio>
#include <filesystem>
#include <fstream>
#include <string>

#include "master/metadata/store/backup_format.h"
#include "master/metadata/store/keys.h"
#include "proto/records.pb.h"

namespace picket::bench {
namespace {

constexpr uint64_t kFilesPerDirectory = 1000;
constexpr uint64_t kChunkBytes = 64 << 20;
constexpr uint64_t kEpoch = uint64_t{1} << 32;
constexpr size_t kPage = 256 << 10;

class Generator {
 public:
  Generator(uint64_t files, const std::filesystem::path& backup)
      : files_(files),
        directories_((files + kFilesPerDirectory - 1) / kFilesPerDirectory),
        out_(backup / BackupRowsFile(1), std::ios::binary) {}

  // Table by table, as the keys are ordered. Inodes: the root 1, then directories, then files; chunks are numbered as
  // files are.
  BackupManifest Run() {
    for (uint64_t i = 0; i < files_; ++i) Put(keys::Chunk(ChunkId(kEpoch | (i + 1))), Chunk(i));
    for (uint64_t d = 0; d < directories_; ++d) Link(InodeId(1), Name("d", d), Directory(d), 2);
    for (uint64_t i = 0; i < files_; ++i) Link(Directory(i / kFilesPerDirectory), Name("f", i), File(i), 1);
    record::Activation activation;
    activation.set_epoch(1);
    activation.set_nonce(1);
    activation.set_first_revision(1);
    Put(keys::Activation(1), activation);
    for (uint64_t i = 0; i < files_; ++i) Add(keys::FileChunk(File(i), 0), keys::EncodeU64(kEpoch | (i + 1)));
    Put(keys::Inode(InodeId(1)), Inode(2, InodeId(), ""));
    for (uint64_t d = 0; d < directories_; ++d) Put(keys::Inode(Directory(d)), Inode(2, InodeId(1), Name("d", d)));
    for (uint64_t i = 0; i < files_; ++i) {
      Put(keys::Inode(File(i)), Inode(1, Directory(i / kFilesPerDirectory), Name("f", i)));
    }
    record::LogEntry entry;
    entry.set_revision(1);
    entry.set_epoch(1);
    Put(keys::Log(1), entry);
    const uint64_t inodes = 1 + directories_ + files_;
    Add(keys::Counter("inodes"), keys::EncodeU64(inodes));
    Flush();
    BackupManifest manifest;
    manifest.backup = 1;
    manifest.epoch = Epoch{1, 1};
    manifest.revision = 1;
    manifest.inodes = inodes;
    manifest.rows = pages_.rows();
    manifest.bytes = pages_.bytes();
    manifest.crc = pages_.crc();
    return manifest;
  }
  bool good() { return out_.flush().good(); }

 private:
  InodeId Directory(uint64_t d) const { return InodeId(kEpoch | (d + 1)); }
  InodeId File(uint64_t i) const { return InodeId(kEpoch | (directories_ + i + 1)); }
  // Of one length, so that their order is that of the numbers.
  static std::string Name(const char* kind, uint64_t n) {
    const std::string digits = std::to_string(n);
    return kind + std::string(10 - std::min<size_t>(digits.size(), 10), '0') + digits;
  }
  record::Chunk Chunk(uint64_t i) const {
    record::Chunk chunk;
    chunk.set_inode(File(i).value);
    chunk.set_minted(kEpoch | 1);
    chunk.set_current(kEpoch | 1);
    chunk.set_generation(kEpoch | (i + 1));
    chunk.set_sealed(true);
    chunk.set_length(kChunkBytes);
    chunk.set_digest(static_cast<uint32_t>(i * 2654435761u));
    chunk.set_chunk_size(kChunkBytes);
    chunk.set_replication(3);
    return chunk;
  }
  static record::Inode Inode(uint32_t type, InodeId parent, std::string name) {
    record::Inode inode;
    inode.set_type(type);
    inode.set_mode(type == 2 ? 0755 : 0644);
    inode.set_owner("somebody");
    inode.set_group("users");
    inode.set_mtime_ns(1'700'000'000'000'000'000);
    inode.set_parent(parent.value);
    inode.set_name(std::move(name));
    inode.set_create_revision(1);
    inode.set_mod_revision(1);
    if (type == 2) return inode;
    inode.set_replication(3);
    inode.set_chunk_size(kChunkBytes);
    inode.set_chunk_count(1);
    inode.set_length(kChunkBytes);
    inode.set_stored_bytes(kChunkBytes);
    inode.set_generation(kEpoch | 1);
    return inode;
  }
  void Link(InodeId parent, const std::string& name, InodeId inode, uint32_t type) {
    record::Dentry dentry;
    dentry.set_inode(inode.value);
    dentry.set_type(type);
    Put(keys::Dentry(parent, name), dentry);
  }
  void Put(const std::string& key, const google::protobuf::MessageLite& value) { Add(key, value.SerializeAsString()); }
  void Add(const std::string& key, const std::string& value) {
    pages_.Add(key, value);
    if (pages_.size() >= kPage) Flush();
  }
  void Flush() { out_ << pages_.Take(); }

  const uint64_t files_;
  const uint64_t directories_;
  std::ofstream out_;
  BackupPages pages_;
};

int Main(int argc, char** argv) {
  uint64_t files = 0;
  const std::string count = argc == 3 ? argv[1] : "";
  const auto [end, error] = std::from_chars(count.data(), count.data() + count.size(), files);
  if (error != std::errc() || end != count.data() + count.size() || files == 0) {
    std::fprintf(stderr, "usage: picket-many-files FILES DIRECTORY\n");
    return 2;
  }
  const std::filesystem::path directory = argv[2];
  std::filesystem::create_directories(directory / "backup");
  const ClusterSecret secret{"00000000000000f1", std::string(kSecretBytes, 'x')};
  Generator generator(files, directory / "backup");
  BackupManifest manifest = generator.Run();
  manifest.cluster = secret.cluster;
  std::ofstream manifest_file(directory / "backup" / kBackupManifest);
  manifest_file << FormatManifest(manifest, secret);
  std::ofstream secret_file(directory / "secret");
  secret_file << FormatClusterSecret(secret);
  if (generator.good() && manifest_file.flush() && secret_file.flush()) return 0;
  std::fprintf(stderr, "picket-many-files: cannot write in %s\n", argv[2]);
  return 1;
}

}  // namespace
}  // namespace picket::bench

int main(int argc, char** argv) { return picket::bench::Main(argc, argv); }

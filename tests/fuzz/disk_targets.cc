// Files of a data directory, as a failing disk or a stranger leaves them.
#include <cstring>

#include "chunkserver/coding/fragment_header.h"
#include "chunkserver/disk/replica_format.h"
#include "chunkserver/disk/server_state.h"
#include "chunkserver/replica/put_record.h"
#include "chunkserver/replica/redo_log.h"
#include "chunkserver/replica/replica_file.h"
#include "chunkserver/store/replica_store.h"
#include "common/base/check.h"
#include "common/base/coding.h"
#include "common/base/crc32c.h"
#include "common/base/piece_crcs.h"
#include "tests/fuzz/target.h"
#include "tests/sim/world/node.h"
#include "tests/sim/world/world.h"

namespace picket::fuzz {
namespace {

// The last four of `size` bytes are made the checksum of those before.
std::string WithCrc(std::string_view input, size_t size) {
  std::string bytes(input.substr(0, size));
  bytes.resize(size);
  const uint32_t crc = Crc32c(std::string_view(bytes).substr(0, size - 4));
  std::memcpy(bytes.data() + size - 4, &crc, 4);
  return bytes;
}

cs::Slot OpenSlot() {
  cs::Slot slot;
  slot.sequence = 3;
  slot.cluster = "c1";
  slot.chunk = ChunkId(uint64_t{1} << 32 | 1);
  slot.inode = InodeId(uint64_t{1} << 32 | 2);
  slot.version = Version(uint64_t{1} << 32 | 3);
  slot.generation = Generation(uint64_t{1} << 32 | 4);
  slot.state = cs::ReplicaState::kOpen;
  slot.length = slot.durable_length = 100'000;
  slot.raised_in = Incarnation(1);
  slot.instance = InstanceId(5);
  slot.chunk_size = 1 << 20;
  slot.lineage = 6;
  return slot;
}

void DecodeSlots(std::string_view input) {
  auto judge = [](std::string_view bytes) {
    auto slot = cs::DecodeSlot(bytes);
    if (!slot) return;
    auto again = cs::DecodeSlot(cs::EncodeSlot(*slot));
    PICKET_CHECK(again && *again == *slot);
  };
  judge(input);
  const std::string fixed = WithCrc(input, cs::kSlotSize);
  judge(fixed);
  (void)cs::NewestSlot(fixed + WithCrc(input.size() > cs::kSlotSize ? input.substr(cs::kSlotSize) : "", cs::kSlotSize));
  (void)cs::NewestSlot(input);
  (void)cs::DecodeProgress(input);
  (void)cs::DecodeProgress(WithCrc(input, cs::kProgressSize));
}

std::vector<std::string> Slots() {
  cs::Slot sealed = OpenSlot();
  sealed.state = cs::ReplicaState::kSealed;
  return {cs::EncodeSlot(OpenSlot()), cs::EncodeSlot(sealed) + cs::EncodeSlot(OpenSlot()),
          cs::EncodeProgress({6, 100'001, 7})};
}

// The padding is added here, so that inputs stay short.
void ParseFragmentHeaders(std::string_view input) {
  constexpr size_t kFixed = FragmentLayout::kHeaderFixedBytes;
  std::string repaired = WithCrc(input, kFixed).append(input.substr(std::min(kFixed, input.size())));
  repaired.resize(2 * kBlockSize);
  for (const std::string_view bytes : {input, std::string_view(repaired)}) {
    const auto header = cs::FragmentHeader::Parse(bytes);
    PICKET_CHECK(!header || bytes.starts_with(header->Encode().view()));
  }
}

std::vector<std::string> FragmentHeaders() {
  std::vector<std::string> seeds;
  for (const ErasureCode code : kErasureCodes) {
    cs::FragmentHeader header;
    header.index = code.data;
    header.of.chunk = ChunkId(1);
    header.of.version = header.of.fragment_version = Version(1, 3);
    header.of.length = (code.data * FragmentLayout::kPieceSize) + 1;
    header.of.chunk_size = 64 << 20;
    header.of.code = code;
    for (uint32_t i = 0; i < code.fragments(); ++i) header.of.fragments.push_back({ChunkId(2 + i), std::nullopt});
    header.crcs.assign(BlocksIn(header.of.length), 7);
    header.of.digest = cs::DigestOfCrcs(header.crcs);
    seeds.emplace_back(header.Encode().view().substr(0, FragmentLayout::kHeaderFixedBytes + (4 * header.crcs.size())));
  }
  return seeds;
}

void DecodeServer(std::string_view input) {
  for (const std::string& bytes : {std::string(input), WithCrc(input, cs::kServerSlotSize)}) {
    auto numbers = cs::DecodeServerSlot(bytes);
    if (!numbers) continue;
    auto again = cs::DecodeServerSlot(cs::EncodeServerSlot(*numbers));
    PICKET_CHECK(again && *again == *numbers);
  }
}

std::vector<std::string> Servers() { return {cs::ServerState::Initial(ServerId(7))}; }

void DecodeRedo(std::string_view input) {
  for (const std::string& bytes : {std::string(input), WithCrc(input, cs::kRedoHeadSize)}) {
    auto head = cs::DecodeRedoHead(bytes);
    if (head) PICKET_CHECK(cs::DecodeRedoHead(cs::EncodeRedoHead(*head)) == *head);
  }
}

std::vector<std::string> Redos() {
  return {cs::EncodeRedoHead({.instance = InstanceId(5), .sequence = 3, .block = 1, .size = 10, .crc = 7}),
          cs::EncodeRedoHead({.instance = InstanceId(5), .sequence = 3, .size = 18, .kind = cs::RedoHead::Kind::kTail})};
}

constexpr uint64_t kPutLogNumber = 0x1234;

std::string OnePut(cs::PutRecord record, std::string_view data) {
  record.durable = 0;
  std::string log = cs::EncodePut(record, kPutLogNumber, 0);
  const size_t extent = cs::PutExtent(log.size(), data.size());
  if (!data.empty()) log += cs::EncodePutTable(PieceCrcs(0, data));
  log += data;
  log.resize(extent);
  return log;
}

void DecodePuts(std::string_view input) {
  // The same with a first head whose checksum fits.
  std::string fixed(input);
  if (fixed.size() >= 48) {
    const size_t slot = std::min<size_t>(LoadFixed<uint16_t>(fixed.data() + 32), fixed.size() - 48);
    StoreFixed(fixed.data() + 44, Crc32c(std::string_view(fixed).substr(48, slot), Crc32c(fixed.data(), 44)));
  }
  for (const std::string_view bytes : {input, std::string_view(fixed)}) {
    for (const auto& found : cs::PutScanner(bytes, kPutLogNumber).Finish().found) {
      if (!found.whole) continue;
      PICKET_CHECK(found.data_at + found.record.size <= bytes.size());
      const auto again =
          cs::PutScanner(OnePut(found.record, bytes.substr(found.data_at, found.record.size)), kPutLogNumber).Finish();
      PICKET_CHECK(again.found.size() == 1 && again.found[0].whole && again.found[0].record.slot == found.record.slot);
    }
  }
}

std::vector<std::string> PutLogs() {
  const std::string data = "a small replica";
  cs::PutRecord record;
  record.slot = OpenSlot();
  record.slot.state = cs::ReplicaState::kSealed;
  record.slot.length = record.slot.durable_length = record.size = static_cast<uint32_t>(data.size());
  record.crc = Crc32c(data);
  return {OnePut(record, data)};
}

// ---- a whole data directory ----------------------------------------------------------------------

Task<> WriteFile(Env* env, std::string path, std::string bytes) {
  auto file = co_await env->fs().Open(path, OpenMode::kCreate);
  PICKET_CHECK(file.has_value());
  auto written = co_await (*file)->WriteAt(0, Buffer::Copy(bytes));
  PICKET_CHECK(written.has_value());
}

struct Boot {
  // What a chunkserver does with its replicas before it talks to anybody.
  static Task<> Run(sim::Node* node, std::vector<std::pair<std::string, std::string>> files) {
    const std::string dir = "/d";
    auto made = co_await node->fs().MakeDir(dir);
    PICKET_CHECK(made.has_value());
    auto inited = co_await cs::ReplicaStore::Init(node, dir);
    PICKET_CHECK(inited.has_value());
    co_await WriteFile(node, dir + "/server_state", cs::ServerState::Initial(ServerId(7)));
    for (auto& [name, bytes] : files) co_await WriteFile(node, dir + "/replicas/" + name, std::move(bytes));
    cs::ServerState state(*node);
    auto opened = co_await state.Open(dir + "/server_state", ServerId(7));
    PICKET_CHECK(opened.has_value());
    cs::ReplicaStore::Options options;
    options.dir = dir;
    options.cluster = "c1";
    cs::ReplicaStore store(*node, options);
    auto started = co_await store.Open(&state);
    (void)started;  // a directory that cannot be served is an error, with its name
  }
};

std::string MetaFile(const cs::Slot& slot, std::string_view data) {
  std::string meta(cs::kTableOffset + cs::TableBytes(slot.chunk_size), '\0');
  const std::string encoded = cs::EncodeSlot(slot);
  meta.replace(slot.sequence % 2 * cs::kSlotSize, cs::kSlotSize, encoded);
  const std::string progress =
      cs::EncodeProgress({slot.lineage, data.size(), Crc32c(data.substr(data.size() / kBlockSize * kBlockSize))});
  meta.replace(cs::kProgressOffset, progress.size(), progress);
  for (uint64_t block = 0; block < BlocksIn(data.size()); ++block) {
    const uint32_t crc = Crc32c(data.substr(block * kBlockSize, kBlockSize));
    std::memcpy(meta.data() + cs::kTableOffset + block * 4, &crc, 4);
  }
  return meta;
}

// Starts from a good replica with a redo record, and changes what the input says: bytes at places, lengths, and
// whether checksums are made to fit afterwards.
void OpenDirectory(std::string_view input) {
  Choices choices(input);
  const cs::Slot slot = OpenSlot();
  std::string data(100'123, 'x');
  std::string redo =
      cs::EncodeRedoHead(
          {.instance = slot.instance, .sequence = slot.sequence, .block = 0, .size = 9, .crc = Crc32c("overwrote")}) +
      "overwrote";
  std::string meta = MetaFile(slot, data);
  std::string* const files[] = {&meta, &data, &redo};
  const uint8_t fit = choices.Byte();
  for (size_t changes = choices.Below(32); changes > 0 && !choices.empty(); --changes) {
    std::string& file = *files[choices.Below(3)];
    if (choices.Below(8) == 0) {
      file.resize(choices.Below(2) == 0 ? file.size() * choices.Below(100) / 100 : file.size() + choices.Below(5000));
      continue;
    }
    const size_t at = &file == &meta && choices.Below(2) == 0 ? slot.sequence % 2 * cs::kSlotSize + choices.Below(256)
                                                              : choices.Below(65'536);
    const std::string_view bytes = choices.Bytes(1 + choices.Below(8));
    if (at + bytes.size() <= file.size()) file.replace(at, bytes.size(), bytes);
  }
  for (const uint64_t at : {uint64_t{0}, cs::kSlotSize}) {
    if ((fit & 1) && meta.size() >= at + cs::kSlotSize && meta[at] != 0)
      meta.replace(at, cs::kSlotSize, WithCrc(meta.substr(at), cs::kSlotSize));
  }
  if ((fit & 2) && redo.size() >= cs::kRedoHeadSize)
    redo.replace(0, cs::kRedoHeadSize, WithCrc(redo, cs::kRedoHeadSize));

  std::vector<std::pair<std::string, std::string>> named{{cs::ReplicaFile::MetaName(slot.chunk), meta}};
  if (!(fit & 4)) named.emplace_back(cs::ReplicaFile::DataName(slot.chunk), data);
  if (!(fit & 8)) named.emplace_back(cs::ReplicaFile::RedoName(slot.chunk), redo);
  if (fit & 16) named.emplace_back(std::string(choices.Bytes(20)).append("x.meta"), meta.substr(0, 5000));
  std::erase_if(named,
                [](const auto& file) { return file.first.find_first_of(std::string("/\0", 2)) != std::string::npos; });

  sim::World world;
  sim::Node& node = world.AddNode("server");
  node.Start();
  const bool ended = sim::RunTask(world, node, Boot::Run(&node, std::move(named)));
  PICKET_CHECK(ended && !world.failed());
}

std::vector<std::string> Directories() {
  return {std::string(1, '\0'), std::string("\x03\x04\x00\x01\x00\x20\x03\xff\xff\xff\xff", 11),
          std::string("\x03\x02\x02\x01\x00\x08\x01\xff", 8)};
}

}  // namespace

const Target kSlot = {"slot", "slots and the progress page of a meta file", DecodeSlots, Slots, 5000};
const Target kFragmentHeader = {"fragment_header", "the header of a fragment", ParseFragmentHeaders, FragmentHeaders, 2000};
const Target kServerState = {"server_state", "a chunkserver's own numbers", DecodeServer, Servers, 5000};
const Target kRedo = {"redo", "the head of an overwritten block's record", DecodeRedo, Redos, 5000};
const Target kPutLog = {"put_log", "a log of small replicas", DecodePuts, PutLogs, 5000};
const Target kReplicaDir = {"replica_dir", "the files of a replica, at a start", OpenDirectory, Directories, 150};

}  // namespace picket::fuzz

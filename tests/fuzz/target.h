// What is fuzzed: functions that take any bytes. A finding is a crash, a sanitizer's report, or a broken PICKET_CHECK.
//
// Each is independent of what ran before it, so that an input alone reproduces a finding. libFuzzer drives them
// (fuzz_main.cc); the default suite replays the corpus, the seeds and inputs derived from them (corpus_test.cc).
#pragma once

#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace picket::fuzz {

struct Target {
  std::string_view name;
  std::string_view what;
  void (*run)(std::string_view input);
  std::vector<std::string> (*seeds)();  // good input, made by the code of today
  int derived;                          // how many inputs the default suite derives from the seeds
};

std::span<const Target> Targets();
const Target* Find(std::string_view name);

// Defined where their subject is; Targets() lists them.
extern const Target kFrame, kRecordFrame, kSequencer;              // wire_targets.cc
extern const Target kTlsFrame;                                     // tls_target.cc
extern const Target kDigestMd5, kSaslName;                         // sasl_targets.cc
extern const Target kWrappedRpc, kDataHandshake;                   // sasl_stream_targets.cc
extern const Target kSlot, kServerState, kRedo, kPutLog, kReplicaDir;  // disk_targets.cc
extern const Target kFragmentHeader;                               // disk_targets.cc
extern const Target kHadoopToken, kAccountFiles;                   // token_targets.cc
extern const Target kBackup;                                       // backup_target.cc
extern const Target kPath, kConfig, kUnits, kArguments, kCliText;  // text_targets.cc
extern const Target kNameRules, kWebCredential;                    // kerberos_targets.cc
extern const Target kMessage;                                      // message_target.cc
extern const Target kMaster, kChunkserver;                         // service_targets.cc
extern const Target kHadoopRpc, kHdfsPacket, kHttp;                // gateway_targets.cc
extern const Target kS3Request, kS3Body, kS3Xml, kS3Attribute;     // s3_targets.cc
extern const Target kS3Form, kS3FormPolicy, kS3HeaderValue;        // s3_targets.cc
extern const Target kS3Cors, kS3Lifecycle, kS3Policy, kS3Acl;      // s3_targets.cc

// Decisions and values from an input's front; zeros when it is used up.
class Choices {
 public:
  explicit Choices(std::string_view input) : left_(input) {}
  bool empty() const { return left_.empty(); }
  uint8_t Byte() {
    if (left_.empty()) return 0;
    const uint8_t byte = static_cast<uint8_t>(left_[0]);
    left_.remove_prefix(1);
    return byte;
  }
  // Below `n`, which is at least 1.
  size_t Below(size_t n) { return (n <= 256 ? Byte() : Byte() * size_t{256} + Byte()) % n; }
  uint64_t Number() {
    uint64_t n = 0;
    for (int i = 0; i < 8; ++i) n = n << 8 | Byte();
    return n;
  }
  std::string_view Bytes(size_t size) {
    const std::string_view bytes = left_.substr(0, size);
    left_.remove_prefix(bytes.size());
    return bytes;
  }
  std::string_view Rest() { return Bytes(left_.size()); }

 private:
  std::string_view left_;
};

}  // namespace picket::fuzz

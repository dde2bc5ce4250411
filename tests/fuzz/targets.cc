#include "tests/fuzz/target.h"

namespace picket::fuzz {

std::span<const Target> Targets() {
  static const Target all[] = {kHadoopToken, kAccountFiles,
                               kFrame,  kRecordFrame, kSequencer, kSlot,    kServerState, kRedo,   kPutLog, kReplicaDir,
                               kPath,   kConfig,      kUnits,     kArguments, kCliText, kMessage, kMaster, kChunkserver,
                               kBackup, kHadoopRpc,   kHdfsPacket, kHttp, kTlsFrame, kDigestMd5, kSaslName, kNameRules, kWebCredential,
                               kWrappedRpc, kDataHandshake, kFragmentHeader, kS3Request, kS3Body, kS3Xml, kS3Attribute,
                               kS3Form, kS3FormPolicy, kS3HeaderValue, kS3Cors, kS3Lifecycle, kS3Policy, kS3Acl};
  return all;
}

const Target* Find(std::string_view name) {
  for (const Target& target : Targets()) {
    if (target.name == name) return &target;
  }
  return nullptr;
}

}  // namespace picket::fuzz

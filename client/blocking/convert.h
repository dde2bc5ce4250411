// The master's answers as the public library's structures, and its options as the core's. Pure, but for the umask.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "client/core/acl.h"
#include "client/core/file_system.h"
#include "common/env/posix/process/os_user.h"
#include "picket/client.h"
#include "proto/client_master.pb.h"
#include "proto/operations.pb.h"
#include "proto/quarantine.pb.h"
#include "proto/repair.pb.h"

namespace picket::client {

FileStatus Public(const proto::FileStatus& from, std::string path);
SpecialFile Public(const proto::SpecialFile& from);
ChunkInfo Public(const proto::ChunkLocation& from, std::string path);
ChunkCoding Public(const proto::Coding& from, uint64_t chunk_length);
CodingTotals Public(const proto::CodingTotals& from);
CodingProgress Public(const proto::CodingProgress& from);
ConversionInfo Public(const proto::RepairStatusResponse::Conversion& from);
Summary Public(const proto::SummaryResponse& from);
ClusterInfo Public(const proto::ClusterReportResponse& from, std::string master);
RepairInfo Public(const proto::RepairStatusResponse& from);
SafeModeInfo Public(const proto::SafeModeResponse& from);
ServerDutyInfo Public(const proto::ServerAdminResponse::State& from);
BalanceInfo Public(const proto::BalanceResponse& from);
LeaseInfo Public(const proto::LeaseInfo& from);
std::vector<QuarantineEntry> Public(const proto::QuarantineResponse& from);
AdoptReport Public(const proto::AdoptResponse& from);
std::vector<AclEntry> PublicAcl(const proto::Acl& acl);

proto::AclEntry WireAclEntry(const AclEntry& entry);
proto::Conditions ToProto(const Conditions& from);
SessionOptions SessionOf(const Conditions& conditions, std::string writer_id, uint32_t soft_limit_ms,
                         uint32_t hard_limit_ms);
CreateFileOptions ToCore(const CreateOptions& from, uint32_t umask = OsUmask());
AppendFileOptions ToCore(const AppendOptions& from);

// "/a" + "b" → "/a/b"; "/" + "b" → "/b".
std::string Join(std::string_view directory, std::string_view name);

}  // namespace picket::client

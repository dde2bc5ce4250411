#include "master/tools/restore_cluster.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "common/base/mutation.h"
#include "common/identity/cluster_secret.h"
#include "common/identity/data_dir.h"
#include "common/identity/restore_report_text.h"
#include "master/metadata/store/keys.h"
#include "master/metadata/store/timeline.h"
#include "master/operations/disaster/lost_rights.h"
#include "master/operations/disaster/metadata_replay.h"
#include "master/operations/disaster/security_merge.h"
#include "master/operations/security/authority.h"
#include "master/operations/security/principals.h"
#include "master/options/master_options.h"
#include "master/tools/restore.h"
#include "master/tools/restore_keys.h"

namespace picket {
namespace {

constexpr int kMaxRestoreWarnings = 20;

std::pair<uint64_t, uint64_t> AgeOf(const ReplayedMetadata& metadata) {
  return {metadata.outline.LastActivation().timeline(), metadata.outline.position().revision};
}

std::vector<Endpoint> ChunkserversIn(const MetadataOutline& outline) {
  std::vector<Endpoint> servers;
  for (const proto::Hop& hop : outline.Chunkservers()) servers.push_back(EndpointOf(hop));
  return servers;
}

Task<Result<RestoreKeys>> LoadRestoreKeys(Env* env, ClusterRestoreOptions options, ClusterSecret secret) {
  if (options.ca.empty()) co_return RestoreKeys();
  PICKET_CO_ASSIGN(saved, co_await LoadAuthorities(env, options.ca));
  if (!options.from.empty()) {
    const ChunkserverSurvey nobody(*env, secret);
    MetadataReplay replay(*env, secret, {}, nobody, /*with_log=*/false);
    PICKET_CO_ASSIGN(backup, co_await replay.Run({options.from}, nullptr));
    std::ranges::copy(ChunkserversIn(backup.outline), std::back_inserter(options.chunkservers));
  }
  co_return co_await RecoverKeys(env, std::move(secret), std::move(saved), std::move(options.chunkservers));
}

std::string SourceOf(const ReplayedMetadata& metadata) {
  if (metadata.base.backup.empty()) return "the archive on chunkserver " + metadata.base.server.ToString();
  const bool continued = metadata.outline.position().revision > metadata.base_revision;
  return "the backup " + metadata.base.backup + (continued ? " and the archive's log" : "");
}

class ClusterRestore {
 public:
  ClusterRestore(Env& env, ClusterRestoreOptions options, ClusterSecret secret, RestoreKeys keys)
      : env_(env),
        options_(std::move(options)),
        secret_(std::move(secret)),
        keys_(std::move(keys)),
        survey_(env, secret_),
        replay_(env, secret_, Keys(), survey_, !options_.backup_only) {}

  Task<Result<std::string>> Run() {
    co_await survey_.Ask(options_.chunkservers);
    PICKET_CO_TRY(survey_.CheckReleases());
    PICKET_CO_TRY(CheckNamedServers());
    PICKET_CO_TRY(co_await survey_.CheckNoMaster({}));
    auto metadata = co_await FindNewest();
    if (!metadata) co_return Fail(metadata.error());
    PICKET_CO_TRY(CheckAuthority(RestoredSecurity(metadata->outline)));
    // The metadata name further servers, which may have more.
    const size_t files = CountArchiveFiles();
    co_await survey_.Ask(ChunkserversIn(metadata->outline));
    PICKET_CO_TRY(survey_.CheckReleases());
    PICKET_CO_TRY(co_await survey_.CheckNoMaster(MastersIn(metadata->outline)));
    if (survey_.answered().empty()) co_return Fail(NoChunkserver());
    if (CountArchiveFiles() != files && !options_.backup_only) metadata = co_await FindNewest();
    if (!metadata) co_return Fail(metadata.error());
    PICKET_CO_TRY(CheckAuthority(RestoredSecurity(metadata->outline)));
    PICKET_CO_ASSIGN(report, Plan(*metadata));
    if (!options_.dry_run) PICKET_CO_TRY(co_await WriteDirectory(*metadata, report));
    co_return DescribeRestore(report) +
        (options_.dry_run ? "Nothing was changed"
                          : fmt::format("Start the master on {}. It calls the chunkservers, and finishes the restore",
                                        options_.dir));
  }

 private:
  std::vector<ArchiveKey> Keys() const {
    std::vector<ArchiveKey> keys = {ArchiveKey::Derive(secret_, nullptr)};
    for (const auto& [id, key] : keys_.all) {
      const pki::Authority authority{key, "", id};
      keys.push_back(ArchiveKey::Derive(secret_, &authority));
    }
    return keys;
  }

  size_t CountArchiveFiles() const {
    size_t files = 0;
    for (const auto& [at, server] : survey_.answered()) files += server.files.size();
    return files;
  }

  proto::SecurityState RestoredSecurity(const MetadataOutline& outline) const {
    proto::SecurityState state = outline.Security();
    // Metadata from before a rotation get the CAs that the servers have now.
    const bool has_all_keys = std::cmp_equal(keys_.authorities.size(), keys_.present.authorities_size());
    if (keys_.all.contains(state.signing()) && has_all_keys && keys_.present.number() > state.number()) {
      CopyAuthorities(keys_.present, &state);
    }
    state.clear_masters();  // a rotation would wait for them
    if (keys_.all.contains(UnsavedAuthority(state))) SetUnsavedAuthority("", &state);
    return state;
  }

  // Then the newest metadata are not lost, but locked.
  bool LacksKeyOfArchive() const {
    std::optional<ArchiveName> newest;
    for (const auto& [at, server] : survey_.answered()) {
      if (!server.files.empty()) newest = std::max(newest.value_or(ArchiveName()), server.files.rbegin()->first);
    }
    return keys_.lacks_signing_key() || (newest && std::ranges::count(Keys(), newest->key, &ArchiveKey::id) == 0);
  }

  static std::set<Endpoint> MastersIn(const MetadataOutline& outline) {
    std::set<Endpoint> masters;
    const proto::SecurityState security = outline.Security();
    for (const std::string& address : security.masters()) {
      if (const auto master = ParseEndpoint(address)) masters.insert(*master);
    }
    return masters;
  }

  Error Unusable(const Endpoint& at, Error error) const {
    error.message = fmt::format("chunkserver {}: {}", at.ToString(), error.message);
    if (error.code == Code::kPermissionDenied) {
      error.next_step =
          keys_.authorities.empty()
              ? "if its cluster has TLS, give --ca with the copy of authority.pem; otherwise check --secret"
              : "check that --secret and --ca are of its cluster, and that the CA is the present one";
    } else if (error.code != Code::kWrongCluster && error.code != Code::kConflict) {
      error.next_step = "start it, or give the address of another chunkserver";
      if (!keys_.authorities.empty())
        error.next_step +=
            "; if it runs, check that --secret and --ca are of its cluster, and that the CA is the present one";
    }
    return error;
  }

  Error NoChunkserver() const {
    if (survey_.failed().empty()) {
      return Error(Code::kNotFound, "the metadata name no chunkserver").WithNextStep("give one with --chunkserver");
    }
    return Unusable(survey_.failed().begin()->first, survey_.failed().begin()->second);
  }

  // A server that is down is no mistake, as long as another one answers.
  Status CheckNamedServers() const {
    for (const Endpoint& at : options_.chunkservers) {
      const auto failed = survey_.failed().find(at);
      if (failed == survey_.failed().end()) continue;
      const Code code = failed->second.code;
      const bool wrong = code == Code::kWrongCluster || code == Code::kConflict || code == Code::kPermissionDenied;
      if (wrong || (survey_.answered().empty() && options_.from.empty())) return Fail(Unusable(at, failed->second));
    }
    return {};
  }

  Task<Result<ReplayedMetadata>> FindNewest() {
    std::optional<ReplayedMetadata> newest;
    if (!options_.from.empty()) {
      auto backup = co_await replay_.Run({options_.from}, nullptr);
      if (!backup || options_.backup_only) co_return backup;
      newest = std::move(*backup);
    }
    std::optional<Error> first_failure;
    unreadable_bases_.clear();
    for (const RestoreBase& base : replay_.ArchivedBases()) {
      auto archived = co_await replay_.Run(base, nullptr);
      if (archived) {
        if (!newest || AgeOf(*archived) > AgeOf(*newest)) newest = std::move(*archived);
        break;
      }
      unreadable_bases_.push_back(archived.error().message);
      if (!first_failure) first_failure = archived.error();
    }
    if (newest) co_return std::move(*newest);
    if (first_failure && first_failure->code == Code::kPermissionDenied) co_return Fail(*first_failure);
    co_return Fail(
        Error(first_failure ? first_failure->code : Code::kNotFound,
              first_failure
                  ? fmt::format("no copy of the metadata archive can be read; {}", fmt::join(unreadable_bases_, "; "))
                  : "no chunkserver that answers has a metadata archive")
            .WithNextStep(survey_.failed().empty() ? "give a backup with --from"
                                                   : fmt::format("start chunkserver {}, or give a backup with --from",
                                                                 survey_.failed().begin()->first.ToString())));
  }

  Status CheckAuthority(const proto::SecurityState& state) const {
    if (state.authorities().empty() && !keys_.authorities.empty()) {
      return Fail(Error(Code::kInvalidArgument, "these metadata are of a cluster without TLS")
                      .WithNextStep("leave out --ca; if they are older than the CA, use 'picket-master restore' and "
                                    "'picket-master new-ca'"));
    }
    // The chunkservers are asked with a certificate of the newest CA in the file.
    const auto given = [this](const auto& entry) {
      return !keys_.authorities.empty() && keys_.authorities.back().id == entry.id();
    };
    if (state.authorities().empty() || std::ranges::any_of(state.authorities(), given)) return {};
    return Fail(Error(Code::kPermissionDenied, "these metadata are of a cluster with TLS, and need the key of CA " +
                                                   state.signing().substr(0, 16))
                    .WithNextStep("give --ca with the copy of authority.pem in which it is the newest; if it has been "
                                  "retired since, use 'picket-master restore' and 'picket-master new-ca' instead"));
  }

  // Why newer metadata than these must exist, or have existed; empty if nothing shows that.
  std::string EvidenceOfLoss(const ReplayedMetadata& metadata) const {
    const auto [timeline, revision] = AgeOf(metadata);
    const proto::ArchiveDirectory directory = survey_.Directory();
    if (directory.timeline() > timeline) return "they are from before an earlier restore";
    const uint64_t archived = std::max(metadata.log_end, directory.timeline() == timeline ? directory.revision() : 0);
    if (archived > revision) return fmt::format("the archive had revision {}", archived);
    if (!metadata.ends_cleanly && !metadata.damage.empty()) return "the end of the archive is damaged";
    if (!metadata.base.backup.empty()) return "";  // nobody expects a backup to be up to date
    for (const auto& [at, server] : survey_.answered()) {
      if (server.hello.timeline() > timeline) return "they are from before an earlier restore";
      if (server.hello.timeline() == timeline && server.settled_revision > revision &&
          !PICKET_MUTANT(restore_archive_lag)) {
        return fmt::format("the archive was behind: chunkserver {} has known revision {} for several seconds",
                           at.ToString(), server.settled_revision);
      }
      if (server.hello.epoch().number() > metadata.outline.LastActivation().epoch()) {
        return fmt::format("chunkserver {} has seen a later master, in epoch {}", at.ToString(),
                           server.hello.epoch().number());
      }
    }
    return "";
  }

  std::vector<std::string> Warnings(const ReplayedMetadata& metadata) const {
    std::vector<std::string> warnings = unreadable_bases_;
    warnings.insert(warnings.end(), metadata.damage.begin(), metadata.damage.end());
    const proto::ArchiveDirectory directory = survey_.Directory();
    for (const proto::Hop& hop : directory.servers()) {
      const auto failed = survey_.failed().find(EndpointOf(hop));
      if (failed == survey_.failed().end()) continue;
      warnings.insert(warnings.begin(), fmt::format("archive server {} could not be asked: {}",
                                                    failed->first.ToString(), failed->second.message));
    }
    return warnings;
  }

  // The master takes them over before it admits anybody (security_recovery.h).
  Revocations LaterRevocations(const MetadataOutline& outline) const {
    return MissedRevocations(outline.Security(), keys_.present, env_.WallNanos());
  }

  void ReportSecurity(const MetadataOutline& outline, bool loses_changes, proto::RestoreReport* report) const {
    if (keys_.authorities.empty()) return;
    if (const Revocations later = LaterRevocations(outline); !later.empty()) {
      report->add_warnings(fmt::format("revoked after that time, and still refused: {}; 'picket user add' admits again",
                                       DescribeRevocations(later)));
    }
    if (!loses_changes) return;
    if (keys_.present.authorities().empty()) {
      report->add_warnings("no chunkserver could be asked who was revoked since; revoke them again");
    }
    report->add_warnings(
        "chunkservers do not know of these changes, so repeat any since that time: removing a volume's "
        "grant or a master; changing a user's groups or rights; 'user import'; changing modes, ACLs or bucket "
        "policies");
  }

  std::vector<std::string> PresentSuperusers(const MetadataOutline& outline) const {
    std::vector<std::string> names = outline.Superusers();
    for (const auto& revocation : LaterRevocations(outline)) {
      if (revocation.role() == proto::Principal::USER && RevokesAll(revocation)) std::erase(names, revocation.name());
    }
    return names;
  }

  Result<proto::RestoreReport> Plan(const ReplayedMetadata& metadata) const {
    const MetadataOutline& outline = metadata.outline;
    proto::RestoreReport report;
    report.set_phase(proto::RestoreReport::WRITTEN);
    report.set_source(SourceOf(metadata));
    report.set_revision(outline.position().revision);
    report.set_revision_ns(metadata.revision_ns);
    report.set_names(outline.Counter("inodes"));
    for (const std::string& warning : Warnings(metadata)) {
      if (report.warnings_size() < kMaxRestoreWarnings) report.add_warnings(warning);
    }
    if (!options_.backup_only && !options_.accept_loss && LacksKeyOfArchive()) {
      return Fail(NeedsAnotherKey("the newest metadata archive"));
    }
    const std::string loss = options_.backup_only ? "" : EvidenceOfLoss(metadata);
    if (!loss.empty() && !options_.accept_loss && !PICKET_MUTANT(restore_newest)) {
      return Fail(
          Error(Code::kHistoryLost,
                fmt::format("the newest metadata that can be read end at revision {}, but {}{}", report.revision(),
                            loss, report.warnings().empty() ? "" : "; " + report.warnings(0)))
              .WithNextStep("start all chunkservers and try again, or give a newer backup with --from; to give "
                            "up the later changes, add --accept-loss"));
    }
    if (!loss.empty()) report.add_warnings("accepted loss: " + loss);
    ReportSecurity(outline, !loss.empty() || !metadata.base.backup.empty(), &report);

    uint64_t timeline = std::max({outline.LastActivation().timeline(), outline.Counter(keys::kAdoptedTimeline),
                                  outline.Counter(keys::kRestoredTimeline)});
    const std::vector<proto::Hop> known = outline.Chunkservers();
    for (const auto& [at, server] : survey_.answered()) {
      timeline = std::max(timeline, server.hello.timeline());
      report.set_seen_revision(std::max(report.seen_revision(), server.seen_revision));
      if (server.hello.epoch().number() > outline.LastActivation().epoch()) {
        report.set_seen_revision(std::max(report.seen_revision(), report.revision() + 1));  // that master's start
      }
      const auto same = [&](const proto::Hop& hop) {
        return hop.server() == server.hello.server() && EndpointOf(hop) == at;
      };
      if (std::ranges::any_of(known, same)) continue;
      proto::Hop* hop = report.add_servers();
      hop->set_server(server.hello.server());
      hop->set_host(at.host);
      hop->set_port(at.port);
    }
    report.set_timeline(TimelineAbove(timeline, env_.WallNanos()));
    return report;
  }

  uint32_t NextEpoch(const MetadataOutline& outline) const {
    auto highest = static_cast<uint32_t>(outline.Counter(keys::kAdoptedEpoch));
    highest = std::max(highest, outline.LastActivation().epoch());
    for (const auto& [at, server] : survey_.answered()) highest = std::max(highest, server.hello.epoch().number());
    return highest + (PICKET_MUTANT(restore_epoch_leaps) ? 1 : kRestoreEpochLeap);
  }

  Task<Status> Fill(DatabaseFiller* filler, ReplayedMetadata verified, proto::RestoreReport report) {
    PICKET_CO_TRY(co_await filler->Open());
    PICKET_CO_ASSIGN(written, co_await replay_.Run(verified.base, filler));
    if (written.outline.position() != verified.outline.position()) {
      const std::string why = written.damage.empty() ? "" : ": " + written.damage.back();
      co_return Fail(Error(Code::kUnavailable, "the archive could not be read again" + why).WithNextStep("try again"));
    }
    CommitGroup::Rows rows;
    rows[keys::Counter(keys::kAdoptedEpoch)] = keys::EncodeU64(NextEpoch(verified.outline));
    rows[keys::Counter(keys::kAdoptedTimeline)] = keys::EncodeU64(report.timeline());
    // This ends the invitations and delegation tokens, of which some may have been used up since.
    rows[keys::Counter(keys::kRestoredTimeline)] = keys::EncodeU64(report.timeline());
    if (!keys_.authorities.empty()) {
      rows[Principals::StateKey()] = RestoredSecurity(verified.outline).SerializeAsString();
    }
    const bool goes_back = !verified.base.backup.empty() || !EvidenceOfLoss(verified).empty();
    rows[keys::Counter(kRestoreGoesBack)] = keys::EncodeU64(goes_back ? 1 : 0);
    rows[keys::Counter(keys::kRestore)] = report.SerializeAsString();
    PICKET_CO_TRY(co_await filler->Commit(std::move(rows), verified.outline.LastActivation().epoch()));
    co_return co_await filler->Checkpoint(report.revision() + 1);
  }

  Task<Status> FillDirectory(ReplayedMetadata verified, proto::RestoreReport report) {
    DatabaseFiller filler(env_, options_.dir + "/" + std::string(kMetadataDir));
    const Status filled = co_await Fill(&filler, verified, std::move(report));
    co_await filler.Close();
    if (!filled || keys_.authorities.empty()) co_return filled;
    co_return co_await SaveSecurity(&verified.outline);
  }

  // Commands read these files before the master's first start.
  Task<Status> SaveSecurity(const MetadataOutline* outline) {
    const std::string dir = fmt::format("{}/{}", options_.dir, kSecurityDir);
    SecurityView security;
    security.Set(RestoredSecurity(*outline));
    PICKET_CO_TRY(co_await SaveSecurityState(&env_.fs(), dir, security.state()));
    const std::vector<std::pair<std::string_view, std::string>> files = {
        {kTrustedPem, security.Trusted()},
        {kRestoredSuperusersFile, fmt::format("{}", fmt::join(PresentSuperusers(*outline), "\n"))},
        {kAuthorityPem, FormatAuthorities(keys_.authorities)}};
    for (const auto& [name, text] : files) {
      PICKET_CO_TRY(co_await WriteFileAtomic(&env_.fs(), fmt::format("{}/{}", dir, name), text));
    }
    co_return Status();
  }

  Task<Status> WriteDirectory(ReplayedMetadata verified, proto::RestoreReport report) {
    std::function<Task<Status>()> fill = [&] { return FillDirectory(verified, report); };
    std::vector<std::string> filled = {std::string(kMetadataDir), std::string(kSecurityDir)};
    co_return co_await InitDataDir(&env_, options_.dir, "master", secret_.cluster, ServerId(),
                                   FilesOfRestoredMaster(secret_, report.revision_ns()), std::move(fill),
                                   std::move(filled));
  }

  Env& env_;
  const ClusterRestoreOptions options_;
  const ClusterSecret secret_;
  const RestoreKeys keys_;
  ChunkserverSurvey survey_;
  MetadataReplay replay_;
  std::vector<std::string> unreadable_bases_;
};

}  // namespace

Task<Result<std::string>> RestoreCluster(Env* env, ClusterRestoreOptions options) {
  PICKET_CO_ASSIGN(secret, co_await LoadClusterSecret(&env->fs(), options.secret));
  if (!options.dry_run && co_await env->fs().Exists(options.dir + "/" + kIdentityFile)) {
    co_return Fail(Error(Code::kAlreadyExists, options.dir + " is already a server's directory")
                       .WithNextStep("if it was restored, start the master on it; if it is damaged, move it away"));
  }
  PICKET_CO_ASSIGN(keys, co_await LoadRestoreKeys(env, options, secret));
  ClusterRestore restore(*env, std::move(options), std::move(secret), std::move(keys));
  co_return co_await restore.Run();
}

}  // namespace picket

#include "common/daemon/process_metrics.h"

#include <dirent.h>
#include <sys/resource.h>
#include <unistd.h>

#include <algorithm>
#include <ctime>
#include <fstream>
#include <sstream>
#include <string>
#include <vector>

namespace picket {
namespace {

struct ProcessStat {
  double cpu_ticks = 0;
  double threads = 0;
  double start_ticks = 0;  // since the machine's
  double virtual_bytes = 0;
  double resident_pages = 0;
};

// proc(5): the name in parentheses may hold anything; the third field follows it.
ProcessStat ReadStat() {
  std::ifstream file("/proc/self/stat");
  std::string text;
  std::getline(file, text);
  std::istringstream rest(text.substr(std::min(text.rfind(')') + 2, text.size())));
  std::vector<std::string> fields;
  for (std::string field; rest >> field;) fields.push_back(field);
  const auto number = [&fields](size_t proc_field) {
    return proc_field - 3 < fields.size() ? std::strtod(fields[proc_field - 3].c_str(), nullptr) : 0.0;
  };
  return {number(14) + number(15), number(20), number(22), number(23), number(24)};
}

double BootTime() {
  std::ifstream file("/proc/stat");
  for (std::string line; std::getline(file, line);) {
    if (line.starts_with("btime ")) return std::strtod(line.c_str() + 6, nullptr);
  }
  return 0;
}

double OpenFiles() {
  DIR* dir = ::opendir("/proc/self/fd");
  if (dir == nullptr) return 0;
  double count = 0;
  while (const dirent* entry = ::readdir(dir)) count += entry->d_name[0] != '.';
  ::closedir(dir);
  return count - 1;  // that of the look itself
}

struct Step {
  ProtocolEvent::Kind kind;
  const char* name;
  const char* help;
};
using Kind = ProtocolEvent::Kind;
constexpr Step kMasterSteps[] = {
    {Kind::kVersionMinted, "picket_chunk_versions_minted_total", "Version numbers of chunks reserved."},
    {Kind::kVersionCommitted, "picket_chunk_versions_committed_total", "Sets of replicas committed under a version."},
    {Kind::kLeaseGranted, "picket_lease_grants_total", "Primary leases granted."},
    {Kind::kGenerationMinted, "picket_generations_minted_total", "Generations of write sessions."},
    {Kind::kRecoveryBegun, "picket_lease_recoveries_total", "Stalled writers fenced, each attempt."},
    {Kind::kChunkSealed, "picket_chunks_sealed_total", "Seals committed."},
};
constexpr Step kChunkserverSteps[] = {
    {Kind::kMarkRaised, "picket_marks_raised_total", "Marks of replicas raised, durably."},
    {Kind::kReplicaCreated, "picket_replicas_created_total", "Replicas created."},
    {Kind::kReplicaDeleted, "picket_replicas_deleted_total", "Replicas moved to quarantine."},
    {Kind::kReplicaSealed, "picket_replicas_sealed_total", "Replicas sealed."},
    {Kind::kMutationApplied, "picket_mutations_applied_total", "Packets and records applied."},
    {Kind::kMutationRefused, "picket_mutations_refused_total", "Packets and records refused by the fence."},
};

}  // namespace

void MeasureProcess(MetricsPage* page) {
  const ProcessStat stat = ReadStat();
  const auto ticks = static_cast<double>(::sysconf(_SC_CLK_TCK));
  page->Counter("process_cpu_seconds_total", "User and system CPU time.", stat.cpu_ticks / ticks);
  page->Gauge("process_start_time_seconds", "Since the Unix epoch.", BootTime() + stat.start_ticks / ticks);
  page->Gauge("process_threads", "Threads.", stat.threads);
  page->Gauge("process_virtual_memory_bytes", "Virtual memory.", stat.virtual_bytes);
  page->Gauge("process_resident_memory_bytes", "Resident memory.",
              stat.resident_pages * static_cast<double>(::sysconf(_SC_PAGESIZE)));
  page->Gauge("process_open_fds", "Open file descriptors.", OpenFiles());
  rlimit limit{};
  if (::getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    page->Gauge("process_max_fds", "Limit of open file descriptors.", static_cast<double>(limit.rlim_cur));
  }
}

void MeasureEnvironment(const PosixEnv& env, std::string_view program, MetricsPage* page) {
  const bool master = program == "picket-master";
  page->Gauge("picket_build_info", "Always 1.", 1, {{"version", PICKET_VERSION}, {"program", std::string(program)}});
  page->Histogram("picket_file_sync_seconds", "Syncs of files, the wait for a free thread included.", env.syncs());
  using Seconds = std::chrono::duration<double>;
  page->Counter("picket_loop_cpu_seconds_total", "CPU time of the main event loop's thread.",
                Seconds(posix::TurnMeter::ThreadCpu()).count());  // this runs on the loop
  page->Gauge("picket_loop_longest_turn_seconds", "CPU time of that loop's longest turn in the last 5 to 10 minutes.",
              Seconds(env.longest_turn()).count());
  page->Gauge("picket_loop_longest_stall_seconds", "Elapsed time of that loop's longest turn in the last 5 to 10 minutes.",
              Seconds(env.longest_stall()).count());
  page->Counter("picket_io_jobs_total", "Steps that the main event loop gave to I/O threads.",
                static_cast<double>(env.io_jobs()));
  if (master) {
    page->Histogram("picket_metadata_write_seconds", "Writes of the metadata store, each with its sync.",
                    env.database_work());
  }
  for (const Step& step : master ? std::span<const Step>(kMasterSteps) : std::span<const Step>(kChunkserverSteps)) {
    page->Counter(step.name, step.help, static_cast<double>(env.events(step.kind)));
  }
}

}  // namespace picket

#include "tests/sim/runner/isolated.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <sys/time.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cstdio>
#include <cstdlib>
#include <sstream>

#include "common/base/check.h"

namespace picket::sim {
namespace {

constexpr unsigned kHangSeconds = 300;  // of processor time, for one run

// A run never waits for anything real, so one that hangs uses the processor. A busy machine does not count against it.
void LimitProcessorTime() {
  const itimerval limit{.it_value = {.tv_sec = kHangSeconds}};
  PICKET_CHECK(::setitimer(ITIMER_PROF, &limit, nullptr) == 0);
}

Outcome ToOutcome(const Plan& plan, const RunResult& r) {
  Outcome o;
  o.seed = plan.seed;
  o.finished = true;
  o.hash = r.hash;
  o.virtual_seconds = static_cast<double>(r.virtual_time.count()) * 1e-9;
  o.workloads = fmt::format("{}", fmt::join(plan.work, "+"));
  o.summary = r.summary;
  o.marks = r.marks;
  if (r.violation) {
    o.invariant = r.violation->invariant;
    o.violation_seconds = static_cast<double>(r.violation->time.count()) * 1e-9;
    o.detail = r.violation->detail;
  }
  return o;
}

// One line, fields separated by tabs.
std::string Encode(const Outcome& o) {
  std::string detail = o.detail;
  for (char& c : detail) {
    if (c == '\n' || c == '\t') c = ' ';
  }
  std::string marks;
  for (const auto& [mark, times] : o.marks) marks += fmt::format("{}{} {}", marks.empty() ? "" : " ", mark, times);
  return fmt::format("{}\t{:016x}\t{}\t{}\t{}\t{}\t{}\t{}\t{}\n", o.seed, o.hash, o.virtual_seconds, o.workloads,
                     o.summary, o.invariant.empty() ? "-" : o.invariant, o.violation_seconds, marks, detail);
}

Outcome Decode(const std::string& line) {
  std::vector<std::string> f;
  std::istringstream in(line);
  for (std::string field; std::getline(in, field, '\t');) f.push_back(field);
  f.resize(9);
  Outcome o;
  o.finished = true;
  o.seed = std::strtoull(f[0].c_str(), nullptr, 10);
  o.hash = std::strtoull(f[1].c_str(), nullptr, 16);
  o.virtual_seconds = std::strtod(f[2].c_str(), nullptr);
  o.workloads = f[3];
  o.summary = f[4];
  if (f[5] != "-") o.invariant = f[5];
  o.violation_seconds = std::strtod(f[6].c_str(), nullptr);
  std::istringstream marks(f[7]);
  uint64_t times = 0;
  for (std::string mark; marks >> mark >> times;) o.marks[mark] = times;
  o.detail = f[8];
  return o;
}

Outcome Died(uint64_t seed, int status) {
  Outcome o;
  o.seed = seed;
  if (WIFSIGNALED(status) && WTERMSIG(status) == SIGPROF) {
    o.invariant = "hang";
    o.detail = fmt::format("the run takes more than {} s of processor time", kHangSeconds);
  } else {
    o.invariant = "abort";
    o.detail = WIFSIGNALED(status) ? fmt::format("the process died by signal {}", WTERMSIG(status))
                                   : fmt::format("the process ended with status {}", WEXITSTATUS(status));
  }
  return o;
}

void WriteAll(int fd, const std::string& text) {
  for (size_t done = 0; done < text.size();) {
    const ssize_t n = ::write(fd, text.data() + done, text.size() - done);
    if (n <= 0) return;
    done += static_cast<size_t>(n);
  }
}

}  // namespace

Outcome RunForked(const Plan& plan, const RunOptions& options) {
  int ends[2];
  PICKET_CHECK(::pipe(ends) == 0);
  std::fflush(nullptr);
  const pid_t child = ::fork();
  PICKET_CHECK(child >= 0);
  if (child == 0) {
    ::close(ends[0]);
    LimitProcessorTime();
    WriteAll(ends[1], Encode(ToOutcome(plan, Run(plan, options))));
    ::_exit(0);
  }
  ::close(ends[1]);
  std::string text;
  char buffer[4096];
  for (ssize_t n; (n = ::read(ends[0], buffer, sizeof buffer)) > 0;) text.append(buffer, static_cast<size_t>(n));
  ::close(ends[0]);
  int status = 0;
  ::waitpid(child, &status, 0);
  if (text.ends_with('\n')) return Decode(text.substr(0, text.size() - 1));
  return Died(plan.seed, status);
}

void ServeRange(const Scenario& scenario, uint64_t first, uint64_t last) {
  for (uint64_t seed = first; seed <= last; ++seed) {
    LimitProcessorTime();
    const Plan plan = Draw(scenario, seed);
    WriteAll(STDOUT_FILENO, Encode(ToOutcome(plan, Run(plan))));
  }
}

void RunRange(const std::string& program, const std::vector<std::string>& arguments, uint64_t first, uint64_t last,
              size_t padding, const std::function<void(const Outcome&)>& done) {
  while (first <= last) {
    int ends[2];
    PICKET_CHECK(::pipe2(ends, O_CLOEXEC) == 0);
    std::fflush(nullptr);
    const pid_t child = ::fork();
    PICKET_CHECK(child >= 0);
    if (child == 0) {
      ::dup2(ends[1], STDOUT_FILENO);
      ::setenv("PICKET_SIM_PADDING", std::string(padding, 'x').c_str(), 1);
      std::vector<std::string> args = {program, "serve", "--seeds", fmt::format("{}..{}", first, last)};
      args.insert(args.end(), arguments.begin(), arguments.end());
      std::vector<char*> argv;
      for (auto& a : args) argv.push_back(a.data());
      argv.push_back(nullptr);
      ::execv(program.c_str(), argv.data());
      ::_exit(127);
    }
    ::close(ends[1]);
    FILE* in = ::fdopen(ends[0], "r");
    char* line = nullptr;
    size_t capacity = 0;
    while (::getline(&line, &capacity, in) > 0) {
      std::string text(line);
      if (!text.ends_with('\n')) break;
      text.pop_back();
      const Outcome o = Decode(text);
      first = o.seed + 1;
      done(o);
    }
    std::free(line);
    std::fclose(in);
    int status = 0;
    ::waitpid(child, &status, 0);
    if (first <= last) done(Died(first++, status));
  }
}

}  // namespace picket::sim

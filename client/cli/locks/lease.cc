#include <fmt/format.h>
#include <fmt/ranges.h>

#include <chrono>
#include <future>
#include <limits>

#include "client/cli/locks/mounts.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

using client::Client;
using client::LeaseHolder;
using client::LeaseInfo;

constexpr std::chrono::milliseconds kLook{500};  // between two looks of a wait

std::string Seconds(int64_t ms) { return fmt::format("{:.1f} s", static_cast<double>(ms) / 1000.0); }

std::string LeftText(int64_t ms) { return ms <= 0 ? fmt::format("expired {} ago", Seconds(-ms)) : Seconds(ms); }

// The sessions of a volume's only writer end only with its attachment.
bool IsUnlimited(const LeaseInfo& lease) { return lease.soft_limit_ms == std::numeric_limits<uint32_t>::max(); }

std::string HolderText(const Output& out, const LeaseHolder& holder) {
  std::string text = holder.client;
  if (!holder.user.empty()) text += " " + out.Name(holder.user);
  if (!holder.host.empty()) text += " on " + out.Name(holder.host);
  if (!holder.writer_id.empty()) text += fmt::format(" (writer {})", out.Name(holder.writer_id));
  return text;
}

std::string HoldersText(const Output& out, const LeaseInfo& lease) {
  std::vector<std::string> holders;
  for (const LeaseHolder& holder : lease.holders) holders.push_back(HolderText(out, holder));
  return holders.empty() ? "-" : fmt::format("{}", fmt::join(holders, ", "));
}

std::string ModeText(const LeaseInfo& lease) {
  return lease.lock && lease.mode == "exclusive" ? "exclusive_lock" : lease.mode;
}

void List(Context& context, Client& client, const std::string& under) {
  const auto leases = client.Leases(under);
  if (!leases) return context.Fail(under, leases.error());
  if (leases->empty() && !under.empty()) {
    // A name that is mistyped is not the same as a file that nobody writes.
    const auto found = client.Stat(under);
    if (!found) return context.Fail(under, found.error());
    context.Warn(under, "no file at or below this path is open or locked");
  }
  if (context.options.json) {
    context.out.PrintJson({{"leases", FactsOfEach(*leases)}});
    return;
  }
  using enum Table::Align;
  Table table({{"MODE"}, {"GENERATION", kRight}, {"SOFT LEFT", kRight}, {"HARD LEFT", kRight}, {"HOLDER"}, {"PATH"}});
  for (const LeaseInfo& lease : *leases) {
    std::string path = context.out.Name(lease.path);
    if (lease.pending) path += " (replaced at close)";
    const auto left = [&lease](int64_t ms) { return IsUnlimited(lease) ? "no limit" : LeftText(ms); };
    table.Add({ModeText(lease), TokenText(lease.generation), left(lease.soft_left_ms), left(lease.hard_left_ms),
               lease.recovering ? fmt::format("recovery: {}", lease.phase) : HoldersText(context.out, lease),
               std::move(path)});
  }
  if (!leases->empty()) {
    context.out.Write(table.Render());
  }
}

void PrintRecovery(Output& out, const LeaseInfo& lease) {
  out.Print("  recovery {} (attempt {}) at version {}: {}; cause: {}\n", TokenText(lease.attempt),
            lease.attempts, TokenText(lease.recovery_version), lease.phase, out.Name(lease.reason));
  if (!lease.stalled_holder.empty()) out.Print("  stalled holder: {}\n", lease.stalled_holder);
  out.Print("  waits for: {}\n", lease.waiting_for.empty() ? "nobody" : out.Name(lease.waiting_for));
  if (lease.answers.empty()) return;
  using enum Table::Align;
  Table table({{"SERVER"}, {"ANSWER"}, {"VERSION", kRight}, {"BYTES", kRight}, {"STATE"}, {""}});
  for (const client::RecoveryAnswer& answer : lease.answers) {
    const bool answered = answer.state == "answered";
    table.Add({answer.server, answer.state, answered ? TokenText(answer.version) : "-",
               answered ? fmt::format("{}", answer.length) : "-",
               !answered       ? "-"
               : answer.sealed ? fmt::format("sealed by {}", TokenText(answer.sealed_generation))
               : answer.clean  ? "open"
                               : "open, unclean",
               out.Name(answer.error)});
  }
  out.Write(table.Render(2));
}

void PrintLimits(Output& out, const LeaseInfo& lease) {
  if (IsUnlimited(lease)) return out.Write("  no limits: the session lasts while its mount holds the volume\n");
  out.Print("  soft limit {}: {}\n", Seconds(lease.soft_limit_ms),
            lease.soft_left_ms <= 0
                ? "expired, another writer may take over the file"
                : fmt::format("another writer may take over the file in {}", Seconds(lease.soft_left_ms)));
  out.Print("  hard limit {}: {}\n", Seconds(lease.hard_limit_ms),
            lease.hard_left_ms <= 0 ? "expired, the master closes the file"
                                    : fmt::format("the master closes the file in {}", Seconds(lease.hard_left_ms)));
}

void Show(Context& context, Client& client, const std::string& path) {
  const auto state = client.ShowLease(path);
  if (!state) return context.Fail(path, state.error());
  if (context.options.json) {
    context.out.PrintJson({{"path", path},
                           {"open", state->open},
                           {"lease", state->open ? FactsOf(state->lease) : Json()},
                           {"lock_delay_left_ms", state->lock_delay_left_ms},
                           {"generation", state->status.generation}});
    return;
  }
  Output& out = context.out;
  if (!state->open) {
    out.Print("{}: nobody is writing it; its last generation is {}\n", out.Name(path),
              TokenText(state->status.generation));
    if (state->lock_delay_left_ms > 0) {
      out.Print("  its lock was not released: the lock-delay blocks others for another {}\n", Seconds(state->lock_delay_left_ms));
    }
    return;
  }
  const LeaseInfo& lease = state->lease;
  out.Print("{}: {}, generation {}\n", out.Name(path), ModeText(lease), TokenText(lease.generation));
  for (const LeaseHolder& holder : lease.holders) {
    out.Print("  holder {}, renewed {} ago\n", HolderText(out, holder), Seconds(holder.renewed_ms_ago));
  }
  PrintLimits(out, lease);
  if (lease.open_chunk != 0) out.Print("  open chunk {}\n", HexId(lease.open_chunk));
  for (const uint64_t chunk : lease.open_chunks) {
    if (chunk != lease.open_chunk) out.Print("  also open  {}\n", HexId(chunk));
  }
  if (lease.recovering) {
    PrintRecovery(out, lease);
  } else {
    out.Write("  no recovery is under way\n");
  }
}

// Until the file is closed. Whom that waits for is said whenever it changes.
client::Result<client::Recovered> AwaitClosed(Context& context, Client& client, const std::string& path) {
  auto closed = std::async(std::launch::async, [&] { return client.RecoverLease(path, /*wait=*/true); });
  std::string said;
  while (closed.wait_for(kLook) != std::future_status::ready) {
    const auto state = client.ShowLease(path);
    if (!state || !state->open || state->lease.waiting_for.empty() || state->lease.waiting_for == said) continue;
    said = state->lease.waiting_for;
    const std::string line = fmt::format("{} waits for {}", context.out.Name(path), context.out.Name(said));
    if (context.options.json) {
      context.Note(line);
    } else {
      context.out.Print("{}\n", line);
      context.out.Flush();
    }
  }
  return closed.get();
}

void Recover(Context& context, Client& client, const std::string& path, bool wait) {
  const auto recovered = wait ? AwaitClosed(context, client, path) : client.RecoverLease(path, /*wait=*/false);
  if (!recovered) return context.Fail(path, recovered.error());
  context.Succeed();
  if (context.options.json) {
    context.out.PrintJson({{"path", path},
                           {"closed", recovered->closed},
                           {"generation", recovered->generation},
                           {"length", recovered->status.length}});
  } else if (recovered->closed) {
    context.out.Print("{} is closed at {} bytes\n", context.out.Name(path), recovered->status.length);
  } else {
    context.out.Print("{}: its old writer is fenced by generation {}; to follow the recovery: picket lease show {}\n",
                      context.out.Name(path), TokenText(recovered->generation), ShellQuoted(path));
  }
}

}  // namespace

int RunLease(Context& context, const std::vector<std::string>& args) {
  std::string under;
  bool wait = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--path", under, "PATH", "Only this file, or the files below this directory")
      .Flag("--wait", wait, "Also wait until the file is closed")
      .Words(words, Arguments::kAnyNumber);
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (verb == "mounts") return RunLeaseMounts(context, words);
  if (verb == "detach") return RunLeaseDetach(context, words);
  if (verb == "ls" && !words.empty()) return context.UsageError("ls: a path is given with --path");
  if (verb != "ls" && words.empty()) return context.UsageError(fmt::format("{}: a path is required", verb));
  if (verb == "show" && words.size() > 1 && context.options.json) {
    return context.UsageError("show --json: one path at a time");
  }
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  if (verb == "ls") List(context, *client, under.empty() ? "" : ResolvePath(under, client->user()));
  for (const std::string& word : words) {
    const std::string path = ResolvePath(word, client->user());
    if (verb == "show") {
      Show(context, *client, path);
    } else {
      Recover(context, *client, path, wait);
    }
  }
  return context.Finish();
}

}  // namespace picket::cli

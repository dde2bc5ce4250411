// picket-model: goes through every state of a model of the protocol and says what it found.
//
//   picket-model run chunk ops=1 mints=3 recoveries=1     one configuration; prints the trace of a violation
//   picket-model suite tests/model/configurations.txt     all of them: each must end as it says
//   picket-model suite FILE --long                        also those that take minutes
//   picket-model fields                                   what can be set, with its default
//
// Exit code: 0 as expected, 1 not, 2 usage.
#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <fstream>
#include <iostream>
#include <optional>
#include <set>
#include <sstream>

#include "tests/model/chunk_model.h"
#include "tests/model/features/archive_model.h"
#include "tests/model/features/attachment_model.h"
#include "tests/model/features/coding_model.h"
#include "tests/model/features/group_model.h"
#include "tests/model/features/guard_model.h"
#include "tests/model/features/holder_model.h"
#include "tests/model/features/lock_model.h"
#include "tests/model/features/name_model.h"
#include "tests/model/features/object_model.h"
#include "tests/model/features/order_model.h"
#include "tests/model/features/packing_model.h"
#include "tests/model/features/publish_model.h"
#include "tests/model/features/put_model.h"
#include "tests/model/features/queue_model.h"
#include "tests/model/features/read_model.h"
#include "tests/model/features/record_model.h"
#include "tests/model/features/refusal_model.h"
#include "tests/model/features/restore_model.h"
#include "tests/model/features/session_model.h"
#include "tests/model/features/sharing_model.h"
#include "tests/model/features/stream_model.h"
#include "tests/model/features/suspension_model.h"
#include "tests/model/features/token_model.h"
#include "tests/model/features/volume_model.h"
#include "tests/model/features/watch_model.h"
#include "tests/model/search.h"

namespace picket::model {
namespace {

template <class Model, class Rules>
std::optional<SearchResult> RunSmall(std::span<const Field<Rules>> fields, const std::vector<std::string>& assignments,
                                     std::span<const Field<Rules>> bounds = {}) {
  constexpr uint64_t kMaxStates = 10'000'000;
  Rules rules;
  for (const std::string& assignment : assignments) {
    if (!SetField(fields, assignment, &rules) && !SetField(bounds, assignment, &rules)) return std::nullopt;
  }
  Model model(rules);
  return Search(model).Run(kMaxStates);
}

// Null: there is no such model, or it does not have such a field.
std::optional<SearchResult> Run(const std::string& model, const std::vector<std::string>& assignments) {
  if (model == "puts") return RunSmall<PutModel, PutRules>(kPutRules, assignments);
  if (model == "records") return RunSmall<RecordModel, RecordRules>(kRecordRules, assignments);
  if (model == "sessions") return RunSmall<SessionModel, SessionRules>(kSessionRules, assignments);
  if (model == "streams") return RunSmall<StreamModel, StreamRules>(kStreamRules, assignments);
  if (model == "group") return RunSmall<GroupModel, GroupConfiguration>(kGroupRules, assignments, kGroupBounds);
  if (model == "refusals")
    return RunSmall<RefusalModel, RefusalConfiguration>(kRefusalRules, assignments, kRefusalBounds);
  if (model == "reads") return RunSmall<ReadModel, ReadRules>(kReadRules, assignments);
  if (model == "watch") return RunSmall<WatchModel, WatchRules>(kWatchRules, assignments);
  if (model == "restore") return RunSmall<RestoreModel, RestoreRules>(kRestoreRules, assignments, kRestoreBounds);
  if (model == "archive") return RunSmall<ArchiveModel, ArchiveRules>(kArchiveRules, assignments);
  if (model == "packing") return RunSmall<PackingModel, PackingRules>(kPackingRules, assignments, kPackingBounds);
  if (model == "suspension") return RunSmall<SuspensionModel, SuspensionRules>(kSuspensionRules, assignments);
  if (model == "attachments") return RunSmall<AttachmentModel, AttachmentRules>(kAttachmentRules, assignments);
  if (model == "names") return RunSmall<NameModel, NameRules>(kNameRules, assignments, kNameBounds);
  if (model == "locks") return RunSmall<LockModel, LockRules>(kLockRules, assignments);
  if (model == "guards") return RunSmall<GuardModel, GuardRules>(kGuardRules, assignments);
  if (model == "holders") return RunSmall<HolderModel, HolderRules>(kHolderRules, assignments);
  if (model == "volumes") return RunSmall<VolumeModel, VolumeRules>(kVolumeRules, assignments);
  if (model == "tokens") return RunSmall<TokenModel, TokenRules>(kTokenRules, assignments);
  if (model == "queue") return RunSmall<QueueModel, QueueRules>(kQueueRules, assignments);
  if (model == "publish") return RunSmall<PublishModel, PublishRules>(kPublishRules, assignments);
  if (model == "order") return RunSmall<OrderModel, OrderRules>(kOrderRules, assignments, kOrderBounds);
  if (model == "objects") return RunSmall<ObjectModel, ObjectRules>(kObjectRules, assignments);
  if (model == "coding") return RunSmall<CodingModel, CodingRules>(kCodingRules, assignments);
  if (model == "sharing") return RunSmall<SharingModel, SharingRules>(kSharingRules, assignments);
  if (model != "chunk") return std::nullopt;
  Configuration config;
  for (const std::string& assignment : assignments) {
    if (!config.Set(assignment)) return std::nullopt;
  }
  ChunkModel chunk(config);
  return Search(chunk).Run(static_cast<uint64_t>(config.bounds.max_states));
}

std::string Summary(const SearchResult& r) {
  const std::string counts = std::to_string(r.states) + " states, " + std::to_string(r.steps) + " steps";
  switch (r.end) {
    case SearchResult::End::kExhausted:
      return "no violation in any state: " + counts;
    case SearchResult::End::kBound:
      return "no violation as far as it went: " + counts;
    case SearchResult::End::kViolation:
      return "VIOLATION " + r.violation + ": after " + counts;
  }
  return {};
}

// One line of the file: "holds|breaks [long] MODEL [INVARIANT] key=value…"; '#' begins a comment.
struct Line {
  bool holds = true;
  bool is_long = false;
  std::string model;
  std::string invariant;  // that must be broken: how the violation's text begins
  std::vector<std::string> assignments;
};
std::optional<Line> Parse(const std::string& text) {
  std::istringstream words(text);
  Line line;
  std::string word;
  if (!(words >> word) || (word != "holds" && word != "breaks")) return std::nullopt;
  line.holds = word == "holds";
  if (!(words >> line.model)) return std::nullopt;
  line.is_long = line.model == "long";
  if (line.is_long && !(words >> line.model)) return std::nullopt;
  if (!line.holds && !(words >> line.invariant)) return std::nullopt;
  while (words >> word) line.assignments.push_back(word);
  return line;
}

// The rules of which no line shows that something breaks without them.
std::vector<std::string> NeverTakenOut(const std::vector<Line>& lines) {
  std::set<std::string> out;
  const auto add = [&](const std::string& model, auto fields) {
    for (const auto& field : fields) out.insert(model + " " + std::string(field.name) + "=0");
  };
  add("chunk", ChunkRules());
  add("puts", std::span(kPutRules));
  add("records", std::span(kRecordRules));
  add("sessions", std::span(kSessionRules));
  add("streams", std::span(kStreamRules));
  add("group", std::span(kGroupRules));
  add("refusals", std::span(kRefusalRules));
  add("reads", std::span(kReadRules));
  add("watch", std::span(kWatchRules));
  add("restore", std::span(kRestoreRules));
  add("archive", std::span(kArchiveRules));
  add("packing", std::span(kPackingRules));
  add("suspension", std::span(kSuspensionRules));
  add("attachments", std::span(kAttachmentRules));
  add("names", std::span(kNameRules));
  add("locks", std::span(kLockRules));
  add("guards", std::span(kGuardRules));
  add("holders", std::span(kHolderRules));
  add("volumes", std::span(kVolumeRules));
  add("tokens", std::span(kTokenRules));
  add("queue", std::span(kQueueRules));
  add("publish", std::span(kPublishRules));
  add("order", std::span(kOrderRules));
  add("objects", std::span(kObjectRules));
  add("coding", std::span<const Field<CodingRules>>(kCodingRules));
  add("sharing", std::span(kSharingRules));
  for (const Line& line : lines) {
    if (line.holds) continue;
    for (const std::string& assignment : line.assignments) out.erase(line.model + " " + assignment);
  }
  return {out.begin(), out.end()};
}

// Which lines of a file are run.
struct Selection {
  bool with_long = false;
  std::vector<std::string> only;  // models; empty: all
  std::vector<std::string> skip;

  bool Has(const Line& line) const {
    const auto names = [&](const auto& models) { return std::ranges::find(models, line.model) != models.end(); };
    return (with_long || !line.is_long) && (only.empty() || names(only)) && !names(skip);
  }
};

int RunSuite(const std::string& path, const Selection& selection) {
  std::ifstream file(path);
  if (!file) {
    std::cerr << "picket-model: " << path << " cannot be read\n";
    return 2;
  }
  std::vector<Line> lines;
  int passed = 0;
  int failed = 0;
  int number = 0;
  std::string text;
  while (std::getline(file, text)) {
    ++number;
    if (text.empty() || text.front() == '#') continue;
    const auto line = Parse(text);
    if (line) lines.push_back(*line);
    if (line && !selection.Has(*line)) continue;
    const auto begin = std::chrono::steady_clock::now();
    const auto result = line ? Run(line->model, line->assignments) : std::nullopt;
    if (!result) {
      std::cerr << "picket-model: " << path << ":" << number << ": not understood: " << text << "\n";
      return 2;
    }
    const double seconds = std::chrono::duration<double>(std::chrono::steady_clock::now() - begin).count();
    const bool as_expected =
        line->holds ? result->end == SearchResult::End::kExhausted : result->violation.starts_with(line->invariant);
    ++(as_expected ? passed : failed);
    char time[32];
    std::snprintf(time, sizeof time, "%.1f s", seconds);
    std::cout << (as_expected ? "ok     " : "FAILED ") << text << "\n       " << Summary(*result) << ", " << time
              << std::endl;
    if (!as_expected) std::cout << result->trace;
  }
  for (const std::string& rule : NeverTakenOut(lines)) {
    std::cout << "FAILED no line shows what breaks with " << rule << "\n";
    ++failed;
  }
  std::cout << passed << " as expected, " << failed << " not\n";
  return failed == 0 && passed > 0 ? 0 : 1;
}

}  // namespace
}  // namespace picket::model

int main(int argc, char** argv) {
  CLI::App app("Goes through every state of a model of the protocol.", "picket-model");
  app.require_subcommand(1);
  std::string model;
  std::string path;
  std::vector<std::string> assignments;
  picket::model::Selection selection;
  CLI::App* run = app.add_subcommand("run", "one configuration");
  run->add_option("MODEL", model,
                  "chunk, puts, packing, sharing, suspension, records, sessions, streams, "
                  "attachments, names, locks, guards, holders, volumes, tokens, queue, order, objects, publish, "
                  "coding, group, restore, archive, refusals, reads or watch")
      ->required();
  run->add_option("FIELDS", assignments, "key=value");
  CLI::App* suite = app.add_subcommand("suite", "every configuration of a file: each must end as it says");
  suite->add_option("FILE", path)->required();
  suite->add_flag("--long", selection.with_long, "also those that take minutes");
  suite->add_option("--only", selection.only, "run only the configurations of these models");
  suite->add_option("--skip", selection.skip, "do not run the configurations of these models");
  CLI::App* fields = app.add_subcommand("fields", "what can be set of the model \"chunk\", with its default");
  try {
    app.parse(argc, argv);
  } catch (const CLI::ParseError& e) {
    return app.exit(e) == 0 ? 0 : 2;
  }
  if (fields->parsed()) {
    std::cout << picket::model::Configuration().Describe();
    return 0;
  }
  if (suite->parsed()) return picket::model::RunSuite(path, selection);
  const auto result = picket::model::Run(model, assignments);
  if (!result) {
    std::cerr << "picket-model: no such model, or a field that it does not have; see picket-model fields\n";
    return 2;
  }
  std::cout << picket::model::Summary(*result) << "\n" << result->trace;
  return result->end == picket::model::SearchResult::End::kViolation ? 1 : 0;
}

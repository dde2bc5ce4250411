#include "client/cli/shell/arguments.h"

#include <fmt/format.h>

#include <CLI/CLI.hpp>
#include <algorithm>
#include <chrono>
#include <map>

#include "client/cli/output/text.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/given_fence.h"
#include "client/cli/shell/help_text.h"
#include "client/cli/shell/subcommands.h"
#include "client/cli/shell/uri.h"
#include "common/base/number.h"
#include "common/obs/bare_size.h"
#include "common/obs/units.h"

namespace picket::cli {
namespace {

// One dash and a long name, as hdfs spells them; CLI11 would read a bundle of short flags.
constexpr std::pair<std::string_view, std::string_view> kHdfsSpellings[] = {
    {"-skipTrash", "--skip-trash"},
    {"-immediate", "--immediate"},
    {"-help", "--help"},
};

// In the other commands, hdfs takes an option that follows a path for another path.
constexpr std::string_view kHdfsOptionsAnywhere[] = {"dfsadmin", "fsck", "getfattr", "setfattr"};

// CLI11 takes "[a,b]" for a list of two; a byte in front of the bracket prevents it.
constexpr char kGuard = '\x01';

void Guard(std::string* arg) {
  if (arg->starts_with('[') || arg->starts_with(kGuard)) arg->insert(arg->begin(), kGuard);
}
void Unguard(std::string* value) {
  const bool guarded = value->size() > 1 && value->front() == kGuard && ((*value)[1] == '[' || (*value)[1] == kGuard);
  if (guarded) value->erase(value->begin());
}

uint64_t SizeOfOption(const std::string& option, const std::string& text) {
  const auto bytes = ParseBytes(text);
  if (!bytes) throw CLI::ValidationError(option, fmt::format("\"{}\" is not a size such as 64M", text));
  if (const std::string mistake = MissingUnitMistake(text); !mistake.empty())
    throw CLI::ValidationError(option, mistake);
  return *bytes;
}

}  // namespace

struct Arguments::Impl {
  CLI::App app;
  std::vector<std::string*> texts;
  std::vector<std::vector<std::string>*> lists;
  std::string positionals;  // their name, for the parser
  std::string wanted;       // what they are, for the user
  std::vector<std::string>* words = nullptr;
  std::vector<std::string>* positional_values = nullptr;
  KindOf kind_of;
  std::map<std::string, std::string> spellings;
  std::map<std::string, std::string> refusals;
  Rewriter rewrite;
  // Options whose value names something, so that an empty one must not stand for the default.
  struct Named {
    const CLI::Option* option;
    std::string* value;
    WordKind kind;
  };
  std::vector<Named> named;

  const Subcommand* SubcommandOf(const Command& command) const {
    return words != nullptr ? FindSubcommand(command.name, *words) : nullptr;
  }
};

Arguments::Arguments(Context& context) : context_(context), impl_(std::make_unique<Impl>()) {
  CLI::App& app = impl_->app;
  app.name(fmt::format("picket {}", context.command.name));
  app.set_help_flag("--help", "Print this text")->group("Global");
  app.add_option("--master", context.options.master, "Address of the master")->type_name("HOST:PORT")->group("Global");
  app.add_option("--config", context.options.config, "Configuration file of the client")
      ->type_name("FILE")
      ->group("Global");
  app.add_flag("--json", context.options.json, "Print the result as one JSON document")->group("Global");
  app.add_flag("--no-glob", context.options.no_glob, "Take paths literally, not as patterns")->group("Global");
  app.add_flag("--no-fence", context.options.no_fence, "Do not fence changes by the locks of picket lock")->group("Global");
  const auto add_fence = [&context](const std::string& text) { context.options.AddFence(text); };
  app.add_option_function<std::string>("--fence", add_fence, "Fence changes by these locks, as PICKET_FENCE does")
      ->type_name("TEXT")
      ->group("Global");
  AddVerbose("-v,--verbose");
  impl_->texts = {&context.options.master, &context.options.config};
}

Arguments::~Arguments() = default;

void Arguments::AddVerbose(const std::string& names) {
  impl_->app.add_flag(names, context_.options.verbose, "Print more detail on standard error")->group("Global");
}

// hdfs has another meaning for the letter in some commands.
void Arguments::FreeShortVerbose(const std::string& names) {
  if (!names.starts_with("-v,")) return;
  impl_->app.remove_option(impl_->app.get_option("--verbose"));
  AddVerbose("--verbose");
}

Arguments& Arguments::Flag(const std::string& names, bool& into, const std::string& help) {
  FreeShortVerbose(names);
  impl_->app.add_flag(names, into, help);
  return *this;
}

Arguments& Arguments::Text(const std::string& names, std::string& into, const std::string& metavar,
                           const std::string& help) {
  FreeShortVerbose(names);
  const CLI::Option* option = impl_->app.add_option(names, into, help)->type_name(metavar);
  if (metavar == "PATH") impl_->named.push_back({option, &into, WordKind::kRemotePath});
  if (metavar == "DIR") impl_->named.push_back({option, &into, WordKind::kLocalPath});
  if (metavar == "NAME" || metavar == "TIMESTAMP") impl_->named.push_back({option, &into, WordKind::kText});
  impl_->texts.push_back(&into);
  return *this;
}

Arguments& Arguments::Texts(const std::string& names, std::vector<std::string>& into, const std::string& metavar,
                            const std::string& help) {
  impl_->app.add_option(names, into, help)->type_name(metavar)->allow_extra_args(false);
  impl_->lists.push_back(&into);
  return *this;
}

Arguments& Arguments::Each(const std::string& names, std::function<void(const std::string&)> take,
                           const std::string& metavar, const std::string& help) {
  auto parse = [take = std::move(take)](std::string text) {
    Unguard(&text);
    take(text);
  };
  impl_->app.add_option_function<std::string>(names, parse, help)->type_name(metavar)->trigger_on_parse();
  return *this;
}

Arguments& Arguments::Number(const std::string& names, uint32_t& into, uint32_t min, uint32_t max,
                             const std::string& help) {
  impl_->app.add_option(names, into, help)->type_name("N")->check(CLI::Range(min, max).description(""));
  return *this;
}

Arguments& Arguments::Bytes(const std::string& names, uint64_t& into, const std::string& help) {
  auto parse = [names, &into](const std::string& text) { into = SizeOfOption(names, text); };
  impl_->app.add_option_function<std::string>(names, parse, help)->type_name("SIZE");
  return *this;
}

Arguments& Arguments::Number(const std::string& names, std::optional<uint64_t>& into, const std::string& help) {
  auto parse = [&into](const std::string& text) {
    // Digits only: CLI11 would take "-1" for the largest number.
    const auto value = ParseNumber<uint64_t>(text);
    if (!value) throw CLI::ValidationError(fmt::format("\"{}\" is not a number", text));
    into = value;
  };
  impl_->app.add_option_function<std::string>(names, parse, help)->type_name("N");
  return *this;
}

Arguments& Arguments::Bytes(const std::string& names, std::optional<uint64_t>& into, const std::string& help) {
  auto parse = [names, &into](const std::string& text) { into = SizeOfOption(names, text); };
  impl_->app.add_option_function<std::string>(names, parse, help)->type_name("SIZE");
  return *this;
}

Arguments& Arguments::Duration(const std::string& names, uint32_t& into_ms, const std::string& help, bool accepts_zero) {
  auto parse = [&into_ms, accepts_zero](const std::string& text) {
    const auto duration = ParseDuration(text);
    const int64_t ms = duration ? std::max<int64_t>(*duration / std::chrono::milliseconds(1), accepts_zero ? 1 : 0) : 0;
    if (ms < 1 || ms > UINT32_MAX) {
      throw CLI::ValidationError(fmt::format("\"{}\" is not a time such as 60s or 1h30m, from 1ms to 49d", text));
    }
    into_ms = static_cast<uint32_t>(ms);
  };
  impl_->app.add_option_function<std::string>(names, parse, help)->type_name("TIME");
  return *this;
}

Arguments& Arguments::Words(std::vector<std::string>& into, int at_most) {
  impl_->words = &into;
  return Positionals("words", into, 0, at_most, "");
}

std::string Arguments::WordMistake() const {
  if (impl_->words == nullptr) return "";
  std::vector<std::string> given;
  for (const CLI::Option* option : impl_->app.get_options()) {
    if (option->nonpositional() && option->count() > 0) given.push_back(option->get_name());
  }
  return SubcommandMistake(context_.command.name, *impl_->words, given);
}

std::string Arguments::Help() const {
  const Command& command = context_.command;
  CommandHelp help{.command = command, .subcommand = impl_->SubcommandOf(command), .arguments = impl_->wanted};
  for (const CLI::Option* option : impl_->app.get_options()) {
    if (!option->nonpositional() || !OptionApplies(command.name, help.subcommand, option->get_name())) continue;
    std::string term = option->get_name(/*positional=*/false, /*all_options=*/true);
    if (option->get_items_expected_min() > 0) term += " " + option->get_type_name();
    (option->get_group() == "Global" ? help.global_options : help.options).push_back({term, option->get_description()});
  }
  return help.Render();
}

Arguments& Arguments::Positionals(const std::string& name, std::vector<std::string>& into, int at_least, int at_most,
                                  const std::string& help) {
  auto* option = impl_->app.add_option(name, into, help)->type_name("");
  option->expected(std::max(at_least, 1), at_most);
  impl_->positionals = name;
  impl_->wanted = help;
  impl_->positional_values = &into;
  impl_->lists.push_back(&into);
  if (at_least > 0) option->required();
  return *this;
}

Arguments& Arguments::Kinds(KindOf kind_of) {
  impl_->kind_of = std::move(kind_of);
  return *this;
}

WordKind Arguments::LocalThenRemote(size_t index, const std::vector<std::string>& words) {
  return index + 1 < words.size() ? WordKind::kLocalPath : WordKind::kRemotePath;
}

Arguments& Arguments::Spelling(const std::string& hdfs, const std::string& ours) {
  impl_->spellings[hdfs] = ours;
  return *this;
}

Arguments& Arguments::Refuse(const std::string& hdfs, const std::string& advice) {
  impl_->refusals[hdfs] = advice;
  return *this;
}

Arguments& Arguments::Rewrite(Rewriter rewrite) {
  impl_->rewrite = std::move(rewrite);
  return *this;
}

std::string Arguments::RespellHdfsOptions(std::vector<std::string>* args) const {
  const bool options_first =
      context_.options.hadoop_shell && std::ranges::count(kHdfsOptionsAnywhere, context_.command.name) == 0;
  bool is_value = false;
  size_t positionals = 0;
  for (size_t i = 0; i < args->size(); ++i) {
    std::string& arg = (*args)[i];
    if (std::exchange(is_value, false)) continue;
    if (arg == "--") break;
    if (const auto refusal = impl_->refusals.find(arg); refusal != impl_->refusals.end()) {
      return fmt::format("{} is not supported: {}", arg, refusal->second);
    }
    if (positionals > 0 && options_first && arg.size() > 1 && arg[0] == '-' && arg[1] != '-') {
      return fmt::format("hdfs would take {} for a path here; put options first, or -- before such a path", arg);
    }
    if (const auto spelling = impl_->spellings.find(arg); spelling != impl_->spellings.end()) arg = spelling->second;
    if (impl_->rewrite && arg.starts_with('-')) {
      arg = impl_->rewrite(arg, i + 1 < args->size() ? (*args)[i + 1] : "", positionals);
    }
    for (const auto& [hdfs, ours] : kHdfsSpellings) {
      if (arg == hdfs) arg = ours;
    }
    if (arg == "-report" && context_.command.name == "admin") arg = "report";
    const CLI::Option* option = arg.starts_with('-') ? impl_->app.get_option_no_throw(arg) : nullptr;
    is_value = option != nullptr && option->get_items_expected_min() > 0;
    if (!arg.starts_with('-')) ++positionals;
  }
  return "";
}

std::string Arguments::TakePaths() {
  std::vector<std::pair<std::string*, WordKind>> paths;
  for (const Impl::Named& named : impl_->named) {
    if (named.option->count() == 0) continue;
    if (named.value->empty()) return fmt::format("the value of {} is empty", named.option->get_name());
    paths.emplace_back(named.value, named.kind);
  }
  if (std::vector<std::string>* words = impl_->positional_values) {
    for (size_t i = impl_->words != nullptr ? 1 : 0; i < words->size(); ++i) {
      paths.emplace_back(&(*words)[i], impl_->kind_of ? impl_->kind_of(i, *words) : WordKind::kRemotePath);
    }
  }
  for (auto& [path, kind] : paths) {
    if (std::string mistake = PathMistake(context_.command.name, *path, kind); !mistake.empty()) return mistake;
    if (kind == WordKind::kRemotePath) context_.remote_paths.push_back(*path);
    if (kind != WordKind::kLocalPath) continue;
    if (auto local = LocalPathOfUri(*path)) *path = std::move(*local);
  }
  return "";
}

std::optional<int> Arguments::Parse(std::vector<std::string> args) {
  for (std::string& arg : args) {
    if (arg.size() > kMaxArgumentBytes) return context_.UsageError(LengthMistake(arg, kMaxArgumentBytes));
    Guard(&arg);
  }
  if (const std::string refused = RespellHdfsOptions(&args); !refused.empty()) return context_.UsageError(refused);
  std::reverse(args.begin(), args.end());
  try {
    impl_->app.parse(std::move(args));
  } catch (const CLI::CallForHelp&) {
    context_.out.Write(Help());
    return kExitOk;
  } catch (const CLI::ParseError& error) {
    std::string text = error.what();
    // The parser would say "paths is required".
    if (!impl_->positionals.empty() && text.starts_with(impl_->positionals)) {
      // The value of an unknown option counts as an argument.
      for (const std::string& extra : impl_->app.remaining()) {
        if (extra.starts_with("--") && extra.size() > 2) return context_.UsageError("unknown option " + extra);
      }
      if (impl_->words != nullptr) return context_.UsageError("too many arguments");
      const bool many = text.find("At Most") != std::string::npos;
      return context_.UsageError(fmt::format("too {} arguments; expected: {}", many ? "many" : "few", impl_->wanted));
    }
    std::replace(text.begin(), text.end(), '\n', ' ');
    return context_.UsageError(text);
  }
  for (std::string* text : impl_->texts) Unguard(text);
  for (std::vector<std::string>* list : impl_->lists) {
    for (std::string& text : *list) Unguard(&text);
  }
  if (const Subcommand* subcommand = impl_->SubcommandOf(context_.command))
    context_.help_topic = subcommand->FullName();
  std::string mistake = WordMistake();
  if (mistake.empty()) mistake = TakePaths();
  if (mistake.empty()) mistake = InheritGivenFence(context_.options);
  if (!mistake.empty()) return context_.UsageError(mistake);
  return std::nullopt;
}

}  // namespace picket::cli

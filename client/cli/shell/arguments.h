// The command line of one command: options, positional arguments, --help, and the global options,
// which may stand before or after the verb. A wrapper of CLI11 that knows the `hdfs dfs` spellings
// (-skipTrash) and reports mistakes in the form of the other messages.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "client/cli/shell/argument_checks.h"
#include "client/cli/shell/context.h"

namespace picket::cli {

class Arguments {
 public:
  explicit Arguments(Context& context);
  ~Arguments();

  // `names` as in "-f,--force". What is not given keeps the value it has.
  Arguments& Flag(const std::string& names, bool& into, const std::string& help);
  Arguments& Text(const std::string& names, std::string& into, const std::string& metavar, const std::string& help);
  Arguments& Texts(const std::string& names, std::vector<std::string>& into, const std::string& metavar,
                   const std::string& help);
  // Calls `take` for each use, in the order of the command line.
  Arguments& Each(const std::string& names, std::function<void(const std::string&)> take, const std::string& metavar,
                  const std::string& help);
  Arguments& Number(const std::string& names, uint32_t& into, uint32_t min, uint32_t max, const std::string& help);
  Arguments& Number(const std::string& names, std::optional<uint64_t>& into, const std::string& help);
  Arguments& Bytes(const std::string& names, uint64_t& into, const std::string& help);
  Arguments& Bytes(const std::string& names, std::optional<uint64_t>& into, const std::string& help);
  // "60s", "500ms"; at least a millisecond. With `accepts_zero`, less counts as one.
  Arguments& Duration(const std::string& names, uint32_t& into_ms, const std::string& help, bool accepts_zero = false);
  // The arguments that are not options; `-` alone is one.
  Arguments& Positionals(const std::string& name, std::vector<std::string>& into, int at_least, int at_most,
                         const std::string& help);
  // The same for a command with subcommands (subcommands.h): the arguments begin with the name of one.
  Arguments& Words(std::vector<std::string>& into, int at_most);
  static constexpr int kAnyNumber = 1 << 24;
  // Tells the kind of each positional argument. By default all but the subcommand are checked as paths in the store.
  using KindOf = std::function<WordKind(size_t index, const std::vector<std::string>& words)>;
  Arguments& Kinds(KindOf kind_of);
  // Local files, then a path in the store.
  static WordKind LocalThenRemote(size_t index, const std::vector<std::string>& words);

  // An option as hdfs spells it, with one dash and a long name, and the option that it stands for.
  Arguments& Spelling(const std::string& hdfs, const std::string& ours);
  // An option of hdfs that is not supported. The usage error includes `advice`, which names the equivalent.
  Arguments& Refuse(const std::string& hdfs, const std::string& advice);
  // For hdfs spellings that are no fixed word. `rewrite` gets each argument before "--" that begins with a dash, the
  // one after it, and the number of positional arguments before it. It returns the argument to parse instead.
  using Rewriter = std::function<std::string(const std::string& arg, const std::string& next, size_t positionals)>;
  Arguments& Rewrite(Rewriter rewrite);

  // nullopt: go on. Otherwise the exit code, after --help or a mistake.
  std::optional<int> Parse(std::vector<std::string> args);

 private:
  struct Impl;
  void AddVerbose(const std::string& names);
  void FreeShortVerbose(const std::string& names);
  // Returns the mistake; empty: none.
  std::string RespellHdfsOptions(std::vector<std::string>* args) const;
  // Checks the paths, replaces file: URIs by local paths, and records the paths in the store in the context. Returns
  // the mistake; empty: none.
  std::string TakePaths();
  // The mistake in the subcommand or its options; empty: none.
  std::string WordMistake() const;
  std::string Help() const;

  Context& context_;
  std::unique_ptr<Impl> impl_;
};

}  // namespace picket::cli

#include <algorithm>
#include <cstring>

#include "client/cli/engine/copy/local_source.h"
#include "client/cli/engine/copy/quota_check.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/interrupt.h"
#include "client/cli/shell/remote_path.h"
#include "client/cli/shell/remote_walk.h"
#include "common/base/hex.h"
#include "common/base/utf8.h"

namespace picket::cli {
namespace {

constexpr size_t kReadBytes = 1 << 20;
// The pipeline drains after each read, so a read should hold many records.
constexpr size_t kReadBytesOfLargeRecords = 8 << 20;
constexpr size_t kFewRecords = 64;

struct Flags {
  bool lines = false;
  bool length_prefixed = false;
  bool offsets = false;
  bool raw = false;
  bool sync = false;
  std::string writer_id;
};

// ---- append ----------------------------------------------------------------------------------------

// Cuts a stream of bytes into records: a line each, or bytes behind their length (4 bytes, little-endian).
class Cutter {
 public:
  explicit Cutter(bool length_prefixed) : length_prefixed_(length_prefixed) {}

  // The records that are complete by now.
  std::vector<std::string> Add(std::string_view bytes) {
    rest_.append(bytes);
    std::vector<std::string> records;
    size_t at = 0;
    if (length_prefixed_) {
      uint32_t size = 0;
      while (rest_.size() - at >= sizeof size) {
        std::memcpy(&size, rest_.data() + at, sizeof size);
        if (rest_.size() - at - sizeof size < size) break;
        records.push_back(rest_.substr(at + sizeof size, size));
        at += sizeof size + size;
      }
    } else {
      for (size_t end = 0; (end = rest_.find('\n', at)) != std::string::npos; at = end + 1) {
        if (end > at) records.push_back(rest_.substr(at, end - at));
      }
    }
    rest_.erase(0, at);
    return records;
  }
  // What is left at the end of the input: a last line without its end; of a length-prefixed one a mistake.
  std::string& rest() { return rest_; }

 private:
  const bool length_prefixed_;
  std::string rest_;
};

struct Appended {
  uint64_t records = 0;
  uint64_t bytes = 0;
  Json offsets = Json::array();
};

client::Result<> AppendAll(Context& context, client::RecordAppender& appender, const std::vector<std::string>& records,
                           const Flags& flags, Appended* done) {
  if (records.empty()) return {};
  const auto answers = appender.AppendAll(records, flags.sync);
  for (size_t i = 0; i < answers.size(); ++i) {
    if (!answers[i]) return std::unexpected(answers[i].error());
    ++done->records;
    done->bytes += records[i].size();
    if (context.options.json) {
      if (flags.offsets) done->offsets.push_back(*answers[i]);
    } else if (flags.offsets) {
      context.out.Print("{}\n", *answers[i]);
    }
  }
  context.out.Flush();
  return {};
}

client::Result<> AppendFrom(Context& context, LocalSource& source, client::RecordAppender& appender,
                            const Flags& flags, Appended* done) {
  Cutter cutter(flags.length_prefixed);
  std::vector<char> piece(kReadBytes);
  while (true) {
    if (source.wait_fd() >= 0) WaitReadable(source.wait_fd(), std::chrono::milliseconds(-1));
    if (Interrupted()) return std::unexpected(InterruptedError());
    const auto n = source.Read(piece.data(), piece.size());
    if (!n) return std::unexpected(n.error());
    if (*n == 0) break;
    const std::vector<std::string> records = cutter.Add({piece.data(), *n});
    if (auto sent = AppendAll(context, appender, records, flags, done); !sent) return sent;
    const bool large = *n >= kReadBytes && records.size() < kFewRecords * (*n / kReadBytes);
    piece.resize(large ? kReadBytesOfLargeRecords : kReadBytes);
    if (cutter.rest().size() > appender.max_record() + sizeof(uint32_t)) {
      return std::unexpected(client::Error{
          .kind = client::ErrorKind::kInvalidArgument,
          .code = "INVALID_ARGUMENT",
          .message =
              fmt::format("a record is larger than {} bytes, the limit for this file", appender.max_record()),
          .next_step = "split it, or create the file with a larger chunk size"});
    }
  }
  if (cutter.rest().empty()) return {};
  if (flags.length_prefixed) {
    return std::unexpected(client::Error{.kind = client::ErrorKind::kInvalidArgument,
                                         .code = "INVALID_ARGUMENT",
                                         .message = "the input ends inside a record",
                                         .next_step = "check the program that wrote the input"});
  }
  return AppendAll(context, appender, {cutter.rest()}, flags, done);
}

void Append(Context& context, const Flags& flags, const std::string& argument, const std::string& source) {
  auto input = LocalSource::OfArgument(source);
  if (!input) return context.Fail(source, input.error());
  client::Client* client = context.ConnectForWriting();
  if (client == nullptr) return;
  const std::string path = ResolvePath(argument, client->user());
  if (auto fits = CheckQuotaForWrite(*client, path, input->known_bytes()); !fits)
    return context.Fail(path, fits.error());
  client::AppendOptions options;
  options.writer_id = flags.writer_id;
  options.made.replication = context.options.replication;
  options.made.chunk_size = context.options.chunk_size;
  const Deferral deferral;
  auto appender = client->AppendRecords(path, options);
  if (!appender) return context.Fail(path, appender.error());
  for (const std::string& warning : (*appender)->warnings()) context.Warn(path, warning);
  Appended done;
  auto result = AppendFrom(context, *input, **appender, flags, &done);
  // The file stays open while others append.
  if (result && done.records > 0) result = (*appender)->Flush();
  // What was acknowledged stays; the session is left in order all the same.
  auto closed = (*appender)->Close();
  if (result) result = std::move(closed);
  if (!result) {
    if (done.records > 0) context.Warn(path, fmt::format("{} records were appended and remain in the file", done.records));
    return context.Fail(path, result.error());
  }
  context.Succeed();
  if (!context.options.json) return;
  Json summary = {{"path", path}, {"records", done.records}, {"bytes", done.bytes}};
  if (flags.offsets) summary["offsets"] = std::move(done.offsets);
  context.out.PrintJson(summary);
}

// ---- cat -------------------------------------------------------------------------------------------

// One line for each record: it may be a long stream.
void PrintFacts(Output& out, const client::Record& record) {
  Json facts = {{"offset", record.offset},
                {"client", HexId(record.client)},
                {"sequence", record.sequence},
                {"size", record.bytes.size()}};
  if (IsUtf8(record.bytes)) {
    facts["text"] = record.bytes;
  } else {
    facts["hex"] = BytesToHex(record.bytes);
  }
  out.PrintJsonLine(facts);
}

void Print(Context& context, const Flags& flags, const client::Record& record) {
  Output& out = context.out;
  if (context.options.json) return PrintFacts(out, record);
  if (flags.offsets) {
    return out.Print("{} {} {} {}\n", record.offset, HexId(record.client), record.sequence, record.bytes.size());
  }
  if (flags.length_prefixed) {
    const auto size = static_cast<uint32_t>(record.bytes.size());
    out.WriteBytes({reinterpret_cast<const char*>(&size), sizeof size});
  }
  out.WriteBytes(record.bytes);
  if (!flags.raw && !flags.length_prefixed) out.Write("\n");
}

void Cat(Context& context, client::Client& client, const Flags& flags, const std::string& path) {
  auto reader = client.ReadRecords(path);
  if (!reader) return context.Fail(path, reader.error());
  while (true) {
    const auto record = (*reader)->Next();
    if (!record) return context.Fail(path, record.error());
    if (!*record) return context.Succeed();
    Print(context, flags, **record);
  }
}

}  // namespace

int RunRecords(Context& context, const std::vector<std::string>& args) {
  Flags flags;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Flag("--lines", flags.lines, "Each non-empty line is a record (the default)")
      .Flag("--length-prefixed", flags.length_prefixed, "Each record follows its length: 4 bytes, little-endian")
      .Flag("--raw", flags.raw, "Print the records without separators")
      .Flag("--offsets", flags.offsets,
            "Print each record's offset; cat adds its client, sequence number and size")
      .Flag("--sync", flags.sync, "Sync records to every replica's disk before sending more")
      .Text("--writer-id", flags.writer_id, "ID", "A stable name for this writer, the same after a restart")
      .Words(words, Arguments::kAnyNumber);
  arguments.Kinds([](size_t index, const std::vector<std::string>& typed) {
    return typed.front() == "append" && index > 1 ? WordKind::kLocalPath : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  const std::string verb = words.front();
  words.erase(words.begin());
  if (words.empty()) return context.UsageError(fmt::format("{}: a path is required", verb));
  if (flags.lines + flags.length_prefixed + flags.raw > 1) {
    return context.UsageError("--lines, --length-prefixed and --raw exclude each other");
  }
  if (verb == "append") {
    if (words.size() > 2) return context.UsageError("append: one path, and at most one local file");
    Append(context, flags, words[0], words.size() > 1 ? words[1] : "-");
    return context.Finish();
  }
  if ((flags.offsets || context.options.json) && (flags.raw || flags.length_prefixed)) {
    return context.UsageError("cat: --raw and --length-prefixed go with neither --offsets nor --json");
  }
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  for (const std::string& word : words) {
    for (const client::FileStatus& file : MatchesOf(context, *client, word)) Cat(context, *client, flags, file.path);
  }
  return context.Finish();
}

}  // namespace picket::cli

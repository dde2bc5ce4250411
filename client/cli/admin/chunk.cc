#include <fmt/format.h>

#include "client/cli/engine/tree/mend.h"
#include "client/cli/output/coding_text.h"
#include "client/cli/output/facts.h"
#include "client/cli/output/table.h"
#include "client/cli/output/text.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "client/cli/shell/remote_path.h"

namespace picket::cli {
namespace {

using client::ChunkInfo;
using client::Client;
using client::Result;

void PrintFragments(Output& out, const ChunkInfo& chunk, const client::ChunkCoding& coding) {
  using enum Table::Align;
  Table table({{"FRAGMENT"}, {"ID"}, {"SERVER"}, {"ADDRESS"}, {"RACK"}, {"BYTES", kRight}, {"STATE"}, {""}});
  const auto add_rows = [&](const std::string& name, uint64_t fragment, uint64_t length) {
    bool any = false;
    for (const client::ReplicaInfo& replica : chunk.replicas) {
      if (replica.fragment != fragment) continue;
      any = true;
      table.Add({name, HexId(fragment != 0 ? fragment : chunk.id), replica.server, replica.address,
                 out.Name(replica.rack), fmt::format("{}", length), replica.state,
                 replica.readable ? "" : "not counted"});
    }
    return any;
  };
  size_t readable = 0;
  for (const client::FragmentInfo& fragment : coding.fragments) {
    const std::string name = FragmentText(coding, fragment.index);
    if (!ServersOfFragment(chunk.replicas, fragment.id).empty()) ++readable;
    if (add_rows(name, fragment.id, fragment.length)) continue;
    table.Add({name, HexId(fragment.id), "-", "-", "-", fmt::format("{}", fragment.length), "missing", ""});
  }
  add_rows("whole", 0, chunk.length);
  out.Print("  coded {}: {} of {} fragments are available, and reading needs {}\n", coding.code, readable,
            coding.fragments.size(), coding.data);
  out.Write(table.Render(2));
}

void PrintChunk(Output& out, const ChunkInfo& chunk) {
  out.Print("chunk {}  index {}  version {}  generation {}  last-issued {}  {} bytes  {}\n", HexId(chunk.id), chunk.index,
            TokenText(chunk.version), TokenText(chunk.generation), TokenText(chunk.minted), chunk.length,
            chunk.sealed ? fmt::format("sealed, digest {:08x}", chunk.digest) : "open");
  if (chunk.coding) return PrintFragments(out, chunk, *chunk.coding);
  if (chunk.fragment_of != 0) {
    out.Print("  fragment {} of chunk {}\n", chunk.index, HexId(chunk.fragment_of));
  } else if (!chunk.primary.empty()) {
    out.Print("  primary {}, lease for another {:.1f} s\n", chunk.primary, chunk.lease_left_ms / 1000.0);
  } else {
    out.Print("  primary: none{}\n", chunk.sealed ? " (sealed)" : "");
  }
  if (chunk.replicas.empty()) {
    out.Write("  no replica is known\n");
    return;
  }
  using enum Table::Align;
  Table table({{"SERVER"},
               {"ADDRESS"},
               {"RACK"},
               {"VERSION", kRight},
               {"GENERATION", kRight},
               {"BYTES", kRight},
               {"STATE"},
               {""}});
  for (const client::ReplicaInfo& replica : chunk.replicas) {
    const bool primary = replica.server == chunk.primary;
    table.Add({replica.server, replica.address, out.Name(replica.rack), TokenText(replica.version),
               TokenText(replica.generation), fmt::format("{}", replica.length), replica.state,
               primary           ? "primary"
               : replica.counted ? ""
                                 : "not counted"});
  }
  out.Write(table.Render(2));
}

Result<std::vector<ChunkInfo>> Find(Client& client, const std::string& argument, Globbing globbing) {
  // Anything else is a path.
  if (const auto id = ParseHexId(argument)) {
    auto chunk = client.DescribeChunk(*id);
    if (!chunk) return std::unexpected(chunk.error());
    return std::vector{std::move(*chunk)};
  }
  const auto files = Expand(client, argument, globbing);
  if (!files) return std::unexpected(files.error());
  std::vector<ChunkInfo> all;
  for (const client::FileStatus& file : *files) {
    auto chunks = client.Chunks(file.path);
    if (!chunks) return std::unexpected(chunks.error());
    for (ChunkInfo& chunk : *chunks) {
      if (chunk.path.empty()) chunk.path = file.path;
      all.push_back(std::move(chunk));
    }
  }
  return all;
}

// Without `local`, it only closes a file whose open chunk is damaged, and returns false for any other.
bool Mend(Context& context, Client& client, const std::string& argument, const std::string& local) {
  const auto fail = [&](const client::Error& error) {
    context.Fail(argument, error);
    return true;
  };
  const auto files = Expand(client, argument, Globbing::kOff);
  if (!files) return fail(files.error());
  const std::string& path = files->front().path;
  const auto closed = CloseIfDamaged(context, client, files->front());
  if (!closed) return fail(closed.error());
  if (*closed) {
    context.Succeed();
    context.Warn(path, fmt::format("closed at {} bytes, with what is left of its open chunk; see 'picket fsck'",
                                   (*closed)->length));
  } else if (local.empty()) {
    return false;
  }
  Result<std::vector<MendOutcome>> outcomes;
  if (!local.empty()) outcomes = MendFile(context, client, files->front(), local);
  if (!outcomes) return fail(outcomes.error());
  Json mended = Json::array();
  for (const auto& [chunk, result] : *outcomes) {
    if (!result) {
      context.Fail(path, result.error());
      continue;
    }
    context.Succeed();
    mended.push_back({{"id", HexId(chunk.id)}, {"index", chunk.index}, {"length", chunk.length}});
    if (context.options.json) continue;
    context.out.Print("{}: chunk {} (index {}, {} bytes) is mended\n", context.out.Name(path), HexId(chunk.id),
                      chunk.index, chunk.length);
  }
  if (context.options.json) {
    context.out.PrintJson({{"path", path}, {"closed", closed->has_value()}, {"mended", std::move(mended)}});
  } else if (outcomes->empty() && !*closed) {
    context.out.Print("{}: no chunk is known to be lost\n", context.out.Name(path));
  }
  return true;
}

}  // namespace

int RunChunk(Context& context, const std::vector<std::string>& args) {
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Words(words, 3);
  arguments.Kinds([](size_t index, const std::vector<std::string>&) {
    return index == 2 ? WordKind::kLocalPath : WordKind::kRemotePath;
  });
  if (auto code = arguments.Parse(args)) return *code;
  if (words.front() == "mend") {
    if (words.size() < 2) return context.UsageError("mend: a path is required");
    words.resize(3);
    Client* client = context.Connect();
    if (client != nullptr && !Mend(context, *client, words[1], words[2])) {
      return context.UsageError("mend: a local file is required, unless the file's open chunk is damaged or lost");
    }
    return context.Finish();
  }
  if (words.size() > 2) return context.UsageError("show: only one path or id is expected");
  if (words.size() < 2) return context.UsageError("show: a path or the id of a chunk is required");
  Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  const auto chunks = Find(*client, words[1], context.options.globbing());
  if (!chunks) return context.FinishWith(words[1], chunks.error());
  if (context.options.json) {
    context.out.PrintJson({{"chunks", FactsOfEach(*chunks)}});
    return context.Finish();
  }
  std::string path;
  for (const ChunkInfo& chunk : *chunks) {
    if (chunk.path != path) {
      path = chunk.path;
      context.out.Print("{}\n", context.out.Name(path));
    }
    PrintChunk(context.out, chunk);
  }
  if (chunks->empty()) context.out.Print("{}: no chunks\n", context.out.Name(words[1]));
  return context.Finish();
}

}  // namespace picket::cli

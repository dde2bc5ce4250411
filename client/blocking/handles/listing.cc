#include "client/blocking/handles/listing.h"

#include <google/protobuf/io/coded_stream.h>
#include <google/protobuf/wire_format_lite.h>

#include "client/blocking/convert.h"
#include "client/blocking/error_map.h"
#include "client/blocking/interruptible.h"

namespace picket::client {
namespace {

// A ListResponse whose entries are not parsed yet.
struct RawPage {
  std::string bytes;
  std::vector<std::string_view> entries;  // in these
  proto::ListResponse rest;
};
using RawPageResult = picket::Result<std::unique_ptr<RawPage>>;

picket::Error DoesNotParse(const std::string& path) {
  return picket::Error(Code::kCorrupt, "the master's listing of " + path + " does not parse");
}

bool Parse(std::string_view bytes, proto::FileStatus* entry) {
  return entry->ParseFromArray(bytes.data(), static_cast<int>(bytes.size()));
}

bool Split(RawPage* page) {
  using google::protobuf::internal::WireFormatLite;
  constexpr uint32_t kEntry =
      WireFormatLite::MakeTag(proto::ListResponse::kEntriesFieldNumber, WireFormatLite::WIRETYPE_LENGTH_DELIMITED);
  const char* const bytes = page->bytes.data();
  google::protobuf::io::CodedInputStream in(reinterpret_cast<const uint8_t*>(bytes), static_cast<int>(page->bytes.size()));
  std::string rest;
  for (int begin = 0; const uint32_t tag = in.ReadTag(); begin = in.CurrentPosition()) {
    if (int size = 0; tag == kEntry) {
      if (!in.ReadVarintSizeAsInt(&size) || !in.Skip(size)) return false;
      page->entries.emplace_back(bytes + in.CurrentPosition() - size, size);
    } else {
      if (!WireFormatLite::SkipField(&in, tag)) return false;
      rest.append(bytes + begin, bytes + in.CurrentPosition());
    }
  }
  return in.ConsumedEntireMessage() && page->rest.ParseFromString(rest);
}

Task<RawPageResult> Fetch(FileSystem* files, std::string path, std::string start_after, uint32_t limit) {
  auto bytes = co_await files->ListBytes(path, std::move(start_after), limit);
  if (!bytes) co_return Fail(std::move(bytes).error());
  auto page = std::make_unique<RawPage>(std::move(*bytes));
  if (!Split(page.get())) co_return Fail(DoesNotParse(path));
  co_return page;
}

Result<> Visit(const RawPageResult& page, const std::string& path, const std::function<void(FileStatus&&)>& visit) {
  if (!page) return PublicFailure(page.error());
  proto::FileStatus entry;
  for (const std::string_view bytes : (*page)->entries) {
    if (!Parse(bytes, &entry)) return PublicFailure(DoesNotParse(path));
    visit(Public(entry, (*page)->rest.is_file() ? path : Join(path, entry.name())));
  }
  return {};
}

// The pages of a directory. Each is asked for as soon as the one before it is here.
class Pages {
 public:
  explicit Pages(std::string path) : path_(std::move(path)) {}

  // On the loop. REQUIRES: it is the first call, or more().
  Task<RawPageResult> Next(FileSystem* files) {
    const auto asked = std::exchange(ahead_, nullptr);
    RawPageResult page;
    if (asked) {
      page = co_await asked->Wait();
    } else {
      page = co_await Fetch(files, path_, "", 0);
    }
    if (!page || !(*page)->rest.more() || (*page)->entries.empty()) co_return page;
    proto::FileStatus last;
    if (!Parse((*page)->entries.back(), &last)) co_return Fail(DoesNotParse(path_));
    ahead_ = std::make_shared<Ahead>(files->env());
    files->env().Spawn(Deliver(Fetch(files, path_, last.name(), 0), ahead_));
    co_return page;
  }
  bool more() const { return ahead_ != nullptr; }

 private:
  using Ahead = OneShot<RawPageResult>;
  static Task<> Deliver(Task<RawPageResult> fetch, std::shared_ptr<Ahead> to) { to->Set(co_await std::move(fetch)); }

  const std::string path_;
  std::shared_ptr<Ahead> ahead_;
};

}  // namespace

Result<ListPage> ListOnePage(LoopThread& loop, const std::string& path, const std::string& start_after, uint32_t limit) {
  const auto raw =
      RunInterruptibly<RawPageResult>(loop, [&](FileSystem& files) { return Fetch(&files, path, start_after, limit); });
  if (!raw) return PublicFailure(raw.error());
  ListPage page{.more = (*raw)->rest.more(), .is_file = (*raw)->rest.is_file()};
  page.entries.reserve((*raw)->entries.size());
  const auto visited = Visit(raw, path, [&](FileStatus&& entry) { page.entries.push_back(std::move(entry)); });
  if (!visited) return std::unexpected(visited.error());
  return page;
}

Result<> ListAllPages(LoopThread& loop, const std::string& path, const std::function<void(FileStatus&&)>& visit) {
  const auto pages = std::make_shared<Pages>(path);
  for (;;) {
    const auto page =
        RunInterruptibly<RawPageResult>(loop, [&](FileSystem& files) { return KeepingAlive(pages, pages->Next(&files)); });
    if (auto visited = Visit(page, path, visit); !visited || !pages->more()) return visited;
  }
}

}  // namespace picket::client

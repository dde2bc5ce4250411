// The calls of a Session that open the library's readers and writers.
#include <utility>

#include "client/blocking/hadoop/connection.h"
#include "client/blocking/hadoop/statuses.h"
#include "client/blocking/handles/reader.h"
#include "client/blocking/handles/writer.h"
#include "client/core/write/write_session.h"
#include "client/hadoop/operations.h"

namespace picket::client::hadoop {
namespace {

using OpenedWriter = picket::Result<std::unique_ptr<FileWriter>>;

struct OpenedReader {
  std::unique_ptr<FileReader> file;
  uint64_t length = 0;
};

Task<picket::Result<OpenedReader>> OpenFile(rules::Actor& actor) {
  PICKET_CO_ASSIGN(opened, co_await rules::OpenReader(actor));
  PICKET_CO_ASSIGN(length, co_await opened->Length());
  co_return OpenedReader{std::move(opened), length};
}

Task<OpenedWriter> CreateFile(rules::Actor& actor, CreateSettings settings) {
  const rules::NewFile file{.may_create = settings.may_create,
                            .overwrite = settings.overwrite,
                            .parents = settings.parents,
                            .mode = settings.mode,
                            .unmasked = settings.unmasked,
                            .replication = settings.replication,
                            .block_size = settings.block_size};
  PICKET_CO_ASSIGN(created, co_await rules::Create(actor, actor.fs.id(), file));
  PICKET_CO_ASSIGN(session, actor.fs.StartSession(OpenedSession::Of(std::move(created)),
                                                  {.path = actor.path, .sync = settings.sync_on_close}));
  co_return std::make_unique<FileWriter>(std::move(session));
}

Task<OpenedWriter> AppendToFile(rules::Actor& actor, bool sync) {
  const AppendFileOptions options{.made = {.sync = sync}};
  auto opened = co_await actor.fs.OpenForAppend(actor.path, options);
  if (!opened) co_return Fail(rules::AsFileRequest(Fail(opened.error()), actor.path).error());
  co_return opened;
}

Outcome<OutputFile> OutputOf(const std::shared_ptr<ClientLoop>& loop, std::string_view path,
                             Outcome<std::unique_ptr<FileWriter>> file) {
  if (!file) return std::unexpected(file.error());
  const uint64_t position = (*file)->status().length();
  constexpr auto kClosing = BlockingWriter::Closing::kAsHdfs;
  return OutputFile{std::make_unique<BlockingWriter>(loop->latest().shared_from_this(), std::move(*file),
                                                     std::string(path), kClosing),
                    position};
}

}  // namespace

Outcome<InputFile> Session::Open(std::string_view path) const {
  PICKET_ASSIGN(opened, connection_->Call("open", path, OpenFile));
  FileInfo info = InfoOf(opened.file->status());
  return InputFile{std::make_unique<BlockingReader>(connection_->loop->latest().shared_from_this(),
                                                    std::move(opened.file), std::string(path)),
                   std::move(info), opened.length};
}

Outcome<OutputFile> Session::Create(std::string_view path, const CreateSettings& settings) const {
  return OutputOf(connection_->loop, path,
                  connection_->Call<CloseAgain<FileWriter>>("create", path, CreateFile, settings));
}

Outcome<OutputFile> Session::Append(std::string_view path, bool sync_on_close) const {
  return OutputOf(connection_->loop, path,
                  connection_->Call<CloseAgain<FileWriter>>("append", path, AppendToFile, sync_on_close));
}

}  // namespace picket::client::hadoop

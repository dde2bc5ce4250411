#include "client/java/jni/output.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "client/core/streams.h"
#include "client/core/write/write_session.h"
#include "client/gateway/hadoop/operations.h"

namespace picket::java {
namespace {

using OpenedWriter = Result<std::unique_ptr<FileWriter>>;

Task<OpenedWriter> CreateFile(gateway::Actor& actor, Decoder& arguments, bool sync) {
  const gateway::NewFile file{.may_create = arguments.Take<bool>(),
                              .overwrite = arguments.Take<bool>(),
                              .parents = arguments.Take<bool>(),
                              .mode = arguments.Take<uint32_t>(),
                              .unmasked = arguments.Take<uint32_t>(),
                              .replication = arguments.Take<uint32_t>(),
                              .block_size = arguments.Take<uint64_t>()};
  auto created = co_await gateway::Create(actor, actor.fs.id(), file);
  if (!created) co_return Fail(created.error());
  auto session = actor.fs.StartSession(OpenedSession::Of(std::move(*created)), {.path = actor.path, .sync = sync});
  if (!session) co_return Fail(session.error());
  co_return std::make_unique<FileWriter>(std::move(*session));
}

Task<OpenedWriter> AppendToFile(gateway::Actor& actor, bool sync) {
  const AppendFileOptions options{.made = {.sync = sync}};
  auto opened = co_await actor.fs.OpenForAppend(actor.path, options);
  if (!opened) co_return Fail(gateway::AsFileRequest(Fail(opened.error()), actor.path).error());
  co_return opened;
}

Task<Status> PublishLength(FileSystem* files, const FileWriter& writer) {
  proto::StreamName name;
  name.set_holder(files->id().value);
  name.set_inode(writer.status().inode());
  name.set_generation(writer.status().generation());
  return streams::PublishLength(files, std::move(name), writer.status().length() + writer.bytes_written());
}

}  // namespace

Task<Status> Output::OpenFile(std::shared_ptr<File> file, gateway::Actor& actor, Decoder& arguments, Encoder& reply) {
  const auto turn = co_await file->turns.emplace(actor.fs.env()).Lock();
  const auto sync = arguments.Take<bool>();
  auto opening = actor.request.operation == "append" ? AppendToFile(actor, sync) : CreateFile(actor, arguments, sync);
  auto writer = co_await std::move(opening);
  if (!writer) co_return Fail(writer.error());
  file->files.emplace(actor.fs);
  file->writer = std::move(*writer);
  reply.Put(file->writer->status().length());
  co_return Status();
}

Task<Status> Output::Send(std::shared_ptr<File> file, Buffer packet, Then then) {
  const auto turn = co_await file->turns->Lock();
  if (!file->writer) co_return Status();  // the close of an open that has failed
  FileWriter& writer = *file->writer;
  PICKET_CO_TRY(co_await writer.Write(std::move(packet)));
  switch (then) {
    case Then::kNothing:
      break;
    case Then::kFlush:
      co_return co_await writer.Flush();
    case Then::kSync:
      co_return co_await writer.Sync();
    case Then::kSyncAndPublishLength:
      PICKET_CO_TRY(co_await writer.Sync());
      co_return co_await PublishLength(&*file->files, writer);
    case Then::kClose:
      co_return co_await gateway::AsStatus(writer.Close());
  }
  co_return Status();
}

Result<std::string> Output::Open(const Request& request, const KeepWaiting& keep_waiting) {
  path_ = request.path;
  auto reply = session_->Run(std::bind_front(OpenFile, file_.get()), request, OrElseClose(keep_waiting));
  if (reply) end_ = Decoder(*reply).Take<uint64_t>();
  return reply;
}

Status Output::Pass(Then then, const KeepWaiting& keep_waiting) {
  Buffer packet = std::exchange(packet_, Buffer()).Slice(0, std::exchange(filled_, 0));
  const auto send = [&](FileSystem&) { return Send(file_.get(), std::move(packet), then); };
  return RunInterruptibly<void>(session_->loop(), keep_waiting, send, then == Then::kNothing ? &passed_at_ : nullptr);
}

KeepWaiting Output::OrElseClose(const KeepWaiting& keep_waiting) {
  return [this, &keep_waiting] {
    if (keep_waiting()) return true;
    std::ignore = Pass(Then::kClose, [] { return false; });
    return false;
  };
}

Status Output::Write(size_t size, const Source& source, Then then, const KeepWaiting& keep_waiting) {
  for (size_t done = 0; done < size;) {
    // A packet ends at a multiple of its size, so that whole ones need no second copy.
    const size_t room = kMaxPacketSize - end_ % kMaxPacketSize;
    const size_t part = std::min(size - done, room);
    if (packet_.empty()) packet_ = session_->loop().Allocate(then == Then::kNothing ? room : part);
    source(done, packet_.span().subspan(filled_, part));
    done += part;
    filled_ += part;
    end_ += part;
    if (part == room) PICKET_TRY(Pass(Then::kNothing, then == Then::kClose ? OrElseClose(keep_waiting) : keep_waiting));
  }
  return then == Then::kNothing ? Status() : Pass(then, keep_waiting);
}

}  // namespace picket::java

// Listing directories.
#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/request.h"
#include "client/mount/fuse/syncfs.h"

namespace picket::fuse {
namespace {

// Appends the entry to `reply`, unless that is null. Returns its size.
size_t AppendEntry(fuse_req_t req, std::string* reply, bool plus, const std::string& name,
                   const fuse_entry_param& param, uint64_t next_offset) {
  const auto add = [&](char* to, size_t room) {
    const auto next = static_cast<off_t>(next_offset);
    return plus ? fuse_add_direntry_plus(req, to, room, name.c_str(), &param, next)
                : fuse_add_direntry(req, to, room, name.c_str(), &param.attr, next);
  };
  const size_t size = add(nullptr, 0);
  if (reply == nullptr) return size;
  reply->resize(reply->size() + size);
  return add(reply->data() + reply->size() - size, size);
}

Task<Status> OpenDirectory(Request* r, fuse_ino_t node) {
  PICKET_CO_ASSIGN(handle, co_await r->mount().OpenDirectory(r->caller(), node));
  fuse_file_info file{};
  file.fh = handle;
  if (fuse_reply_open(r->raw(), &file) != 0) r->mount().ReleaseDirectory(handle);
  co_return Status();
}

Task<Status> ReadDirectory(Request* r, fuse_ino_t node, mount::HandleId handle, uint64_t offset, size_t size,
                           bool plus) {
  // An interrupted call goes on after the reply, so this refers to nothing of the request.
  const std::function<bool(const std::string&)> fits = [size, plus,
                                                        needed = size_t{0}](const std::string& name) mutable {
    needed += AppendEntry(nullptr, nullptr, plus, name, {}, 0);
    return needed <= size;
  };
  auto read = handle != 0 ? r->mount().ReadDirectory(r->caller(), handle, offset, plus, fits)
                          : r->mount().ReadSharedDirectory(r->caller(), node, offset, plus, fits);
  PICKET_CO_ASSIGN(entries, co_await std::move(read));
  std::vector<fuse_entry_param> params;
  std::vector<mount::Entry*> delivered;
  Status outcome;
  for (mount::DirectoryEntry& entry : entries) {
    auto param = CachedParamOf(r->services(), entry.entry);
    if (!param) {
      const auto found = co_await r->ParamOf(entry.entry);
      if (!found) {
        outcome = Fail(found.error());
        break;
      }
      param = *found;
    }
    params.push_back(*param);
    delivered.push_back(&entry.entry);
  }
  bool taken = false;
  const auto reply = [&] {
    std::string bytes;
    bytes.reserve(size);
    for (size_t i = 0; const mount::DirectoryEntry& entry : entries) {
      params[i].entry_timeout = SecondsOf(entry.entry.valid_for);
      AppendEntry(r->raw(), &bytes, plus, entry.name, params[i++], entry.next_offset);
    }
    taken = fuse_reply_buf(r->raw(), bytes.data(), bytes.size()) == 0;
  };
  if (outcome) r->mount().Deliver(delivered, reply);
  if (taken) co_return outcome;
  for (const mount::DirectoryEntry& entry : entries) {
    if (entry.entry.node != 0) r->mount().Forget(entry.entry.node, 1);
  }
  co_return outcome;
}

Task<Status> SyncAll(Request* r) {
  r->MarkAsChange();
  co_return r->Reply(co_await r->mount().SyncAll(r->caller()));
}

}  // namespace

void AddDirectoryOperations(fuse_lowlevel_ops* table) {
  table->opendir = [](fuse_req_t req, fuse_ino_t node, fuse_file_info*) {
    if (ServicesOf(req).opens_directories) {
      StartOperation(req, "opendir", Needs::kUser, OpenDirectory, node);
    } else {
      fuse_reply_err(req, ENOSYS);
    }
  };
  table->readdir = [](fuse_req_t req, fuse_ino_t node, size_t size, off_t offset, fuse_file_info* file) {
    StartOperation(req, "readdir", Needs::kHandleOnly, ReadDirectory, node, file->fh, offset, size, false);
  };
  table->readdirplus = [](fuse_req_t req, fuse_ino_t node, size_t size, off_t offset, fuse_file_info* file) {
    StartOperation(req, "readdir", Needs::kHandleOnly, ReadDirectory, node, file->fh, offset, size, true);
  };
  // The changes of a directory are durable when they return. After ENOSYS the kernel no longer asks.
  table->fsyncdir = [](fuse_req_t req, fuse_ino_t, int, fuse_file_info* file) {
    if (file->fh == kWholeFileSystem) {
      StartOperation(req, "syncfs", Needs::kHandleOnly, SyncAll);
    } else {
      fuse_reply_err(req, ENOSYS);
    }
  };
  table->releasedir = [](fuse_req_t req, fuse_ino_t, fuse_file_info* file) {
    ServicesOf(req).mount.ReleaseDirectory(file->fh);
    fuse_reply_err(req, 0);
  };
}

}  // namespace picket::fuse

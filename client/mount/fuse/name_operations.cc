// Looking up, making, renaming and removing names.
#include <sys/sysmacros.h>

#include <cstdio>

#include "client/mount/fuse/operations.h"
#include "client/mount/fuse/request.h"

namespace picket::fuse {
namespace {

// The kernel asks for each name ten times a second, so the usual case needs no task. False: it has not replied.
bool LookupAtOnce(fuse_req_t req, fuse_ino_t parent, const char* name) {
  const Services& services = ServicesOf(req);
  const Mono began = services.env.Now();
  const auto thread = static_cast<uint32_t>(fuse_req_ctx(req)->pid);
  const auto entry = services.mount.LookupAtOnce(thread != 0 ? thread : mount::kHiddenProcess, parent, name);
  if (!entry) return false;
  const auto param = CachedParamOf(services, *entry);
  if (!param || !DeliverEntry(req, *entry, *param)) services.mount.Forget(entry->node, 1);
  if (!param) return false;
  services.stats.AnsweredAtOnce("lookup", began);
  return true;
}

Task<Status> Lookup(Request* r, fuse_ino_t parent, std::string name) {
  const Nanos missing_for = r->mount().MissingFor(parent, name);
  auto entry = co_await r->mount().Lookup(r->caller(), parent, std::move(name));
  if (entry || entry.error().code != Code::kNotFound || missing_for == 0ns)
    co_return co_await r->ReplyEntry(std::move(entry));
  const fuse_entry_param missing{.entry_timeout = SecondsOf(missing_for)};
  fuse_reply_entry(r->raw(), &missing);
  co_return Status();
}

Task<Status> Mknod(Request* r, fuse_ino_t parent, std::string name, mode_t mode, dev_t device) {
  r->MarkAsChange();
  const mount::NewNode made{KindOfMode(mode), mode & ALLPERMS, fuse_req_ctx(r->raw())->umask, major(device),
                            minor(device)};
  co_return co_await r->ReplyEntry(co_await r->mount().Mknod(r->caller(), parent, std::move(name), made));
}

Task<Status> Mkdir(Request* r, fuse_ino_t parent, std::string name, mode_t mode) {
  r->MarkAsChange();
  const mount::NewNode made{mount::Kind::kDirectory, mode & ALLPERMS, fuse_req_ctx(r->raw())->umask};
  co_return co_await r->ReplyEntry(co_await r->mount().Mkdir(r->caller(), parent, std::move(name), made));
}

Task<Status> Symlink(Request* r, fuse_ino_t parent, std::string name, std::string target) {
  r->MarkAsChange();
  co_return co_await r->ReplyEntry(
      co_await r->mount().Symlink(r->caller(), parent, std::move(name), std::move(target)));
}

Task<Status> ReadLink(Request* r, fuse_ino_t node) {
  PICKET_CO_ASSIGN(target, co_await r->mount().ReadLink(r->caller(), node));
  fuse_reply_readlink(r->raw(), target.c_str());
  co_return Status();
}

Task<Status> Link(Request* r, fuse_ino_t node, fuse_ino_t parent, std::string name) {
  r->MarkAsChange();
  co_return co_await r->ReplyEntry(co_await r->mount().Link(r->caller(), node, parent, std::move(name)));
}

Task<Status> Unlink(Request* r, fuse_ino_t parent, std::string name) {
  r->MarkAsChange();
  co_return r->Reply(co_await r->mount().Unlink(r->caller(), parent, std::move(name)));
}

Task<Status> Rmdir(Request* r, fuse_ino_t parent, std::string name) {
  r->MarkAsChange();
  co_return r->Reply(co_await r->mount().Rmdir(r->caller(), parent, std::move(name)));
}

Task<Status> Rename(Request* r, fuse_ino_t parent, std::string name, fuse_ino_t new_parent, std::string new_name,
                    unsigned flags) {
  r->MarkAsChange();
  if (flags != 0 && flags != RENAME_NOREPLACE) {
    co_return mount::Refuse(std::errc::invalid_argument, "RENAME_EXCHANGE and RENAME_WHITEOUT are not supported");
  }
  co_return r->Reply(
      co_await r->mount().Rename(r->caller(), parent, std::move(name), new_parent, std::move(new_name), flags != 0));
}

}  // namespace

void AddNameOperations(fuse_lowlevel_ops* table) {
  table->lookup = [](fuse_req_t req, fuse_ino_t parent, const char* name) {
    if (!LookupAtOnce(req, parent, name)) StartOperation(req, "lookup", Needs::kUser, Lookup, parent, name);
  };
  table->forget = [](fuse_req_t req, fuse_ino_t node, uint64_t lookups) {
    ServicesOf(req).mount.Forget(node, lookups);
    fuse_reply_none(req);
  };
  table->mknod = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode, dev_t device) {
    StartOperation(req, "mknod", Needs::kUser, Mknod, parent, name, mode, device);
  };
  table->mkdir = [](fuse_req_t req, fuse_ino_t parent, const char* name, mode_t mode) {
    StartOperation(req, "mkdir", Needs::kUser, Mkdir, parent, name, mode);
  };
  table->symlink = [](fuse_req_t req, const char* target, fuse_ino_t parent, const char* name) {
    StartOperation(req, "symlink", Needs::kUser, Symlink, parent, name, target);
  };
  table->readlink = [](fuse_req_t req, fuse_ino_t node) {
    StartOperation(req, "readlink", Needs::kUser, ReadLink, node);
  };
  table->link = [](fuse_req_t req, fuse_ino_t node, fuse_ino_t parent, const char* name) {
    StartOperation(req, "link", Needs::kUser, Link, node, parent, name);
  };
  table->unlink = [](fuse_req_t req, fuse_ino_t parent, const char* name) {
    StartOperation(req, "unlink", Needs::kUser, Unlink, parent, name);
  };
  table->rmdir = [](fuse_req_t req, fuse_ino_t parent, const char* name) {
    StartOperation(req, "rmdir", Needs::kUser, Rmdir, parent, name);
  };
  table->rename = [](fuse_req_t req, fuse_ino_t parent, const char* name, fuse_ino_t new_parent, const char* new_name,
                     unsigned flags) {
    StartOperation(req, "rename", Needs::kUser, Rename, parent, name, new_parent, new_name, flags);
  };
}

}  // namespace picket::fuse

#include "common/identity/encryption_watch.h"

#include <utility>

#include "common/base/printable.h"
#include "common/obs/config.h"

namespace picket {
namespace {

using EncryptionKind = proto::DirectoryEncryption::Kind;

EncryptionKind KindOf(Encryption encryption) {
  switch (encryption) {
    case Encryption::kNone:
      return proto::DirectoryEncryption::NONE;
    case Encryption::kFscrypt:
      return proto::DirectoryEncryption::FSCRYPT;
    case Encryption::kLuks:
      return proto::DirectoryEncryption::LUKS;
    case Encryption::kUnknown:
      break;
  }
  return proto::DirectoryEncryption::UNKNOWN;
}

bool IsWithin(const std::string& path, std::string top) {
  if (top.empty()) return false;
  while (top.ends_with('/')) top.pop_back();
  return (path + "/").starts_with(top + "/");
}

Task<Result<ExaminedDirectory>> ExaminePath(Fs* fs, std::string path, const std::vector<std::string>* self_encrypting) {
  PICKET_CO_ASSIGN(storage, co_await InspectStorage(fs, path));
  ExaminedDirectory examined{.encryption = {}, .file_system = storage.file_system};
  examined.encryption.set_path(WithValidUtf8(path));
  examined.encryption.set_kind(KindOf(storage.encryption));
  examined.encryption.set_locked(storage.locked);
  for (const std::string& declared : *self_encrypting) {
    if (IsEncrypted(examined.encryption) || !IsWithin(path, declared)) continue;
    PICKET_CO_ASSIGN(disk, co_await InspectStorage(fs, declared));
    if (disk.file_system == storage.file_system) examined.encryption.set_kind(proto::DirectoryEncryption::DECLARED);
  }
  co_return examined;
}

}  // namespace

std::string_view EncryptionName(EncryptionKind kind) {
  switch (kind) {
    case proto::DirectoryEncryption::NONE:
      return "none";
    case proto::DirectoryEncryption::FSCRYPT:
      return "fscrypt";
    case proto::DirectoryEncryption::LUKS:
      return "luks";
    case proto::DirectoryEncryption::DECLARED:
      return "declared";
    default:
      return "unknown";
  }
}

// A kind that a later release adds is unknown here.
bool IsEncrypted(const proto::DirectoryEncryption& directory) {
  return directory.kind() == proto::DirectoryEncryption::FSCRYPT ||
         directory.kind() == proto::DirectoryEncryption::LUKS ||
         directory.kind() == proto::DirectoryEncryption::DECLARED;
}

void BindSelfEncrypting(Config* config, std::vector<std::string>* paths) {
  config->List("self_encrypting", paths,
               "Directories on disks whose encryption this server cannot see, such as self-encrypting drives.\n"
               "What is below one, on the same file system, counts as encrypted and is shown as declared.");
}

Task<Result<ExaminedDirectory>> ExamineDirectory(Fs* fs, WrittenDirectory directory,
                                                 std::vector<std::string> self_encrypting) {
  auto whole = co_await ExaminePath(fs, directory.path, &self_encrypting);
  if (!whole) co_return whole;
  for (const std::string& name : directory.parts) {
    if (!IsEncrypted(whole->encryption) || whole->encryption.locked()) break;
    PICKET_CO_ASSIGN(part, co_await ExaminePath(fs, directory.path + "/" + name, &self_encrypting));
    if (!IsEncrypted(part.encryption) || part.encryption.locked()) whole->encryption = part.encryption;
  }
  whole->encryption.set_purpose(directory.purpose);
  co_return whole;
}

void EncryptionWatch::Add(WrittenDirectory directory) {
  if (directory.path.empty()) return;
  AddUnknown(directory.purpose, directory.path);
  env_.Spawn(Watch(std::move(directory), &latest_.back()));
}

void EncryptionWatch::AddUnknown(const std::string& purpose, const std::string& path) {
  proto::DirectoryEncryption& unknown = latest_.emplace_back();
  unknown.set_purpose(purpose);
  unknown.set_path(WithValidUtf8(path));
}

Task<> EncryptionWatch::Watch(WrittenDirectory directory, proto::DirectoryEncryption* latest) {
  for (;;) {
    const auto examined = co_await ExamineDirectory(&env_.fs(), directory, self_encrypting_);
    if (examined) *latest = examined->encryption;
    co_await env_.Sleep(kPeriod);
  }
}

}  // namespace picket

#include "common/env/posix/gss/keytab.h"

#include <fmt/format.h>
#include <krb5.h>
#include <sys/stat.h>
#include <unistd.h>

#include <memory>
#include <system_error>
#include <type_traits>

namespace picket::posix {
namespace {

std::string Krb5Message(krb5_context context, krb5_error_code code) {
  const char* const text = krb5_get_error_message(context, code);
  std::string message = text;
  krb5_free_error_message(context, text);
  return message;
}

using KeyVisitor = std::function<void(const std::string& principal, krb5_keytab_entry* entry)>;

krb5_error_code VisitKeys(krb5_context context, krb5_keytab keytab, const KeyVisitor& visit) {
  krb5_kt_cursor cursor = nullptr;
  krb5_error_code code = krb5_kt_start_seq_get(context, keytab, &cursor);
  if (code != 0) return code;
  while (code == 0) {
    krb5_keytab_entry entry{};
    code = krb5_kt_next_entry(context, keytab, &entry, &cursor);
    if (code != 0) break;
    char* name = nullptr;
    code = krb5_unparse_name(context, entry.principal, &name);
    if (code == 0) visit(name, &entry);
    krb5_free_unparsed_name(context, name);
    krb5_free_keytab_entry_contents(context, &entry);
  }
  krb5_kt_end_seq_get(context, keytab, &cursor);
  return code == KRB5_KT_END ? 0 : code;
}

krb5_error_code VisitKeysInFile(krb5_context context, const std::string& path, const KeyVisitor& visit) {
  krb5_keytab keytab = nullptr;
  krb5_error_code code = krb5_kt_resolve(context, ("FILE:" + path).c_str(), &keytab);
  if (code != 0) return code;
  code = VisitKeys(context, keytab, visit);
  krb5_kt_close(context, keytab);
  return code;
}

}  // namespace

Result<std::set<std::string>> PrincipalsInKeytab(const std::string& path) {
  const auto unusable = [&path](const std::string& cause, const char* next_step) {
    return Fail(Error(Code::kInvalidArgument, fmt::format("cannot use the keytab {}: {}", path, cause))
                    .WithNextStep(next_step));
  };
  const char* const make_one = "write one with kadmin's ktadd";
  struct stat file = {};
  if (::stat(path.c_str(), &file) != 0 || ::access(path.c_str(), R_OK) != 0) {
    return unusable(std::generic_category().message(errno), "check the path, and that the server's user may read it");
  }
  if (!S_ISREG(file.st_mode)) return unusable("it is not a regular file", make_one);

  krb5_context context = nullptr;
  krb5_error_code code = krb5_init_context(&context);
  if (code != 0) return unusable(Krb5Message(nullptr, code), "correct /etc/krb5.conf, or the file in KRB5_CONFIG");
  const std::unique_ptr<std::remove_pointer_t<krb5_context>, void (*)(krb5_context)> owner(context, krb5_free_context);
  std::set<std::string> names;
  code = VisitKeysInFile(context, path, [&names](const std::string& name, krb5_keytab_entry*) { names.insert(name); });
  if (code == KRB5_KEYTAB_BADVNO) return unusable("it is not a keytab", make_one);
  if (code != 0) return unusable(Krb5Message(context, code), make_one);
  if (names.empty()) return unusable("it has no keys", make_one);
  return names;
}

KeytabSelection::KeytabSelection(const std::string& path, const std::function<bool(const std::string&)>& selected)
    : name_(fmt::format("MEMORY:picket-{}", fmt::ptr(this))) {
  if (krb5_init_context(&context_) != 0 || krb5_kt_resolve(context_, name_.c_str(), &keytab_) != 0) return;
  VisitKeysInFile(context_, path, [&](const std::string& principal, krb5_keytab_entry* entry) {
    if (selected(principal)) krb5_kt_add_entry(context_, keytab_, entry);
  });
}

// The library erases a keytab in memory when its last handle is closed.
KeytabSelection::~KeytabSelection() {
  if (keytab_ != nullptr) krb5_kt_close(context_, keytab_);
  if (context_ != nullptr) krb5_free_context(context_);
}

}  // namespace picket::posix

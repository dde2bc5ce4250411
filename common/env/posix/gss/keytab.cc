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

krb5_error_code ListKeytab(krb5_context context, krb5_keytab keytab, std::set<std::string>* names) {
  krb5_kt_cursor cursor = nullptr;
  krb5_error_code code = krb5_kt_start_seq_get(context, keytab, &cursor);
  if (code != 0) return code;
  while (code == 0) {
    krb5_keytab_entry entry{};
    code = krb5_kt_next_entry(context, keytab, &entry, &cursor);
    if (code != 0) break;
    char* name = nullptr;
    code = krb5_unparse_name(context, entry.principal, &name);
    if (code == 0) names->emplace(name);
    krb5_free_unparsed_name(context, name);
    krb5_free_keytab_entry_contents(context, &entry);
  }
  krb5_kt_end_seq_get(context, keytab, &cursor);
  return code == KRB5_KT_END ? 0 : code;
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
  krb5_keytab keytab = nullptr;
  code = krb5_kt_resolve(context, ("FILE:" + path).c_str(), &keytab);
  if (code == 0) {
    code = ListKeytab(context, keytab, &names);
    krb5_kt_close(context, keytab);
  }
  if (code == KRB5_KEYTAB_BADVNO) return unusable("it is not a keytab", make_one);
  if (code != 0) return unusable(Krb5Message(context, code), make_one);
  if (names.empty()) return unusable("it has no keys", make_one);
  return names;
}

}  // namespace picket::posix

#include "common/env/posix/gss/mit_context.h"

#include <fmt/format.h>
#include <gssapi/gssapi_ext.h>
#include <gssapi/gssapi_krb5.h>

#include <array>

#include "common/base/mutation.h"
#include "common/base/printable.h"
#include "common/env/posix/gss/keytab.h"

namespace picket::posix {
namespace {

constexpr size_t kMaxGssMessageBytes = 400;  // the library's messages quote names from the client's token

template <class T, OM_uint32 (*Release)(OM_uint32*, T*)>
struct GssOwned {
  GssOwned() = default;
  GssOwned(const GssOwned&) = delete;
  ~GssOwned() {
    OM_uint32 ignored = 0;
    Release(&ignored, &value);
  }
  T value{};
};
using GssBuffer = GssOwned<gss_buffer_desc, gss_release_buffer>;
using GssName = GssOwned<gss_name_t, gss_release_name>;
using GssCredential = GssOwned<gss_cred_id_t, gss_release_cred>;

std::string GssText(const GssBuffer& buffer) {
  if (buffer.value.length == 0) return {};
  return {static_cast<const char*>(buffer.value.value), buffer.value.length};
}

std::string GssText(const GssName& name) {
  OM_uint32 ignored = 0;
  GssBuffer text;
  gss_display_name(&ignored, name.value, &text.value, nullptr);
  return GssText(text);
}

// REQUIRES: the thread on which the call failed; the library keeps the details there.
std::string GssMessage(OM_uint32 major, OM_uint32 minor) {
  const bool detailed = GSS_ROUTINE_ERROR(major) == GSS_S_FAILURE && minor != 0;
  OM_uint32 ignored = 0;
  OM_uint32 more = 0;
  GssBuffer text;
  gss_display_status(&ignored, detailed ? minor : major, detailed ? GSS_C_MECH_CODE : GSS_C_GSS_CODE, GSS_C_NO_OID,
                     &more, &text.value);
  return Printable(AbbreviatedMessage(GssText(text), kMaxGssMessageBytes));
}

// Without a name, because importing that of a host can ask DNS. CheckTicketTarget limits the principal instead.
Status AcquireKeys(const std::string& keytab, const GssSettings& settings, bool with_spnego,
                   GssCredential* credential) {
  const std::string replay_cache = "file2:" + settings.replay_cache;
  std::array<gss_key_value_element_desc, 2> files{{{"keytab", keytab.c_str()}, {"rcache", replay_cache.c_str()}}};
  const gss_key_value_set_desc store{files.size(), files.data()};
  std::array<uint8_t, 6> spnego{0x2b, 6, 1, 5, 5, 2};  // 1.3.6.1.5.5.2 (RFC 4178)
  std::array<gss_OID_desc, 2> oids{{*gss_mech_krb5, {spnego.size(), spnego.data()}}};
  gss_OID_set_desc only_kerberos{1, oids.data()};
  gss_OID_set_desc both{oids.size(), oids.data()};
  OM_uint32 minor = 0;
  OM_uint32 major = gss_acquire_cred_from(&minor, GSS_C_NO_NAME, GSS_C_INDEFINITE, with_spnego ? &both : &only_kerberos,
                                          GSS_C_ACCEPT, &store, &credential->value, nullptr, nullptr);
  // SPNEGO would otherwise offer every mechanism that is installed, such as NTLM.
  if (major == GSS_S_COMPLETE && with_spnego) major = gss_set_neg_mechs(&minor, credential->value, &only_kerberos);
  if (major == GSS_S_COMPLETE) return {};
  return Fail(Error(Code::kUnavailable, "the gateway cannot read any key from its keytab " + settings.keytab)
                  .WithNextStep("the operator finds the cause with picket-gateway --check-config"));
}

std::unexpected<Error> TicketRefused(const std::string& cause, std::string next_step) {
  return Fail(
      Error(Code::kPermissionDenied, "the Kerberos ticket is refused: " + cause).WithNextStep(std::move(next_step)));
}

bool IsPrincipalOfService(const std::string& principal, const GssSettings& settings, bool http) {
  return http ? principal.starts_with("HTTP/") : principal == settings.principal.ToString();
}

Status CheckTicketTarget(const std::string& target, const GssSettings& settings, bool http) {
  if (IsPrincipalOfService(target, settings, http) || PICKET_MUTANT(gss_target)) return {};
  const std::string own = settings.principal.ToString();
  return TicketRefused(fmt::format("it is for {}, not for {}", Printable(target), http ? "an HTTP principal" : own),
                       http ? "use the service name HTTP" : "correct dfs.namenode.kerberos.principal");
}

}  // namespace

MitContext::~MitContext() { Reset(); }

void MitContext::Reset() {
  OM_uint32 ignored = 0;
  if (context_ != nullptr) gss_delete_sec_context(&ignored, &context_, GSS_C_NO_BUFFER);
}

Result<GssClient> MitContext::Accept(const GssSettings& settings, GssAcceptor::Service service, std::string token) {
  const bool http = service == GssAcceptor::Service::kHttp;
  // The library takes a ticket to be for the first principal whose key opens it, and in Active Directory all principals
  // of an account have the same key. So it gets only the keys of this service.
  const KeytabSelection own(settings.keytab,
                            [&](const std::string& name) { return IsPrincipalOfService(name, settings, http); });
  auto client = AcceptWithKeys(own.name(), settings, http, token);
  if (!client) {
    // The whole file shows why: it may be unusable, or have the principal that the ticket is for.
    Reset();
    client = AcceptWithKeys("FILE:" + settings.keytab, settings, http, std::move(token));
  }
  if (client && client->principal.starts_with("WELLKNOWN/")) {
    return TicketRefused("it is anonymous", "run kinit with your own principal");
  }
  return client;
}

Result<GssClient> MitContext::AcceptWithKeys(const std::string& keytab, const GssSettings& settings, bool http,
                                             std::string token) {
  GssCredential credential;
  PICKET_TRY(AcquireKeys(keytab, settings, http, &credential));
  gss_buffer_desc input{token.size(), token.data()};
  GssBuffer reply;
  GssName client;
  GssName target;
  OM_uint32 flags = 0;
  OM_uint32 minor = 0;
  OM_uint32 major = gss_accept_sec_context(&minor, &context_, credential.value, &input, GSS_C_NO_CHANNEL_BINDINGS,
                                           &client.value, nullptr, &reply.value, &flags, nullptr, nullptr);
  if (major == GSS_S_CONTINUE_NEEDED || major == GSS_S_DEFECTIVE_TOKEN || major == GSS_S_BAD_MECH) {
    return TicketRefused("the client's token holds none",
                         "run kinit; other mechanisms, such as NTLM, are not accepted");
  }
  if (major == GSS_S_COMPLETE) {
    major = gss_inquire_context(&minor, context_, nullptr, &target.value, nullptr, nullptr, nullptr, nullptr, nullptr);
  }
  if (major != GSS_S_COMPLETE) {
    return TicketRefused(GssMessage(major, minor),
                         "run kinit again; if that fails too, check the clocks and the keytab");
  }
  PICKET_TRY(CheckTicketTarget(GssText(target), settings, http));
  constexpr OM_uint32 kProtecting = GSS_C_MUTUAL_FLAG | GSS_C_SEQUENCE_FLAG;
  return GssClient{GssText(client), GssText(reply), (flags & kProtecting) == kProtecting};
}

Result<std::string> MitContext::Wrap(std::string message, bool encrypt) {
  gss_buffer_desc input{message.size(), message.data()};
  GssBuffer token;
  int encrypted = 0;
  OM_uint32 minor = 0;
  const OM_uint32 major =
      gss_wrap(&minor, context_, encrypt ? 1 : 0, GSS_C_QOP_DEFAULT, &input, &encrypted, &token.value);
  if (major != GSS_S_COMPLETE) return Fail(Code::kInternal, "cannot protect a message: " + GssMessage(major, minor));
  if (encrypt && encrypted == 0) return Fail(Code::kInternal, "the Kerberos session cannot encrypt");
  return GssText(token);
}

Result<std::string> MitContext::Unwrap(std::string token, bool must_be_encrypted) {
  gss_buffer_desc input{token.size(), token.data()};
  GssBuffer message;
  int encrypted = 0;
  OM_uint32 minor = 0;
  const OM_uint32 major = gss_unwrap(&minor, context_, &input, &message.value, &encrypted, nullptr);
  // GSS_ERROR is false for a repeated or reordered token (RFC 2744 §3.9.1).
  if (PICKET_MUTANT(gss_sequence) ? GSS_ERROR(major) != 0 : major != GSS_S_COMPLETE) {
    return Fail(Code::kPermissionDenied, "a protected message is refused: " + GssMessage(major, minor));
  }
  if (must_be_encrypted && encrypted == 0 && !PICKET_MUTANT(gss_encrypted)) {
    return Fail(Code::kPermissionDenied, "a message is not encrypted, although the level privacy was agreed");
  }
  return GssText(message);
}

}  // namespace picket::posix

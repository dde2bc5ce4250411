// The XML bodies of requests, parsed with Expat, and those of responses. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "client/gateway/s3/wire/errors.h"

namespace picket::gateway::s3 {

inline constexpr size_t kMaxXmlBytes = 4 << 20;
inline constexpr size_t kMaxXmlDepth = 8;
inline constexpr size_t kMaxXmlElements = 100'000;
inline constexpr std::string_view kXmlType = "application/xml";
inline constexpr std::string_view kXmlDeclaration = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

struct XmlElement {
  std::string name;  // without a namespace prefix
  std::string text;
  std::vector<XmlElement> children;

  // The first child of that name, or null.
  const XmlElement* Find(std::string_view child) const;
  // Its text, or "".
  std::string_view TextOf(std::string_view child) const;
};

// MalformedXML also for another root element, a DOCTYPE, and beyond the limits.
S3Result<XmlElement> ParseXml(std::string_view document, std::string_view root);

class XmlWriter {
 public:
  // The names of open elements must outlive the writer.
  explicit XmlWriter(std::string_view root);

  XmlWriter& Open(std::string_view name, std::string_view attributes = {});
  XmlWriter& Close();
  // REQUIRES: `text` is UTF-8. Control characters become character references, as in S3.
  XmlWriter& Text(std::string_view text);
  XmlWriter& Add(std::string_view name, std::string_view text) { return Open(name).Text(text).Close(); }
  XmlWriter& Add(std::string_view name, uint64_t number) { return Add(name, std::to_string(number)); }
  XmlWriter& AddFlag(std::string_view name, bool flag) { return Add(name, flag ? "true" : "false"); }
  XmlWriter& AddUser(std::string_view name, std::string_view user, std::string_view attributes = {});
  // Closes all elements, and gives up the document. It begins with kXmlDeclaration.
  std::string Finish();

 private:
  std::string text_{kXmlDeclaration};
  std::vector<std::string_view> open_;
};

}  // namespace picket::gateway::s3

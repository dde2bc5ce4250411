#include "client/gateway/s3/wire/xml.h"

#include <expat.h>
#include <fmt/format.h>

#include <memory>

#include "common/base/check.h"

#include "common/base/printable.h"

namespace picket::gateway::s3 {
namespace {

struct TreeBuilder {
  void Stop(std::string why) {
    problem = std::move(why);
    XML_StopParser(parser.get(), XML_FALSE);
  }
  static void OnStart(void* data, const char* qualified, const char** /*attributes*/) {
    auto& self = *static_cast<TreeBuilder*>(data);
    const std::string_view name = qualified;
    self.open.push_back(&self.open.back()->children.emplace_back());
    self.open.back()->name = name.substr(name.find(':') + 1);
    if (self.open.size() > kMaxXmlDepth + 1 || ++self.elements > kMaxXmlElements)
      self.Stop(fmt::format("it has more than {} levels or {} elements", kMaxXmlDepth, kMaxXmlElements));
  }
  static void OnEnd(void* data, const char* /*name*/) { static_cast<TreeBuilder*>(data)->open.pop_back(); }
  static void OnText(void* data, const char* text, int size) {
    static_cast<TreeBuilder*>(data)->open.back()->text.append(text, static_cast<size_t>(size));
  }
  static void OnDoctype(void* data, const char*, const char*, const char*, int) {
    static_cast<TreeBuilder*>(data)->Stop("a DOCTYPE is not allowed");
  }

  std::unique_ptr<XML_ParserStruct, decltype(&XML_ParserFree)> parser{XML_ParserCreate(nullptr), XML_ParserFree};
  XmlElement document;
  std::vector<XmlElement*> open{&document};
  size_t elements = 0;
  std::string problem;
};

// Newer releases of Expat deprecate this call for one with 64 bits, which older ones lack.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wdeprecated-declarations"
XML_Size CurrentLine(XML_Parser parser) { return XML_GetCurrentLineNumber(parser); }
#pragma GCC diagnostic pop

}  // namespace

const XmlElement* XmlElement::Find(std::string_view child) const {
  const auto found = std::ranges::find(children, child, &XmlElement::name);
  return found == children.end() ? nullptr : &*found;
}

std::string_view XmlElement::TextOf(std::string_view child) const {
  const XmlElement* element = Find(child);
  return element == nullptr ? std::string_view() : element->text;
}

S3Result<XmlElement> ParseXml(std::string_view document, std::string_view root) {
  if (document.size() > kMaxXmlBytes)
    return Refuse(kMalformedXml, fmt::format("the XML exceeds {} bytes", kMaxXmlBytes));
  TreeBuilder tree;
  XML_Parser parser = tree.parser.get();
  PICKET_CHECK(parser != nullptr);
  XML_SetUserData(parser, &tree);
  XML_SetElementHandler(parser, TreeBuilder::OnStart, TreeBuilder::OnEnd);
  XML_SetCharacterDataHandler(parser, TreeBuilder::OnText);
  XML_SetStartDoctypeDeclHandler(parser, TreeBuilder::OnDoctype);
  if (XML_Parse(parser, document.data(), static_cast<int>(document.size()), XML_TRUE) != XML_STATUS_OK) {
    if (tree.problem.empty()) tree.problem = XML_ErrorString(XML_GetErrorCode(parser));
    return Refuse(kMalformedXml, fmt::format("the XML is not valid in line {}: {}", CurrentLine(parser), tree.problem));
  }
  if (tree.document.Find(root) == nullptr)
    return Refuse(kMalformedXml, "the XML's root element must be " + Quote(root));
  return std::move(tree.document.children.front());
}

// Some SDKs do not recognise these two with the namespace.
XmlWriter::XmlWriter(std::string_view root) {
  Open(root, root == "Error" || root == "PostResponse" ? "" : R"(xmlns="http://s3.amazonaws.com/doc/2006-03-01/")");
}

XmlWriter& XmlWriter::Open(std::string_view name, std::string_view attributes) {
  text_ += '<';
  text_ += name;
  if (!attributes.empty()) text_.append(" ").append(attributes);
  text_ += '>';
  open_.push_back(name);
  return *this;
}

XmlWriter& XmlWriter::Close() {
  text_.append("</").append(open_.back()) += '>';
  open_.pop_back();
  return *this;
}

XmlWriter& XmlWriter::Text(std::string_view text) {
  for (const char c : text) {
    switch (c) {
      case '&':
        text_ += "&amp;";
        break;
      case '<':
        text_ += "&lt;";
        break;
      case '>':
        text_ += "&gt;";
        break;
      case '"':
        text_ += "&quot;";
        break;
      default:
        if (static_cast<unsigned char>(c) < ' ') {
          text_ += fmt::format("&#x{:x};", static_cast<unsigned>(c));
        } else {
          text_ += c;
        }
    }
  }
  return *this;
}

XmlWriter& XmlWriter::AddUser(std::string_view name, std::string_view user, std::string_view attributes) {
  // No encoding-type covers owners, so a character that XML 1.0 forbids would fail the whole listing.
  std::string shown = Printable(user);
  for (const std::string_view forbidden : {"\uFFFE", "\uFFFF"}) {
    while (shown.contains(forbidden)) shown.replace(shown.find(forbidden), forbidden.size(), "\uFFFD");
  }
  return Open(name, attributes).Add("ID", shown).Add("DisplayName", shown).Close();
}

std::string XmlWriter::Finish() {
  while (!open_.empty()) Close();
  return std::move(text_);
}

}  // namespace picket::gateway::s3

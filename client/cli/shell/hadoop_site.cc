#include "client/cli/shell/hadoop_site.h"

#include <fmt/format.h>

#include <boost/property_tree/xml_parser.hpp>
#include <cstdlib>
#include <fstream>

#include "client/blocking/error_map.h"

namespace picket::cli {

client::Result<std::map<std::string, std::string>> ReadHadoopSite(std::string_view name) {
  namespace tree = boost::property_tree;
  std::map<std::string, std::string> properties;
  const char* const directory = getenv("HADOOP_CONF_DIR");
  if (directory == nullptr) return properties;
  const std::string path = fmt::format("{}/{}", directory, name);
  std::ifstream file(path);
  if (!file) return properties;
  try {
    tree::ptree site;
    tree::read_xml(file, site, tree::xml_parser::trim_whitespace);
    for (const auto& [tag, property] : site.get_child("configuration")) {
      properties[property.get("name", "")] = property.get("value", "");
    }
  } catch (const std::exception& error) {
    return client::PublicFailure(Code::kInvalidArgument, fmt::format("{} cannot be parsed: {}", path, error.what()),
                                 "correct it, or unset HADOOP_CONF_DIR");
  }
  return properties;
}

}  // namespace picket::cli

// picket gateway: lists the running gateways and generates the configuration of their Hadoop clients.
#include <fmt/format.h>

#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>

#include "client/cli/admin/hadoop_config.h"
#include "client/cli/output/table.h"
#include "client/cli/shell/arguments.h"
#include "client/cli/shell/commands.h"
#include "picket/cluster_status.h"

namespace picket::cli {
namespace {

void ListGateways(Context& context, const std::vector<client::GatewayInfo>& gateways) {
  Json list = Json::array();
  Table table({{"HDFS"}, {"WEBHDFS"}, {"DATA TRANSFER"}, {"RACK"}, {"S3"}});
  for (const client::GatewayInfo& gateway : gateways) {
    const std::string hdfs = "hdfs://" + gateway.rpc_address;
    const std::string webhdfs = (gateway.tls ? "https://" : "http://") + gateway.http_address;
    list.push_back({{"hdfs", gateway.simple ? Json(hdfs) : Json()},
                    {"webhdfs", webhdfs},
                    {"data_address", gateway.hadoop ? Json(gateway.data_address) : Json()},
                    {"rack", gateway.rack},
                    {"s3", gateway.s3_url.empty() ? Json() : Json(gateway.s3_url)}});
    if (gateway.tokens) list.back()["secure_hdfs"] = hdfs;
    table.Add({gateway.hadoop ? hdfs : "off", webhdfs, gateway.hadoop ? gateway.data_address : "off",
               context.out.Name(gateway.rack), gateway.s3_url.empty() ? "off" : gateway.s3_url});
  }
  if (context.options.json) {
    context.out.PrintJson({{"gateways", std::move(list)}});
  } else {
    context.out.Write(table.Render());
  }
}

int RunForgetGateway(Context& context, const std::string& address) {
  const auto forgotten = client::ForgetGateway(context.ClientOptions(), address);
  if (!forgotten) {
    context.Fail("", forgotten.error());
  } else if (context.options.json) {
    context.out.PrintJson({{"forgotten", *forgotten}});
  } else {
    context.out.Print("Forgot gateway {}\n", context.out.Name(*forgotten));
  }
  return context.Finish();
}

void PrintHadoopFiles(Context& context, const std::vector<HadoopFile>& files) {
  if (context.options.json) {
    Json document = Json::object();
    for (const HadoopFile& file : files) document[file.name] = file.text;
    context.out.PrintJson(document);
    return;
  }
  for (const HadoopFile& file : files) context.out.Print("{}{}", &file == files.data() ? "" : "\n", file.text);
}

// Without `force`, nothing is written if any file exists: it may hold the settings of another cluster.
void WriteHadoopFiles(Context& context, const std::vector<HadoopFile>& files, const std::filesystem::path& directory,
                      bool force) {
  std::error_code error;
  std::filesystem::create_directories(directory, error);
  if (error) return context.Fail(directory.string(), kExitFailure, "cannot create the directory: " + error.message());
  for (const HadoopFile& file : files) {
    if (force || !std::filesystem::exists(directory / file.name, error)) continue;
    return context.Fail((directory / file.name).string(), kExitConflict,
                        "exists; use -f to replace it, or choose another --dir");
  }
  Json written = Json::array();
  for (const HadoopFile& file : files) {
    const std::string path = (directory / file.name).string();
    const std::string partial = path + ".new";
    std::ofstream stream(partial, std::ios::trunc);
    stream << file.text;
    stream.close();
    if (!stream || rename(partial.c_str(), path.c_str()) != 0) {
      context.Fail(path, kExitFailure, fmt::format("cannot be written: {}", strerror(errno)));
      std::filesystem::remove(partial, error);
      return;
    }
    written.push_back(path);
    if (context.options.json) continue;
    context.out.Print("wrote {}\n", context.out.Name(path));
    if (file.name != "krb5.conf") continue;
    const std::string option = "-Djava.security.krb5.conf=" + std::filesystem::absolute(path, error).string();
    context.out.Print("Clients need a file from 'picket token create', and Java needs the option {}\n",
                      context.out.Name(option));
  }
  if (context.options.json) context.out.PrintJson({{"written", std::move(written)}});
}

}  // namespace

int RunGateway(Context& context, const std::vector<std::string>& args) {
  std::string directory;
  std::string nameservice = "picket";
  std::string auth_word;
  bool force = false;
  std::vector<std::string> words;
  Arguments arguments(context);
  arguments.Text("--dir", directory, "DIR", "Write the files into this local directory")
      .Flag("-f,--force", force, "With --dir: replace files that exist")
      .Text("--nameservice", nameservice, "NAME", "The cluster's name in hdfs://NAME (default: picket)")
      .Text("--auth", auth_word, "METHOD", "simple, kerberos, token or certificate (default: the first that applies)")
      .Words(words, 2);
  if (auto code = arguments.Parse(args)) return *code;
  if (force && directory.empty()) return context.UsageError("--force goes with --dir");
  if (!IsNameservice(nameservice)) {
    return context.UsageError("--nameservice: use at most 63 letters, digits and inner hyphens, as in a host name");
  }
  if (!auth_word.empty() && !ParseHadoopAuth(auth_word)) {
    return context.UsageError("--auth: use simple, kerberos, token or certificate");
  }
  if (words.front() == "forget") {
    return words.size() == 2 ? RunForgetGateway(context, words[1]) : context.UsageError("name the gateway's ADDRESS");
  }
  if (words.size() > 1) return context.UsageError(words.front() + " takes no argument");
  client::Client* client = context.Connect();
  if (client == nullptr) return context.Finish();
  auto gateways = client->Gateways();
  if (!gateways) {
    context.Fail(client->master(), gateways.error());
  } else if (words.front() == "ls") {
    ListGateways(context, *gateways);
  } else if (gateways->empty()) {
    context.Fail(client->master(), kExitUnavailable,
                 "no gateway is running; start picket-gateway, or for a local cluster: picket dev up --gateways 1");
  } else {
    const bool has_token_file = getenv("HADOOP_TOKEN_FILE_LOCATION") != nullptr;
    const HadoopAuth auth = ParseHadoopAuth(auth_word).value_or(DefaultHadoopAuth(*gateways, has_token_file));
    // A client that fails over must not come to a gateway that refuses it.
    std::erase_if(*gateways, [auth](const client::GatewayInfo& gateway) { return !Accepts(gateway, auth); });
    if (auth_word.empty() && auth == HadoopAuth::kCertificate) {
      context.Warn("", fmt::format("the default file system is swebhdfs://{0}, which needs a certificate. A token "
                                   "works with hdfs://{0}, but use --auth token for it: only then does Java refuse a "
                                   "gateway that skips authentication",
                                   nameservice));
    }
    if (gateways->empty()) {
      context.Fail(client->master(), kExitFailure,
                   fmt::format("no gateway accepts --auth {}; {}", auth_word, HowToEnable(auth)));
    } else if (directory.empty()) {
      PrintHadoopFiles(context, HadoopFiles(nameservice, *gateways, auth));
    } else {
      WriteHadoopFiles(context, HadoopFiles(nameservice, *gateways, auth), directory, force);
    }
  }
  return context.Finish();
}

}  // namespace picket::cli

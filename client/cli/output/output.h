// Standard output, buffered. A reader that has gone away ends the process quietly (SIGPIPE, as with
// coreutils); any other failure to write ends it with a message and kExitFailure.
#pragma once

#include <fmt/format.h>

#include <nlohmann/json.hpp>
#include <string>
#include <string_view>

namespace picket::cli {

using Json = nlohmann::ordered_json;

inline Json TextOrNull(const std::string& text) { return text.empty() ? Json() : Json(text); }

template <class Items, class Convert>
Json JsonOfEach(const Items& items, const Convert& convert) {
  Json array = Json::array();
  for (const auto& item : items) array.push_back(convert(item));
  return array;
}

class Output {
 public:
  Output();
  ~Output() { Flush(); }
  Output(const Output&) = delete;
  Output& operator=(const Output&) = delete;

  // Text. On a terminal, control characters other than newline and tab are escaped.
  void Write(std::string_view text);
  // The content of a file, unchanged.
  void WriteBytes(std::string_view bytes);
  template <class... Args>
  void Print(fmt::format_string<Args...> format, Args&&... args) {
    Write(fmt::format(format, std::forward<Args>(args)...));
  }
  // One document; indented for a terminal. Names that are not UTF-8 cannot occur, but are replaced.
  void PrintJson(const Json& document);
  // One document on one line.
  void PrintJsonLine(const Json& document);
  void Flush();
  // Before a secret is printed: if the output is a regular file, takes all rights from its group and from others.
  static void MakePrivate();

  // A name as this output may show it: control characters escaped on a terminal, raw bytes in a pipe.
  std::string Name(std::string_view name) const;
  bool is_terminal() const { return is_terminal_; }

 private:
  void WriteJson(const Json& document, int indent);

  const bool is_terminal_;
  std::string buffer_;
};

// Opens /dev/null in place of a standard stream that is closed, in the mode that makes its use fail with EBADF.
// Otherwise the next socket or pipe would get its number.
void ReserveStandardStreams();
// If the reader of standard output has gone, ends the process as the next write would.
void EndIfReaderHasGone();
// Ends the process with kExitFailure if closing reports a delayed write error, as NFS does.
void CloseStandardOutput();

}  // namespace picket::cli

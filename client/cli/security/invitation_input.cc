#include "client/cli/security/invitation_input.h"

#include <poll.h>
#include <termios.h>
#include <unistd.h>

#include <algorithm>
#include <array>

#include "client/cli/engine/copy/local_file.h"
#include "common/security/invitation.h"

namespace picket::cli {
namespace {

constexpr int kPasteGapMs = 200;

// Whether a terminal has nothing more to give: the invitation is complete, or an empty line follows its beginning.
bool PasteHasEnded(int fd, const std::string& text) {
  pollfd input{.fd = fd, .events = POLLIN};
  if (poll(&input, 1, kPasteGapMs) > 0) return false;
  return ContainsInvitation(text) || (text.contains(kInvitationPrefix) && text.ends_with("\n\n"));
}

}  // namespace

std::optional<int> RefuseInvitationArgument(Context& context, const std::vector<std::string>& args) {
  if (std::ranges::none_of(args, [](const std::string& arg) { return arg.contains(kInvitationPrefix); })) return {};
  return context.UsageError(
      "other users can see a command's arguments; give the invitation on standard input or in a file");
}

client::Result<std::string> ReadInvitation(Context& context, const std::string& source) {
  client::Result<LocalFd> file;
  if (source != "-") file = OpenForReading(source);
  if (!file) return std::unexpected(file.error());
  const int fd = source == "-" ? STDIN_FILENO : file->get();
  const bool typed = isatty(fd) != 0;
  if (typed) context.diagnostics.Line("Paste the invitation, and press Enter (Ctrl-D ends the input):");
  std::string text;
  std::array<char, 4096> piece{};
  while (text.size() <= kMaxInvitationInputBytes && !(typed && PasteHasEnded(fd, text))) {
    PICKET_ASSIGN(size, ReadLocal(fd, piece.data(), piece.size()));
    if (size == 0) break;
    text.append(piece.data(), size);
  }
  if (typed) tcflush(fd, TCIFLUSH);  // the rest of a pasted mail must not reach the shell
  return text;
}

}  // namespace picket::cli

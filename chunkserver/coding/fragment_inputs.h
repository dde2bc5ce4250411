// The stored fragments of one chunk as inputs. No byte of a source is returned before its header has shown that it is
// the fragment that was asked for (I370), and the bytes of data fragments are compared with the chunk's CRC table.
// Runs on the chunkserver's executor.
#pragma once

#include <cstdint>
#include <vector>

#include "chunkserver/coding/replica_reader.h"
#include "chunkserver/coding/stripe.h"

namespace picket::cs {

class FragmentInputs {
 public:
  FragmentInputs(ReplicaReader& reader, CodedChunk of, std::vector<proto::FragmentSource> sources);

  const CodedChunk& of() const { return of_; }
  ReplicaReader& reader() const { return reader_; }
  uint32_t IndexOf(size_t source) const { return sources_[source].index; }
  ReplicaAddress AddressOf(size_t source) const;

  // The numbers of all sources: this server's first, and the suspect ones last.
  std::vector<size_t> Ranked(const InputOptions& options) const;
  // Its last read failed, or its server was slow or is to be avoided.
  bool IsSuspect(size_t source, const InputOptions& options) const;
  // Counts the failure, and makes the source suspect.
  void NoteFailure(size_t source, const Error& error);
  // kTooFewFragments, with the causes. Error::server is that of the first.
  Error TooFew(size_t readable, const std::vector<Error>& failures) const;

  // From the first source that has a good one.
  Task<Result<HeaderPtr>> Header(InputOptions options);
  Task<Status> CheckHeader(size_t source, InputOptions options);
  // What that source has of the stripe. REQUIRES: Header has succeeded, and that part is not empty.
  Task<Result<Blocks>> Read(size_t source, Stripe stripe, InputOptions options);

 private:
  struct Source {
    uint32_t index = 0;
    proto::Hop server;
    bool header_checked = false;
    bool failed = false;
  };

  Task<Result<FragmentHeader>> ReadHeader(size_t source, bool with_table, InputOptions options);
  Task<Status> ReadContent(size_t source, Stripe stripe, InputOptions options, Blocks* into);

  ReplicaReader& reader_;
  const CodedChunk of_;
  std::vector<Source> sources_;
  HeaderPtr header_;
};

}  // namespace picket::cs

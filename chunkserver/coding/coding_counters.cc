#include "chunkserver/coding/coding_counters.h"

namespace picket::cs {

void CodingCounters::Measure(MetricsPage* page) const {
  page->Counter("picket_fragments_built_total", "Fragments stored here that were made from whole replicas.",
                static_cast<double>(fragments_built));
  page->Counter("picket_fragments_rebuilt_total", "Fragments stored here that were made from other fragments.",
                static_cast<double>(fragments_rebuilt));
  page->Counter("picket_chunks_decoded_total", "Whole replicas stored here that were made from a coded chunk.",
                static_cast<double>(chunks_decoded));
  page->Counter("picket_codings_verified_total", "Coded chunks whose stored fragments this server has verified.",
                static_cast<double>(codings_proved));
  page->Counter("picket_decoded_bytes_total", "Bytes computed from other fragments, for reads and for repair.",
                static_cast<double>(decoded_bytes));
  page->Counter("picket_coding_input_failures_total", "Reads of a coding's inputs that failed or gave wrong bytes.",
                static_cast<double>(failed_inputs));
  page->Counter("picket_decode_mismatches_total", "Decodings whose result did not match its earlier checksum.",
                static_cast<double>(decode_mismatches));
}

}  // namespace picket::cs

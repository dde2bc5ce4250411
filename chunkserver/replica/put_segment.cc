#include "chunkserver/replica/put_segment.h"

namespace picket::cs {

PutRecord Packed::record() const {
  NumberReader numbers = record_.Read();
  PutRecord record;
  record.slot = numbers.NextSlot();
  record.size = static_cast<uint32_t>(numbers.Next() ^ record.slot.length);
  record.crc = static_cast<uint32_t>(numbers.Next() ^ record.slot.tail_crc);
  record.durable = numbers.Next();
  record.flags = static_cast<uint16_t>(numbers.Next());
  return record;
}

void Packed::SetRecord(const PutRecord& record) {
  NumberWriter numbers;
  numbers.Add(record.slot);
  numbers.Add(record.size ^ record.slot.length);
  numbers.Add(record.crc ^ record.slot.tail_crc);
  numbers.Add(record.durable);
  numbers.Add(record.flags);
  record_.Set(numbers);
}

uint64_t Packed::needed() const {
  const PutRecord now = record();
  return now.needed() ? PutExtent(kPutHeadSize, now.has_data() ? now.size : 0) : 0;
}

}  // namespace picket::cs

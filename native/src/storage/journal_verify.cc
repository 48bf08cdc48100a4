#include "storage/journal_verify.h"

#include "storage/journal_record.h"

namespace millrace {
namespace {

// Whether the record holds exactly the effects that its header counts, with no byte left over.
bool EffectsFill(const uint8_t* record, size_t bytes) {
  size_t at = kHeaderBytes;
  uint32_t left = GetU32(record + kEffectsAt);
  for (; left > 0 && at + kEffectHeaderBytes <= bytes; left--) {
    at += kEffectHeaderBytes + GetU32(record + at + kEffectLengthAt);
  }
  return left == 0 && at == bytes;
}

}  // namespace

size_t IntactRecordBytes(const uint8_t* bytes, size_t length, uint64_t first_sequence, size_t wanted) {
  size_t at = 0;
  for (uint64_t expected = first_sequence; at < wanted; expected++) {
    const uint8_t* record = bytes + at;
    const uint32_t size = RecordBytes(record, length - at);
    if (size <= kHeaderBytes || GetU32(record + kCrcAt) != RecordCrc(record, size)) break;
    const uint64_t sequence = GetU32(record + kSequenceAt) | uint64_t{GetU32(record + kSequenceAt + 4)} << 32;
    if (sequence != expected || !EffectsFill(record, size)) break;
    at += size;
  }
  return at;
}

}  // namespace millrace

// The layout of a journal record, as docs/format/journal.md draws it.
#pragma once

#include <cstddef>
#include <cstdint>

#include "storage/crc32c.h"

namespace millrace {

constexpr size_t kLengthAt = 0;
constexpr size_t kCrcAt = 4;
constexpr size_t kSequenceAt = 8;
constexpr size_t kEffectsAt = 24;
constexpr size_t kHeaderBytes = 28;
constexpr size_t kEffectLengthAt = 4;
constexpr size_t kEffectHeaderBytes = 8;
static_assert(kSequenceAt == kCrcAt + 4, "the checksum covers everything after itself");

inline uint32_t GetU32(const uint8_t* bytes) {
  return uint32_t{bytes[0]} | uint32_t{bytes[1]} << 8 | uint32_t{bytes[2]} << 16 | uint32_t{bytes[3]} << 24;
}

// The record's length field, or 0 if that is shorter than a header or longer than `room`.
inline uint32_t RecordBytes(const uint8_t* record, size_t room) {
  const uint32_t bytes = room < kHeaderBytes ? 0 : GetU32(record + kLengthAt);
  return bytes < kHeaderBytes || bytes > room ? 0 : bytes;
}

inline uint32_t RecordCrc(const uint8_t* record, size_t bytes) {
  return Crc32c(0, record + kSequenceAt, bytes - kSequenceAt);
}

}  // namespace millrace

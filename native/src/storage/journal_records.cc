// Writes and verifies runs of journal records, whose layout docs/format/journal.md draws.

#include <unistd.h>

#include "binding.h"
#include "storage/crc32c.h"

namespace millrace {
namespace {

constexpr size_t kLengthAt = 0;
constexpr size_t kCrcAt = 4;
constexpr size_t kSequenceAt = 8;
constexpr size_t kEffectsAt = 24;
constexpr size_t kHeaderBytes = 28;
constexpr size_t kEffectLengthAt = 4;
constexpr size_t kEffectHeaderBytes = 8;
static_assert(kSequenceAt == kCrcAt + 4, "the checksum covers everything after itself");

uint32_t GetU32(const uint8_t* bytes) {
  return uint32_t{bytes[0]} | uint32_t{bytes[1]} << 8 | uint32_t{bytes[2]} << 16 | uint32_t{bytes[3]} << 24;
}

void PutU32(uint8_t* bytes, uint32_t value) {
  for (int i = 0; i < 4; i++) bytes[i] = static_cast<uint8_t>(value >> (8 * i));
}

// The record's length field, or 0 if that is shorter than a header or longer than `room`.
uint32_t RecordBytes(const uint8_t* record, size_t room) {
  const uint32_t bytes = room < kHeaderBytes ? 0 : GetU32(record + kLengthAt);
  return bytes < kHeaderBytes || bytes > room ? 0 : bytes;
}

uint32_t RecordCrc(const uint8_t* record, size_t bytes) {
  return Crc32c(0, record + kSequenceAt, bytes - kSequenceAt);
}

// Fills in the checksum of each record in `bytes[0, length)` and writes them at `offset`, with one pwrite. Returns
// `length` or -errno. After an error, any part of the bytes may be in the file. Unless they are whole records, nothing
// is written and the result is -EINVAL.
int64_t WriteRecords(int fd, Bytes bytes, size_t length, size_t offset) {
  if (length > bytes.size()) return -EINVAL;
  for (size_t at = 0; at < length;) {
    const size_t record = RecordBytes(&bytes[at], length - at);
    if (record == 0) return -EINVAL;
    PutU32(&bytes[at + kCrcAt], RecordCrc(&bytes[at], record));
    at += record;
  }
  for (size_t done = 0; done < length;) {
    const ssize_t wrote = TEMP_FAILURE_RETRY(pwrite(fd, &bytes[done], length - done, offset + done));
    if (wrote <= 0) return wrote == 0 ? -EIO : -errno;
    done += static_cast<size_t>(wrote);
  }
  return static_cast<int64_t>(length);
}

// Whether the record holds exactly the effects that its header counts, with no byte left over.
bool EffectsFill(const uint8_t* record, size_t bytes) {
  size_t at = kHeaderBytes;
  uint32_t left = GetU32(record + kEffectsAt);
  for (; left > 0 && at + kEffectHeaderBytes <= bytes; left--) {
    at += kEffectHeaderBytes + GetU32(record + at + kEffectLengthAt);
  }
  return left == 0 && at == bytes;
}

// Returns the length of the intact records from `from` on, which may be corrupt in any way. A record is intact if its
// checksum holds, its effects fill it, and its sequence number is the next one, counting from `first_sequence`. Stops
// once it has verified `wanted` bytes.
size_t IntactRecordBytes(Bytes bytes, size_t from, uint64_t first_sequence, size_t wanted) {
  if (from > bytes.size()) return 0;
  size_t at = 0;
  for (uint64_t expected = first_sequence; at < wanted; expected++) {
    const uint8_t* record = bytes.data() + from + at;
    const uint32_t size = RecordBytes(record, bytes.size() - from - at);
    if (size <= kHeaderBytes || GetU32(record + kCrcAt) != RecordCrc(record, size)) break;
    const uint64_t sequence = GetU32(record + kSequenceAt) | uint64_t{GetU32(record + kSequenceAt + 4)} << 32;
    if (sequence != expected || !EffectsFill(record, size)) break;
    at += size;
  }
  return at;
}

napi_value NoBytes(napi_env env) { return Number(env, 0); }

const Exports kExports = {
    {"writeRecords", Bind<WriteRecords>}, {"intactRecordBytes", Bind<IntactRecordBytes, NoBytes>}};

}  // namespace
}  // namespace millrace

#include "storage/journal_index.h"

#include <string_view>
#include <unordered_map>

#include "argument_reader.h"
#include "storage/journal_record.h"

namespace millrace {
namespace {

// Further ones are none: telling millions of keys apart would cost more than it saves.
constexpr uint32_t kSubjectsMax = 1 << 18;

// From the command's name to the end of its first argument; empty when the record has no subject.
std::string_view SubjectText(const uint8_t* record, size_t bytes) {
  constexpr size_t kCommandAt = kHeaderBytes + kEffectHeaderBytes;
  if (bytes <= kCommandAt || GetU32(record + kEffectsAt) != 1) return {};
  if (GetU32(record + kHeaderBytes + kEffectLengthAt) != bytes - kCommandAt) return {};
  ArgumentReader reader(record + kCommandAt, bytes - kCommandAt);
  const char* name = nullptr;
  const char* first = nullptr;
  size_t length = 0;
  if (reader.Count() < 2 || !reader.Next(&name, &length) || !reader.Next(&first, &length)) return {};
  return {name, static_cast<size_t>(first - name) + length};
}

}  // namespace

std::vector<IndexedRecord> IndexRecords(const uint8_t* bytes, size_t length, uint64_t first_sequence) {
  std::vector<IndexedRecord> index;
  std::unordered_map<uint32_t, std::unordered_map<std::string_view, uint32_t>> by_database;
  uint32_t subjects = 0;
  for (size_t at = 0;; at += index.back().bytes) {
    const uint8_t* record = bytes + at;
    const uint32_t size = RecordBytes(record, length - at);
    if (size <= kHeaderBytes || GetU32(record + kCrcAt) != RecordCrc(record, size)) return index;
    const uint64_t sequence = GetU32(record + kSequenceAt) | uint64_t{GetU32(record + kSequenceAt + 4)} << 32;
    if (sequence != first_sequence + index.size()) return index;
    index.push_back({size, 0});
    const std::string_view text = SubjectText(record, size);
    if (text.empty() || subjects == kSubjectsMax) continue;
    uint32_t& subject = by_database[GetU32(record + kHeaderBytes)][text];
    if (subject == 0) subject = ++subjects;
    index.back().subject = subject;
  }
}

}  // namespace millrace

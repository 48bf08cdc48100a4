#include "storage/wire_entries.h"

#include <utility>

namespace millrace {
namespace {

// Each step is false when the bytes are something else.
struct Cursor {
  const uint8_t* at;
  const uint8_t* end;

  bool Byte(uint8_t wanted) { return at < end && *at++ == wanted; }
  bool LineEnd() { return Byte('\r') && Byte('\n'); }
  bool Header(uint8_t type, uint64_t* value) { return Byte(type) && Decimal(value) && LineEnd(); }

  bool Decimal(uint64_t* value) {
    const uint8_t* first = at;
    for (*value = 0; at < end && *at >= '0' && *at <= '9'; at++) {
      if (__builtin_mul_overflow(*value, 10, value) || __builtin_add_overflow(*value, *at - '0', value)) return false;
    }
    return at - first == 1 || (at > first && *first != '0');
  }

  bool Id(std::pair<uint64_t, uint64_t>* id) {
    uint64_t length = 0;
    if (!Header('$', &length)) return false;
    const uint8_t* first = at;
    return Decimal(&id->first) && Byte('-') && Decimal(&id->second) && static_cast<uint64_t>(at - first) == length &&
           LineEnd();
  }

  bool Fields() {
    uint64_t strings = 0;
    if (!Header('*', &strings) || strings < 2 || strings % 2 != 0) return false;
    for (uint64_t length = 0; strings > 0; strings--) {
      if (!Header('$', &length) || length > static_cast<uint64_t>(end - at)) return false;
      at += length;
      if (!LineEnd()) return false;
    }
    return true;
  }
};

}  // namespace

bool PlaceEntries(const uint8_t* bytes, size_t from, size_t to, uint32_t* words, size_t count) {
  Cursor cursor = {bytes + from, bytes + to};
  std::pair<uint64_t, uint64_t> before, id;
  for (size_t i = 0; i < count; i++, words += kEntryWords, before = id) {
    words[4] = static_cast<uint32_t>(cursor.at - bytes);
    uint64_t parts = 0;
    if (!cursor.Header('*', &parts) || parts != 2 || !cursor.Id(&id) || !cursor.Fields()) return false;
    if (i > 0 && id <= before) return false;
    words[0] = static_cast<uint32_t>(id.first >> 32);
    words[1] = static_cast<uint32_t>(id.first);
    words[2] = static_cast<uint32_t>(id.second >> 32);
    words[3] = static_cast<uint32_t>(id.second);
  }
  return cursor.at == cursor.end;
}

}  // namespace millrace

// A view of the arguments of a command, itself a RESP array.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

class ArgumentReader {
 public:
  ArgumentReader(const uint8_t* bytes, size_t length) : at_(bytes), end_(bytes + length) {}
  // Reads '*<count>'; negative when it is not there.
  int64_t Count() { return Header('*'); }
  bool Next(const char** bytes, size_t* length);

 private:
  int64_t Header(char type);
  const uint8_t* at_;
  const uint8_t* end_;
};

inline int64_t ArgumentReader::Header(char type) {
  if (at_ >= end_ || *at_ != static_cast<uint8_t>(type)) return -1;
  int64_t value = 0;
  for (at_++; at_ < end_ && *at_ >= '0' && *at_ <= '9'; at_++) {
    if (value > INT32_MAX) return -1;
    value = value * 10 + (*at_ - '0');
  }
  if (end_ - at_ < 2) return -1;
  at_ += 2;
  return value;
}

inline bool ArgumentReader::Next(const char** bytes, size_t* length) {
  const int64_t size = Header('$');
  if (size < 0 || end_ - at_ < size + 2) return false;
  *bytes = reinterpret_cast<const char*>(at_);
  *length = static_cast<size_t>(size);
  at_ += size + 2;
  return true;
}

}  // namespace millrace

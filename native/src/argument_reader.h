// A view of the arguments of a command, itself a RESP array.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace millrace {

class ArgumentReader {
 public:
  ArgumentReader(const uint8_t* bytes, size_t length) : at_(bytes), end_(bytes + length) {}
  // Reads '*<count>'; negative when it is not there.
  int64_t Count() { return Header('*'); }
  bool Next(std::string_view* argument);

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

inline bool ArgumentReader::Next(std::string_view* argument) {
  const int64_t size = Header('$');
  if (size < 0 || end_ - at_ < size + 2) return false;
  *argument = {reinterpret_cast<const char*>(at_), static_cast<size_t>(size)};
  at_ += size + 2;
  return true;
}

}  // namespace millrace

// A view of bytes that somebody else owns.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

struct Bytes {
  uint8_t* data = nullptr;
  size_t length = 0;
};

}  // namespace millrace

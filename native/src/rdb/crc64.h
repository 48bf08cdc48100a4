// CRC-64/Jones, the checksum of Redis' RDB format: reflected, starting from zero, not inverted.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

uint64_t Crc64(uint64_t crc, const uint8_t* bytes, size_t length);

}  // namespace millrace

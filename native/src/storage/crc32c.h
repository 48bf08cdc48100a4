// CRC-32C (Castagnoli), as used by iSCSI and ext4: reflected polynomial 0x82f63b78, initial value and final xor all
// ones. Uses the CRC instructions of x86-64 and arm64 where the processor has them, and tables elsewhere.
#pragma once

#include <cstddef>
#include <cstdint>

namespace millrace {

// Continues from `crc`, the result for the bytes before; 0 to begin.
uint32_t Crc32c(uint32_t crc, const uint8_t* bytes, size_t length);

}  // namespace millrace

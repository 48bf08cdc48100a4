// Compresses and decompresses the rows of the table of pages. A row's first byte names its codec
// (docs/format/store.md#compression).
#pragma once

#include <cstdint>
#include <span>
#include <string_view>

struct ZSTD_DCtx_s;

namespace millrace {

// A row that begins with this byte or a higher one is compressed. src/native/row-codec.ts repeats the marks.
constexpr uint8_t kCompressedMark = 250;

// One thread's state for decoding. It is mapped at its first use, so that the thread never calls malloc.
class ZstdDecoder {
 public:
  ZstdDecoder() = default;
  ZstdDecoder(const ZstdDecoder&) = delete;
  ~ZstdDecoder();
  // Null when there is no memory.
  ZSTD_DCtx_s* Context();

 private:
  ZSTD_DCtx_s* context_ = nullptr;
};

// Returns the length, which may exceed the target's, or else kRowBadChecksum or kRowNoMemory.
int64_t DecompressRow(std::span<const uint8_t> stored, std::string_view dictionary, std::span<uint8_t> target,
                      ZstdDecoder& zstd);

}  // namespace millrace

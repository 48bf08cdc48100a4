#include "storage/row_codec.h"

// For a context in given memory. The addon links the library statically, so its version cannot change.
#define ZSTD_STATIC_LINKING_ONLY

#include <lz4.h>
#include <sys/mman.h>
#include <zstd.h>

#include <algorithm>
#include <memory>

#include "binding.h"
#include "storage/row_file.h"

namespace millrace {
namespace {

// The header of a compressed row: its mark, and from `length_at` on the big-endian length of the plain row.
struct Form {
  uint8_t mark;
  size_t length_at, header_bytes;
};
constexpr Form kZstd = {253, 1, 5}, kShortLz4 = {254, 1, 4}, kLongLz4 = {255, 4, 8};
constexpr size_t kShortBytesMax = 0xffffff;
constexpr uint64_t kLz4RatioMax = 255;
// Higher levels are slower, and make pages of JSON no smaller.
constexpr int kZstdLevel = 1;

size_t EncodeZstd(ByteSpan row, Bytes target) {
  static thread_local std::unique_ptr<ZSTD_CCtx, decltype(&ZSTD_freeCCtx)> context(nullptr, ZSTD_freeCCtx);
  if (context == nullptr) context.reset(ZSTD_createCCtx());
  if (context == nullptr) return 0;
  const size_t bytes =
      ZSTD_compressCCtx(context.get(), target.data(), target.size(), row.data(), row.size(), kZstdLevel);
  return ZSTD_isError(bytes) ? 0 : bytes;
}

size_t EncodeLz4(ByteSpan row, Bytes target) {
  return static_cast<size_t>(LZ4_compress_default(reinterpret_cast<const char*>(row.data()),
                                                  reinterpret_cast<char*>(target.data()), static_cast<int>(row.size()),
                                                  static_cast<int>(std::min<size_t>(target.size(), INT32_MAX))));
}

// Returns the stored length, or 0 if the target or the memory is too small.
size_t Compress(Bytes row, bool is_zstd, Bytes target) {
  const Form& form = is_zstd ? kZstd : row.size() <= kShortBytesMax ? kShortLz4 : kLongLz4;
  if (row.size() > LZ4_MAX_INPUT_SIZE || target.size() <= form.header_bytes) return 0;
  target[0] = form.mark;
  for (size_t i = 1; i < form.header_bytes; i++) {
    target[i] = static_cast<uint8_t>(row.size() >> 8 * (form.header_bytes - 1 - i));
  }
  const size_t bytes = (is_zstd ? EncodeZstd : EncodeLz4)({row.data(), row.size()}, target.subspan(form.header_bytes));
  return bytes == 0 ? 0 : form.header_bytes + bytes;
}

int64_t Decompress(Bytes stored, std::string_view dictionary, Bytes target) {
  static thread_local ZstdDecoder zstd;
  return DecompressRow({stored.data(), stored.size()}, dictionary, target, zstd);
}

const Exports kExports = {{"compressRow", Bind<Compress>}, {"decompressRow", Bind<Decompress>}};

}  // namespace

ZstdDecoder::~ZstdDecoder() {
  if (context_ != nullptr) munmap(context_, ZSTD_estimateDCtxSize());
}

ZSTD_DCtx* ZstdDecoder::Context() {
  if (context_ != nullptr) return context_;
  const size_t bytes = ZSTD_estimateDCtxSize();
  void* const mapped = mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
  return mapped == MAP_FAILED ? nullptr : context_ = ZSTD_initStaticDCtx(mapped, bytes);
}

int64_t DecompressRow(std::span<const uint8_t> stored, std::string_view dictionary, std::span<uint8_t> target,
                      ZstdDecoder& zstd) {
  if (stored.empty() || stored[0] < kZstd.mark || stored.size() > INT32_MAX) return kRowBadChecksum;
  const Form& form = stored[0] == kZstd.mark ? kZstd : stored[0] == kShortLz4.mark ? kShortLz4 : kLongLz4;
  if (stored.size() < form.header_bytes) return kRowBadChecksum;
  uint64_t length = 0;
  for (size_t i = form.length_at; i < form.header_bytes; i++) length = length << 8 | stored[i];
  const auto code = stored.subspan(form.header_bytes);
  const bool is_zstd = &form == &kZstd;
  // A corrupt length is refused before the caller allocates a target for it.
  const bool is_plausible =
      is_zstd ? ZSTD_getFrameContentSize(code.data(), code.size()) == length : length <= stored.size() * kLz4RatioMax;
  if (!is_plausible || length > LZ4_MAX_INPUT_SIZE) return kRowBadChecksum;
  const auto result = static_cast<int64_t>(length);
  if (length > target.size()) return result;
  if (is_zstd) {
    ZSTD_DCtx* const context = zstd.Context();
    if (context == nullptr) return kRowNoMemory;
    const size_t decoded = ZSTD_decompressDCtx(context, target.data(), length, code.data(), code.size());
    return decoded == length ? result : kRowBadChecksum;
  }
  const int decoded = LZ4_decompress_safe_usingDict(
      reinterpret_cast<const char*>(code.data()), reinterpret_cast<char*>(target.data()), static_cast<int>(code.size()),
      static_cast<int>(length), dictionary.data(), static_cast<int>(dictionary.size()));
  return decoded == result ? result : kRowBadChecksum;
}

}  // namespace millrace

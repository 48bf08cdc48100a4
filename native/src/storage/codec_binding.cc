// Bindings of the byte loops over stored data: checksums, Huffman coding and the indexing of pages.

#include "binding.h"
#include "storage/crc32c.h"
#include "storage/huffman.h"
#include "storage/page_items.h"
#include "storage/wire_entries.h"

namespace millrace {
namespace {

// crc32c(bytes, from, to)
napi_value Checksum(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const Bytes bytes = args.Range(0);
  if (!args.ok()) return Number(env, -EINVAL);
  return Number(env, Crc32c(0, bytes.data, bytes.length));
}

// huffmanEncode(source, from, to, block, at)
napi_value Encode(napi_env env, napi_callback_info info) {
  Arguments<5> args(env, info);
  const Bytes source = args.Range(0);
  const Bytes block = args.Buffer(3);
  const size_t at = args.Size(4, block.length);
  args.Require(at >= kHuffmanCodeBytes && at + source.length + kHuffmanSlackBytes <= block.length);
  if (!args.ok()) return Number(env, -EINVAL);
  return Number(env, HuffmanEncode(block.data, source.data, source.length, block.data + at));
}

// huffmanDecode(source, from, to, code, target, length)
napi_value Decode(napi_env env, napi_callback_info info) {
  Arguments<6> args(env, info);
  const Bytes source = args.Range(0);
  const Bytes code = args.Buffer(3);
  const Bytes target = args.Buffer(4);
  const size_t length = args.Size(5, target.length);
  if (!args.ok() || code.length < kHuffmanCodeBytes) return Number(env, -EINVAL);
  return Number(env, HuffmanDecode(code.data, source.data, source.length, target.data, length) ? 0 : -EINVAL);
}

// gatherItems(bytes, places, count, to, at)
napi_value Gather(napi_env env, napi_callback_info info) {
  Arguments<5> args(env, info);
  const Bytes bytes = args.Buffer(0);
  const size_t count = args.Size(2);
  const uint32_t* places = args.Words(1, count, kPlaceWords);
  const Bytes to = args.Buffer(3);
  const size_t at = args.Size(4, to.length);
  if (!args.ok()) return Number(env, -EINVAL);
  const int64_t written = GatherItems(bytes.data, bytes.length, places, count, to.data + at, to.length - at);
  return Number(env, written < 0 ? -EINVAL : static_cast<int64_t>(at) + written);
}

// placeItems(bytes, places, count)
napi_value IndexItems(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const Bytes bytes = args.Buffer(0);
  const size_t count = args.Size(2);
  uint32_t* places = args.Words(1, count, kPlaceWords);
  const int64_t prefix_bytes = args.ok() ? PlaceItems(bytes.data, bytes.length, places, count) : -1;
  return Number(env, prefix_bytes < 0 ? -EINVAL : prefix_bytes);
}

// placeEntries(bytes, from, to, count, words)
napi_value IndexEntries(napi_env env, napi_callback_info info) {
  Arguments<5> args(env, info);
  const Bytes bytes = args.Buffer(0);
  const size_t to = args.Size(2, bytes.length);
  const size_t from = args.Size(1, to);
  const size_t count = args.Size(3);
  uint32_t* words = args.Words(4, count, kEntryWords);
  return Number(env, args.ok() && PlaceEntries(bytes.data, from, to, words, count) ? 0 : -EINVAL);
}

}  // namespace

bool ExportCodecs(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"crc32c", Checksum}, {"huffmanEncode", Encode}, {"huffmanDecode", Decode}, {"gatherItems", Gather},
                 {"placeItems", IndexItems}, {"placeEntries", IndexEntries}});
}

}  // namespace millrace

// Bindings of the byte loops over stored data: checksums, Huffman coding, and the indexing and search of pages.

#include "binding.h"
#include "storage/crc32c.h"
#include "storage/entry_filter.h"
#include "storage/huffman.h"
#include "storage/wire_entries.h"

namespace millrace {
namespace {

uint32_t Checksum(Slice bytes) { return Crc32c(0, bytes.data(), bytes.size()); }

int64_t Encode(Slice source, Bytes block, size_t at) {
  if (at < kHuffmanCodeBytes || at + source.size() + kHuffmanSlackBytes > block.size()) return -EINVAL;
  return HuffmanEncode(block.data(), source.data(), source.size(), &block[at]);
}

int Decode(Slice source, Bytes code, Bytes target, size_t length) {
  if (length > target.size() || code.size() < kHuffmanCodeBytes) return -EINVAL;
  return HuffmanDecode(code.data(), source.data(), source.size(), target.data(), length) ? 0 : -EINVAL;
}

int IndexEntries(Bytes bytes, size_t from, size_t to, size_t count, std::span<uint32_t> words) {
  if (from > to || to > bytes.size() || count > words.size() / kEntryWords) return -EINVAL;
  return PlaceEntries(bytes.data(), from, to, words.data(), count) ? 0 : -EINVAL;
}

int Mark(std::string_view filter, Slice entries, Bytes marks) {
  static thread_local Scratch scratch;
  const std::string_view text(reinterpret_cast<const char*>(entries.data()), entries.size());
  const int status = MarkEntries(filter, text, marks.data(), marks.size(), scratch);
  scratch.Shrink();
  return status;
}

const Exports kExports = {{"crc32c", Bind<Checksum>}, {"huffmanEncode", Bind<Encode>}, {"huffmanDecode", Bind<Decode>},
                          {"placeEntries", Bind<IndexEntries>}, {"markEntries", Bind<Mark>}};

}  // namespace
}  // namespace millrace

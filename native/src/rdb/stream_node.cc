// Validates a stream node of Redis (src/rdb/stream-node-rdb.ts) and converts its entries to the RESP of a stream page.

#include <charconv>
#include <cstring>
#include <utility>
#include <vector>

#include "binding.h"

namespace millrace {
namespace {

// The index has one record for the node, then one for each live entry. An ID is four words, most significant first.
//   node:  ID of the last entry, live or not (on input: the node's key); end of the master fields; live; deleted
//   entry: ID; end of the entry; start of its fields; number of fields
constexpr size_t kNodeRecordWords = 7;

enum NodeResult { kOk = 0, kOutputFull = 1, kIndexFull = 2, kMalformed = 3 };

using Id = std::pair<uint64_t, uint64_t>;

constexpr size_t kHeaderBytes = 6;
constexpr uint64_t kCountUnknown = 0xffff;
constexpr uint64_t kDeleted = 1;
constexpr uint64_t kSameFields = 2;
constexpr size_t kDigitsMax = 20;
// Covers the framing of a bulk string, a whole integer, or an entry's header.
constexpr size_t kFrameBytes = 96;

uint64_t LittleEndian(const uint8_t* bytes, size_t length) {
  uint64_t value = 0;
  for (size_t i = 0; i < length; i++) value |= uint64_t{bytes[i]} << (8 * i);
  return value;
}

int64_t SignExtend(uint64_t value, size_t bits) { return static_cast<int64_t>(value << (64 - bits)) >> (64 - bits); }

// Walks over listpack elements (src/rdb/listpack.ts). Each step returns false on malformed bytes.
struct Elements {
  const uint8_t* at;
  const uint8_t* end;
  uint64_t count = 0;
  // The last element: a string, or an integer if `text` is null.
  const uint8_t* text = nullptr;
  size_t length = 0;
  int64_t integer = 0;

  bool Next() {
    if (end - at < 2) return false;
    count++;
    text = nullptr;
    length = 0;
    if (*at >= 0x80) return NextWide();
    integer = *at;
    at += 2;
    return at[-1] == 1;
  }

  bool NextWide() {
    const size_t first = *at;
    if (first < 0xc0) return String(1, first & 63);
    if (first < 0xe0) {
      integer = SignExtend(first << 8 | at[1], 13);
      return Skip(2);
    }
    if (first < 0xf0) return String(2, (first & 15) << 8 | at[1]);
    if (first == 0xf0) return end - at >= 5 && String(5, LittleEndian(at + 1, 4));
    const size_t bytes = first == 0xf4 ? 8 : first - 0xef;
    if (first > 0xf4 || static_cast<size_t>(end - at) <= bytes) return false;
    integer = SignExtend(LittleEndian(at + 1, bytes), 8 * bytes);
    return Skip(1 + bytes);
  }

  bool String(size_t header, size_t bytes) {
    text = at + header;
    length = bytes;
    return Skip(header + bytes);
  }

  // Passes an element of `size` bytes and its back length.
  bool Skip(size_t size) {
    if (static_cast<size_t>(end - at) <= size) return false;
    at += size;
    if (size <= 127) return *at++ == size;
    uint64_t back = *at++;
    if (back > 127) return false;
    for (int i = 1; i < 5 && back < size && at < end && *at > 127; i++) back = back << 7 | (*at++ & 127);
    return back == size;
  }

  bool Integer(uint64_t* value, uint64_t max = UINT32_MAX) {
    return Next() && text == nullptr && (*value = static_cast<uint64_t>(integer)) <= max;
  }
};

class Unpacker {
 public:
  Unpacker(Elements in, char* out, size_t out_length, uint32_t* index, size_t records)
      : in_(in), start_(out), at_(out), end_(out + out_length), index_(index), records_(records) {
    key_ = last_ = {uint64_t{index[0]} << 32 | index[1], uint64_t{index[2]} << 32 | index[3]};
  }

  NodeResult Run(uint64_t elements) {
    uint64_t live = 0;
    uint64_t deleted = 0;
    if (!in_.Integer(&live) || !in_.Integer(&deleted) || live + deleted == 0 || !Master()) return failure_;
    while (in_.at < in_.end) {
      if (!Entry()) return failure_;
    }
    if (live != live_ || deleted != deleted_ || (elements != kCountUnknown && elements != in_.count)) return failure_;
    Record(0, master_.back(), live, deleted);
    return kOk;
  }

 private:
  bool Master() {
    uint64_t fields = 0;
    if (!in_.Integer(&fields)) return false;
    master_.reserve(16);
    for (master_.push_back(0); fields > 0; fields--) {
      if (!CopyElement()) return false;
      master_.push_back(Offset());
    }
    return in_.Integer(&fields, 0);
  }

  bool Entry() {
    uint64_t flags = 0;
    Id delta;
    if (!in_.Integer(&flags, kDeleted | kSameFields)) return false;
    if (!in_.Integer(&delta.first, UINT64_MAX) || !in_.Integer(&delta.second, UINT64_MAX)) return false;
    last_ = {key_.first + delta.first, key_.second + delta.second};
    const bool same = flags & kSameFields;
    uint64_t fields = master_.size() - 1;
    if (last_ < key_ || (!same && !in_.Integer(&fields)) || fields == 0) return false;
    if (flags & kDeleted) {
      deleted_++;
      for (uint64_t i = same ? fields : 2 * fields; i > 0; i--) {
        if (!in_.Next()) return false;
      }
    } else if (!LiveEntry(fields, same)) {
      return false;
    }
    uint64_t elements = 0;
    return in_.Integer(&elements) && elements == (same ? fields + 3 : 2 * fields + 4);
  }

  bool LiveEntry(uint64_t fields, bool same) {
    if (last_ <= last_live_ || !Reserve(0)) return false;
    if (++live_ == records_) {
      failure_ = kIndexFull;
      return false;
    }
    if (ms_end_ == nullptr || last_.first != last_live_.first) {
      ms_end_ = std::to_chars(id_, id_ + kDigitsMax, last_.first).ptr;
      *ms_end_++ = '-';
    }
    last_live_ = last_;
    Header('*', 2);
    Bulk(id_, std::to_chars(ms_end_, ms_end_ + kDigitsMax, last_.second).ptr - id_);
    Header('*', 2 * fields);
    const size_t from = Offset();
    for (size_t i = 0; i < fields; i++) {
      if (!(same ? CopyMasterField(i) : CopyElement()) || !CopyElement()) return false;
    }
    Record(live_, Offset(), from, fields);
    return true;
  }

  bool CopyMasterField(size_t i) {
    const size_t length = master_[i + 1] - master_[i];
    if (!Reserve(length)) return false;
    Put(start_ + master_[i], length);
    return true;
  }

  bool CopyElement() {
    if (!in_.Next() || !Reserve(in_.length)) return false;
    char digits[kDigitsMax];
    if (in_.text != nullptr) Bulk(in_.text, in_.length);
    else Bulk(digits, std::to_chars(digits, digits + kDigitsMax, in_.integer).ptr - digits);
    return true;
  }

  bool Reserve(size_t length) {
    if (static_cast<size_t>(end_ - at_) >= length + kFrameBytes) return true;
    failure_ = kOutputFull;
    return false;
  }

  void Put(const void* bytes, size_t length) {
    std::memcpy(at_, bytes, length);
    at_ += length;
  }

  void Header(char type, uint64_t value) {
    *at_++ = type;
    if (value < 10) *at_++ = static_cast<char>('0' + value);
    else at_ = std::to_chars(at_, end_, value).ptr;
    Put("\r\n", 2);
  }

  void Bulk(const void* bytes, size_t length) {
    Header('$', length);
    Put(bytes, length);
    Put("\r\n", 2);
  }

  size_t Offset() const { return at_ - start_; }

  void Record(size_t number, uint64_t end, uint64_t first, uint64_t second) {
    const auto [ms, seq] = last_;
    const uint64_t words[kNodeRecordWords] = {ms >> 32, ms, seq >> 32, seq, end, first, second};
    uint32_t* record = index_ + number * kNodeRecordWords;
    for (const uint64_t word : words) *record++ = static_cast<uint32_t>(word);
  }

  Elements in_;
  char* const start_;
  char* at_;
  char* const end_;
  uint32_t* const index_;
  const size_t records_;
  NodeResult failure_ = kMalformed;
  // Master field i is the output between master_[i] and master_[i + 1].
  std::vector<size_t> master_;
  Id key_, last_, last_live_;
  uint64_t live_ = 0;
  uint64_t deleted_ = 0;
  // The text of the last live ID. Consecutive entries often share its first part.
  char id_[2 * kDigitsMax + 1] = {};
  char* ms_end_ = nullptr;
};

// The output is the master fields as bulk strings, followed by the live entries. Returns a NodeResult.
int UnpackStreamNode(Bytes listpack, std::span<char> out, std::span<uint32_t> index) {
  if (index.size() < kNodeRecordWords || out.size() > UINT32_MAX) return -EINVAL;
  const size_t length = listpack.size();
  if (length <= kHeaderBytes || LittleEndian(&listpack[0], 4) != length || listpack.back() != 0xff) return kMalformed;
  const Elements elements = {&listpack[kHeaderBytes], &listpack.back()};
  Unpacker unpacker(elements, out.data(), out.size(), index.data(), index.size() / kNodeRecordWords);
  return unpacker.Run(LittleEndian(&listpack[4], 2));
}

const Exports kExports = {{"unpackStreamNode", Bind<UnpackStreamNode>}};

}  // namespace
}  // namespace millrace

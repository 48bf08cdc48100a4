#include "storage/window_reader.h"

#include <cstring>
#include <utility>

#include "storage/crc32c.h"
#include "storage/entry_filter.h"
#include "storage/lmdb_page.h"
#include "storage/wire_entries.h"

namespace millrace {
namespace {

using Mode = RowFile::Mode;

// The layouts are in docs/format/: store.md, pages.md and packed.md.
constexpr uint32_t kPagesTable = 4, kDeltasTable = 10;
constexpr size_t kChecksumBytes = 4;
constexpr uint8_t kWirePageStart[] = {'M', 'P', 1, 1};
constexpr size_t kEntriesAt = 4, kBodyBytesAt = 8, kBodyAt = 12;
constexpr size_t kRunSerialAt = 4, kRunPlaceAt = 8, kRunStoredBytesAt = 12, kRunBytes = 14;
constexpr size_t kRecordLengthAt = 4, kRecordBodyAt = 6;

// Reading this much in vain costs less than another request.
constexpr uint64_t kGapBytesMax = 8 * 1024;
constexpr uint64_t kDirectBytesMin = 48 * 1024;

uint64_t BigEndian(const uint8_t* bytes, size_t length) {
  uint64_t value = 0;
  for (size_t i = 0; i < length; i++) value = value << 8 | bytes[i];
  return value;
}

// The key of a page, or with number 0 that of a chunk's list.
class NumberedKey {
 public:
  NumberedKey(uint64_t id, uint64_t number) {
    for (size_t i = 0; i < 6; i++) bytes_[i] = static_cast<char>(id >> (40 - 8 * i));
    for (size_t i = 0; i < 4; i++) bytes_[6 + i] = static_cast<char>(number >> (24 - 8 * i));
  }
  std::string_view view() const { return {bytes_, sizeof(bytes_)}; }

 private:
  char bytes_[10];
};

RowQuery PageQuery(const WindowQuery& query, const WindowPage& page, const NumberedKey& key) {
  const uint32_t flags = kRowCompressed | kRowChecksummed | kPagesTable << kRowTableShift;
  return {query.transaction, query.pages_root, key.view(), flags, 0, nullptr, 0, page.extent};
}

// Consecutive pages that one read of the file covers.
struct Run {
  uint64_t from, to;
  // The index behind its last page.
  size_t end;

  bool FitsScratch() const { return to - from <= Scratch::kKeptBytes; }
};

// A value with pages of its own is read with their header.
uint64_t StartOf(const Extent& extent) { return extent.offset - (extent.transaction == 0 ? 0 : kPageHeaderBytes); }

Run RunFrom(const std::vector<WindowPage>& pages, size_t first, size_t count) {
  const Extent& head = pages[first].extent;
  Run run = {StartOf(head), head.offset + head.bytes, first + 1};
  for (; run.end < count; run.end++) {
    const Extent& next = pages[run.end].extent;
    const Run longer = {run.from, next.offset + next.bytes, run.end};
    const bool follows = StartOf(next) >= run.to && StartOf(next) - run.to <= kGapBytesMax && longer.to >= run.to;
    if (!follows || !run.FitsScratch() || !longer.FitsScratch()) break;
    run = longer;
  }
  return run;
}

// A long run is part of a replay. Filling the kernel's cache with it costs more than the read, and evicts other data.
bool IsDirect(const RowFile& file, const Run& run) {
  return run.to - run.from >= kDirectBytesMin && run.FitsScratch() && file.IsUncached(run.from, run.to - run.from);
}

// Whether `row` is a page of entries that can end with the body of `page`.
bool HoldsPage(const uint8_t* row, size_t length, const WindowPage& page) {
  if (length < kBodyAt + page.body_bytes || std::memcmp(row, kWirePageStart, sizeof(kWirePageStart)) != 0) return false;
  const uint64_t entries = BigEndian(row + kEntriesAt, 4), body_bytes = BigEndian(row + kBodyBytesAt, 4);
  if (body_bytes != length - kBodyAt) return false;
  return body_bytes == page.body_bytes ? entries == page.entries : entries > page.entries;
}

}  // namespace

size_t WindowQuery::Entries() const {
  size_t entries = 0;
  for (const WindowPage& page : pages) entries += page.entries;
  return entries;
}

size_t WindowQuery::IndexBytes() const { return Entries() * kEntryWords * sizeof(uint32_t); }

size_t WindowQuery::TargetBytes() const {
  size_t bytes = IndexBytes() + 2 * kWindowMarginBytes + (filter.empty() ? 0 : Entries());
  for (const WindowPage& page : pages) bytes += page.body_bytes;
  return bytes;
}

WindowReader::WindowReader(RowFile& file, Scratch& scratch, std::function<void()> before_waiting)
    : file_(file), scratch_(scratch), before_waiting_(std::move(before_waiting)) {}

int64_t WindowReader::Read(WindowQuery& query, Mode mode) {
  const int64_t intact = Fill(query, mode);
  if (intact <= 0 || query.filter.empty()) return intact;
  size_t entries = 0, bytes = 0;
  for (int64_t i = 0; i < intact; i++) {
    entries += query.pages[i].entries;
    bytes += query.pages[i].body_bytes;
  }
  const auto* bodies = reinterpret_cast<const char*>(query.target + query.IndexBytes() + kWindowMarginBytes);
  uint8_t* const marks = query.target + query.TargetBytes() - query.Entries();
  return MarkEntries(query.filter, {bodies, bytes}, marks, entries, scratch_) == 0 ? intact : 0;
}

int64_t WindowReader::Fill(WindowQuery& query, Mode allowed) {
  const int64_t located = LocateAll(query, allowed);
  if (located < 0) return located;
  const auto count = static_cast<size_t>(located);
  auto* words = reinterpret_cast<uint32_t*>(query.target);
  size_t at = query.IndexBytes() + kWindowMarginBytes;
  Mode mode = Mode::kCachedOnly;
  size_t done = 0;
  int64_t status = 0;
  while (done < count) {
    const Run run = RunFrom(query.pages, done, count);
    const bool is_large_row = !run.FitsScratch() && !query.pages[done].is_chunk;
    uint8_t* const bytes = is_large_row ? nullptr : scratch_.Room(run.to - run.from);
    if (!is_large_row && bytes == nullptr) break;
    const bool is_direct = allowed == Mode::kWait && IsDirect(file_, run);
    if (is_direct) before_waiting_();
    const bool is_read = is_large_row || (is_direct && file_.ReadDirect(run.from, run.to - run.from, bytes));
    status = is_read ? 0 : file_.ReadAt(run.from, run.to - run.from, bytes, mode);
    while (status == 0 && done < run.end) {
      const WindowPage& page = query.pages[done];
      const uint8_t* const stored = is_large_row ? nullptr : bytes + (page.extent.offset - run.from);
      uint8_t* const body = query.target + at;
      status = page.is_chunk ? DecodeChunk(page, stored, body, mode) : DecodePage(query, page, stored, body, mode);
      if (status < 0) break;
      if (!PlaceEntries(query.target, at, at + page.body_bytes, words, page.entries)) return static_cast<int64_t>(done);
      words += page.entries * kEntryWords;
      at += page.body_bytes;
      done++;
    }
    if (status == 0) continue;
    if (status != kRowNotCached || allowed == Mode::kCachedOnly) break;
    // The device gets all further requests at once.
    for (size_t next = run.end; next < count;) {
      const Run later = RunFrom(query.pages, next, count);
      if (!IsDirect(file_, later)) file_.Advise(later.from, later.to - later.from);
      next = later.end;
    }
    before_waiting_();
    mode = Mode::kWait;
  }
  whole_.Shrink();
  return status == kRowNotCached && allowed == Mode::kCachedOnly ? status : static_cast<int64_t>(done);
}

int64_t WindowReader::LocateAll(WindowQuery& query, Mode allowed) {
  // The first pass does not wait, so that the device reads all missing leaves together.
  const Mode first_pass = allowed == Mode::kWait ? Mode::kCachedOrAdvise : Mode::kCachedOnly;
  bool has_missed = false;
  size_t count = 0;
  for (; count < query.pages.size(); count++) {
    const int64_t status = Locate(query, query.pages[count], first_pass);
    if (status == kRowNotCached && allowed == Mode::kCachedOnly) return status;
    if (status < 0 && status != kRowNotCached) break;
    has_missed |= status == kRowNotCached;
    // The pages of a tree share their leaves.
    if (status == kRowNotCached && !query.pages[count].is_chunk) count = query.pages.size() - 1;
  }
  if (has_missed) before_waiting_();
  for (size_t i = 0; has_missed && i < count; i++) {
    if (query.pages[i].extent.offset == 0 && Locate(query, query.pages[i], Mode::kWait) < 0) count = i;
  }
  return static_cast<int64_t>(count);
}

int64_t WindowReader::Locate(const WindowQuery& query, WindowPage& page, Mode mode) {
  if (page.is_chunk) return LocateChunk(query, page, mode);
  const NumberedKey key(query.tree_id, page.id);
  RowQuery row = PageQuery(query, page, key);
  const uint8_t* in_leaf = nullptr;
  const int64_t status = file_.Locate(row, mode, scratch_, &in_leaf);
  page.extent = row.extent;
  return status;
}

int64_t WindowReader::LocateChunk(const WindowQuery& query, WindowPage& page, Mode mode) {
  const NumberedKey key(page.id, 0);
  uint8_t run[kRunBytes + kChecksumBytes];
  const uint32_t flags = kRowChecksummed | kDeltasTable << kRowTableShift;
  RowQuery list = {query.transaction, query.deltas_root, key.view(), flags, 0, run, sizeof(run), {}};
  const int64_t length = file_.Read(list, mode, scratch_);
  if (length != sizeof(run)) return length < 0 ? length : int64_t{kRowBadChecksum};
  const std::string_view block_key(reinterpret_cast<const char*>(run), kRunSerialAt);
  RowQuery block = {query.transaction, query.records_root, block_key, kRowPart, 0, nullptr, 0, {}};
  const uint8_t* in_leaf = nullptr;
  if (const int64_t status = file_.Locate(block, mode, scratch_, &in_leaf); status < 0) return status;
  const auto place = static_cast<uint32_t>(BigEndian(run + kRunPlaceAt, 4));
  const uint64_t offset = place & 0xffff, bytes = BigEndian(run + kRunStoredBytesAt, 2);
  if (bytes < kRecordBodyAt || offset + bytes > block.extent.bytes) return kRowBadChecksum;
  page.block_offset = block.extent.offset;
  page.extent = {block.extent.offset + offset, bytes};
  page.salt = static_cast<uint32_t>(BigEndian(run + kRunSerialAt, 4)) * 0x9e3779b1u ^ place;
  return 0;
}

int64_t WindowReader::DecodePage(const WindowQuery& query, const WindowPage& page, const uint8_t* stored, uint8_t* body,
                                 Mode mode) {
  if (stored != nullptr && page.extent.transaction != 0 && file_.IsStale(page.extent, stored - kPageHeaderBytes)) {
    return kRowBadChecksum;
  }
  const NumberedKey key(query.tree_id, page.id);
  RowQuery row = PageQuery(query, page, key);
  const auto decode_into = [&](uint8_t* target, size_t capacity) -> int64_t {
    row.target = target;
    row.capacity = capacity;
    if (target == nullptr) return kRowNoMemory;
    const int64_t length =
        stored == nullptr ? file_.Read(row, mode, scratch_) : file_.Decode(row, {stored, page.extent.bytes}, scratch_);
    if (length < 0 || static_cast<size_t>(length) > capacity) return length;
    return HoldsPage(target, static_cast<size_t>(length) - kChecksumBytes, page) ? 0 : int64_t{kRowBadChecksum};
  };
  // The row is decoded in place, so its header overwrites the end of the body before.
  uint8_t before[kBodyAt];
  std::memcpy(before, body - kBodyAt, kBodyAt);
  const int64_t length = decode_into(body - kBodyAt, kBodyAt + page.body_bytes + kChecksumBytes);
  std::memcpy(body - kBodyAt, before, kBodyAt);
  if (length <= 0) return length;
  const auto bytes = static_cast<size_t>(length);
  if (const int64_t status = decode_into(whole_.Room(bytes), bytes); status != 0) {
    return status < 0 ? status : int64_t{kRowBadChecksum};
  }
  std::memcpy(body, whole_.data() + bytes - kChecksumBytes - page.body_bytes, page.body_bytes);
  return 0;
}

int64_t WindowReader::DecodeChunk(const WindowPage& page, const uint8_t* stored, uint8_t* body, Mode mode) {
  const size_t length = BigEndian(stored + kRecordLengthAt, 2), stored_bytes = page.extent.bytes - kRecordBodyAt;
  if (length < page.body_bytes) return kRowBadChecksum;
  uint8_t* const target = length == page.body_bytes ? body : whole_.Room(length);
  if (target == nullptr) return kRowNoMemory;
  const auto is_intact = [&] { return (Crc32c(0, target, length) ^ page.salt) == BigEndian(stored, kChecksumBytes); };
  const auto decodes = [&] {
    const HuffmanTables& code = codes_[last_code_];
    return code.is_valid && HuffmanDecode(code, stored + kRecordBodyAt, stored_bytes, target, length) && is_intact();
  };
  if (stored_bytes == length) {
    std::memcpy(target, stored + kRecordBodyAt, length);
    if (!is_intact()) return kRowBadChecksum;
  } else {
    size_t guesses = 0;
    for (; guesses < kCodesKept && !decodes(); guesses++) last_code_ = (last_code_ + 1) % kCodesKept;
    if (guesses == kCodesKept) {
      uint8_t code[kHuffmanCodeBytes];
      if (const int64_t status = file_.ReadAt(page.block_offset, sizeof(code), code, mode); status < 0) return status;
      codes_[last_code_ = codes_loaded_++ % kCodesKept].Load(code);
      if (!decodes()) return kRowBadChecksum;
    }
  }
  if (target != body) std::memcpy(body, target + length - page.body_bytes, page.body_bytes);
  return 0;
}

}  // namespace millrace

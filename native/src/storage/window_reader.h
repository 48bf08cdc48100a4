// Reads pages of stream entries side by side into one buffer, a window, and indexes their entries. Neighbours in the
// file share a read. Everything is verified as in a read of one row, and no content of the file can make it read or
// write out of bounds.
#pragma once

#include <functional>
#include <vector>

#include "storage/huffman.h"
#include "storage/row_file.h"

namespace millrace {

// The body of a page is the last bytes of its row, or of its chunk.
struct WindowPage {
  // The page's number, or the id of its chunk.
  uint64_t id;
  bool is_chunk;
  size_t entries;
  size_t body_bytes;
  // These are found by the read: where the stored bytes lie, and what the checksum of a chunk includes.
  Extent extent = {};
  uint64_t block_offset = 0;
  uint32_t salt = 0;
};

// The target holds the index of all entries (wire_entries.h), this margin, the bodies, and the margin again. With
// a filter, a mark for each entry follows (entry_filter.h). src/native/row-file.ts repeats this number.
constexpr size_t kWindowMarginBytes = 16;

struct WindowQuery {
  uint64_t transaction = 0;
  // References to the roots of three tables.
  uint64_t pages_root = 0, deltas_root = 0, records_root = 0;
  uint64_t tree_id = 0;
  std::vector<WindowPage> pages;
  uint8_t* target = nullptr;
  // Empty unless the entries are to be searched.
  std::string_view filter = {};

  size_t Entries() const;
  size_t IndexBytes() const;
  size_t TargetBytes() const;
};

// One for each thread. It allocates nothing from malloc.
class WindowReader {
 public:
  // `before_waiting` is called when a read is about to block.
  WindowReader(RowFile& file, Scratch& scratch, std::function<void()> before_waiting);

  // Returns kRowNotCached, or the number of pages before the first that is unreadable or corrupt.
  int64_t Read(WindowQuery& query, RowFile::Mode mode);

 private:
  static constexpr size_t kCodesKept = 4;

  // As Read(), without the search.
  int64_t Fill(WindowQuery& query, RowFile::Mode mode);
  // Returns the number of pages that were located, or kRowNotCached.
  int64_t LocateAll(WindowQuery& query, RowFile::Mode mode);
  int64_t Locate(const WindowQuery& query, WindowPage& page, RowFile::Mode mode);
  int64_t LocateChunk(const WindowQuery& query, WindowPage& page, RowFile::Mode mode);
  // `stored` is null for a page that is too large to be read through the scratch buffer.
  int64_t DecodePage(const WindowQuery& query, const WindowPage& page, const uint8_t* stored, uint8_t* body,
                     RowFile::Mode mode);
  int64_t DecodeChunk(const WindowPage& page, const uint8_t* stored, uint8_t* body, RowFile::Mode mode);

  RowFile& file_;
  Scratch& scratch_;
  // For a row or chunk that is longer than the body.
  Scratch whole_;
  const std::function<void()> before_waiting_;
  // A block's code is a read away from its chunks, but seldom changes, and a chunk's checksum tells a wrong guess.
  HuffmanTables codes_[kCodesKept];
  size_t last_code_ = 0, codes_loaded_ = 0;
};

}  // namespace millrace

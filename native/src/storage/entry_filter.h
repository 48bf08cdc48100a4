// The conditions of a search among stream entries, as src/native/entry-filter.ts encodes them. Reader threads and the
// main thread both match with this. No filter and no entry can make it read out of bounds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string_view>

#include "storage/row_file.h"

namespace millrace {

// Some consecutive texts of a filter. Each has two words there: its offset in the filter, and its length.
class FilterTexts {
 public:
  FilterTexts(std::string_view filter, size_t first_word, size_t count)
      : filter_(filter), first_word_(first_word), count_(count) {}

  // 0 beyond the filter's end.
  static uint32_t Word(std::string_view filter, size_t index) {
    uint32_t word = 0;
    if (index < filter.size() / sizeof(word)) std::memcpy(&word, filter.data() + index * sizeof(word), sizeof(word));
    return word;
  }

  size_t size() const { return count_; }
  std::string_view operator[](size_t index) const {
    const size_t offset = Word(filter_, first_word_ + 2 * index);
    return offset > filter_.size() ? "" : filter_.substr(offset, Word(filter_, first_word_ + 2 * index + 1));
  }
  FilterTexts From(size_t index) const {
    return {filter_, first_word_ + 2 * index, index < count_ ? count_ - index : 0};
  }

 private:
  std::string_view filter_;
  size_t first_word_, count_;
};

// Sets marks[i] to whether entry i meets all conditions. `entries` are `count` entries in their stored form.
// Returns 0, -EINVAL if the bytes are something else, or -ENOMEM.
int MarkEntries(std::string_view filter, std::string_view entries, uint8_t* marks, size_t count, Scratch& scratch);

}  // namespace millrace

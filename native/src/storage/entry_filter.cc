#include "storage/entry_filter.h"

#include <cerrno>

#include "argument_reader.h"
#include "storage/json_match.h"

namespace millrace {
namespace {

// src/native/entry-filter.ts repeats these numbers.
enum Kind : uint32_t { kEquals = 0, kContains = 1, kJson = 2 };
constexpr size_t kConditionsMax = 64;

struct Condition {
  uint32_t kind = kEquals;
  std::string_view value, field;
  FilterTexts pointer = {{}, 0, 0};
};

bool Contains(std::string_view text, std::string_view part) {
  return part.empty() || memmem(text.data(), text.size(), part.data(), part.size()) != nullptr;
}

class Matcher {
 public:
  Matcher(std::string_view filter, Scratch& scratch) : count_(FilterTexts::Word(filter, 0)), scratch_(scratch) {
    if (count_ > kConditionsMax) status_ = -EINVAL;
    for (size_t i = 0, word = 1; i < count_ && status_ == 0; i++) {
      const FilterTexts texts(filter, word + 2, FilterTexts::Word(filter, word + 1));
      conditions_[i] = {FilterTexts::Word(filter, word), texts[0], texts[1], texts.From(2)};
      word += 2 + 2 * texts.size();
    }
  }

  int status() const { return status_; }

  // Passes one entry.
  bool Matches(ArgumentReader& reader) {
    std::string_view id, field, value;
    const int64_t strings = reader.Count() == 2 && reader.Next(&id) ? reader.Count() : -1;
    if (strings < 0) status_ = -EINVAL;
    const ArgumentReader pairs = reader;
    for (int64_t i = 0; i < strings && status_ == 0; i += 2) {
      if (!reader.Next(&field) || !reader.Next(&value)) status_ = -EINVAL;
    }
    for (size_t i = 0; i < count_; i++) {
      if (status_ != 0 || !HoldsForSome(conditions_[i], pairs, strings)) return false;
    }
    return true;
  }

 private:
  bool HoldsForSome(const Condition& condition, ArgumentReader pairs, int64_t strings) {
    for (std::string_view field, value; strings > 0 && pairs.Next(&field) && pairs.Next(&value); strings -= 2) {
      if (condition.kind == kContains ? Contains(value, condition.value)
                                      : field == condition.field && ValueHolds(condition, value)) {
        return true;
      }
    }
    return false;
  }

  bool ValueHolds(const Condition& condition, std::string_view value) {
    if (condition.kind == kEquals) return value == condition.value;
    // Without an escape, what matches stands in the text as it is. Looking for it is much faster than parsing.
    if (value.find('\\') == value.npos && !Contains(value, condition.value)) return false;
    uint8_t* const stack = scratch_.Room(JsonStackBytes(value.size()));
    if (stack == nullptr) status_ = -ENOMEM;
    return stack != nullptr && JsonMatches(value, condition.pointer, condition.value, stack);
  }

  const size_t count_;
  Condition conditions_[kConditionsMax];
  Scratch& scratch_;
  int status_ = 0;
};

}  // namespace

int MarkEntries(std::string_view filter, std::string_view entries, uint8_t* marks, size_t count, Scratch& scratch) {
  Matcher matcher(filter, scratch);
  ArgumentReader reader(reinterpret_cast<const uint8_t*>(entries.data()), entries.size());
  for (size_t i = 0; i < count && matcher.status() == 0; i++) marks[i] = matcher.Matches(reader);
  return matcher.status();
}

}  // namespace millrace

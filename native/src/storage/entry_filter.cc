#include "storage/entry_filter.h"

#include <algorithm>
#include <array>
#include <bit>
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

using Lanes = char __attribute__((vector_size(16)));

// For each of the bytes from `at` on, whether it is `byte`.
Lanes Equal(const char* at, char byte) {
  Lanes lanes;
  std::memcpy(&lanes, at, sizeof(lanes));
  return reinterpret_cast<Lanes>(lanes == byte);
}

// memmem builds a table for each call, which takes longer than to search a short value. So this tries sixteen places at
// once for three bytes of the part, and leaves only a text with many false alarms to memmem, whose time is linear.
bool Contains(std::string_view text, std::string_view part) {
  constexpr size_t kAlarmsMax = 16;
  if (part.empty() || part.size() > text.size()) return part.empty();
  const size_t middle = part.size() / 2, last = part.size() - 1, places = text.size() - last;
  if (places < sizeof(Lanes)) return text.find(part) != text.npos;
  for (size_t next = 0, alarms = 0; next < places; next += sizeof(Lanes)) {
    const char* const at = text.data() + std::min(next, places - sizeof(Lanes));
    const Lanes hits = Equal(at, part[0]) & Equal(at + middle, part[middle]) & Equal(at + last, part[last]);
    const auto [low, high] = std::bit_cast<std::array<uint64_t, 2>>(hits);
    if ((low | high) == 0) continue;
    for (size_t i = 0; i < sizeof(Lanes); i++) {
      if (hits[i] == 0) continue;
      if (std::memcmp(at + i, part.data(), part.size()) == 0) return true;
      if (++alarms > kAlarmsMax) return memmem(at, text.data() + text.size() - at, part.data(), part.size()) != nullptr;
    }
  }
  return false;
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

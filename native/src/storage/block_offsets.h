// Caches the file offsets of the newest tree's shared blocks, so that reading a packed record costs one pread. A commit
// may move any block, so a newer tree starts with an empty cache.
#pragma once

#include <sys/mman.h>

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace millrace {

// The location of a value in the file. The offset is 0 while the location is unknown.
struct Extent {
  uint64_t offset = 0;
  uint64_t bytes = 0;
  // For a value in pages of its own: the transaction that wrote them.
  uint64_t transaction = 0;
};

class BlockOffsets {
 public:
  BlockOffsets() = default;
  BlockOffsets(const BlockOffsets&) = delete;
  ~BlockOffsets() {
    if (slots_ != nullptr) munmap(slots_, kSlots * sizeof(Slot));
  }

  Extent Find(uint64_t transaction, uint64_t root, std::string_view key) const {
    if (slots_ == nullptr || transaction != transaction_ || root != root_ || key.size() != kKeyBytes) return {};
    const Slot& slot = slots_[NumberOf(key) % kSlots];
    if (slot.tree != tree_ || slot.block != NumberOf(key)) return {};
    return {slot.extent >> kBytesBits, slot.extent & ((uint64_t{1} << kBytesBits) - 1)};
  }

  void Add(uint64_t transaction, uint64_t root, std::string_view key, Extent extent) {
    const bool fits = extent.bytes >> kBytesBits == 0 && extent.offset >> (64 - kBytesBits) == 0;
    if (transaction < transaction_ || key.size() != kKeyBytes || !fits || !Reserve()) return;
    if (transaction != transaction_ || root != root_) {
      transaction_ = transaction;
      root_ = root;
      // After the counter wraps, a slot of an earlier tree could be mistaken for a slot of this tree.
      if (++tree_ == 0) Forget();
    }
    slots_[NumberOf(key) % kSlots] = {NumberOf(key), tree_, extent.offset << kBytesBits | extent.bytes};
  }

 private:
  // Block numbers are dense, so the table covers 16 GiB of blocks and takes 0.5 MiB of memory for each GiB.
  static constexpr size_t kSlots = size_t{1} << 19;
  static constexpr size_t kKeyBytes = 4;
  static constexpr unsigned kBytesBits = 18;

  struct Slot {
    uint32_t block;
    uint32_t tree;
    uint64_t extent;
  };

  static uint32_t NumberOf(std::string_view key) {
    uint32_t number = 0;
    for (const char byte : key) number = number << 8 | static_cast<uint8_t>(byte);
    return number;
  }

  bool Reserve() {
    if (slots_ != nullptr) return true;
    void* const mapped =
        mmap(nullptr, kSlots * sizeof(Slot), PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (mapped != MAP_FAILED) slots_ = static_cast<Slot*>(mapped);
    return slots_ != nullptr;
  }

  void Forget() {
    for (size_t i = 0; i < kSlots; i++) slots_[i] = {};
    tree_ = 1;
  }

  Slot* slots_ = nullptr;
  uint64_t transaction_ = 0;
  uint64_t root_ = 0;
  uint32_t tree_ = 0;
};

}  // namespace millrace

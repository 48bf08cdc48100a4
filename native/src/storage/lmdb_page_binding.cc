// Bindings for the LMDB page checks, for tools that read a store without LMDB. See src/native/lmdb-page.ts.

#include "binding.h"
#include "storage/lmdb_page.h"

namespace millrace {
namespace {

constexpr size_t kPageBytesMin = 512;

int IsTreePage(Bytes page, size_t reference, size_t page_count, bool in_free_list) {
  if (page.size() < kPageBytesMin) return -EINVAL;
  return LmdbIsTreePage(page.data(), page.size(), reference, page_count, in_free_list);
}

int IsFreeRecord(Bytes record, Bytes own_pages, size_t page_bytes, size_t page_count) {
  if (page_bytes < kPageBytesMin) return -EINVAL;
  const size_t pages = own_pages.size() / page_bytes;
  const uint8_t* const first_page = pages == 0 ? nullptr : own_pages.data();
  return LmdbIsFreeRecord(record.data(), record.size(), first_page, page_bytes, pages, page_count);
}

int64_t MetaSeal(Bytes meta) {
  return meta.size() < kMetaTreesEnd ? -EINVAL : int64_t{LmdbMetaSeal(&meta[kMetaTreesAt])};
}

const Exports kExports = {{"isLmdbTreePage", Bind<IsTreePage>}, {"isLmdbFreeRecord", Bind<IsFreeRecord>},
                          {"lmdbMetaSeal", Bind<MetaSeal>}};

}  // namespace
}  // namespace millrace

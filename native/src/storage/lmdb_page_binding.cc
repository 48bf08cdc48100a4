// Bindings for the LMDB page checks, for tools that read a store without LMDB. See src/native/lmdb-page.ts.

#include "binding.h"
#include "storage/lmdb_page.h"
#include "storage/row_file.h"

namespace millrace {
namespace {

constexpr size_t kPageBytesMin = 512;

// isLmdbTreePage(page, reference, pageCount, inFreeList)
napi_value IsTreePage(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  const Bytes page = args.Buffer(0);
  const size_t reference = args.Size(1), page_count = args.Size(2), in_free_list = args.Size(3);
  if (!args.ok() || page.length < kPageBytesMin) return Number(env, -EINVAL);
  return Number(env, LmdbIsTreePage(page.data, page.length, reference, page_count, in_free_list != 0));
}

// isLmdbFreeRecord(record, ownPages, pageBytes, pageCount)
napi_value IsFreeRecord(napi_env env, napi_callback_info info) {
  Arguments<4> args(env, info);
  const Bytes record = args.Buffer(0), own_pages = args.Buffer(1);
  const size_t page_bytes = args.Size(2), page_count = args.Size(3);
  if (!args.ok() || page_bytes < kPageBytesMin) return Number(env, -EINVAL);
  const size_t pages = own_pages.length / page_bytes;
  const uint8_t* const first_page = pages == 0 ? nullptr : own_pages.data;
  return Number(env, LmdbIsFreeRecord(record.data, record.length, first_page, page_bytes, pages, page_count));
}

// lmdbMetaSeal(meta)
napi_value MetaSeal(napi_env env, napi_callback_info info) {
  Arguments<1> args(env, info);
  const Bytes meta = args.Buffer(0);
  if (!args.ok() || meta.length < kMetaTreesEnd) return Number(env, -EINVAL);
  return Number(env, LmdbMetaSeal(meta.data + kMetaTreesAt));
}

// decompressRow(stored, dictionary, target)
napi_value Decompress(napi_env env, napi_callback_info info) {
  Arguments<3> args(env, info);
  const Bytes stored = args.Buffer(0), dictionary = args.Buffer(1), target = args.Buffer(2);
  if (!args.ok()) return Number(env, -EINVAL);
  return Number(env, DecompressRow({stored.data, stored.length}, {dictionary.data, dictionary.length}, target.data,
                                   target.length));
}

}  // namespace

bool ExportLmdbPages(napi_env env, napi_value exports) {
  return Export(env, exports,
                {{"isLmdbTreePage", IsTreePage}, {"isLmdbFreeRecord", IsFreeRecord}, {"lmdbMetaSeal", MetaSeal},
                 {"decompressRow", Decompress}});
}

}  // namespace millrace

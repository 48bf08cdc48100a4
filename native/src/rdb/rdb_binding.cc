// Bindings of the RDB routines, for src/native/rdb.ts.

#include <cstring>

#include "binding.h"
#include "rdb/crc64.h"
#include "rdb/lzf.h"
#include "rdb/stream_node.h"

namespace millrace {
namespace {

// The arguments (input: Uint8Array, output: Uint8Array, words?: Uint32Array).
struct Arrays {
  uint8_t* in = nullptr;
  uint8_t* out = nullptr;
  uint32_t* words = nullptr;
  size_t in_length = 0;
  size_t out_length = 0;
  size_t word_count = 0;

  bool Read(napi_env env, napi_callback_info info, size_t words_min) {
    napi_value values[3] = {};
    size_t count = 3;
    napi_get_cb_info(env, info, &count, values, nullptr, nullptr);
    return View(env, values[0], napi_uint8_array, &in, &in_length) &&
           View(env, values[1], napi_uint8_array, &out, &out_length) &&
           (words_min == 0 || View(env, values[2], napi_uint32_array, &words, &word_count)) && word_count >= words_min;
  }

  template <typename T>
  static bool View(napi_env env, napi_value value, napi_typedarray_type wanted, T** items, size_t* length) {
    napi_typedarray_type type;
    void* data = nullptr;
    if (napi_get_typedarray_info(env, value, &type, length, &data, nullptr, nullptr) != napi_ok) return false;
    *items = static_cast<T*>(data);
    return type == wanted;
  }
};

napi_value UpdateCrc64(napi_env env, napi_callback_info info) {
  Arrays a;
  uint64_t crc = 0;
  if (!a.Read(env, info, 0) || a.out_length != sizeof crc) return Number(env, -EINVAL);
  std::memcpy(&crc, a.out, sizeof crc);
  crc = Crc64(crc, a.in, a.in_length);
  std::memcpy(a.out, &crc, sizeof crc);
  return Number(env, 0);
}

napi_value Expand(napi_env env, napi_callback_info info) {
  Arrays a;
  if (!a.Read(env, info, 2) || a.words[1] > a.out_length) return Number(env, -EINVAL);
  size_t in_at = a.words[0];
  size_t out_at = a.words[1];
  if (!ExpandLzf(a.in, a.in_length, &in_at, a.out, a.out_length, &out_at)) return Number(env, -EILSEQ);
  a.words[0] = static_cast<uint32_t>(in_at);
  a.words[1] = static_cast<uint32_t>(out_at);
  return Number(env, 0);
}

napi_value Unpack(napi_env env, napi_callback_info info) {
  Arrays a;
  if (!a.Read(env, info, kNodeRecordWords) || a.out_length > UINT32_MAX) return Number(env, -EINVAL);
  const size_t records = a.word_count / kNodeRecordWords;
  return Number(env, static_cast<int>(UnpackStreamNode(a.in, a.in_length, a.out, a.out_length, a.words, records)));
}

}  // namespace

bool ExportRdb(napi_env env, napi_value exports) {
  return Export(env, exports, {{"updateCrc64", UpdateCrc64}, {"expandLzf", Expand}, {"unpackStreamNode", Unpack}});
}

}  // namespace millrace

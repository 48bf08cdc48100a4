// What the N-API bindings share. A binding reads its arguments, calls plain C++ and returns a number. Unless it says
// otherwise, it returns -EINVAL for arguments of the wrong kind. Only src/native/ calls them, and has their contracts.
#pragma once

#include <node_api.h>

#include <cerrno>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

#include "bytes.h"

namespace millrace {

inline napi_value Number(napi_env env, int64_t value) {
  napi_value result = nullptr;
  // napi_create_int64 converts through a double.
  if (value == static_cast<int32_t>(value)) napi_create_int32(env, static_cast<int32_t>(value), &result);
  else napi_create_int64(env, value, &result);
  return result;
}

// The first `kCount` arguments of a call. Reading one that is missing or of another kind gives an empty value and makes
// ok() false, so a binding reads all of them and checks once.
template <size_t kCount>
class Arguments {
 public:
  Arguments(napi_env env, napi_callback_info info) : env_(env) {
    if (napi_get_cb_info(env, info, &count_, values_, nullptr, nullptr) != napi_ok) count_ = 0;
  }

  bool ok() const { return ok_; }
  bool Require(bool condition) {
    if (!condition) ok_ = false;
    return condition;
  }

  napi_value Value(size_t index) { return Require(index < count_) ? values_[index] : nullptr; }

  int64_t Integer(size_t index) {
    int64_t value = 0;
    Require(napi_get_value_int64(env_, Value(index), &value) == napi_ok);
    return value;
  }
  int Int(size_t index) { return static_cast<int>(Integer(index)); }
  size_t Size(size_t index, size_t max = SIZE_MAX) {
    const int64_t value = Integer(index);
    return Require(value >= 0 && static_cast<size_t>(value) <= max) ? static_cast<size_t>(value) : 0;
  }

  Bytes Buffer(size_t index) {
    void* data = nullptr;
    size_t length = 0;
    if (!Require(napi_get_buffer_info(env_, Value(index), &data, &length) == napi_ok)) return {};
    return {static_cast<uint8_t*>(data), length};
  }
  // Reads three arguments: a Buffer, and the start and end of a range in it.
  Bytes Range(size_t index) {
    const Bytes bytes = Buffer(index);
    const size_t to = Size(index + 2, bytes.length);
    const size_t from = Size(index + 1, to);
    return {bytes.data + from, to - from};
  }
  // A typed array with at least `count` records of `words_each` words.
  uint32_t* Words(size_t index, size_t count, size_t words_each) {
    const Bytes bytes = Buffer(index);
    Require(count <= bytes.length / (words_each * sizeof(uint32_t)));
    return reinterpret_cast<uint32_t*>(bytes.data);
  }
  // These two read a Buffer as well.
  std::string_view View(size_t index) {
    const Bytes bytes = Buffer(index);
    return {reinterpret_cast<const char*>(bytes.data), bytes.length};
  }
  std::string Text(size_t index) { return std::string(View(index)); }

  // The object behind the handle that is the first argument, or null. A closed one counts as invalid.
  template <typename T>
  T* Handle() {
    void* data = nullptr;
    const bool is_handle = napi_get_value_external(env_, Value(0), &data) == napi_ok;
    return Require(is_handle && static_cast<T*>(data)->IsOpen()) ? static_cast<T*>(data) : nullptr;
  }

 private:
  const napi_env env_;
  napi_value values_[kCount] = {};
  size_t count_ = kCount;
  bool ok_ = true;
};

// A handle that owns `object`, and deletes it when it is collected.
template <typename T>
napi_value NewHandle(napi_env env, T* object) {
  napi_value handle = nullptr;
  const auto finalize = [](napi_env, void* data, void*) { delete static_cast<T*>(data); };
  napi_create_external(env, object, finalize, nullptr, &handle);
  return handle;
}

// Calls JavaScript from the event loop. What it throws becomes an uncaught exception.
inline void CallFromLoop(napi_env env, napi_ref function, size_t number) {
  napi_handle_scope scope = nullptr;
  if (napi_open_handle_scope(env, &scope) != napi_ok) return;
  napi_value callback = nullptr;
  napi_value receiver = nullptr;
  napi_get_reference_value(env, function, &callback);
  napi_get_global(env, &receiver);
  napi_value argument = Number(env, static_cast<int64_t>(number));
  if (napi_make_callback(env, nullptr, receiver, callback, 1, &argument, nullptr) == napi_pending_exception) {
    napi_value error = nullptr;
    napi_get_and_clear_last_exception(env, &error);
    napi_fatal_exception(env, error);
  }
  napi_close_handle_scope(env, scope);
}

struct NamedBinding {
  const char* name;
  napi_callback callback;
};

// False when N-API refuses.
inline bool Export(napi_env env, napi_value exports, std::initializer_list<NamedBinding> bindings) {
  for (const auto& [name, callback] : bindings) {
    napi_value function = nullptr;
    if (napi_create_function(env, name, NAPI_AUTO_LENGTH, callback, nullptr, &function) != napi_ok) return false;
    if (napi_set_named_property(env, exports, name, function) != napi_ok) return false;
  }
  return true;
}

// Each *_binding.cc defines one of these, which calls Export().
using Exporter = bool(napi_env env, napi_value exports);
Exporter ExportCodecs, ExportFileCache, ExportFiles, ExportJournal, ExportLibm, ExportLmdbPages, ExportLua,
    ExportMemory, ExportRdb, ExportReactor, ExportRowFile, ExportSockets, ExportThreads;

}  // namespace millrace

// Exports plain C++ functions to JavaScript. A function's parameters say which arguments it takes, and it is called
// only if they are of those kinds. Only src/native/ calls the functions, and has their contracts.
#pragma once

#include <node_api.h>

#include <array>
#include <cerrno>
#include <concepts>
#include <cstdint>
#include <limits>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace millrace {

using Bytes = std::span<uint8_t>;
// Three arguments: a Buffer, and the start and end of a range in it.
struct Slice : Bytes {};
// A Buffer that is still used after the call, and so must be given to Keep().
struct SharedBytes : Bytes {
  napi_value value = nullptr;
};

// The result of a system call, or -errno if it has failed.
inline int64_t OrErrno(int64_t result) { return result < 0 ? -errno : result; }

inline napi_value Number(napi_env env, int64_t value) {
  napi_value result = nullptr;
  // napi_create_int64 converts through a double.
  if (value == static_cast<int32_t>(value)) napi_create_int32(env, static_cast<int32_t>(value), &result);
  else napi_create_int64(env, value, &result);
  return result;
}

// Reads the first `kCount` arguments of a call in order. One that is missing or of another kind makes ok() false.
template <size_t kCount>
class Arguments {
 public:
  Arguments(napi_env env, napi_callback_info info) : env_(env) {
    if (kCount > 0 && napi_get_cb_info(env, info, &count_, values_.data(), nullptr, nullptr) != napi_ok) count_ = 0;
  }

  bool ok() const { return ok_; }

  // These two take no argument.
  void Read(napi_env& env) { env = env_; }
  void Read(uv_loop_s*& loop) { Require(napi_get_uv_event_loop(env_, &loop) == napi_ok); }

  void Read(napi_value& value) { value = Next(); }
  // Anything but a number is NaN.
  void Read(double& number) {
    if (napi_get_value_double(env_, Next(), &number) != napi_ok) number = std::numeric_limits<double>::quiet_NaN();
  }
  // A bool is a number too.
  template <std::integral T>
  void Read(T& number) {
    int64_t value = 0;
    Require(napi_get_value_int64(env_, Next(), &value) == napi_ok && (std::is_signed_v<T> || value >= 0));
    number = static_cast<T>(value);
  }
  // A Buffer or a typed array.
  template <typename T>
  void Read(std::span<T>& items) {
    void* data = nullptr;
    size_t length = 0;
    Require(napi_get_buffer_info(env_, Next(), &data, &length) == napi_ok);
    items = {static_cast<T*>(data), length / sizeof(T)};
  }
  // The bytes of a Buffer, as a std::string or a std::string_view.
  template <std::convertible_to<std::string_view> T>
  void Read(T& text) {
    std::span<char> bytes;
    Read(bytes);
    text = std::string_view(bytes.data(), bytes.size());
  }
  void Read(Slice& slice) {
    Bytes bytes;
    size_t from = 0, to = 0;
    ReadAll(bytes, from, to);
    if (Require(from <= to && to <= bytes.size())) slice = {bytes.subspan(from, to - from)};
  }
  void Read(SharedBytes& shared) {
    shared.value = values_[next_];
    Read(static_cast<Bytes&>(shared));
  }
  // The object behind a handle. A closed one counts as invalid.
  template <typename T>
  void Read(T*& object) {
    void* data = nullptr;
    Require(napi_get_value_external(env_, Next(), &data) == napi_ok && static_cast<T*>(data)->IsOpen());
    object = static_cast<T*>(data);
  }

  void ReadAll(auto&... targets) { (Read(targets), ...); }

 private:
  bool Require(bool condition) {
    if (!condition) ok_ = false;
    return condition;
  }
  napi_value Next() { return Require(next_ < count_) ? values_[next_++] : nullptr; }

  const napi_env env_;
  std::array<napi_value, kCount> values_ = {};
  size_t count_ = kCount;
  size_t next_ = 0;
  bool ok_ = true;
};

// The number of arguments that a parameter takes.
template <typename T>
constexpr size_t kTaken = std::same_as<T, Slice> ? 3 : std::same_as<T, napi_env> || std::same_as<T, uv_loop_s*> ? 0 : 1;

inline napi_value Invalid(napi_env env) { return Number(env, -EINVAL); }
inline napi_value Undefined(napi_env) { return nullptr; }

// Calls `kFunction`, which returns an integer, a napi_value or nothing. `kRefuse` answers invalid arguments.
template <auto kFunction, auto kRefuse = Invalid>
napi_value Bind(napi_env env, napi_callback_info info) {
  const auto call = [&]<typename Result, typename... Parameters>(Result (*)(Parameters...)) -> napi_value {
    Arguments<(kTaken<Parameters> + ... + 0)> arguments(env, info);
    std::tuple<Parameters...> values;
    std::apply([&](auto&... each) { arguments.ReadAll(each...); }, values);
    if (!arguments.ok()) return kRefuse(env);
    if constexpr (std::same_as<Result, napi_value>) return std::apply(kFunction, values);
    else if constexpr (std::is_void_v<Result>) std::apply(kFunction, values);
    else return Number(env, static_cast<int64_t>(std::apply(kFunction, values)));
    return nullptr;
  };
  return call(kFunction);
}

// A file exports functions by defining one of these, which addon.cc finds in `all`.
struct Exports {
  using Named = std::pair<const char*, napi_callback>;
  static inline std::vector<Named> all;

  Exports(std::initializer_list<Named> functions) { all.insert(all.end(), functions); }
};

// Keeps a value alive until the reference is deleted.
inline napi_ref Keep(napi_env env, napi_value value) {
  napi_ref reference = nullptr;
  napi_create_reference(env, value, 1, &reference);
  return reference;
}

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

}  // namespace millrace

// Bindings of the C library's trigonometric functions, since V8's round differently. Anything but a number is NaN.

#include <cmath>

#include "binding.h"

namespace millrace {
namespace {

napi_value Double(napi_env env, double value) {
  napi_value result = nullptr;
  napi_create_double(env, value, &result);
  return result;
}

napi_value Sin(napi_env env, double x) { return Double(env, std::sin(x)); }
napi_value Cos(napi_env env, double x) { return Double(env, std::cos(x)); }
napi_value Asin(napi_env env, double x) { return Double(env, std::asin(x)); }
napi_value Atan2(napi_env env, double y, double x) { return Double(env, std::atan2(y, x)); }

const Exports kExports = {{"sin", Bind<Sin>}, {"cos", Bind<Cos>}, {"asin", Bind<Asin>}, {"atan2", Bind<Atan2>}};

}  // namespace
}  // namespace millrace

// Bindings of the C library's trigonometric functions, since V8's round differently. Anything but a number is NaN.

#include <cmath>

#include "binding.h"

namespace millrace {
namespace {

double Sin(double x, double) { return std::sin(x); }
double Cos(double x, double) { return std::cos(x); }
double Asin(double x, double) { return std::asin(x); }
double Atan2(double y, double x) { return std::atan2(y, x); }

template <double (*kFunction)(double, double)>
napi_value Call(napi_env env, napi_callback_info info) {
  napi_value values[2] = {};
  size_t count = 2;
  double numbers[2] = {NAN, NAN};
  napi_get_cb_info(env, info, &count, values, nullptr, nullptr);
  for (size_t i = 0; i < count && i < 2; i++) napi_get_value_double(env, values[i], &numbers[i]);
  napi_value result = nullptr;
  napi_create_double(env, kFunction(numbers[0], numbers[1]), &result);
  return result;
}

}  // namespace

bool ExportLibm(napi_env env, napi_value exports) {
  return Export(env, exports, {{"sin", Call<Sin>}, {"cos", Call<Cos>}, {"asin", Call<Asin>}, {"atan2", Call<Atan2>}});
}

}  // namespace millrace

#include "runtime/quick_call.h"

#include "runtime/known_v8.h"

#ifdef MILLRACE_KNOWN_V8

#include <cstdint>

namespace millrace {
namespace {

// What V8 reads of a C function. Node does not ship the header, and keeps the layout for all of a major version.
enum class Kind : uint8_t { kVoid = 0, kDouble = 8, kValue = 10 };
struct Type {
  Kind kind;
  uint8_t sequence = 0;
  uint8_t flags = 0;
};
struct Signature {
  Type result;
  unsigned count;
  const Type* arguments;
};
struct Description {
  void (*address)(void* receiver, double argument);
  const Signature* signature;
};

QuickFunction target = nullptr;

void FromCompiled(void*, double argument) { target(argument); }

void FromInterpreted(const v8::FunctionCallbackInfo<v8::Value>& info) {
  if (info[0]->IsNumber()) target(info[0].As<v8::Number>()->Value());
}

constexpr Type kArguments[] = {{Kind::kValue}, {Kind::kDouble}};
constexpr Signature kSignature = {{Kind::kVoid}, 2, kArguments};
constexpr Description kDescription = {FromCompiled, &kSignature};

}  // namespace

napi_value MakeQuickCall(QuickFunction function) {
  if (!RunsInKnownV8()) return nullptr;
  target = function;
  v8::Isolate* isolate = v8::Isolate::GetCurrent();
  const auto* described = reinterpret_cast<const v8::CFunction*>(&kDescription);
  const auto pattern = v8::FunctionTemplate::New(isolate, FromInterpreted, {}, {}, 1, v8::ConstructorBehavior::kThrow,
                                                 v8::SideEffectType::kHasSideEffect, described);
  v8::Local<v8::Function> made;
  if (!pattern->GetFunction(isolate->GetCurrentContext()).ToLocal(&made)) return nullptr;
  return reinterpret_cast<napi_value>(*made);
}

}  // namespace millrace

#else

namespace millrace {

napi_value MakeQuickCall(QuickFunction) { return nullptr; }

}  // namespace millrace

#endif

#include "lua/lua_watchdog.h"

#include <algorithm>
#include <chrono>
#include <csignal>

#include "check.h"

namespace millrace {
namespace {

// Ignored by default, used by nobody here, and no signal of Node, V8 or libuv.
constexpr int kSignal = SIGURG;
constexpr int64_t kCheckMsMin = 5;
constexpr int64_t kCheckMsMax = 250;
// Checks without any script after which the thread sleeps until one begins.
constexpr int kIdleChecksMax = 20;

// The one whose script this thread runs. Begin() touches it before a signal can be sent, so the handler never allocates
// it.
thread_local Watchdog* running = nullptr;

// The handler is shared by the watchdogs of all threads. The last one restores that of the embedding program.
std::mutex handler_mutex;
int handler_users = 0;
struct sigaction previous_action;

using Handler = void (*)(int, siginfo_t*, void*);

bool IsInstalled(Handler handler) {
  struct sigaction current = {};
  return sigaction(kSignal, nullptr, &current) == 0 && current.sa_sigaction == handler;
}

void AcquireSignal(Handler handler) {
  const std::lock_guard<std::mutex> lock(handler_mutex);
  handler_users++;
  if (IsInstalled(handler)) return;
  struct sigaction action = {};
  action.sa_sigaction = handler;
  action.sa_flags = SA_RESTART | SA_SIGINFO;
  sigemptyset(&action.sa_mask);
  sigaction(kSignal, &action, &previous_action);
}

void ReleaseSignal(Handler handler) {
  const std::lock_guard<std::mutex> lock(handler_mutex);
  CHECK(handler_users > 0, "the signal is released once");
  if (--handler_users == 0 && IsInstalled(handler)) sigaction(kSignal, &previous_action, nullptr);
}

void ForwardSignal(int signal, siginfo_t* info, void* context) {
  if (previous_action.sa_handler == SIG_DFL || previous_action.sa_handler == SIG_IGN) return;
  if ((previous_action.sa_flags & SA_SIGINFO) != 0) previous_action.sa_sigaction(signal, info, context);
  else previous_action.sa_handler(signal);
}

}  // namespace

void Watchdog::Start(lua_State* L, lua_Hook hook) {
  state_ = L;
  hook_ = hook;
  interpreter_ = pthread_self();
  AcquireSignal(OnSignal);
  thread_ = std::thread([this] { Loop(); });
}

void Watchdog::Stop() {
  if (!thread_.joinable()) return;
  {
    const std::lock_guard<std::mutex> lock(mutex_);
    stopping_ = true;
  }
  wake_.notify_one();
  thread_.join();
  // A terminated worker never ends its run.
  if (running == this) running = nullptr;
  ReleaseSignal(OnSignal);
}

void Watchdog::Begin() {
  running = this;
  const uint64_t run = run_.fetch_add(1);
  CHECK(run % 2 == 0, "runs do not nest");
  if (asleep_.load()) {
    const std::lock_guard<std::mutex> lock(mutex_);
    asleep_.store(false);
    wake_.notify_one();
  }
}

void Watchdog::End() {
  // From here on the handler finds another run than the one it is meant for.
  // It runs on this thread, the only one that counts: no locked instruction is needed.
  run_.store(run_.load(std::memory_order_relaxed) + 1, std::memory_order_relaxed);
  std::atomic_signal_fence(std::memory_order_seq_cst);
  if (armed_.load()) Disarm();
  running = nullptr;
}

void Watchdog::KeepArmed() {
  changing_.store(true);
  Arm();
  changing_.store(false);
}

void Watchdog::Arm() {
  armed_.store(true);
  // Off first: LuaJIT leaves its table of instructions alone when it believes that nothing changes.
  lua_sethook(state_, nullptr, 0, 0);
  lua_sethook(state_, hook_, LUA_MASKCOUNT, 1);
}

void Watchdog::Disarm() {
  changing_.store(true);
  lua_sethook(state_, nullptr, 0, 0);
  armed_.store(false);
  changing_.store(false);
}

void Watchdog::OnSignal(int signal, siginfo_t* info, void* context) {
  if (info->si_code != SI_TKILL) return ForwardSignal(signal, info, context);
  Watchdog* dog = running;
  // A signal that comes at the wrong moment is lost: the next check sends another one.
  if (dog == nullptr || dog->changing_.load() || dog->overdue_.load() != dog->run_.load()) return;
  dog->Arm();
}

void Watchdog::Loop() {
  std::unique_lock<std::mutex> lock(mutex_);
  uint64_t seen = 0;
  int idle = 0;
  auto since = std::chrono::steady_clock::now();
  while (!stopping_) {
    const uint64_t run = run_.load();
    const int64_t threshold = threshold_ms_.load(std::memory_order_relaxed);
    const auto now = std::chrono::steady_clock::now();
    int64_t wait_ms = threshold == 0 ? kCheckMsMax : std::clamp(threshold / 4, kCheckMsMin, kCheckMsMax);
    if (run != seen) {
      seen = run;
      since = now;
      idle = 0;
    } else if (run % 2 == 0) {
      idle++;
    } else if (threshold > 0 && now - since >= std::chrono::milliseconds(threshold)) {
      wait_ms = kCheckMsMin;
      overdue_.store(run);
      pthread_kill(interpreter_, kSignal);
    }
    if (idle >= kIdleChecksMax) {
      asleep_.store(true);
      // A script may have begun between the two reads: it would not have seen that we sleep.
      if (run_.load() == seen) wake_.wait(lock, [this] { return stopping_ || !asleep_.load(); });
      asleep_.store(false);
      idle = 0;
      continue;
    }
    wake_.wait_for(lock, std::chrono::milliseconds(wait_ms));
  }
}

}  // namespace millrace

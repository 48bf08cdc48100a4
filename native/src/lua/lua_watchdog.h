// Detects a script that runs for too long, without a count hook, which would slow every instruction. A thread checks
// periodically, and signals the interpreter's thread at each check once a run is overdue. The signal handler sets a
// hook for the next instruction, and the hook removes itself until the next signal.
//
// Only the interpreter's thread changes the Lua state, because lua_sethook on another thread would race with the
// interpreter. The hook's count is 1, because each signal resets it, and slow instructions might never use up a larger
// one.
#pragma once

#include <pthread.h>

#include <atomic>
#include <condition_variable>
#include <csignal>
#include <cstdint>
#include <mutex>
#include <thread>

#include <lua.hpp>

namespace millrace {

class Watchdog {
 public:
  ~Watchdog() { Stop(); }
  // Called in the thread that will run `L`, where `hook` will be called.
  void Start(lua_State* L, lua_Hook hook);
  void Stop();
  // Milliseconds after which the hook is wanted; 0 for never.
  void SetThreshold(int64_t ms) { threshold_ms_.store(ms, std::memory_order_relaxed); }
  void Begin();
  // Takes the hook away.
  void End();
  // From the hook: do not call it again before the next check.
  void Disarm();
  // From the hook: call it at every instruction, until the end of the run.
  void KeepArmed();
  // The hook is due and has not been called yet: for loops that run no instruction of Lua.
  bool Due() const { return armed_.load(std::memory_order_relaxed); }

 private:
  static void OnSignal(int signal, siginfo_t* info, void* context);
  void Arm();
  void Loop();

  lua_State* state_ = nullptr;
  lua_Hook hook_ = nullptr;
  pthread_t interpreter_ = {};
  std::thread thread_;
  std::mutex mutex_;
  std::condition_variable wake_;
  // Odd while a script runs.
  std::atomic<uint64_t> run_{0};
  // The run that the signal is meant for: it may be delivered when that one is over.
  std::atomic<uint64_t> overdue_{0};
  std::atomic<int64_t> threshold_ms_{0};
  std::atomic<bool> asleep_{false};
  std::atomic<bool> armed_{false};
  // The interpreter's thread changes its hook itself: the handler must not.
  std::atomic<bool> changing_{false};
  bool stopping_ = false;
};

}  // namespace millrace

#include <time.h>

#include "CMoaiSystem.h"

static int64_t milliseconds(clockid_t clock) {
  struct timespec time = {0};
  clock_gettime(clock, &time);
  return (int64_t)time.tv_sec * 1000 + time.tv_nsec / 1000000;
}

int64_t moai_monotonic_milliseconds(void) {
#ifdef __linux__
  return milliseconds(CLOCK_BOOTTIME);
#else
  return milliseconds(CLOCK_MONOTONIC);
#endif
}

int64_t moai_wall_milliseconds(void) { return milliseconds(CLOCK_REALTIME); }

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

// Limits a plain `swift test` to one test per core, unless the environment sets another limit.
//
// By default, Swift Testing starts all tests at once. A task can then wait for a thread for longer than the timeouts of
// the code under test. Swift Testing reads the variable before any test runs, so this function runs before `main`.
__attribute__((constructor)) static void limit_parallel_width(void) {
  long cores = sysconf(_SC_NPROCESSORS_ONLN);
  char width[24];
  snprintf(width, sizeof width, "%ld", cores > 0 ? cores : 1);
  setenv("SWT_EXPERIMENTAL_MAXIMUM_PARALLELIZATION_WIDTH", width, 0);
}

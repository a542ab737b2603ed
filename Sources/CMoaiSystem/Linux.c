#ifdef __linux__
#include "CMoaiSystem.h"

#include <dirent.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

bool moai_random_bytes(void *bytes, size_t count) { return getentropy(bytes, count) == 0; }

uintptr_t moai_thread_id(void) { return (uintptr_t)pthread_self(); }

bool moai_descriptor_path(int descriptor, char *path) {
  snprintf(path, MOAI_PATH_SIZE, "/proc/self/fd/%d", descriptor);
  return access(path, F_OK) == 0;
}

bool moai_become_subreaper(void) { return prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) == 0; }

void moai_set_process_name(const char *name) { prctl(PR_SET_NAME, name, 0, 0, 0); }

size_t moai_list_processes(int32_t *ids, size_t capacity) {
  DIR *folder = opendir("/proc");
  if (!folder) return 0;
  size_t count = 0;
  for (struct dirent *entry; count < capacity && (entry = readdir(folder));) {
    int id = atoi(entry->d_name);
    if (id > 0) ids[count++] = id;
  }
  closedir(folder);
  return count;
}

bool moai_read_process(int32_t id, moai_process *process) {
  char text[2048];
  snprintf(text, sizeof text, "/proc/%d/stat", id);
  int file = open(text, O_RDONLY | O_CLOEXEC);
  if (file < 0) return false;
  ssize_t length = read(file, text, sizeof text - 1);
  close(file);
  text[length > 0 ? length : 0] = 0;
  // Fields are numbered as in proc(5). The second is the program's name, which may contain any byte.
  const char *fields[23];
  fields[2] = strrchr(text, ')');
  if (!fields[2]) return false;
  for (int number = 3; number <= 22; number++) {
    const char *space = strchr(fields[number - 1], ' ');
    if (!space) return false;
    fields[number] = space + 1;
  }
  *process = (moai_process){.parent = atoi(fields[4]),
                            .session = atoi(fields[6]),
                            .start = atoll(fields[22]),
                            .is_zombie = *fields[3] == 'Z',
                            .has_terminal = atoi(fields[7]) != 0};
  return true;
}

static bool read_link(int folder, const char *name, char *path) {
  ssize_t length = readlinkat(folder, name, path, MOAI_PATH_SIZE - 1);
  path[length > 0 ? length : 0] = 0;
  return length > 0;
}

bool moai_process_folder(int32_t id, char *path) {
  char name[32];
  snprintf(name, sizeof name, "/proc/%d/cwd", id);
  return read_link(AT_FDCWD, name, path);
}

bool moai_process_has_variable(int32_t id, const char *entry) {
  char name[32];
  snprintf(name, sizeof name, "/proc/%d/environ", id);
  FILE *file = fopen(name, "re");
  if (!file) return false;
  char *next = NULL;
  size_t capacity = 0;
  bool is_found = false;
  while (!is_found && getdelim(&next, &capacity, 0, file) > 0) is_found = strcmp(next, entry) == 0;
  free(next);
  fclose(file);
  return is_found;
}

bool moai_process_has_file(int32_t id, const char *path) {
  char name[MOAI_PATH_SIZE];
  snprintf(name, sizeof name, "/proc/%d/fd", id);
  DIR *folder = opendir(name);
  if (!folder) return false;
  bool is_found = false;
  for (struct dirent *entry; !is_found && (entry = readdir(folder));) {
    is_found = read_link(dirfd(folder), entry->d_name, name) && strcmp(name, path) == 0;
  }
  closedir(folder);
  return is_found;
}
#endif

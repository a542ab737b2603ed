// `make macos-link` compiles and links this file. It has never been run.
#ifdef __APPLE__
#include "CMoaiSystem.h"

#include <fcntl.h>
#include <libproc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysctl.h>
#include <unistd.h>

bool moai_random_bytes(void *bytes, size_t count) {
  arc4random_buf(bytes, count);
  return true;
}

uintptr_t moai_thread_id(void) { return (uintptr_t)pthread_self(); }

bool moai_descriptor_path(int descriptor, char *path) { return fcntl(descriptor, F_GETPATH, path) != -1; }

bool moai_become_subreaper(void) { return false; }

void moai_set_process_name(const char *name) { (void)name; }

size_t moai_list_processes(int32_t *ids, size_t capacity) {
  int bytes = proc_listpids(PROC_ALL_PIDS, 0, ids, (int)(capacity * sizeof *ids));
  return bytes > 0 ? (size_t)bytes / sizeof *ids : 0;
}

bool moai_read_process(int32_t id, moai_process *process) {
  struct kinfo_proc info;
  size_t size = sizeof info;
  int name[] = {CTL_KERN, KERN_PROC, KERN_PROC_PID, id};
  if (sysctl(name, 4, &info, &size, NULL, 0) != 0 || size == 0) return false;
  struct timeval start = info.kp_proc.p_starttime;
  *process = (moai_process){.parent = info.kp_eproc.e_ppid,
                            .session = getsid(id),
                            .start = start.tv_sec * 1000000 + start.tv_usec,
                            .is_zombie = info.kp_proc.p_stat == SZOMB,
                            .has_terminal = info.kp_eproc.e_tdev != NODEV};
  return true;
}

bool moai_process_folder(int32_t id, char *path) {
  struct proc_vnodepathinfo info;
  if (proc_pidinfo(id, PROC_PIDVNODEPATHINFO, 0, &info, sizeof info) != sizeof info) return false;
  strlcpy(path, info.pvi_cdir.vip_path, MOAI_PATH_SIZE);
  return true;
}

bool moai_process_has_variable(int32_t id, const char *entry) {
  size_t size = (size_t)sysconf(_SC_ARG_MAX);
  char *text = malloc(size + 1);
  int name[] = {CTL_KERN, KERN_PROCARGS2, id};
  bool is_found = false;
  if (text && sysctl(name, 3, text, &size, NULL, 0) == 0 && size > sizeof(int)) {
    // The number of arguments is followed by the program's path, padding, the arguments and the environment.
    int arguments;
    memcpy(&arguments, text, sizeof arguments);
    text[size] = 0;
    size_t at = sizeof arguments + strlen(text + sizeof arguments);
    while (at < size && text[at] == 0) at++;
    for (; !is_found && at < size; at += strlen(text + at) + 1) {
      is_found = arguments-- <= 0 && strcmp(text + at, entry) == 0;
    }
  }
  free(text);
  return is_found;
}

bool moai_process_has_file(int32_t id, const char *path) {
  struct stat file;
  int bytes = proc_pidinfo(id, PROC_PIDLISTFDS, 0, NULL, 0);
  if (bytes <= 0 || stat(path, &file) != 0) return false;
  struct proc_fdinfo *descriptors = malloc((size_t)bytes);
  if (!descriptors) return false;
  int count = proc_pidinfo(id, PROC_PIDLISTFDS, 0, descriptors, bytes) / (int)sizeof *descriptors;
  bool is_found = false;
  for (int index = 0; !is_found && index < count; index++) {
    struct vnode_fdinfo info;
    is_found = proc_pidfdinfo(id, descriptors[index].proc_fd, PROC_PIDFDVNODEINFO, &info, sizeof info) == sizeof info &&
               info.pvi.vi_stat.vst_ino == file.st_ino && info.pvi.vi_stat.vst_dev == (uint32_t)file.st_dev;
  }
  free(descriptors);
  return is_found;
}
#endif

#include "CProcessControl.h"

#ifdef __linux__
#include <sys/prctl.h>

void moai_become_subreaper(void) { prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0); }
void moai_set_process_name(const char *name) { prctl(PR_SET_NAME, name, 0, 0, 0); }
#else
void moai_become_subreaper(void) {}
void moai_set_process_name(const char *name) { (void)name; }
#endif

// Linux process controls that Swift cannot call, because prctl(2) is variadic. They do nothing on other systems.

/// Makes orphaned descendants children of this process instead of children of init.
void moai_become_subreaper(void);

/// Sets the name that `ps` shows.
void moai_set_process_name(const char *name);

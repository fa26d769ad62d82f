// Stand in for libpython: when PyInstaller's loader loads this library, run the bundled interpreter instead.
// __init__.py defines INTERPRETER and START_SCRIPT, which are relative to this library's folder.

#define _GNU_SOURCE
#include <dlfcn.h>
#include <err.h>
#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static char *find_bundled_file(const char *name) {
    Dl_info library;
    char *library_path, *path;
    if (!dladdr(find_bundled_file, &library) || !(library_path = strdup(library.dli_fname)) ||
        asprintf(&path, "%s/%s", dirname(library_path), name) < 0) {
        errx(EXIT_FAILURE, "couldn't find %s", name);
    }
    return path;
}

// glibc passes the program's arguments to a library's constructors.
__attribute__((constructor)) static void run_interpreter(int argc, char **argv) {
    // The options ignore PYTHON* variables and site-packages, and don't write bytecode.
    char *prefix[] = {find_bundled_file(INTERPRETER), "-ISB", find_bundled_file(START_SCRIPT)};
    size_t prefix_length = sizeof prefix / sizeof *prefix;
    char **command = calloc(prefix_length + argc + 1, sizeof *command);
    if (command) {
        memcpy(command, prefix, sizeof prefix);
        memcpy(command + prefix_length, argv, argc * sizeof *argv);
        execv(command[0], command);
    }
    err(EXIT_FAILURE, "couldn't start %s", prefix[0]);
}

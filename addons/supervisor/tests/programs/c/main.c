/* The programs of the supervisor's tests. The argument names the function to run. */
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <ifaddrs.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <net/if.h>
#include <netdb.h>
#include <poll.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <sys/select.h>
#include <sys/shm.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <sys/timerfd.h>
#include <sys/uio.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define CHECK(condition) \
    ((condition) ? (void)0 : (printf("%s:%d: %s (errno %d)\n", __FILE__, __LINE__, #condition, errno), exit(1)))
#define FAILS(call, error) CHECK((call) == -1 && errno == (error))

static pthread_t start(void *(*function)(void *), void *argument) {
    pthread_t thread;
    CHECK(pthread_create(&thread, NULL, function, argument) == 0);
    return thread;
}

/* Returns the tenths of a second since the last call, rounded. */
static long tenths(void) {
    static long last;
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    long before = last;
    last = time.tv_sec * 1000 + time.tv_nsec / 1000000;
    return (last - before + 50) / 100;
}

#include "bad_input.c"
#include "machine.c"
#include "sockets.c"
#include "tasks.c"
#include "writes.c"

/* Executes a program as on a host whose kernel has no seccomp listeners. */
static void without_listener(char **command) {
    struct sock_filter filter[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_seccomp, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EINVAL),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    CHECK(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    CHECK(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &(struct sock_fprog){4, filter}) == 0);
    CHECK(execv(command[0], command) == 0);
}

int main(int argc, char **argv) {
    if (argc == 3 && !strcmp(argv[1], "without_listener")) without_listener(argv + 2);
#define CASE(name) if (argc >= 2 && !strcmp(argv[1], #name)) return name(), 0;
    CASE(identity) CASE(threads) CASE(timers) CASE(timer_slack) CASE(signals) CASE(processes) CASE(print_and_pause)
    CASE(lateness)
    CASE(readiness) CASE(connections) CASE(server) CASE(interfaces)
    CASE(keyed_segment) CASE(change_user) CASE(writes)
    CASE(crash) CASE(unknown_call) CASE(bad_arguments) CASE(deadlock) CASE(many_threads) CASE(many_processes)
    CASE(spin_for_flag) CASE(spin_alone) CASE(spin_beside_sleeper) CASE(count_until_flag) CASE(two_sleepers)
    return 2;
}

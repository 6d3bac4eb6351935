static void identity(void) {
    long random;
    printf("code %p stack %p heap %p mapped %p\n", (void *)identity, (void *)&random, malloc(1), malloc(1 << 20));
    printf("pid %d parent %d counter %llu time %ld\n", getpid(), getppid(), __builtin_ia32_rdtsc(), (long)time(NULL));
    printf("random %lx\n", *(long *)getauxval(AT_RANDOM));
    CHECK(getrandom(&random, sizeof random, 0) == sizeof random);
    printf("random %lx\n", random);
    CHECK(read(open("/dev/urandom", O_RDONLY), &random, sizeof random) == sizeof random);
    printf("random %lx\n", random);
    FAILS(open("/proc/sys/kernel/random/uuid", O_RDONLY), ENOENT);
    CHECK(sysconf(_SC_NPROCESSORS_ONLN) == 2 && read(0, &random, 1) == 0);
}

static void *print_often(void *letter) {
    for (int i = 0; i < 20; i++) puts(letter);
    return NULL;
}

static void threads(void) {
    pthread_t first = start(print_often, "a");
    start(print_often, "b");
    start(print_often, "c");
    pthread_join(first, NULL);
    pthread_exit(NULL);
}

static volatile int handled;
static void count_signal(int signal) { handled += signal != 0; }

static void handle(int signal, int flags) {
    sigaction(signal, &(struct sigaction){.sa_handler = count_signal, .sa_flags = flags}, NULL);
}

static void timers(void) {
    tenths();
    CHECK(sleep(100) == 0 && tenths() == 1000);
    CHECK(poll(NULL, 0, 300) == 0 && tenths() == 3);
    CHECK(select(0, NULL, NULL, NULL, &(struct timeval){2, 0}) == 0 && tenths() == 20);

    for (int i = 0; i < 200; i++) usleep(1);
    CHECK(tenths() == 2);

    struct timespec deadline, left;
    sem_t never;
    sem_init(&never, 0, 0);
    clock_gettime(CLOCK_REALTIME, &deadline);
    deadline.tv_sec += 5;
    FAILS(sem_timedwait(&never, &deadline), ETIMEDOUT);
    CHECK(tenths() == 50);

    uint64_t expirations;
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    timerfd_settime(timer, 0, &(struct itimerspec){.it_interval = {1, 0}, .it_value = {2, 0}}, NULL);
    CHECK(read(timer, &expirations, 8) == 8 && expirations == 1 && tenths() == 20);
    CHECK(usleep(3500000) == 0 && read(timer, &expirations, 8) == 8 && expirations == 3 && tenths() == 35);
    close(timer);

    handle(SIGALRM, 0);
    alarm(3);
    FAILS(nanosleep(&(struct timespec){10, 500000000}, &left), EINTR);
    CHECK(handled == 1 && left.tv_sec == 7 && tenths() == 30);

    /* A thread that only watches the clock must see it advance. */
    for (time_t end = time(NULL) + 2; time(NULL) < end;) {}
}

/* Returns the microseconds since the last call. */
static long micros(void) {
    static long last;
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    long before = last;
    last = time.tv_sec * 1000000 + time.tv_nsec / 1000;
    return last - before;
}

/* The call, whose timeout has `seconds`, must end `slack` microseconds late, and not a millisecond more. */
#define LATE(call, seconds, slack) \
    do { \
        micros(); \
        CHECK(call); \
        long excess = micros() - (seconds) * 1000000L - (slack); \
        CHECK(0 <= excess && excess < 1000); \
    } while (0)

static void timer_slack(void) {
    struct epoll_event event;
    int epoll = epoll_create1(0);
    LATE(epoll_wait(epoll, &event, 1, 30000) == 0, 30, 30000);
    LATE(poll(NULL, 0, 5000) == 0, 5, 5000);
    LATE(select(0, NULL, NULL, NULL, &(struct timeval){600, 0}) == 0, 600, 100000);
    LATE(sleep(30) == 0, 30, 50);
    LATE(epoll_wait(epoll, &event, 1, 0) == 0, 0, 0);

    /* A timerfd has no slack, and the time that `select` has left does not include any. */
    int timer = timerfd_create(CLOCK_MONOTONIC, 0);
    fd_set readable;
    FD_ZERO(&readable);
    FD_SET(timer, &readable);
    struct timeval left = {100, 0};
    timerfd_settime(timer, 0, &(struct itimerspec){.it_value = {30, 500000}}, NULL);
    LATE(select(timer + 1, &readable, NULL, NULL, &left) == 1, 30, 0);
    CHECK(left.tv_sec == 69);
}

static void *write_later(void *fd) { sleep(2); CHECK(write(*(int *)fd, "x", 1) == 1); return NULL; }

static void signals(void) {
    int ends[2];
    char byte;
    CHECK(pipe(ends) == 0);
    handle(SIGALRM, 0);
    alarm(1);
    FAILS(read(ends[0], &byte, 1), EINTR);
    handle(SIGALRM, SA_RESTART);
    alarm(1);
    pthread_t writer = start(write_later, &ends[1]);
    CHECK(read(ends[0], &byte, 1) == 1 && handled == 2);
    pthread_join(writer, NULL);

    /* Both ways in which a poll ends without events clear the old ones. */
    struct pollfd entry = {ends[0], POLLIN, POLLIN};
    CHECK(poll(&entry, 1, 10) == 0 && entry.revents == 0);
    entry.revents = POLLIN;
    alarm(1);
    FAILS(poll(&entry, 1, -1), EINTR);
    CHECK(entry.revents == 0 && handled-- == 3);

    signal(SIGALRM, SIG_IGN);
    alarm(1);
    tenths();
    CHECK(sleep(2) == 0 && tenths() == 20);

    sigset_t set, none;
    siginfo_t info;
    sigemptyset(&none);
    sigemptyset(&set);
    sigaddset(&set, SIGUSR1);
    sigprocmask(SIG_BLOCK, &set, NULL);
    handle(SIGUSR1, 0);
    FAILS(sigtimedwait(&set, &info, &(struct timespec){1, 0}), EAGAIN);
    kill(getpid(), SIGUSR1);
    CHECK(sigwaitinfo(&set, &info) == SIGUSR1 && info.si_pid == getpid());
    raise(SIGUSR1);
    CHECK(sigwaitinfo(&set, &info) == SIGUSR1 && handled == 2);
    kill(getpid(), SIGUSR1);
    FAILS(sigsuspend(&none), EINTR);
    CHECK(handled == 3);

    struct signalfd_siginfo record;
    int fd = signalfd(-1, &set, 0);
    kill(getpid(), SIGUSR1);
    CHECK(read(fd, &record, sizeof record) == sizeof record && record.ssi_signo == SIGUSR1);

    handle(SIGPIPE, 0);
    close(ends[0]);
    FAILS(write(ends[1], "x", 1), EPIPE);
    CHECK(handled == 4);
}

static void *execute_shell(void *unused) { execl("/bin/sh", "sh", "-c", "exit 5", NULL); return unused; }

static void processes(void) {
    static char buffer[300000];
    int ends[2], status;
    sem_t *shared = mmap(NULL, sizeof *shared, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(sem_init(shared, 1, 0) == 0 && pipe(ends) == 0);
    pid_t child = fork();
    if (child == 0) {
        CHECK(flock(open("/highwater-dir/lock", O_CREAT | O_RDWR, 0600), LOCK_EX) == 0);
        CHECK(write(ends[1], buffer, sizeof buffer) == sizeof buffer && close(ends[1]) == 0);
        sleep(1);
        sem_post(shared);
        sleep(2);
        exit(3);
    }
    close(ends[1]);
    size_t total = 0;
    for (ssize_t count; (count = read(ends[0], buffer, sizeof buffer)) > 0;) total += count;
    tenths();
    CHECK(total == sizeof buffer && sem_wait(shared) == 0 && tenths() == 10);
    CHECK(waitpid(child, &status, WNOHANG) == 0);
    CHECK(flock(open("/highwater-dir/lock", O_RDWR), LOCK_EX) == 0 && tenths() == 20);
    CHECK(wait(&status) == child && WEXITSTATUS(status) == 3);

    if ((child = fork()) == 0) pthread_join(start(execute_shell, NULL), NULL);
    siginfo_t info;
    CHECK(waitid(P_PID, child, &info, WEXITED) == 0 && info.si_pid == child && info.si_status == 5);
    if ((child = vfork()) == 0) _exit(6);
    CHECK(wait(&status) == child && WEXITSTATUS(status) == 6 && WEXITSTATUS(system("exit 7")) == 7);
    if ((child = fork()) == 0) pause();
    CHECK(kill(child, SIGKILL) == 0 && wait(&status) == child && WTERMSIG(status) == SIGKILL);
}

static void print_and_pause(void) {
    puts("ready");
    pause();
}

static volatile long ticks;

static void *tick(void *unused) {
    for (;; ticks++) usleep(1000);
    return unused;
}

/* Sleeps often beside another thread. Prints the most ticks of that thread in one sleep, and the tenths of a second. */
static void lateness(void) {
    long most = 0;
    tenths();
    start(tick, NULL);
    for (int i = 0; i < 3000; i++) {
        long before = ticks;
        usleep(1000);
        if (ticks - before > most) most = ticks - before;
    }
    printf("%ld %ld", most, tenths());
}

/* A small client for the tests of the client kind `program`. Its first argument selects a behaviour. */

#define _GNU_SOURCE
#include <arpa/inet.h>
#include <fcntl.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* Returns a connected socket, or -1. */
static int dial(const char *host, const char *port) {
    struct addrinfo hints = {.ai_family = AF_INET, .ai_socktype = SOCK_STREAM}, *found;
    if (getaddrinfo(host, port, &hints, &found) != 0) {
        printf("%s does not resolve\n", host);
        return -1;
    }
    int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(fd, found->ai_addr, found->ai_addrlen) != 0) {
        close(fd);
        fd = -1;
    }
    freeaddrinfo(found);
    return fd;
}

static int read_all(int fd, char *buffer, size_t size) {
    for (size_t done = 0; done < size;) {
        ssize_t count = read(fd, buffer + done, size - done);
        if (count <= 0) return 0;
        done += (size_t)count;
    }
    return 1;
}

/* Sends ApiVersions in two writes that split its size prefix. Returns 1 if the response arrives. */
static int ask_broker(const char *host, const char *port) {
    static const char request[] = {0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0, 0};
    static char response[4096];
    uint32_t size = 0;
    int fd = dial(host, port);
    if (fd < 0) return 0;
    int ok = send(fd, request, 3, MSG_NOSIGNAL) == 3 && send(fd, request + 3, 11, MSG_NOSIGNAL) == 11 &&
             read_all(fd, (char *)&size, 4) && ntohl(size) <= sizeof response &&
             read_all(fd, response, ntohl(size)) && response[3] == 7;
    close(fd);
    return ok;
}

/* Appends a byte to a file, and returns its new size. */
static long grow(const char *path) {
    FILE *file = fopen(path, "a");
    fputc('x', file);
    long size = ftell(file);
    fclose(file);
    return size;
}

_Noreturn static void idle(void) {
    for (;;) sleep(1);
}

/* Makes system calls without waiting. A written byte takes a virtual nanosecond, and this device reads none of them. */
static void spin(long seconds) {
    static char bytes[100 * 1000 * 1000];
    int fd = open("/dev/urandom", O_WRONLY);
    for (time_t end = time(NULL) + seconds; time(NULL) < end;)
        if (write(fd, bytes, sizeof bytes) < 0) exit(1);
}

_Noreturn static void client(const char *host, const char *port) {
    char path[4096];
    snprintf(path, sizeof path, "%s/starts", getenv("HIGHWATER_DIR"));
    printf("start %ld of instance %s\n", grow(path), getenv("HIGHWATER_INSTANCE"));
    for (;; sleep(1)) {
        time_t now = time(NULL);
        if (ask_broker(host, port)) printf("response on day %d\n", gmtime(&now)->tm_mday);
    }
}

_Noreturn static void echo_server(void) {
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(6379)};
    int listener = socket(AF_INET, SOCK_STREAM, 0);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) != 0 || listen(listener, 8) != 0) exit(1);
    for (;;) {
        char bytes[64];
        int fd = accept(listener, NULL, NULL);
        for (ssize_t count; (count = read(fd, bytes, sizeof bytes)) > 0;) send(fd, bytes, (size_t)count, 0);
        close(fd);
    }
}

/* Sends bytes that are no Kafka frame, and prints what comes back. */
static void send_text(const char *host, const char *port) {
    char answer[6] = "";
    int fd;
    while ((fd = dial(host, port)) < 0) usleep(100000);
    send(fd, "hello", 5, 0);
    printf("%s: %s\n", host, read_all(fd, answer, 5) ? answer : "closed");
    close(fd);
}

/* Prints the numbers from 1 to 5, and notes each in a file afterwards. A restart goes on after the last noted one. */
_Noreturn static void count(void) {
    if (chdir(getenv("HIGHWATER_DIR")) != 0) exit(1);
    int fd = open("noted", O_CREAT | O_WRONLY | O_APPEND, 0600);
    for (long number = lseek(fd, 0, SEEK_END) + 1; number <= 5; number++) {
        printf("%ld,", number);
        fflush(stdout);
        if (write(fd, "x", 1) != 1) exit(1);
    }
    puts("end");
    idle();
}

int main(int argc, char **argv) {
    const char *mode = argc > 1 ? argv[1] : "";
    setvbuf(stdout, NULL, _IOLBF, 0);
    if (!strcmp(mode, "client")) client(argv[2], argv[3]);
    if (!strcmp(mode, "server")) echo_server();
    if (!strcmp(mode, "text")) {
        for (int i = 2; i + 1 < argc; i += 2) send_text(argv[i], argv[i + 1]);
        return !ask_broker("localhost", "9092");
    }
    if (!strcmp(mode, "tls")) {
        send(dial("localhost", "9092"), "\x16\x03\x01\x02\x00", 5, 0);
        if (argc > 2) client("localhost", "9092");
        return 1;
    }
    if (!strcmp(mode, "crash")) {
        fputs("no such module \033[2J<b>\n", stderr);
        return 3;
    }
    if (!strcmp(mode, "lost")) {
        dial("localhost", "5432");
        idle();
    }
    while (!strcmp(mode, "reconnect")) dial("127.0.0.1", "5432");
    if (!strcmp(mode, "spin")) spin(atol(argv[2]));
    if (!ask_broker("localhost", "9092")) return 1;
    if (!strcmp(mode, "compute"))
        for (volatile long turns = 0; turns >= 0; turns++) {}
    if (!strcmp(mode, "spin-later")) spin(atol(argv[2]));
    if (!strcmp(mode, "spin-and-send")) {
        static const char request[] = {0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 7, 0, 0};
        for (int fd = dial("localhost", "9092");; spin(1)) send(fd, request, sizeof request, MSG_NOSIGNAL);
    }
    if (!strcmp(mode, "crash-later")) {
        fputs("bad record", stderr);
        abort();
    }
    if (!strcmp(mode, "flood")) {
        static char lines[1 << 16];
        memset(lines, 'x', sizeof lines);
        for (;;) fwrite(lines, 1, sizeof lines, stdout);
    }
    if (!strcmp(mode, "count")) count();
    if (!strcmp(mode, "unknown-call")) syscall(SYS_msgget, 0, 0);
    if (!strcmp(mode, "leftover")) usleep(1000 * (useconds_t)grow("leftover"));
    if (!strcmp(mode, "environment")) printf("%s %s\n", getenv("MODE"), getenv("SECRET") ? "leaked" : "clean");
    return 0;
}

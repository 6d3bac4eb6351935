//! Reads the stacks that the JVM, Go and Python print. Lines of any other form are skipped, since the program's threads
//! may log meanwhile.

use account::snapshot::{CodeOwner, Stack, StackFrame};
use guest::inspection::Language;

const JAVA_RUNTIME: [&str; 7] = ["java.", "javax.", "jdk.", "sun.", "com.sun.", "kotlin.", "scala."];
/// A frame does not name its jar, so only these usual packages are known to be libraries.
const JAVA_LIBRARIES: &str = "akka. ch.qos. com.fasterxml. com.google. com.mysql. com.zaxxer. groovy. io.confluent. \
                              io.grpc. io.lettuce. io.micrometer. io.micronaut. io.netty. io.quarkus. io.smallrye. \
                              io.vertx. jakarta. kotlinx. okhttp3. org.apache. org.codehaus. org.eclipse. \
                              org.hibernate. org.jboss. org.postgresql. org.rocksdb. org.springframework. reactor. \
                              redis.clients.";

/// Parts of the frames in which a thread waits for a lock, or for room in a queue. Its state is that of an idle thread.
const JAVA_BLOCKING_CALLS: [&str; 6] = [
    "Queue.put (",
    "Deque.put",
    "Lock.lock (",
    "Lock.lockInterruptibly (",
    "Queue.transfer (LinkedTransferQueue",
    "BufferPool.allocate (",
];
const PYTHON_BLOCKING_CALLS: [&str; 3] = ["put (queue.py:", "put (queues.py:", "acquire (locks.py:"];
/// Before Go 1.20, a goroutine has the same state at a mutex as at a `WaitGroup`.
const GO_BLOCKING_CALLS: [&str; 2] = ["Mutex).Lock (", "Mutex).RLock ("];
/// An idle goroutine receives or selects. One that sends has a value that nobody takes, such as an error of sarama.
const GO_BLOCKED_STATES: [&str; 3] = ["Mutex", "chan send", "nil chan"];

pub(crate) fn parse(language: Language, dump: &str) -> Vec<Stack> {
    let (mut stacks, blocking_calls) = match language {
        Language::Java => (java(dump), JAVA_BLOCKING_CALLS.as_slice()),
        Language::Go => (go(dump), GO_BLOCKING_CALLS.as_slice()),
        Language::Python => (python(dump), PYTHON_BLOCKING_CALLS.as_slice()),
    };

    let is_blocking = |frame: &StackFrame| blocking_calls.iter().any(|call| frame.text.contains(call));
    for stack in &mut stacks {
        stack.is_blocked |= stack.frames.iter().any(is_blocking);
    }
    stacks
}

fn java(dump: &str) -> Vec<Stack> {
    // The part about deadlocks repeats the stacks of their threads.
    let (threads, deadlocks) = dump.split_once("Found one Java-level deadlock").unwrap_or((dump, ""));
    let mut stacks: Vec<Stack> = Vec::new();
    for line in threads.lines() {
        if let Some((name, (_, id))) = quoted(line).zip(line.split_once(" nid=")) {
            stacks.push(Stack { name: name.to_owned(), thread: java_thread_id(id), ..Stack::default() });
        }
        let Some(stack) = stacks.last_mut() else { continue };
        if let Some(state) = line.trim_start().strip_prefix("java.lang.Thread.State: ") {
            stack.state = state.to_owned();
            stack.is_blocked = state.starts_with("BLOCKED");
        } else if let Some(frame) = line.strip_prefix("\tat ") {
            stack.frames.push(java_frame(frame));
        }
    }

    let mut waiter = None;
    for line in deadlocks.lines() {
        waiter = quoted(line).or(waiter);
        let holder = line.split_once("which is held by ").and_then(|(_, holder)| quoted(holder));
        let stack = stacks.iter_mut().find(|stack| Some(stack.name.as_str()) == waiter);
        if let Some((stack, holder)) = stack.zip(holder) {
            stack.state = format!("deadlock: waits for a lock that {holder} holds");
            stack.is_blocked = true;
        }
    }
    stacks
}

/// The id is hexadecimal up to Java 17, and decimal in later releases.
fn java_thread_id(text: &str) -> Option<i32> {
    let id = text.split(' ').next()?;
    id.strip_prefix("0x").map_or_else(|| id.parse().ok(), |digits| i32::from_str_radix(digits, 16).ok())
}

fn java_frame(frame: &str) -> StackFrame {
    let owner = if JAVA_RUNTIME.iter().any(|package| frame.starts_with(package)) || frame.contains("$$Lambda")
    {
        CodeOwner::Runtime
    } else if JAVA_LIBRARIES.split(' ').any(|package| frame.starts_with(package)) {
        CodeOwner::Library
    } else {
        CodeOwner::Program
    };

    // The place may begin with a module, as in `java.base@17/Thread.java:1`.
    let (method, place) = frame.split_once('(').unwrap_or((frame, ""));
    // With its package, a frame would rarely fit on a line.
    let method = method.rmatch_indices('.').nth(1).map_or(method, |(dot, _)| &method[dot + 1..]);
    StackFrame { text: format!("{method} ({})", file_name(place.trim_end_matches(')'))), owner }
}

fn go(dump: &str) -> Vec<Stack> {
    // The standard library is wherever the runtime is. With -trimpath, that directory is empty.
    let root = dump.lines().find_map(|line| Some(line.strip_prefix('\t')?.split_once("runtime/proc.go:")?.0));
    let mut stacks: Vec<Stack> = Vec::new();
    let mut previous = "";
    for line in dump.lines() {
        let call = std::mem::replace(&mut previous, line);
        if let Some(stack) = goroutine(line) {
            stacks.push(stack);
        } else if let Some((stack, place)) = stacks.last_mut().zip(line.strip_prefix('\t'))
            && let Some((function, _)) = call.rsplit_once('(').filter(|_| !call.starts_with("created by "))
        {
            stack.frames.push(go_frame(function, place, root.unwrap_or_default()));
        }
    }
    // The runtime's own goroutines, and its scheduler, are none of the user's business.
    stacks.retain(|stack| !stack.frames.iter().all(|frame| frame.text.starts_with("runtime.")));
    stacks
}

/// Reads a heading such as `goroutine 7 gp=0xc0 m=nil [chan receive, 2 minutes]:`.
fn goroutine(line: &str) -> Option<Stack> {
    let (number, rest) = line.strip_prefix("goroutine ")?.split_once(' ')?;
    let (_, state) = rest.strip_suffix("]:")?.split_once('[')?;
    Some(Stack {
        name: format!("goroutine {number}"),
        state: state.to_owned(),
        is_blocked: GO_BLOCKED_STATES.iter().any(|blocked| state.contains(blocked)),
        ..Stack::default()
    })
}

fn go_frame(function: &str, place: &str, root: &str) -> StackFrame {
    let place = place.split(" +0x").next().and_then(|place| place.split(" fp=").next()).unwrap_or(place);
    let is_standard = match root {
        "" => {
            !function.starts_with("main.")
                && place.split('/').next().is_some_and(|first| !first.contains('.'))
        }
        _ => place.starts_with(root),
    };
    // The compiler wraps a method that is passed as a value, as at the root of each goroutine of sarama.
    let is_generated = place.starts_with("_cgo_") || place.starts_with("<autogenerated>");
    let owner = if is_standard || is_generated {
        CodeOwner::Runtime
    } else if place.contains("@v") || place.contains("/vendor/") {
        CodeOwner::Library
    } else {
        CodeOwner::Program
    };
    StackFrame { text: format!("{} ({})", file_name(function), file_name(place)), owner }
}

fn python(dump: &str) -> Vec<Stack> {
    let mut stacks: Vec<Stack> = Vec::new();
    for line in dump.lines() {
        if let Some(heading) = line.strip_suffix(" (most recent call first):") {
            let name = heading.find('"').and_then(|start| quoted(&heading[start..]));
            let is_task = heading.starts_with("Task ");
            stacks.push(Stack {
                // A fatal error gives only the address of a thread.
                name: name.map_or_else(|| format!("thread {}", stacks.len() + 1), str::to_owned),
                thread: heading.strip_prefix("Thread ").and_then(|rest| rest.split(' ').next()?.parse().ok()),
                state: if is_task { "asyncio task".to_owned() } else { String::new() },
                ..Stack::default()
            });
        } else if let Some((stack, frame)) = stacks.last_mut().zip(python_frame(line)) {
            stack.frames.push(frame);
        }
    }
    stacks
}

fn python_frame(line: &str) -> Option<StackFrame> {
    let (path, rest) = line.strip_prefix("  File \"")?.split_once("\", line ")?;
    let (number, function) = rest.split_once(" in ")?;
    let (owner, file) = match path.rsplit_once("-packages/") {
        Some((_, file)) => (CodeOwner::Library, file),
        None if path.contains("/lib/python") || path.starts_with("<frozen") => {
            (CodeOwner::Runtime, file_name(path))
        }
        None => (CodeOwner::Program, file_name(path)),
    };
    Some(StackFrame { text: format!("{function} ({file}:{number})"), owner })
}

/// Returns the text between the quotes with which `text` begins.
fn quoted(text: &str) -> Option<&str> {
    Some(text.strip_prefix('"')?.split_once('"')?.0)
}

fn file_name(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    const JAVA: &str = "\
\"main\" #1 prio=5 tid=0x7f nid=0x1389 waiting for monitor entry  [0x7f]
   java.lang.Thread.State: BLOCKED (on object monitor)
\tat shop.Billing.pay(Billing.java:12)
\t- waiting to lock <0x8> (a java.lang.Object)
INFO a line of another thread
\tat org.apache.kafka.Loop.run(Loop.java:3)

\"refund\" #20 [5020] prio=5 nid=5020 waiting on condition
   java.lang.Thread.State: WAITING (parking)
\tat jdk.internal.misc.Unsafe.park(java.base@21/Native Method)

Found one Java-level deadlock:
\"refund\":
  waiting for ownable synchronizer 0x9, (a Lock),
  which is held by \"main\"
\"refund\":
\tat jdk.internal.misc.Unsafe.park(java.base@21/Native Method)
";

    const GO: &str = "\
goroutine 1 gp=0xc0 m=nil [sync.Mutex.Lock, 2 minutes]:
runtime.gopark(0x0?)
\t/go/src/runtime/proc.go:460 +0xce fp=0xc0 sp=0xc0 pc=0x47
github.com/a/kgo.(*Client).Poll(...)
\t/mod/github.com/a/kgo@v1.2.0/poll.go:46
github.com/a/kgo.(*Client).Poll-fm()
\t<autogenerated>:1 +0x25
main.main()
\t/app/main.go:20 +0x1d
created by main.(*T).start in goroutine 1
\t/app/main.go:9 +0x1d

goroutine 2 [force gc (idle)]:
runtime.gopark(0x0?)
\t/go/src/runtime/proc.go:460 +0xce
";

    const PYTHON: &str = "\
Thread 5000 \"MainThread\" (most recent call first):
  File \"/usr/lib/python3.11/threading.py\", line 320 in wait
  File \"/v/lib/python3.11/site-packages/kafka/future.py\", line 7 in get
  File \"/app/billing.py\", line 9 in <module>

Current thread 0x00007f (most recent call first):
  File \"<string>\", line 2 in work
";

    fn summary(language: Language, dump: &str) -> Vec<String> {
        let mut lines = Vec::new();
        for stack in parse(language, dump) {
            lines.push(format!("{} {:?} [{}] {}", stack.name, stack.thread, stack.state, stack.is_blocked));
            lines.extend(stack.frames.iter().map(|frame| format!("{:?} {}", frame.owner, frame.text)));
        }
        lines
    }

    #[test]
    fn a_jvm_names_the_holder_of_a_lock() {
        let expected = [
            "main Some(5001) [BLOCKED (on object monitor)] true",
            "Program Billing.pay (Billing.java:12)",
            "Library Loop.run (Loop.java:3)",
            "refund Some(5020) [deadlock: waits for a lock that main holds] true",
            "Runtime Unsafe.park (Native Method)",
        ];
        assert_eq!(summary(Language::Java, JAVA), expected);
    }

    #[test]
    fn the_goroutines_of_the_runtime_are_left_out() {
        let expected = [
            "goroutine 1 None [sync.Mutex.Lock, 2 minutes] true",
            "Runtime runtime.gopark (proc.go:460)",
            "Library kgo.(*Client).Poll (poll.go:46)",
            "Runtime kgo.(*Client).Poll-fm (<autogenerated>:1)",
            "Program main.main (main.go:20)",
        ];
        assert_eq!(summary(Language::Go, GO), expected);
    }

    #[test]
    fn python_threads_may_lack_a_name() {
        let expected = [
            "MainThread Some(5000) [] false",
            "Runtime wait (threading.py:320)",
            "Library get (kafka/future.py:7)",
            "Program <module> (billing.py:9)",
            "thread 2 None [] false",
            "Program work (<string>:2)",
        ];
        assert_eq!(summary(Language::Python, PYTHON), expected);
    }

    #[test]
    fn a_wait_for_room_in_a_queue_is_blocked_and_a_wait_for_work_is_not() {
        let go = "goroutine 9 [chan CALL]:\nsarama.returnError()\n\t/sarama@v1/a.go:1\n";
        let java = "\"a\" nid=1\n\tat java.util.concurrent.ArrayBlockingQueue.CALL(A.java:1)\n";
        let python = "Task \"a\" (most recent call first):\n  File \"/lib/python3/asyncio/queues.py\", line 1 in CALL\n";
        for (language, dump, blocked, idle) in [
            (Language::Go, go, "send", "receive"),
            (Language::Java, java, "put", "take"),
            (Language::Python, python, "put", "get"),
        ] {
            assert!(parse(language, &dump.replace("CALL", blocked))[0].is_blocked, "{dump}");
            assert!(!parse(language, &dump.replace("CALL", idle))[0].is_blocked, "{dump}");
        }
    }

    #[test]
    fn a_damaged_dump_gives_at_most_one_stack_or_frame_for_each_line() {
        let mut rng = world::rng::derive(1, "dumps");
        for (language, dump) in [(Language::Java, JAVA), (Language::Go, GO), (Language::Python, PYTHON)] {
            for _ in 0..300 {
                let damage = |original: char| match rng.below(60) {
                    choice @ 0..6 => ['"', '\n', 'é', '(', ' ', '\t'][choice as usize],
                    _ => original,
                };
                let damaged: String = dump.chars().map(damage).collect();
                let parts: usize = parse(language, &damaged).iter().map(|stack| 1 + stack.frames.len()).sum();
                assert!(parts <= damaged.lines().count(), "{damaged}");
            }
        }
    }
}

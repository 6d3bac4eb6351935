//! The simulator as a WebAssembly module, for the page. It has no imports. `page/build-wasm` builds it, and
//! `page/wasm/simulator.mjs` calls it.
//!
//! The crate `play` defines requests and responses. They are UTF-8 text:
//!
//! 1. The caller allocates a buffer with [`reserve`], writes its request there and calls a function such as [`run`].
//!    [`schema`] and [`scenarios`] take no request.
//! 2. The response starts at [`answer`] and is [`answer_length`] bytes long. It is valid until the next call.
//!
//! WebAssembly cannot unwind, so a failed assertion traps. The response is then `{"crash": …}` with its message, or
//! empty after any other trap. The caller reads the response, and creates a new instance.
//!
//! This crate is internal to Highwater and has no stable API. The crate `highwater` has the library API.

use std::cell::RefCell;
use std::sync::Once;

use play::{Call, Platform, Simulator};

const PROGRAM: &str =
    concat!("highwater ", env!("CARGO_PKG_VERSION"), " (build ", env!("HIGHWATER_BUILD"), ")");

thread_local! {
    static REQUEST: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static ANSWER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
    static SIMULATOR: Simulator = Simulator::new(PROGRAM.to_owned(), Platform::Browser, Vec::new());
}

/// Allocates a request buffer of `length` bytes and returns its address.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn reserve(length: usize) -> *mut u8 {
    REQUEST.with_borrow_mut(|request| {
        request.clear();
        request.resize(length, 0);
        request.as_mut_ptr()
    })
}

/// Returns the address of the response.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn answer() -> *const u8 {
    ANSWER.with_borrow(|answer| answer.as_ptr())
}

/// Returns the length of the response in bytes.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn answer_length() -> usize {
    ANSWER.with_borrow(Vec::len)
}

/// Runs a scenario. The response is its film or an error.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn run() {
    respond(Call::Run);
}

/// Starts, continues or reads a session of free play.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn play() {
    respond(Call::Play);
}

/// Responds with the text and the seed of a chapter's Check for one student.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn task() {
    respond(Call::Task);
}

/// Attacks the answer in the form of a Check.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn attack() {
    respond(Call::Attack);
}

/// Responds with the JSON Schema of scenario files.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn schema() {
    ANSWER.set(scenario::format::schema().to_string().into_bytes());
}

/// Responds with the built-in labs and anomalies: `[{folder, name, text}]`.
#[expect(unsafe_code, reason = "exports need unmangled names")]
#[unsafe(no_mangle)]
pub extern "C" fn scenarios() {
    respond(Call::Scenarios);
}

fn respond(call: Call) {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        std::panic::set_hook(Box::new(|panic| ANSWER.set(play::crash_response(panic).into_bytes())));
    });
    ANSWER.take();

    let request = REQUEST.take();
    ANSWER.set(SIMULATOR.with(|simulator| simulator.respond(call, &request)).into_bytes());
}

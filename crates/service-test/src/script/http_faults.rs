//! The faults that involve HTTP requests to the program, or its calls to a stub.

use serde_json::{Value, json};

use super::writer::{COMMIT_WAIT, FaultWriter, READING, START_WAIT};
use crate::json::seconds;
use crate::options::http::CALLER;
use crate::setup::Setup;

impl FaultWriter<'_> {
    /// Waits until the program accepts requests, and then for a random time.
    pub fn await_requests(&mut self) {
        self.intercept(READING, self.requests(json!({ "delay": "1ms" })));
        self.await_hit(READING, START_WAIT);
        // A service may listen long before it works. If it never does, the first run must say so soon.
        if self.setup.reference.is_none() {
            let accepts = json!({ "client": CALLER, "acked": { "at_least": 1 } });
            self.steps.push(json!({ "expect": accepts, "within": seconds(START_WAIT), "optional": true }));
        }
        self.wait_between(500, 3000);
    }

    /// Returns an intercept of the next request to the program.
    pub fn requests(&self, action: Value) -> Value {
        json!({ "api": "HttpRequest", "from": CALLER, "to": self.setup.options.name, "do": action })
    }

    pub fn kill_after_response(&mut self) {
        self.intercept("response", self.requests(json!({ "kill": "receiver", "when": "answered" })));
        self.await_hit("response", COMMIT_WAIT);
        self.release("response");
    }

    /// An outage of 7 s outlasts an automatic commit. The kill then finds retries that are only in memory.
    pub fn stub_error(&mut self) {
        self.disturb_calls(json!({ "status": 503 }), json!("always"));
        self.wait("7s");
        if is_second_stub_form(self.setup, self.form) {
            self.kill_during_calls();
        }
        self.release("calls");
    }

    /// Either calls queue up until a kill, or one response outlasts the usual timeouts.
    pub fn slow_stub(&mut self) {
        if !is_second_stub_form(self.setup, self.form) {
            self.disturb_calls(json!({ "delay_response": "2s" }), json!("always"));
            self.wait("7s");
            self.kill_during_calls();
        } else {
            self.disturb_calls(json!("hold_response"), json!(1));
            self.wait("35s");
        }
        self.release("calls");
    }

    pub fn lost_stub_response(&mut self) {
        self.disturb_calls(json!("drop_response"), json!(1));
        self.release("calls");
    }

    /// Applies an action to the calls to one stub, and waits for the first.
    pub fn disturb_calls(&mut self, action: Value, times: Value) {
        let stubs = &self.setup.options.http.stubs;
        let stub = &stubs[(self.form % stubs.len() as u64) as usize].name;
        let from = self.workers();
        self.intercept(
            "calls",
            json!({ "api": "HttpRequest", "from": from, "to": stub, "times": times, "do": action }),
        );
        self.await_hit("calls", self.patience(&[world::intercept::Api::HttpRequest], COMMIT_WAIT));
    }

    /// A program without input would start its work again.
    fn kill_during_calls(&mut self) {
        if self.setup.options.has_input() {
            let instance = self.instance();
            self.steps.push(json!({ "kill": instance }));
        }
    }
}

/// Each stub gets the first form of a fault, and then each the second.
pub fn is_second_stub_form(setup: &Setup, form: u64) -> bool {
    form / setup.options.http.stubs.len() as u64 % 2 == 1
}

// Calls the simulator in highwater.wasm, in a page, a worker or Node.
//
//   const simulator = new Simulator(await WebAssembly.compile(bytes));
//   const film = simulator.run({ name: "my-own", text, seed: 7 });
//
// run() returns the film as an object, {refused: {text, help, line, column, shown}} for a scenario that cannot be run, or
// {crash: text} if the simulator stopped on an assertion. It returns when the run has ended: a page calls it in a worker,
// and ends a run by ending the worker.

export class Simulator {
  #module;
  #exports;

  /** @param {WebAssembly.Module} module */
  constructor(module) {
    this.#module = module;
    this.#instantiate();
  }

  /**
   * Runs a scenario. `set` has overrides as --set takes them; without `explain: false`, findings have stories.
   * @param {{text: string, seed: number | string, name?: string, variant?: string, set?: string[], explain?: boolean}} request
   */
  run(request) {
    return JSON.parse(this.film(request));
  }

  /** Like `run`, but returns the unparsed JSON. */
  film(request) {
    const bytes = new TextEncoder().encode(JSON.stringify(request));
    return this.#call("run", bytes);
  }

  /** The JSON Schema of scenario files. */
  schema() {
    return JSON.parse(this.#call("schema"));
  }

  /** The labs and anomalies that come with Highwater: [{folder, name, text}]. */
  scenarios() {
    return JSON.parse(this.#call("scenarios"));
  }

  #instantiate() {
    this.#exports = new WebAssembly.Instance(this.#module, {}).exports;
  }

  #call(name, request = new Uint8Array()) {
    try {
      // Memory may move whenever the module runs, so create a new view each time.
      const at = this.#exports.reserve(request.length) >>> 0;
      new Uint8Array(this.#exports.memory.buffer, at, request.length).set(request);
      this.#exports[name]();
      return this.#response();
    } catch (error) {
      const assertion = this.#failedAssertion();
      // An instance that has trapped cannot be reused.
      this.#instantiate();
      return assertion ?? JSON.stringify({ crash: `the simulator stopped: ${error.message}` });
    }
  }

  #response() {
    const at = this.#exports.answer() >>> 0;
    const length = this.#exports.answer_length() >>> 0;
    return new TextDecoder().decode(new Uint8Array(this.#exports.memory.buffer, at, length));
  }

  /** Returns the response that a panic has left before its trap. */
  #failedAssertion() {
    try {
      const response = this.#response();
      return response.startsWith('{"crash":') ? response : null;
    } catch {
      // After a stack overflow, every call traps.
      return null;
    }
  }
}

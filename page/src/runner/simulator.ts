/** Calls the simulator's WebAssembly module. The crate in page/wasm documents the calling convention. */

interface Exports {
  readonly memory: WebAssembly.Memory;
  reserve(length: number): number;
  answer(): number;
  answer_length(): number;
  run(): void;
  scenarios(): void;
}

export class Simulator {
  private exports: Exports;

  constructor(private readonly module: WebAssembly.Module) {
    this.exports = this.instantiate();
  }

  call(name: "run" | "scenarios", request = ""): string {
    const bytes = new TextEncoder().encode(request);
    try {
      const at = this.exports.reserve(bytes.length) >>> 0;
      new Uint8Array(this.exports.memory.buffer, at, bytes.length).set(bytes);
      this.exports[name]();
      // Memory may have moved while the module ran.
      const response = this.exports.answer() >>> 0;
      const length = this.exports.answer_length() >>> 0;
      return new TextDecoder().decode(new Uint8Array(this.exports.memory.buffer, response, length));
    } catch (error) {
      // An instance that has trapped cannot be reused.
      this.exports = this.instantiate();
      return JSON.stringify({ crash: `The simulator stopped: ${error instanceof Error ? error.message : error}` });
    }
  }

  private instantiate(): Exports {
    return new WebAssembly.Instance(this.module, {}).exports as unknown as Exports;
  }
}

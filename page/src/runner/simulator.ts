/** Calls the simulator's WebAssembly module. The crate in page/wasm documents the calling convention. */

import type { Call } from "./runner.ts";

interface Exports extends Record<Call, () => void> {
  readonly memory: WebAssembly.Memory;
  reserve(length: number): number;
  answer(): number;
  answer_length(): number;
}

export class Simulator {
  private exports: Exports;

  constructor(private readonly module: WebAssembly.Module) {
    this.exports = this.instantiate();
  }

  call(name: Call, request: string): string {
    if (!(name in this.exports)) {
      return JSON.stringify({
        crash: "The simulator in this page is older than the page. Build it with page/build-wasm.",
      });
    }
    const bytes = new TextEncoder().encode(request);
    try {
      const at = this.exports.reserve(bytes.length) >>> 0;
      new Uint8Array(this.exports.memory.buffer, at, bytes.length).set(bytes);
      this.exports[name]();
      return this.response();
    } catch (error) {
      const assertion = this.failedAssertion();
      // An instance that has trapped cannot be reused.
      this.exports = this.instantiate();
      const crash = `The simulator stopped: ${error instanceof Error ? error.message : error}`;
      return assertion ?? JSON.stringify({ crash });
    }
  }

  private response(): string {
    // Memory may have moved while the module ran.
    const at = this.exports.answer() >>> 0;
    const length = this.exports.answer_length() >>> 0;
    return new TextDecoder().decode(new Uint8Array(this.exports.memory.buffer, at, length));
  }

  /** Returns the response that a panic has left before its trap. */
  private failedAssertion(): string | null {
    try {
      const response = this.response();
      return response.startsWith('{"crash":') ? response : null;
    } catch {
      // After a stack overflow, every call traps.
      return null;
    }
  }

  private instantiate(): Exports {
    return new WebAssembly.Instance(this.module, {}).exports as unknown as Exports;
  }
}

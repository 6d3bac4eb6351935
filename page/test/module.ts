/**
 * A mock WebAssembly module with the simulator's interface and fixed responses. It tests the glue between the page and
 * the simulator without a Rust compiler.
 */

/** Address of the responses; requests are written from address 0. */
const RESPONSE_ADDRESS = 1 << 20;

export function mockModule(responses: { run: string; scenarios: string }): Uint8Array {
  const [run, scenarios] = [responses.run, responses.scenarios].map((text) => [...new TextEncoder().encode(text)]);
  const memory = Math.ceil((RESPONSE_ADDRESS + run.length + scenarios.length) / 65536);
  const setResponse = (at: number, length: number) => [...constant(at), 0x24, 0, ...constant(length), 0x24, 1];
  const code = [
    constant(0),
    setResponse(RESPONSE_ADDRESS, run.length),
    setResponse(RESPONSE_ADDRESS + run.length, scenarios.length),
    [0x23, 0],
    [0x23, 1],
  ];
  const names = ["reserve", "run", "scenarios", "answer", "answer_length"];
  const global = [0x7f, 1, ...constant(0), 0x0b];
  return Uint8Array.from([
    ...[0, 0x61, 0x73, 0x6d, 1, 0, 0, 0],
    // Function types: (i32) -> i32, () -> (), () -> i32.
    ...section(1, [
      [0x60, 1, 0x7f, 1, 0x7f],
      [0x60, 0, 0],
      [0x60, 0, 1, 0x7f],
    ]),
    ...section(3, [[0], [1], [1], [2], [2]]),
    ...section(5, [[0, ...unsigned(memory)]]),
    ...section(6, [global, global]),
    ...section(7, [
      [...sized(bytes("memory")), 2, 0],
      ...names.map((name, index) => [...sized(bytes(name)), 0, index]),
    ]),
    ...section(
      10,
      code.map((body) => sized([0, ...body, 0x0b])),
    ),
    ...section(11, [[0, ...constant(RESPONSE_ADDRESS), 0x0b, ...sized([...run, ...scenarios])]]),
  ]);
}

const bytes = (text: string) => [...new TextEncoder().encode(text)];
const sized = (content: number[]) => [...unsigned(content.length), ...content];
const constant = (value: number) => [0x41, ...signed(value)];
const section = (id: number, items: number[][]) => [id, ...sized([...unsigned(items.length), ...items.flat()])];

function unsigned(value: number): number[] {
  return value < 128 ? [value] : [(value & 127) | 128, ...unsigned(value >>> 7)];
}

/** Encodes a non-negative number as signed LEB128. */
function signed(value: number): number[] {
  return value < 64 ? [value] : [(value & 127) | 128, ...signed(value >>> 7)];
}

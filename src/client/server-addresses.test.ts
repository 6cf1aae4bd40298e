import assert from "node:assert/strict";
import { test } from "node:test";
import { parseServerAddresses } from "./server-addresses.ts";

const good: readonly (readonly [given: unknown, addresses: readonly string[]])[] = [
  ["a:9000", ["a:9000"]],
  ["a:9000,b:9000, [::1]:9000", ["a:9000", "b:9000", "[::1]:9000"]],
  [
    ["a:9000", "b:9000", "a:9000"],
    ["a:9000", "b:9000"],
  ],
  ["ipv4:10.0.0.1:9000,10.0.0.2:9000", ["ipv4:10.0.0.1:9000,10.0.0.2:9000"]],
  [["unix:/run/a.sock"], ["unix:/run/a.sock"]],
];

for (const [given, addresses] of good) {
  test(`parseServerAddresses() of ${JSON.stringify(given)}`, () => {
    assert.deepEqual(parseServerAddresses(given), addresses);
  });
}

const wrong: readonly (readonly [given: unknown, named: string])[] = [
  [[], "an empty list"],
  [["a:9000", "b"], "b"],
  ["a:9000,,b:9000", ""],
  ["a:9000,http://b:9000", "http://b:9000"],
  [["a:9000,b:9000"], "a:9000,b:9000"],
  [undefined, "undefined"],
];

for (const [given, named] of wrong) {
  test(`parseServerAddresses() refuses ${JSON.stringify(given)}`, () => {
    const message = `Address must be "host:port" of the server's gRPC interface: got ${named}`;
    assert.throws(() => parseServerAddresses(given), { code: "INVALID_ARGUMENT", message });
  });
}

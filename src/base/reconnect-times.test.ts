import assert from "node:assert/strict";
import { test } from "node:test";
import {
  CLIENT_PING_INTERVAL_MS,
  CLIENT_PING_TIMEOUT_MS,
  reconnectTimeoutMs,
} from "./reconnect-times.ts";

/** Enough for a connection attempt that times out on the silent node, and one that succeeds. */
const RECONNECT_MS = 5_000;

const detectionMsByClient = {
  "one address": CLIENT_PING_INTERVAL_MS.oneAddress + CLIENT_PING_TIMEOUT_MS,
  "several addresses": CLIENT_PING_INTERVAL_MS.severalAddresses + CLIENT_PING_TIMEOUT_MS,
  "release 0.2.0 and one address": 30_000,
};

for (const [client, detectionMs] of Object.entries(detectionMsByClient)) {
  test(`a client with ${client} leaves a silent node before its events fail`, () => {
    for (const silentMs of [0, 1_000, 3_000, 16_000, 34_000]) {
      assert.ok(silentMs + reconnectTimeoutMs(silentMs) >= detectionMs + RECONNECT_MS);
    }
  });
}

test("reconnectTimeoutMs() is 10 s unless a node has recently gone silent", () => {
  const times = [undefined, 3_000.25, 25_000, 3_600_000].map((ms) => reconnectTimeoutMs(ms));
  assert.deepEqual(times, [10_000, 32_000, 10_000, 10_000]);
});

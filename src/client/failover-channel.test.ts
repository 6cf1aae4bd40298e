import assert from "node:assert/strict";
import { test } from "node:test";
import { connectivityState, status } from "@grpc/grpc-js";
import type { Client } from "@grpc/grpc-js";
import { SeededRandom } from "../ports/seeded-random.ts";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import { FailoverChannel } from "./failover-channel.ts";

/** Creates a channel whose clients are in `state`, and records its actions with their times. */
function channelTo(addresses: readonly string[], state: connectivityState) {
  const clock = new SimulatedClock();
  const opened: { readonly address: string; readonly at: number }[] = [];
  const closed: string[] = [];
  const open = (address: string): Client => {
    opened.push({ address, at: clock.monotonic() });
    const getChannel = () => ({ getConnectivityState: () => state });
    return { getChannel, close: () => closed.push(address) } as unknown as Client;
  };
  const random = new SeededRandom(1);
  return {
    channel: new FailoverChannel({ addresses, open, clock, random }),
    clock,
    opened,
    closed,
  };
}

test("FailoverChannel tries each address immediately, then backs off", async () => {
  const addresses = ["a:1", "b:1", "c:1"];
  const { channel, clock, opened } = channelTo(addresses, connectivityState.READY);
  const start = clock.monotonic();
  // All waiting callers resume at the same time, however many there are.
  while (clock.monotonic() < start + 60_000) {
    const { client } = channel;
    for (let caller = 0; caller < 10; caller++) channel.recordStatus(client, status.UNAVAILABLE);
    await clock.advance(10);
  }
  assert.deepEqual(
    opened.slice(0, 6).map(({ address }) => address),
    [...addresses, ...addresses],
  );
  assert.ok((opened[2]?.at ?? Infinity) <= start + 30);
  assert.ok(opened.length > 60 && opened.length < 130, `${opened.length} connections in a minute`);
  const pauses = opened.slice(10).map(({ at }, n) => at - (opened[n + 9]?.at ?? 0));
  assert.ok(new Set(pauses).size > 10, "The pauses are random");
});

test("FailoverChannel stays with a working server despite earlier failures", async () => {
  const { channel, clock, opened, closed } = channelTo(["a:1", "b:1"], connectivityState.READY);
  const first = channel.client;
  channel.recordStatus(first, status.UNAVAILABLE);
  await clock.advance(1);
  assert.deepEqual([channel.address, closed], ["b:1", ["a:1"]]);
  channel.recordStatus(channel.client, status.OK);
  // Neither a late failure of the first server nor an invalid request causes a failover.
  channel.recordStatus(first, status.UNAVAILABLE);
  channel.recordStatus(channel.client, status.INVALID_ARGUMENT);
  await clock.advance(10_000);
  assert.deepEqual([channel.address, opened.length], ["b:1", 2]);
  channel.close();
  assert.throws(() => channel.client, { code: "CLOSED" });
});

test("FailoverChannel gives up a connection that is not made in time", async () => {
  const { channel, clock } = channelTo(["a:1", "b:1"], connectivityState.CONNECTING);
  assert.ok(channel.client);
  await clock.advance(1_900);
  assert.equal(channel.address, "a:1");
  await clock.advance(200);
  assert.equal(channel.address, "b:1");
});

for (const state of ["READY", "IDLE", "TRANSIENT_FAILURE"] as const) {
  test(`FailoverChannel keeps its client when there is one address: ${state}`, async () => {
    const { channel, clock, opened } = channelTo(["a:1"], connectivityState[state]);
    const { client } = channel;
    channel.recordStatus(client, status.UNAVAILABLE);
    await clock.advance(60_000);
    assert.equal(channel.client, client);
    assert.equal(opened.length, 1);
  });
}

test("FailoverChannel gives up each handshake with its only server after 10 s", async () => {
  const { channel, clock, closed } = channelTo(["a:1"], connectivityState.CONNECTING);
  for (let round = 0; round < 8; round++) {
    // A call of the previous connection fails late: that must not cut the handshake short.
    channel.recordStatus(channel.client, status.UNAVAILABLE);
    await clock.advance(9_900);
    assert.equal(closed.length, round);
    await clock.advance(1_200);
    assert.equal(closed.length, round + 1);
  }
});

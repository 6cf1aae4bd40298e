import assert from "node:assert/strict";
import { test } from "node:test";
import { JetStreamApiError } from "@nats-io/jetstream";
import type { StreamInfo } from "@nats-io/jetstream";
import { TimeoutError } from "@nats-io/transport-node";
import { untilSettled } from "../../../test/support/simulated-stream.ts";
import { SimulatedClock } from "../../ports/simulated-clock.ts";
import { ensureStream } from "./ensure-stream.ts";
import { requiredStreamConfig } from "./stream-config.ts";

const settings = { shard: "s", replicas: 3 };
const stream = { config: requiredStreamConfig(settings), created: "then" } as unknown as StreamInfo;

function refusal(code: number, description: string): Error {
  return new JetStreamApiError({ code: 503, err_code: code, description });
}

const late = new TimeoutError();
const electing = refusal(10008, "JetStream system temporarily unavailable");
const notFound = refusal(10059, "stream not found");
const inUse = refusal(10058, "stream name already in use");

/**
 * Fakes servers that reply to requests with the given errors in order, and then with the stream.
 */
function ensure(errors: readonly Error[]) {
  const clock = new SimulatedClock();
  const left = [...errors];
  const warnings: string[] = [];
  const answer = async (): Promise<StreamInfo> => {
    const error = left.shift();
    if (error !== undefined) throw error;
    return stream;
  };
  const streams = async () => ({ info: answer, add: answer });
  const warn = (message: string): void => void warnings.push(message);
  const done = untilSettled(clock, ensureStream({ clock, streams, warn }, settings));
  return { clock, warnings, done };
}

const elections: Readonly<Record<string, readonly Error[]>> = {
  "the question is dropped": [late, late],
  "JetStream has no leader": [electing, electing, notFound],
  "JetStream loses its leader before the stream is created": [notFound, electing, notFound],
  "the new stream gets its leader late": [notFound, late, late],
  "the stream of another process has no leader yet": [notFound, inUse, late],
};

for (const [name, errors] of Object.entries(elections)) {
  test(`ensureStream() succeeds when ${name}`, async () => {
    assert.equal(await ensure(errors).done, "then");
  });
}

test("ensureStream() warns once while there is no leader, and gives up after 30 s", async () => {
  const { clock, warnings, done } = ensure(Array.from({ length: 1_000 }, () => electing));
  const startMs = clock.monotonic();
  await assert.rejects(done, { code: "UNAVAILABLE", message: /temporarily unavailable$/ });
  assert.equal(Math.floor((clock.monotonic() - startMs) / 1_000), 30);
  assert.equal(warnings.length, 1);
});

test("ensureStream() reports at once what an operator has to change", async () => {
  const { done } = ensure([notFound, refusal(10074, "replicas > 1 not supported")]);
  await assert.rejects(done, /the servers need a `cluster` block/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { JetStreamApiError } from "@nats-io/jetstream";
import { probeBrokerFreeBytes } from "./probe-storage.ts";
import type { BrokerStorageProbeOptions } from "./probe-storage.ts";

const MB = 2 ** 20;

function refusal(code: number, description: string): JetStreamApiError {
  return new JetStreamApiError({ code: 400, err_code: code, description });
}

function serversThat(answer: (bytes: number) => Error | undefined) {
  const calls: string[] = [];
  const streams = {
    async add({ max_bytes: bytes }: { max_bytes: number }) {
      calls.push(`add ${bytes}`);
      const error = answer(bytes);
      if (error !== undefined) throw error;
    },
    delete: async () => calls.push("delete") > 0,
  };
  return {
    calls,
    probe: { streams, name: "room", subject: "room" } as unknown as BrokerStorageProbeOptions,
  };
}

function withRoom(freeBytes: number) {
  return serversThat((bytes) => {
    const reason = bytes > freeBytes ? ", insufficient storage" : "";
    return refusal(10005, `no suitable peers for placement${reason}`);
  });
}

test("probeBrokerFreeBytes() is at most a tenth below the free space, with few requests", async () => {
  for (const freeBytes of [MB, 24 * MB, 1_000 * MB, 2_047 * MB]) {
    const { probe, calls } = withRoom(freeBytes);
    const found = (await probeBrokerFreeBytes(probe, 2_048 * MB)) ?? NaN;
    assert.ok(found <= freeBytes && found * 1.1 >= freeBytes, `${found} of ${freeBytes}`);
    assert.ok(calls.length <= 9);
  }
  assert.equal(await probeBrokerFreeBytes(withRoom(1_000).probe, 2_048 * MB), 0);
  assert.equal(await probeBrokerFreeBytes(withRoom(3_000 * MB).probe, 2_048 * MB), Infinity);
});

test("probeBrokerFreeBytes() removes the stream if five servers have created it", async () => {
  const { probe, calls } = serversThat(() => undefined);
  assert.equal(await probeBrokerFreeBytes(probe, 2_048 * MB), undefined);
  assert.deepEqual(calls, [`add ${MB}`, "delete"]);
});

test("probeBrokerFreeBytes() does not mistake an account limit or an election for a full server", async () => {
  const limited = serversThat(() => refusal(10047, "insufficient storage resources available"));
  assert.equal(await probeBrokerFreeBytes(limited.probe, 2_048 * MB), undefined);
  const electing = serversThat(() => refusal(10008, "temporarily unavailable"));
  await assert.rejects(probeBrokerFreeBytes(electing.probe, 2_048 * MB), /unavailable/);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { SimulatedClock } from "../ports/simulated-clock.ts";
import type { StreamReplicaStatus } from "./broker-findings.ts";
import { reconcileStreams } from "./stream-reconciler.ts";

interface Setup {
  readonly up: string;
  readonly current: string;
  readonly replicas: number | undefined;
  /** The zone of each server in `up`, or "?" if the server is not monitored. */
  readonly zones?: string;
}

const lostCopy = { up: "abd", current: "ab", replicas: 3 };

/** The stream is on the servers a, b and c. */
const cases: readonly (readonly [string, Setup, string | undefined])[] = [
  ["replaces the copy of a lost server", { up: "abd", current: "ab", replicas: 3 }, "replace c"],
  ["needs a spare server", { up: "ab", current: "ab", replicas: 3 }, undefined],
  ["waits for a copy that is behind", { up: "abd", current: "a", replicas: 3 }, undefined],
  ["needs a majority of the copies", { up: "ade", current: "a", replicas: 3 }, undefined],
  ["keeps a copy that is current", { up: "abd", current: "abc", replicas: 3 }, undefined],
  ["does nothing without replicas", { up: "abd", current: "ab", replicas: undefined }, undefined],
  ["adds copies on spare servers", { up: "abcd", current: "abc", replicas: 5 }, "copies 4"],
  ["uses a spare server in a free zone", { ...lostCopy, zones: "123" }, "replace c"],
  ["keeps the copy of a lost zone", { ...lostCopy, zones: "121" }, undefined],
  ["needs the zones of the other copies", { ...lostCopy, zones: "?21" }, undefined],
  ["needs monitoring if the node has a zone", { ...lostCopy, zones: "???" }, undefined],
];

for (const [rule, { up, current, replicas, zones }, expected] of cases) {
  test(`reconcileStreams() ${rule}`, async () => {
    const clock = new SimulatedClock();
    const done: string[] = [];
    const servers = up.split("").map((name, at) => {
      const zone = zones?.[at] ?? "?";
      const placement = zone === "?" ? undefined : { hasZones: true, zone };
      return { address: name, placement, says: { name, version: "2.15.1", payloadBytesMax: 0 } };
    });
    const copies = ["a", "b", "c"].map((server): StreamReplicaStatus => {
      return { server, state: current.includes(server) ? "current" : "behind" };
    });
    void reconcileStreams({
      clock,
      admin: {
        replaceCopy: async (_, server) => void done.push(`replace ${server}`),
        setCopies: async (_, count) => void done.push(`copies ${count}`),
      },
      report: async () => ({ servers, streams: [{ stream: "log", wanted: 3, copies }] }),
      replicas: () => replicas,
      replaceAfterMs: 60_000,
      hasZone: zones !== undefined,
      isClosed: () => done.length > 0,
      warn: () => {},
    });
    await clock.advance(59_000);
    assert.ok(!done.includes("replace c"));
    await clock.advance(60_000);
    assert.equal(done[0], expected);
  });
}

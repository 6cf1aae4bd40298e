import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { EventsShard } from "../../../../test/support/events-shard.ts";
import { positionBeforeDueTime } from "../changes/pending-merge.ts";
import type { DueOrderPosition } from "../changes/pending-merge.ts";
import { ReplayRange } from "./replay-range.ts";
import { buildNextReplayWindow, defaultReplayWindowLimits } from "./replay-window.ts";
import type { ReplayWindowLimits } from "./replay-window.ts";
import { FiredLogZoneMap } from "./replay-zones.ts";
import type { FiredLogZoneLimits } from "./replay-zones.ts";

interface Told {
  readonly at: number;
  readonly partition: number;
  readonly offset: number;
}

interface Limits {
  readonly window: ReplayWindowLimits;
  readonly zones: FiredLogZoneLimits;
}

const batch = fc.record({
  wait: fc.nat(4).map((steps) => steps * 100),
  // Use coarse time steps, so that many times are equal.
  delays: fc.array(
    fc.integer({ min: -20, max: 20 }).map((steps) => steps * 100),
    { minLength: 1, maxLength: 30 },
  ),
});
const limits: fc.Arbitrary<Limits> = fc.record({
  window: fc.record({
    spansMax: fc.integer({ min: 1, max: 40 }),
    spansMin: fc.integer({ min: 1, max: 20 }),
    pendingMax: fc.integer({ min: 1, max: 20 }),
  }),
  zones: fc.record({
    zonesMax: fc.integer({ min: 2, max: 12 }),
    zoneSpansMax: fc.integer({ min: 1, max: 20 }),
  }),
});

function inOrder(a: Told, b: Told): number {
  return a.at - b.at || a.partition - b.partition || a.offset - b.offset;
}

/** Reads all windows in order, and fires events between the windows. */
async function readAll(
  db: EventsShard,
  range: ReplayRange,
  { window: windowLimits, zones: zoneLimits }: Limits,
): Promise<Told[]> {
  const told: Told[] = [];
  const zones = new FiredLogZoneMap(range, zoneLimits);
  let position: DueOrderPosition | undefined = positionBeforeDueTime(range.from);
  while (position !== undefined) {
    const steps = buildNextReplayWindow(
      db.shard.durable,
      { range, zones, limits: windowLimits },
      position,
    );
    let step = steps.next();
    while (step.done !== true) step = steps.next();
    const window = step.value;
    for (let span = window.take(); span !== undefined; span = window.take()) {
      for (let offset = span.offset; offset < span.offset + span.count; offset++) {
        told.push({ at: span.due, partition: span.partition, offset });
      }
    }
    position = window.next;
    await db.clock.advance(20);
  }
  return told;
}

test("buildNextReplayWindow() returns every event once and in order, however small the limits", async () => {
  const span = fc.tuple(fc.integer({ min: -3000, max: 3000 }), fc.nat(6000), fc.nat(40));
  await fc.assert(
    fc.asyncProperty(
      fc.array(batch, { minLength: 1, maxLength: 12 }),
      limits,
      span,
      async (batches, sizes, [from, length, startOffset]) => {
        const db = await EventsShard.open();
        const start = db.clock.now();
        const stored: Told[] = [];
        for (const [b, { wait, delays }] of batches.entries()) {
          const now = db.clock.now();
          const events = delays.map((delay, k) => {
            return { topic: "t", id: `${b}/${k}`, at: now + delay, payload: "x" };
          });
          const places = await db.publish(events);
          for (const [k, place] of places.entries()) {
            stored.push({ at: now + (delays[k] as number), ...place });
          }
          await db.clock.advance(wait);
        }
        const bounds = { from: start + from, to: start + from + length, startOffset };
        const topic = db.model.catalog.get("t");
        const range = new ReplayRange(topic, { partition: undefined, ...bounds });
        await db.publish([{ topic: "t", id: "later", at: bounds.from, payload: "x" }]);
        const expected = stored.filter(({ at, offset }) => {
          return at >= bounds.from && at < bounds.to && offset >= startOffset;
        });
        assert.deepEqual(await readAll(db, range, sizes), expected.sort(inOrder));
        await db.close();
      },
    ),
    { numRuns: 100, includeErrorInReport: true },
  );
});

test("building a window pauses among late events that have the same time", async () => {
  const db = await EventsShard.open();
  const at = db.clock.now() - 1000;
  for (let b = 0; b < 10; b++) {
    const event = (_: unknown, k: number) => ({ topic: "t", id: `${b}/${k}`, at, payload: "x" });
    await db.publish(Array.from({ length: 1000 }, event));
    await db.clock.advance(1);
  }
  const bounds = { partition: undefined, from: 0, to: at + 1, startOffset: 0 };
  const range = new ReplayRange(db.model.catalog.get("t"), bounds);
  const context = { range, zones: new FiredLogZoneMap(range), limits: defaultReplayWindowLimits };
  const pauses = [...buildNextReplayWindow(db.shard.durable, context, positionBeforeDueTime(0))];
  assert.ok(pauses.length >= 3, `${pauses.length} pauses`);
  await db.close();
});

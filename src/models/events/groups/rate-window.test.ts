import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { RateLimitWindow } from "./rate-window.ts";

test("no more than `events` begin within any `perMs`, and not much fewer", () => {
  const steps = fc.array(fc.double({ min: 0, max: 300, noNaN: true }), { maxLength: 200 });
  const limits = fc.record({
    events: fc.integer({ min: 1, max: 20 }),
    perMs: fc.integer({ min: 1, max: 1000 }),
  });
  fc.assert(
    fc.property(limits, steps, (limit, waits) => {
      const window = new RateLimitWindow(limit);
      const begun: number[] = [];
      let now = 0;
      for (const wait of waits) {
        now += wait;
        const room = window.capacity(now);
        const within = begun.filter((time) => time > now - limit.perMs).length;
        assert.ok(room <= limit.events - within, "Too many begin");
        const reallyWithin = begun.filter((time) => time > now - limit.perMs * 1.01 - 2).length;
        assert.ok(room >= limit.events - reallyWithin, "Fewer begin than might");
        if (room > 0) {
          window.begin(now);
          begun.push(now);
        } else {
          now = window.opensAt(now);
          assert.ok(window.capacity(now) > 0, "It opens when it says");
        }
      }
    }),
    { includeErrorInReport: true },
  );
});

test("restore() counts the starts from before a restart, for at most one period", () => {
  const limit = { events: 5, perMs: 60_000 };
  const before = new RateLimitWindow(limit);
  for (let k = 0; k < 5; k++) before.begin(1000);
  const bytes = before.encode({ now: 2000, wall: 1_000_000 });
  const restored = (wall: number): RateLimitWindow => {
    const window = new RateLimitWindow(limit);
    window.restore(bytes, { now: 7, wall });
    return window;
  };
  assert.equal(restored(1_030_000).capacity(7), 0);
  assert.equal(restored(1_061_000).capacity(7), 5);
  // The clock was set back by a year meanwhile.
  const behind = restored(5);
  assert.equal(behind.capacity(7), 0);
  assert.equal(behind.capacity(60_008), 5);
});

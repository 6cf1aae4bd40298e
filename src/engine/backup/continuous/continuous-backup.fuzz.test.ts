/** Whatever the store and the process do, the store always restores to a state that has existed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { backupWorld } from "../../../../test/support/backed-up-database.ts";
import { seeds } from "../../../../test/support/torture.ts";
import { SeededRandom } from "../../../ports/seeded-random.ts";

const DAY_MS = 86_400_000;

for (const seed of seeds(1, 30)) {
  test(`a backup survives refusals, lost responses and kills, seed ${seed}`, async (t) => {
    const { store, clock, run, start, restoredValue } = backupWorld(t);
    const random = new SeededRandom(seed);
    const fault = () => (["refused", "lost"] as const)[random.below(6)];
    const options = { keep: () => 1 + random.below(2) };
    let running = await start("a", options);
    await running.db.keys.set("k", "0");
    await running.synced();
    let restored = 0;
    for (let value = 1; value <= 12; value++) {
      store.fault = fault;
      if (random.below(3) === 0) await running.db.keys.set("large", random.bytes(2_500_000));
      await running.db.keys.set("k", String(value));
      if (random.below(3) === 0) clock.step(DAY_MS);
      const requests = store.requests + random.below(25);
      const until = clock.monotonic() + 60_000;
      await run(() => store.requests >= requests || clock.monotonic() > until);
      if (random.below(2) === 0) continue;
      await running.kill();
      store.fault = () => undefined;
      const now = Number(await restoredValue());
      assert.ok(now >= restored && now <= value, `${now} after ${restored}, of ${value}`);
      restored = now;
      running = await start("a", options);
    }
    store.fault = () => undefined;
    await running.synced();
    await running.kill();
    assert.equal(await restoredValue(), "12");
  });
}

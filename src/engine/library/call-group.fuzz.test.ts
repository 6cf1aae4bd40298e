/** Grouped calls must have the effect of the same calls one by one, whatever happens during the draft. */
import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import {
  callsOf,
  disturb,
  fill,
  interleavedCalls,
  kinds,
  openInMemory,
  startTime,
  stateOf,
  topics,
  workflows,
} from "../../../test/support/random-event-calls.ts";
import type { Kind } from "../../../test/support/random-event-calls.ts";
import { seeds } from "../../../test/support/torture.ts";
import { acceptsCancel } from "../../models/events/run-data/run-types.ts";
import { SeededRandom } from "../../ports/seeded-random.ts";
import { CallGroup } from "./call-group.ts";
import { groupedCallOf } from "./call-grouper.ts";
import { InterleavedCalls } from "./interleaved-calls.ts";

async function outcomeOf(t: TestContext, seed: number, kind: Kind | "interleaved") {
  const random = new SeededRandom(seed);
  const db = await openInMemory();
  t.after(() => db.close({ timeoutMs: 0 }));
  await db.clock.advance(startTime - db.clock.now());
  await fill(db, random);
  await disturb(db, random);
  const { shard, topics: parts } = db.shardParts;
  if (random.below(3) > 0) t.mock.method(parts.model.changes.preparer, "isLarge", () => true);
  const build = shard.drafts.build.bind(shard.drafts);
  const disturbed = async (...args: Parameters<typeof build>) => {
    const drafted = await build(...args);
    await disturb(db, random);
    return drafted;
  };
  t.mock.method(shard.drafts, "build", disturbed, { times: 2 });
  const calls = kind === "interleaved" ? interleavedCalls(random) : callsOf(random, kind);
  if (kind === "interleaved" && random.below(2) === 0) {
    const pendingEvents = (await db.stats()).eventsPending + random.below(150);
    await db.limits.set({ kind: "namespaces", name: "global" }, { pendingEvents });
  }
  const committing = db.transactAsync(async ({ events }) => {
    for (const call of calls) {
      if (call.kind === "cancel") await events.cancel(call.selector);
      else if (call.kind === "publish") await events.publish(call.event, call.options);
      else if (call.kind === "reschedule") await events.reschedule(call.selector, call.at);
      else if (kind === "cancelRun" && call.kind === "run" && call.command.operation === kind) {
        const run = await db.events.getRun({ ...call.command.request, isBrief: true });
        await events.changeRun({
          ...call.command,
          expected: run !== undefined && acceptsCancel(run),
        });
      } else if (call.kind === "run") await events.changeRun(call.command);
    }
  });
  const cancelled = calls
    .map((call) => groupedCallOf(0, call))
    .filter((it) => it?.kind.startsWith("cancel"));
  const ordered = topics.filter(
    (topic) => !workflows.includes(topic) || cancelled.every((it) => it?.topic !== topic),
  );
  // An event that its own group replaces gets no offset.
  const hasOffsets = !calls.some(
    (call) => call.kind === "publish" && call.options.replace === true,
  );
  return [await committing.catch(String), await stateOf(db, ordered, hasOffsets)];
}

for (const kind of [...kinds, "interleaved"] as const) {
  for (const seed of seeds(2, 40)) {
    test(`grouped ${kind} calls have the effect of single ones, seed ${seed}`, async (t) => {
      const grouped = await outcomeOf(t, seed, kind);
      t.mock.method(CallGroup.prototype, "apply", () => []);
      t.mock.method(InterleavedCalls.prototype, "apply", () => []);
      assert.deepEqual(grouped, await outcomeOf(t, seed, kind));
    });
  }
}

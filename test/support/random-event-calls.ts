/** Random calls on events and runs, and the state that they leave, for tests that compare two ways to commit. */
import { must } from "../../src/base/assert.ts";
import { isCronosError } from "../../src/base/errors.ts";
import type { PublishOptions } from "../../src/engine/events/events-api.ts";
import { applyDeferredEventOperation } from "../../src/engine/library/deferred-event-operation.ts";
import type { DeferredEventOperation } from "../../src/engine/library/deferred-event-operation.ts";
import { open } from "../../src/engine/open/open.ts";
import { decodeEvent } from "../../src/models/events/messages/stored-event.ts";
import { lastOutboxKey } from "../../src/models/events/results/outbox-rows.ts";
import { rowsUnder } from "../../src/models/events/runs/run-keys.ts";
import { workflowRowPrefix } from "../../src/models/events/topics/rows.ts";
import type { SeededRandom } from "../../src/ports/seeded-random.ts";
import { collectItems } from "./library-database.ts";
import { suspendRuns } from "./suspended-runs.ts";

const HOUR_MS = 3_600_000;
/** All databases start at the same simulated time, so that their rows can be compared. */
export const startTime = Date.now() + HOUR_MS;
export const workflows = ["workflow.a", "workflow.b"];
export const topics = [...workflows, "plain", "jobs"];
const ids = Array.from({ length: 24 }, (_, n) => `r${n}`);
export const kinds = ["startOrSignal", "cancel", "cancelRun", "reschedule"] as const;

export const openInMemory = () => open(":memory:");

export type Database = Awaited<ReturnType<typeof openInMemory>>;
export type Kind = (typeof kinds)[number];
type Target = Record<"topic" | "id", string>;

export function pick<T>(random: SeededRandom, items: readonly T[]): T {
  return must(items[random.below(items.length)]);
}

function startRequest(random: SeededRandom, target: Target) {
  const limit = { key: `k${random.below(3)}`, runsPerKey: 1 + random.below(2) };
  const time = pick(random, [
    {},
    {},
    { in: HOUR_MS },
    { at: startTime + 5, timeoutMs: 9 * HOUR_MS },
  ]);
  return {
    ...target,
    input: String(random.below(99)),
    ...time,
    ...pick(random, [{}, limit, { priority: 1 }]),
  };
}

export async function fill(db: Database, random: SeededRandom): Promise<void> {
  const { events } = db;
  const eventOf = (topic: string) => (id: string) => ({
    topic,
    id,
    payload: "1",
    in: random.below(3) * HOUR_MS,
  });
  for (const topic of topics)
    await events.configureTopic(topic, { partitions: 1 + random.below(2) });
  const undoable = { name: "s", kind: "step", state: "done", hasUndo: true } as const;
  for (const topic of workflows) {
    await suspendRuns(events, { topic, ids: ids.slice(0, 6) });
    await suspendRuns(events, { topic, ids: ids.slice(6, 9), steps: [undoable] });
    for (const id of ids.slice(9, 22)) await events.startRun(startRequest(random, { topic, id }));
    await events.publishBatch(ids.slice(22).map(eventOf(topic)));
  }
  await events.publishBatch(ids.map(eventOf("plain")));
  await events.publishBatch(ids.slice(4).map(eventOf("jobs")));
  const join = { topic: "jobs", id: "r3", payload: "x" };
  const children = ids.slice(0, 3).map(eventOf("jobs"));
  await db.transactAsync((tx) => tx.events.startBatch({ id: "b", children, join }));
}

function callOf(random: SeededRandom, kind: Kind, target: Target): DeferredEventOperation {
  const others = Array.from({ length: pick(random, [0, 0, 0, 0, 0, 0, 1, 3]) }, () =>
    target.id.startsWith("n") ? `n${random.below(200)}` : pick(random, ids),
  );
  const selector = { topic: target.topic, ids: [target.id, ...others] };
  if (kind === "cancel") return { kind, selector };
  if (kind === "reschedule") {
    const delayMs = random.below(30) === 0 ? -random.below(2) : HOUR_MS + random.below(3);
    return { kind, selector, at: startTime + delayMs };
  }
  if (kind === "cancelRun") return { kind: "run", command: { operation: kind, request: target } };
  if (random.below(2) === 0) {
    const id = random.below(8) === 0 ? target.id : `n${random.below(60)}`;
    const request = startRequest(random, { ...target, id });
    return { kind: "run", command: { operation: "startRun", request } };
  }
  const signal = { name: pick(random, ["go", "other"]), data: String(random.below(99)) };
  const request = { ...target, ...signal, ...pick(random, [{}, { signalId: "s" }]) };
  return { kind: "run", command: { operation: "signalRun", request } };
}

export function callsOf(random: SeededRandom, kind: Kind): DeferredEventOperation[] {
  const names = kind === "cancel" || kind === "reschedule" ? topics : workflows;
  const targets = names.flatMap((topic) => ids.map((id) => ({ topic, id })));
  const mayRepeat = kind === "startOrSignal";
  return Array.from({ length: mayRepeat ? 120 : targets.length * 0.75 }, () => {
    const [target] = mayRepeat
      ? [pick(random, targets)]
      : targets.splice(random.below(targets.length), 1);
    return callOf(random, kind, must(target));
  });
}

function publishOf(
  random: SeededRandom,
  target: Target,
  options: PublishOptions,
): DeferredEventOperation {
  const id = random.below(2) === 0 ? target.id : `n${random.below(60)}`;
  const event = { ...target, id, payload: String(random.below(99)), in: random.below(2) * HOUR_MS };
  return { kind: "publish", event, options };
}

/** A loop with a few calls for each item, and rarely a call that none may overtake. */
export function interleavedCalls(random: SeededRandom): DeferredEventOperation[] {
  const left: (Kind | "publish")[] = [...kinds, "publish", "publish"];
  const body = Array.from({ length: 3 + random.below(2) }, () => {
    const kind = must(left.splice(random.below(left.length), 1)[0]);
    const isOnRuns = kind === "startOrSignal" || kind === "cancelRun" || random.below(6) === 0;
    const topic = pick(random, isOnRuns ? workflows : ["plain", "jobs"]);
    const options = pick(random, [
      {},
      {},
      { allowDuplicate: true },
      { replace: true },
      { replace: true, keepTime: true },
    ]);
    // The first ids are those of the batch, and of runs without keys or steps to undo.
    return { kind, topic, options, own: pick(random, [ids, ids.slice(4), ids.slice(3, 6)]) };
  });
  return Array.from({ length: 110 }, () => body)
    .flat()
    .map(({ kind, topic, options, own }) => {
      if (random.below(1000) === 0) return { kind: "cancel", selector: { topic, prefix: "n1" } };
      const target = { topic, id: pick(random, own) };
      if (kind === "publish") return publishOf(random, target, options);
      const isNew = kind !== "startOrSignal" && random.below(3) > 0;
      return callOf(random, kind, isNew ? { topic, id: `n${random.below(200)}` } : target);
    });
}

export async function disturb(db: Database, random: SeededRandom): Promise<void> {
  for (let n = random.below(8); n > 0; n--) {
    const call = pick(random, callsOf(random, pick(random, kinds)));
    await db.transact((tx) => void applyDeferredEventOperation(tx.events, call)).catch(String);
    const id = pick(random, [`n${random.below(60)}`, `r${random.below(6)}`]);
    const event = { topic: pick(random, workflows), id, payload: "1", in: HOUR_MS };
    if (random.below(3) === 0)
      await db.events.publish(event, { allowDuplicate: true }).catch((error: unknown) => {
        if (!isCronosError(error, "LIMIT_EXCEEDED")) throw error;
      });
  }
}

/** After a cancel, the order of the events that undo steps or take a key's slot is not defined. */
export async function stateOf(db: Database, ordered: readonly string[], hasOffsets: boolean) {
  const { shard, topics: parts } = db.shardParts;
  const { results, catalog } = parts.model;
  while (lastOutboxKey(shard.tip) !== undefined) await results.outbox.flush();
  const state: unknown[] = Array.from(rowsUnder(shard.tip, workflowRowPrefix), ([key, value]) => {
    return [key, JSON.parse(String(Buffer.from(value)) || "0") as unknown];
  });
  state.push(await db.events.getBatch("b"), (await db.stats()).eventsPending);
  for (const topic of topics) {
    const stored = await collectItems(db.events.replay({ topic }));
    const texts = stored.map((it) =>
      JSON.stringify([
        it.id,
        it.at,
        it.meta,
        String(it.payload),
        hasOffsets && ordered.includes(topic) && it.offset,
      ]),
    );
    state.push(
      texts.toSorted(),
      ids.map((id) => results.find(shard.tip, catalog.get(topic), id)?.value),
    );
  }
  await db.clock.advance(3 * HOUR_MS);
  for (const topic of ordered) {
    const taken = await db.events.takeEncoded({ topic, group: "workers", count: 500, waitMs: 0 })
      .taken;
    const delivered = taken.flatMap(({ events }) => events.map((it) => decodeEvent(it)));
    state.push(delivered.toSorted((a, b) => a.partition - b.partition).map(({ id }) => id));
  }
  return state;
}

/**
 * Checks that interactive transactions are serializable. A random history of overlapping
 * transactions, mixed with plain operations, lost records and flushes, must give the same reads and
 * rows as running the committed transactions serially in commit order. A read-only transaction may
 * be placed at any moment before its end. During the test, open transactions are moved to newer
 * snapshots, one row per step. Many commits are staged, as large ones are.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import fc from "fast-check";
import { openTestShard, text, nextTick } from "../../test/support/test-shard.ts";
import type { TestShard } from "../../test/support/test-shard.ts";
import { CronosError, isCronosError } from "../base/errors.ts";
import type { Key } from "../base/key.ts";
import type { RangeScanOptions, ReadView, Row } from "../store/base-tree.ts";
import type { InteractiveTransaction } from "./interactive.ts";
import type { Transaction } from "./transaction.ts";

type Writer = Pick<Transaction, "put" | "modify" | "delete" | "deleteRange"> & ReadView;

type Step =
  | { readonly kind: "get"; readonly key: Key }
  | {
      readonly kind: "range";
      readonly start: Key;
      readonly end: Key | undefined;
      readonly options: RangeScanOptions;
      /** The scan stops after this many rows. */
      readonly leave: number;
    }
  | { readonly kind: "put" | "modify"; readonly key: Key }
  | { readonly kind: "delete"; readonly key: Key }
  | { readonly kind: "deleteRange"; readonly start: Key; readonly end: Key | undefined };

const aKey = fc.string({ unit: fc.constantFrom("a", "b", "c"), minLength: 1, maxLength: 2 });
const anEnd = fc.option(aKey, { nil: undefined, freq: 4 });
const aStep: fc.Arbitrary<Step> = fc.oneof(
  { weight: 3, arbitrary: aKey.map((key): Step => ({ kind: "get", key })) },
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("range" as const),
      start: aKey,
      end: anEnd,
      options: fc.record({ reverse: fc.boolean(), limit: fc.nat(3) }, { requiredKeys: [] }),
      leave: fc.constantFrom(1, 2, 100),
    }),
  },
  { weight: 3, arbitrary: aKey.map((key): Step => ({ kind: "put", key })) },
  { weight: 2, arbitrary: aKey.map((key): Step => ({ kind: "modify", key })) },
  { weight: 1, arbitrary: aKey.map((key): Step => ({ kind: "delete", key })) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constant("deleteRange" as const), start: aKey, end: anEnd }),
  },
);

type Action =
  | { readonly kind: "step"; readonly slot: number; readonly step: Step }
  | { readonly kind: "commit" | "rollback"; readonly slot: number }
  | { readonly kind: "operation"; readonly steps: readonly Step[] }
  | { readonly kind: "hold" | "release" | "turn" | "flush" | "moveOn" | "lose" };

const slots = 3;
const aSlot = fc.nat(slots - 1);
const anAction: fc.Arbitrary<Action> = fc.oneof(
  {
    weight: 12,
    arbitrary: fc.record({ kind: fc.constant("step" as const), slot: aSlot, step: aStep }),
  },
  { weight: 4, arbitrary: aSlot.map((slot): Action => ({ kind: "commit", slot })) },
  { weight: 1, arbitrary: aSlot.map((slot): Action => ({ kind: "rollback", slot })) },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant("operation" as const),
      steps: fc.array(aStep, { minLength: 1, maxLength: 3 }),
    }),
  },
  { weight: 1, arbitrary: fc.constantFrom<Action>({ kind: "hold" }, { kind: "lose" }) },
  { weight: 2, arbitrary: fc.constantFrom<Action>({ kind: "release" }, { kind: "flush" }) },
  { weight: 2, arbitrary: fc.constant<Action>({ kind: "turn" }) },
  { weight: 3, arbitrary: fc.constant<Action>({ kind: "moveOn" }) },
);

/** The rows at one moment, and the transactions that produced them. */
interface Moment {
  readonly rows: readonly Row[];
  readonly after: readonly Entry[];
}

/** One transaction of the history, with its steps and their results as text. */
interface Entry {
  readonly steps: Step[];
  readonly seen: string[];
  readonly name: string;
  /** All states of the rows between the start and the end of the transaction. */
  readonly moments: Moment[];
}

/** Runs one step and returns what it read. Puts use `name` as their value. */
function perform(tx: Writer, step: Step, name: string): string {
  switch (step.kind) {
    case "get":
      return text(tx.get(step.key));
    case "range": {
      const rows: string[] = [];
      for (const [key, value] of tx.range(step.start, step.end, step.options)) {
        rows.push(`${key}=${text(value)}`);
        if (rows.length === step.leave) break;
      }
      return rows.join(" ");
    }
    case "put":
      tx.put(step.key, Buffer.from(name));
      return "";
    case "modify":
      tx.modify(step.key, (before) => Buffer.from(`${text(before)}+${name}`));
      return "";
    case "delete":
      tx.delete(step.key);
      return "";
    case "deleteRange":
      tx.deleteRange(step.start, step.end);
      return "";
  }
}

function writes({ steps }: Entry): boolean {
  return steps.some(({ kind }) => kind !== "get" && kind !== "range");
}

/** A transaction that has not ended. */
interface Open {
  readonly tx: InteractiveTransaction;
  readonly entry: Entry;
}

/** Replays the transaction's steps and checks that they read the same values. */
function repeat(tx: Writer, entry: Entry): void {
  assert.deepEqual(sees(tx, entry), entry.seen, entry.name);
}

function sees(tx: Writer, { steps, name }: Entry): string[] {
  return steps.map((step) => perform(tx, step, name));
}

class History {
  readonly #parts: TestShard;
  readonly #open: (Open | undefined)[] = [];
  /** The transactions in the order in which they were applied. Lost transactions are removed. */
  #serial: Entry[] = [];
  #names = 0;
  readonly #lost = new Set<Entry>();
  readonly #readOnly: Entry[] = [];
  readonly #settling: Promise<unknown>[] = [];

  constructor(parts: TestShard) {
    this.#parts = parts;
  }

  async run(action: Action): Promise<void> {
    this.#recordMoment();
    await this.#run(action);
  }

  #recordMoment(): void {
    const moment = { rows: this.#newestRows(), after: this.#serial };
    for (const open of this.#open) open?.entry.moments.push(moment);
  }

  async #run(action: Action): Promise<void> {
    const { shard, log, clock } = this.#parts;
    switch (action.kind) {
      case "step":
        return this.#step(action.slot, action.step);
      case "commit":
        return this.#commit(action.slot);
      case "rollback":
        this.#open[action.slot]?.tx.rollback();
        this.#open[action.slot] = undefined;
        return;
      case "operation":
        return this.#operate(action.steps);
      case "hold":
        return log.hold();
      case "release":
        log.release();
        return nextTick();
      case "turn":
        return nextTick();
      case "flush":
        log.release();
        return shard.flush();
      case "moveOn":
        // After a flush, old transactions start moving to a newer snapshot, which takes several
        // ticks.
        await clock.advance(2000);
        log.release();
        this.#operate([{ kind: "put", key: "A" }]);
        return shard.flush();
      case "lose":
        log.release();
        await nextTick();
        log.failNext(new CronosError("IO", "simulated"));
        this.#operate([{ kind: "put", key: "lost" }]);
        await nextTick();
        await clock.advance(250);
    }
  }

  async finish(): Promise<void> {
    this.#parts.log.release();
    await Promise.all(this.#settling);
    for (const open of this.#open) open?.tx.rollback();
    const { shard } = await openTestShard();
    for (const entry of this.#serial) shard.run((tx) => repeat(tx, entry));
    const all: Step = { kind: "range", start: "", end: undefined, options: {}, leave: 1000 };
    const allRows = (view: ReadView) => perform(view as Writer, all, "");
    assert.equal(allRows(this.#parts.shard.durable), allRows(shard.tip));
    for (const entry of this.#readOnly) {
      const isSeen = entry.moments.some(({ rows, after }) => {
        if (after.some((other) => this.#lost.has(other))) return false;
        return shard.run((tx) => {
          tx.deleteRange("", undefined);
          for (const [key, value] of rows) tx.put(key, value);
          return isDeepStrictEqual(sees(tx, entry), entry.seen);
        });
      });
      assert.ok(isSeen, `${entry.name} saw what never was, or was lost: ${entry.seen.join()}`);
    }
  }

  #newestRows(): readonly Row[] {
    return [...this.#parts.shard.tip.range("", undefined)];
  }

  #step(slot: number, step: Step): void {
    const name = `t${this.#names++}`;
    const open = (this.#open[slot] ??= {
      tx: this.#parts.shard.begin({ stepRows: 1, stagedWritesMin: slot === 0 ? 1 : 3 }),
      entry: {
        steps: [],
        seen: [],
        name,
        moments: [{ rows: this.#newestRows(), after: this.#serial }],
      },
    });
    if (open.tx.endedBy !== undefined) {
      const isLost = open.entry.moments.some(({ after }) => {
        return after.some((other) => this.#lost.has(other));
      });
      assert.ok(isLost, "it ended for no reason");
      this.#open[slot] = undefined;
      return;
    }
    open.entry.steps.push(step);
    open.entry.seen.push(perform(open.tx, step, open.entry.name));
  }

  #commit(slot: number): void {
    const open = this.#open[slot];
    if (open === undefined) return;
    this.#open[slot] = undefined;
    const { tx, entry } = open;
    if (!writes(entry)) {
      const committed = tx.commit().then(() => this.#readOnly.push(entry));
      this.#settling.push(committed.catch((error) => assert.ok(isCronosError(error, "CONFLICT"))));
      return;
    }
    tx.onApplied(() => {
      this.#serial = [...this.#serial, entry];
      this.#recordMoment();
    });
    this.#settle(tx.commit(), entry);
  }

  #operate(steps: readonly Step[]): void {
    const name = `o${this.#names++}`;
    const entry: Entry = { steps: [...steps], seen: [], name, moments: [] };
    this.#serial = [...this.#serial, entry];
    const executed = this.#parts.shard.execute((tx) => {
      for (const step of steps) entry.seen.push(perform(tx, step, entry.name));
    });
    this.#settle(executed, entry);
  }

  #settle(promise: Promise<unknown>, entry: Entry): void {
    const settled = promise.catch((error: unknown) => {
      assert.ok(isCronosError(error), String(error));
      if (!isCronosError(error, "CONFLICT")) this.#lost.add(entry);
      this.#serial = this.#serial.filter((other) => other !== entry);
    });
    this.#settling.push(settled);
  }
}

test("InteractiveTransaction histories are serializable in the order of commits", async () => {
  const property = fc.asyncProperty(
    fc.array(anAction, { maxLength: 60, size: "max" }),
    async (actions) => {
      const history = new History(await openTestShard());
      for (const action of actions) await history.run(action);
      await history.finish();
    },
  );
  await fc.assert(property, { numRuns: 300 });
});

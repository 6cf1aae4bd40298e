/**
 * Checks that index entries equal those of a freshly built index after concurrent writes, index
 * changes, transactions and crashes.
 */
import type { TestContext } from "node:test";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import type { BsonDocument } from "../../bson/types.ts";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { EngineFixture, waitForIdle } from "../../../test/support/engine-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { rounds } from "../../../test/support/torture.ts";
import type { Session } from "../sessions/session.ts";

const ids = fc.integer({ min: 0, max: 9 });
const value = fc.constantFrom<unknown>(0, 1, 2, "x", null, [1, 2], [], [{ b: 1 }], { b: 2 });
const fields = fc.dictionary(fc.constantFrom("a", "b", "c"), value, { maxKeys: 3 });
const filter = fc.oneof(
  ids.map((id) => ({ _id: id })),
  value.map((a) => ({ a })),
  fc.constant({}),
);
const bucket = fc.constantFrom("b", "b", "b", "d");
const change = fc.oneof(
  fields.map((set) => ({ $set: { z: 1, ...set } })),
  fc.constantFrom({ $unset: { a: 1 } }, { $inc: { a: 1 } }, { $push: { b: 3 } }),
  fields,
);
const index = fc.record({
  key: fc.constantFrom({ a: 1 }, { "a.b": -1 }, { b: 1, a: 1 }, { c: -1, a: 1 }),
  isUnique: fc.constantFrom(false, false, true),
  isSparse: fc.boolean(),
  isLater: fc.boolean(),
});

type Step =
  | { readonly kind: "insert"; readonly bucket: string; readonly rows: readonly Fields[] }
  | { readonly kind: "update"; readonly bucket: string; readonly filter: Fields; change: Fields }
  | { readonly kind: "delete"; readonly bucket: string; readonly filter: Fields }
  | { readonly kind: "index"; readonly bucket: string; readonly index: IndexStep }
  | { readonly kind: "wait" }
  | { readonly kind: "kill" }
  | { readonly kind: "begin" | "commit" | "rollback" | "rename" | "big" }
  | { readonly kind: "dropIndexes" | "dropBucket"; readonly bucket: string };
type Fields = Readonly<Record<string, unknown>>;
type IndexStep = typeof index extends fc.Arbitrary<infer T> ? T : never;

const row = fc.tuple(ids, fields).map(([_id, others]) => ({ _id, ...others }));
const rows = fc.array(row, { minLength: 1, maxLength: 5 });
const steps: fc.Arbitrary<Step> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant("insert" as const), bucket, rows }) },
  {
    weight: 6,
    arbitrary: fc.record({ kind: fc.constant("update" as const), bucket, filter, change }),
  },
  { weight: 3, arbitrary: fc.record({ kind: fc.constant("delete" as const), bucket, filter }) },
  { weight: 4, arbitrary: fc.record({ kind: fc.constant("index" as const), bucket, index }) },
  {
    weight: 5,
    arbitrary: fc.record({
      kind: fc.constantFrom("begin", "commit", "commit", "rollback", "rename", "big"),
    }),
  },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("wait" as const) }) },
  { weight: 1, arbitrary: fc.record({ kind: fc.constant("kill" as const) }) },
  {
    weight: 1,
    arbitrary: fc.record({ kind: fc.constantFrom("dropIndexes", "dropBucket"), bucket }),
  },
);
const parts = fc.array(fc.tuple(fc.nat(2), steps), { minLength: 3, maxLength: 30 });

const refusals = ["INVALID_ARGUMENT", "ALREADY_EXISTS", "NOT_FOUND", "CONFLICT"] as const;

function isRefusal(error: unknown): boolean {
  return refusals.some((code) => isCronosError(error, code));
}

class World {
  readonly #fixture: EngineFixture;
  #sessions: readonly Session[] = [];
  #running: Promise<unknown>[] = [];

  constructor(fixture: EngineFixture) {
    this.#fixture = fixture;
    this.#begin();
  }

  #begin(): void {
    this.#sessions = [0, 1, 2].map(() => this.#fixture.engine.openSession());
  }

  /** The started operation is not awaited. */
  async run(who: number, step: Step): Promise<void> {
    const session = this.#sessions[who] as Session;
    if (step.kind === "wait") return this.#wait();
    if (step.kind === "kill") return this.#kill();
    const running = this.#do(session, step).catch((error: unknown) => {
      if (!isRefusal(error)) throw error;
    });
    // The operations of a transaction must run sequentially.
    if (session.transaction !== undefined) await running;
    else this.#running.push(running);
  }

  async #wait(): Promise<void> {
    await Promise.all(this.#running.splice(0));
  }

  /** Writes that were in flight may or may not have been applied. */
  async #kill(): Promise<void> {
    for (const each of this.#running.splice(0)) each.catch(() => {});
    await this.#fixture.kill();
    this.#begin();
  }

  async #do(session: Session, step: Exclude<Step, { kind: "wait" | "kill" }>): Promise<unknown> {
    const { documents } = this.#fixture.engine;
    switch (step.kind) {
      case "insert": {
        const { bucket: name, rows: given } = step;
        const request = { bucket: name, documents: given.map(encodeObject), isOrdered: false };
        return documents.insert(session.context, request);
      }
      case "big": {
        // A bucket of this size is indexed in the background.
        const large = encodeObject({ _id: 10, z: "x".repeat(600_000) });
        return documents.insert(session.context, { bucket: "b", documents: [large] });
      }
      case "update": {
        const update = documentOf(step.change);
        const isMulti = Object.keys(step.change)[0]?.startsWith("$") === true;
        const request = { bucket: step.bucket, filter: documentOf(step.filter), update, isMulti };
        return documents.update(session.context, { ...request, isUpsert: !isMulti });
      }
      case "delete": {
        const request = { bucket: step.bucket, filter: documentOf(step.filter), isMulti: true };
        return documents.delete(session.context, request);
      }
      case "index": {
        const { isLater, ...request } = step.index;
        const wanted = [{ ...request, key: documentOf(request.key) as BsonDocument }];
        if (isLater) return documents.beginIndexes(session.context, step.bucket, wanted);
        return documents.createIndexes(session.context, step.bucket, wanted);
      }
      case "dropIndexes":
        return documents.dropIndexes(session.context, step.bucket, "*");
      case "dropBucket":
        return documents.dropBucket(session.context, step.bucket);
      case "rename":
        return documents.renameBucket(session.context, "b", {
          namespace: "global",
          bucket: "d",
          dropsTarget: true,
        });
      default:
        return this.#transact(session, step.kind);
    }
  }

  async #transact(session: Session, kind: "begin" | "commit" | "rollback"): Promise<void> {
    const { transaction } = session;
    if (kind === "begin" && transaction === undefined) await session.begin();
    if (kind === "commit" && transaction !== undefined) await session.commit(transaction);
    if (kind === "rollback" && transaction !== undefined) session.rollback(transaction);
  }

  async check(): Promise<void> {
    for (const session of this.#sessions) {
      if (session.transaction !== undefined) session.rollback(session.transaction);
    }
    await this.#wait();
    // Wait for the background builds.
    await waitForIdle(40);
    checkDocumentRows(this.#fixture.engine.openSession().view());
  }
}

async function run(t: TestContext, given: readonly (readonly [number, Step])[]): Promise<void> {
  const clock = (start: number) => new TickingClock(start);
  const fixture = await EngineFixture.start(t, { clock });
  const world = new World(fixture);
  for (const [who, step] of given) await world.run(who, step);
  await world.check();
  await fixture.stop();
}

test("index entries equal those of a freshly built index", async (t) => {
  const property = fc.asyncProperty(parts, (given) => run(t, given));
  await fc.assert(property, { numRuns: rounds(200, 20_000) });
});

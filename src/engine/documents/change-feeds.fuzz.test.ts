/**
 * Checks that a copy built from a change feed equals the bucket, however and whenever the documents
 * were written.
 */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import { readDocument } from "../../bson/read.ts";
import { documentOf, toPlain } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { rounds } from "../../../test/support/torture.ts";
import type { Session } from "../sessions/session.ts";
import type { ChangeFeed } from "./documents-api.ts";

const ids = fc.integer({ min: 0, max: 5 });
const updates = fc.constantFrom<object>(
  { $set: { a: 1, "b.c": 2 } },
  { $push: { list: 1 } },
  { $pop: { list: 1 } },
  { $unset: { a: 1 } },
  { a: 5 },
);
const kinds = fc.constantFrom("write", "write", "write", "delete", "begin", "commit", "rollback");
const steps = fc.array(
  fc.record({ who: fc.nat(2), kind: kinds, id: ids, update: updates, isLate: fc.boolean() }),
  { minLength: 3, maxLength: 30 },
);

type Step = typeof steps extends fc.Arbitrary<(infer T)[]> ? T : never;

async function apply(feed: ChangeFeed, copy: Map<unknown, unknown>): Promise<void> {
  for (;;) {
    const changes = await feed.next(3, 0);
    if (changes.length === 0) return;
    for (const { kind, id, document, before } of changes) {
      const known = before && toPlain(readDocument(before));
      if (kind === "insert") assert.equal(copy.has(id), false);
      else assert.deepEqual(known, copy.get(id));
      if (document === undefined) copy.delete(id);
      else copy.set(id, toPlain(readDocument(document)));
    }
  }
}

const isConflict = (error: unknown): boolean => isCronosError(error, "CONFLICT");

test("applying a feed's changes reproduces the documents", async () => {
  const property = fc.asyncProperty(steps, async (given) => {
    const { engine, documents, find } = await documentsDatabase();
    const sessions = [0, 1, 2].map(() => engine.openSession());
    const run = async (session: Session, { kind, id, update }: Step): Promise<void> => {
      const { transaction } = session;
      const request = { bucket: "b", filter: documentOf({ _id: id }), isMulti: false };
      if (kind === "begin" && transaction === undefined) await session.begin();
      if (kind === "commit" && transaction !== undefined) await session.commit(transaction);
      if (kind === "rollback" && transaction !== undefined) session.rollback(transaction);
      if (kind === "delete") await documents.delete(session.context, request);
      if (kind !== "write") return;
      const change = { ...request, update: documentOf({ ...update }), isUpsert: true };
      await documents.update(session.context, change);
    };
    const half = Math.floor(given.length / 2);
    const copy = new Map<unknown, unknown>();
    let feed: ChangeFeed | undefined;
    const all: Promise<void>[] = [];
    for (const [at, step] of given.entries()) {
      if (at === half) {
        const watcher = engine.openSession();
        feed = documents.watch(watcher.context, { bucket: "b" });
        await watcher.settled();
        for (const each of await find()) copy.set((each as { _id: unknown })._id, each);
      }
      const running = run(sessions[step.who] as Session, step).catch((error: unknown) => {
        if (!isConflict(error)) throw error;
      });
      all.push(running);
      if (!step.isLate) await running;
    }
    await Promise.all(all);
    for (const session of sessions) await session.settled();
    if (feed !== undefined) await apply(feed, copy);
    const byId = (a: unknown, b: unknown) => Number(a) - Number(b);
    const copied = [...copy.keys()].toSorted(byId).map((id) => copy.get(id));
    assert.deepEqual(copied, await find());
    await engine.close();
  });
  await fc.assert(property, { numRuns: rounds(200, 10_000) });
});

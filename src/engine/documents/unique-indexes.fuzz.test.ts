/** Values of a unique index stay unique, however many sessions write at once, and in what mode. */
import assert from "node:assert/strict";
import { test } from "node:test";
import * as fc from "fast-check";
import { isCronosError } from "../../base/errors.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { documentsDatabase } from "../../../test/support/documents-database.ts";
import { rounds } from "../../../test/support/torture.ts";
import type { Session } from "../sessions/session.ts";

const steps = fc.array(
  fc.record({
    who: fc.nat(2),
    kind: fc.constantFrom("insert", "update", "delete", "index", "begin", "snapshot", "commit"),
    id: fc.nat(4),
    a: fc.nat(2),
  }),
  { minLength: 3, maxLength: 25 },
);
type Step = typeof steps extends fc.Arbitrary<(infer T)[]> ? T : never;

const isRefusal = (error: unknown): boolean => {
  return isCronosError(error, "CONFLICT") || isCronosError(error, "ALREADY_EXISTS");
};

test("no two documents have the same value in a unique index", async () => {
  const property = fc.asyncProperty(steps, async (given) => {
    const { engine, documents, session: reader, find } = await documentsDatabase();
    const index = { key: documentOf({ a: 1 }), isUnique: true };
    if (given.length % 2 === 0) await documents.createIndexes(reader.context, "b", [index]);
    const sessions = [0, 1, 2].map(() => engine.openSession());
    const run = async (session: Session, { kind, id, a }: Step): Promise<void> => {
      const { transaction } = session;
      const request = { bucket: "b", filter: documentOf({ _id: id }), isMulti: false };
      if (kind === "insert") {
        await documents.insert(session.context, {
          bucket: "b",
          documents: [encodeObject({ _id: id, a })],
        });
      } else if (kind === "update") {
        await documents.update(session.context, {
          ...request,
          update: documentOf({ $set: { a } }),
        });
      } else if (kind === "delete") await documents.delete(session.context, request);
      else if (kind === "index") await documents.createIndexes(session.context, "b", [index]);
      else if (kind === "commit") {
        if (transaction !== undefined) await session.commit(transaction);
      } else if (transaction === undefined) {
        await session.begin();
        session.snapshotReads = kind === "snapshot";
      }
    };
    for (const step of given) {
      await run(sessions[step.who] as Session, step).catch((error: unknown) => {
        if (!isRefusal(error)) throw error;
      });
    }
    for (const session of sessions) await session.settled();
    const values = (await find()).map((each) => (each as { a: number }).a);
    const hasIndex = documents.findBucket(reader.context, "b") !== undefined;
    const isUnique = hasIndex && documents.listIndexes(reader.context, "b").length > 0;
    if (isUnique) assert.deepEqual(values.toSorted(), [...new Set(values)].toSorted());
    await engine.close();
  });
  await fc.assert(property, { numRuns: rounds(300, 20_000) });
});

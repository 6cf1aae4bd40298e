/** A build ends with exactly the entries of the documents, whatever happens between its steps. */
import { test } from "node:test";
import * as fc from "fast-check";
import { CronosError, isCronosError } from "../../base/errors.ts";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf, encodeObject } from "../../../test/support/documents-fixture.ts";
import { EngineFixture, waitForIdle } from "../../../test/support/engine-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { rounds } from "../../../test/support/torture.ts";

const bucket = "b";
const COUNT = 520;

const steps = fc.array(
  fc.record({
    kind: fc.constantFrom("update", "update", "delete", "insert", "hold", "commit", "lose"),
    id: fc.nat(12).map((id) => id * 40),
    a: fc.nat(2),
  }),
  { minLength: 20, maxLength: 40 },
);

const fieldsOf = (a: number) => ({ a: [a, a + 1], text: `word${a} common`, at: [a, 0] });
const keys = [{ a: 1 }, { text: "text" }, { at: "2d" }];

test("writes, transactions and lost records between the steps of a build", async (t) => {
  const property = fc.asyncProperty(steps, fc.constantFrom(...keys), async (given, key) => {
    const fixture = await EngineFixture.start(t, { clock: (start) => new TickingClock(start) });
    const { engine } = fixture;
    const { documents } = engine;
    const own = engine.openSession();
    const held = engine.openSession();
    const rows = numberedDocuments(COUNT, (id) => fieldsOf(id % 3)).map(encodeObject);
    await documents.insert(own.context, { bucket, documents: rows });
    documents.beginIndexes(own.context, bucket, [{ key: documentOf(key) }]);
    await own.settled();
    const run = async ({ kind, id, a }: (typeof given)[number]): Promise<unknown> => {
      const session = kind === "hold" ? held : engine.openSession();
      const request = { bucket, filter: documentOf({ _id: id }), isMulti: false };
      if (kind === "lose") return fixture.failAppend(new CronosError("IO", "Disk is gone"));
      if (kind === "commit") return held.transaction && held.commit(held.transaction);
      if (kind === "delete") return documents.delete(session.context, request);
      if (kind === "hold" && held.transaction === undefined) await held.begin();
      const update = documentOf({ $set: fieldsOf(a) });
      return documents.update(session.context, { ...request, update, isUpsert: kind === "insert" });
    };
    for (const step of given) {
      await run(step).catch((error: unknown) => {
        if (!isCronosError(error, "CONFLICT") && !isCronosError(error, "IO")) throw error;
      });
      await waitForIdle(1);
      // Ends the retry delay of a build whose log record was lost.
      await fixture.clock.advance(1_000);
    }
    while (documents.counts().indexBuilds > 0) await fixture.advance(1_000);
    checkDocumentRows(engine.openSession().view());
    await engine.close();
  });
  await fc.assert(property, { numRuns: rounds(6, 300) });
});

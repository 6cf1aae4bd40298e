import assert from "node:assert/strict";
import { test } from "node:test";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";
import { documentOf } from "../../../../test/support/documents-fixture.ts";

test("$near switches to a short source of another condition and keeps the distance order", async () => {
  const { engine, documents, session, insert, find } = await documentsDatabase();
  const keys = [{ at: "2d" }, { isOpen: 1 }];
  await documents.createIndexes(
    session.context,
    "b",
    keys.map((key) => ({ key: documentOf(key) })),
  );
  const isOpen = (id: number): boolean => id >= 480 || id % 100 === 0;
  const rows = numberedDocuments(500, (id) => ({ at: [(500 - id) / 10, 0], isOpen: isOpen(id) }));
  await insert(...rows);
  const filter = { at: { $near: [0, 0] }, isOpen: true };
  assert.deepEqual(await find(filter), rows.filter((row) => row["isOpen"]).toReversed());
  const request = { bucket: "b", filter: documentOf(filter), isRun: true };
  const { documentsExamined = 0 } = await documents.explain(session.context, request);
  assert.ok(documentsExamined < 100, `${documentsExamined} documents`);
  await engine.close();
});

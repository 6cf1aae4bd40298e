import { test } from "node:test";
import { checkDocumentRows } from "../../../test/support/document-rows.ts";
import { documentsDatabase, numberedDocuments } from "../../../test/support/documents-database.ts";
import { documentOf } from "../../../test/support/documents-fixture.ts";
import { TickingClock } from "../../../test/support/ticking-clock.ts";
import { until } from "../../../test/support/until.ts";
import { lastIdKeyReadByBackfill } from "./index-backfill.ts";
import { readIndexBuildPosition } from "./rebuilt-index.ts";

test("a batch does not add the entries of documents that changed after it read them", async () => {
  const database = await documentsDatabase(new TickingClock());
  const { engine, documents, session, insert, update, remove } = database;
  await insert(...numberedDocuments(1_000, (a) => ({ a })));
  const building = documents.createIndexes(session.context, "b", [{ key: documentOf({ a: 1 }) }]);
  const isAhead = (): boolean => {
    const [index] = documents.listIndexes(session.context, "b");
    const view = session.view();
    const reached = index && readIndexBuildPosition(view, index);
    return reached !== undefined && (lastIdKeyReadByBackfill(view, index?.id ?? 0) ?? "") > reached;
  };
  await until(isAhead, { everyTurn: true });
  await remove({ _id: { $lt: 200, $mod: [3, 0] } });
  await update({ _id: { $lt: 200 } }, { $inc: { a: 5_000 } });
  await update({ _id: { $lt: 200, $mod: [3, 1] } }, { $inc: { a: -5_000 } });
  await building;
  checkDocumentRows(session.view());
  await engine.close();
});

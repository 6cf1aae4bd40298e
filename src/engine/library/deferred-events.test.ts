import assert from "node:assert/strict";
import { test } from "node:test";
import { openLibrary } from "../../../test/support/library-database.ts";
import { must } from "../../base/assert.ts";

test("an event is stored as it was at the call, though its objects are reused", async (t) => {
  const db = await openLibrary(t);
  const event = { topic: "t", id: "", payload: Buffer.alloc(1), meta: { n: "" } };
  await db.transact(async (tx) => {
    for (const id of ["a", "b"]) {
      event.id = event.meta.n = id;
      event.payload.write(id);
      await tx.events.publish(event);
    }
    await tx.events.cancel({ topic: "not there yet", ids: ["a"] });
  });
  const { payload, meta } = must(await db.events.get("t", "a"));
  assert.deepEqual([String(payload), meta], ["a", { n: "a" }]);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import {
  documentsDatabase,
  numberedDocuments,
} from "../../../../test/support/documents-database.ts";
import { mongoFixture } from "../../../../test/support/mongo-fixture.ts";
import { TickingClock } from "../../../../test/support/ticking-clock.ts";

test("validate ends at its maxTimeMS", async (t) => {
  const { engine, session, insert } = await documentsDatabase(new TickingClock());
  const fixture = await mongoFixture({ engine });
  const socket = fixture.connect();
  t.after(async () => {
    socket.close();
    await fixture.close();
    await engine.close();
  });
  await insert(...numberedDocuments(2_000));
  await session.settled();
  const validate = (maxTimeMS: number) => socket.ask({ validate: "b", maxTimeMS, $db: "global" });
  assert.equal((await validate(1))?.["codeName"], "MaxTimeMSExpired");
  for (const ms of [0, 1_000_000]) assert.equal((await validate(ms))?.["valid"], true);
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { mongoCommandRunner } from "../../../../test/support/mongo-fixture.ts";

const rename = { renameCollection: "test.c", to: "test.d", $db: "admin" };
const ends = [
  [[{ drop: "c" }], /^collection dropped/],
  [[{ drop: "c" }, { create: "c" }], /^collection dropped/],
  [[{ dropDatabase: 1 }], /^collection dropped/],
  [[rename], /^collection renamed from 'test.c' to 'test.d'/],
] as const;

for (const [commands, text] of ends) {
  const names = commands.map((command) => Object.keys(command)[0]).join(" and ");
  test(`cursors of a collection and of its views end with ${names}`, async (t) => {
    const ask = await mongoCommandRunner(t);
    await ask({ insert: "c", documents: [{}, {}, {}] });
    await ask({ create: "v", viewOn: "c", pipeline: [] });
    const open = async (collection: string, command: object) => {
      const { cursor } = await ask({ ...command });
      return { getMore: (cursor as { id: bigint }).id, collection };
    };
    const cursors = [
      await open("c", { find: "c", batchSize: 1 }),
      await open("c", { aggregate: "c", pipeline: [], cursor: { batchSize: 0 } }),
      await open("v", { find: "v", batchSize: 1 }),
    ];
    for (const command of commands) await ask(command);
    for (const getMore of cursors) {
      const { codeName, errmsg } = await ask(getMore);
      assert.equal(codeName, "QueryPlanKilled");
      assert.match(String(errmsg), text);
      assert.equal((await ask(getMore))["codeName"], "CursorNotFound");
    }
  });
}

import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, mongoFixture, opMsg } from "../../../test/support/mongo-fixture.ts";
import type { BsonDocument } from "../../bson/types.ts";

test("serverStatus has the operations and bytes that mongostat shows", async (t) => {
  const fixture = await mongoFixture();
  t.after(() => fixture.close());
  const socket = fixture.connect();
  const commands = [
    { insert: "c", documents: [bson({ _id: 1 }), bson({ _id: 2 })] },
    { update: "c", updates: [bson({ q: bson({ _id: 1 }), u: bson({ a: 1 }) })] },
    { delete: "c", deletes: [bson({ q: bson({}), limit: 1 })] },
    { find: "c" },
    { serverStatus: 1 },
  ];
  let bytesIn = 0;
  let bytesOut = 0;
  for (const command of commands) {
    const message = opMsg({ ...command, $db: "test" });
    socket.send(message);
    bytesIn += message.length;
    bytesOut += (await socket.message())?.length ?? 0;
  }
  const status = await socket.ask({ serverStatus: 1 });
  assert.ok(status !== undefined);
  bytesIn += opMsg({ serverStatus: 1, $db: "test" }).length;
  const numbers = (name: string) => [...(status[name] as BsonDocument).values()].map(Number);
  assert.deepEqual(numbers("opcounters"), [2, 1, 1, 1, 0, 2]);
  assert.deepEqual(numbers("network"), [bytesIn, bytesOut, 6]);
  socket.close();
});

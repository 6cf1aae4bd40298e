import assert from "node:assert/strict";
import { test } from "node:test";
import { bson, toPlain } from "../../../../test/support/documents-fixture.ts";
import { mongoFixture, opMsg } from "../../../../test/support/mongo-fixture.ts";
import { until } from "../../../../test/support/until.ts";

const size = { $size: { $range: [0, "$$this"] } };
const sizes = { $map: { input: { $range: [0, 1_000_000] }, in: size } };
const endless = bson([{ $documents: [{}] }, { $project: { n: { $max: sizes } } }]);

test("currentOp filters operations, and a read ends when its client disconnects", async (t) => {
  const fixture = await mongoFixture();
  const operator = fixture.connect();
  const idle = fixture.connect();
  const busy = fixture.connect();
  t.after(() => {
    for (const socket of [operator, idle]) socket.close();
    return fixture.close();
  });
  const names = async (filter: Record<string, unknown>): Promise<readonly string[]> => {
    const command = bson({ currentOp: 1, ...filter, $db: "admin" }) as Map<string, never>;
    const answer = await operator.ask(Object.fromEntries(command));
    const all = toPlain(answer?.["inprog"]) as { command: object }[];
    return all.map((each) => Object.keys(each.command)[0] ?? "").sort();
  };
  await idle.ask({ ping: 1 });
  busy.send(opMsg({ aggregate: 1, pipeline: endless, cursor: new Map(), $db: "shop" }));
  const slow = { ns: "shop.$cmd", microsecs_running: { $gt: 20_000 } };
  await until(async () => (await names(slow)).length === 1);
  assert.deepEqual(await names({}), ["aggregate", "currentOp"]);
  assert.deepEqual(await names({ $all: true }), ["aggregate", "currentOp", "ping"]);
  assert.deepEqual(await names({ ns: "no.such" }), []);
  busy.close();
  await until(async () => (await names(slow)).length === 0);
});

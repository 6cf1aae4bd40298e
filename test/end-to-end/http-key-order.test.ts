import assert from "node:assert/strict";
import { test } from "node:test";
import { serveHttpJobs } from "../support/http-jobs.ts";
import { groupSelector, orderedLimits } from "../support/ordered-group.ts";

test("over HTTP a group is ordered, a key is postponed, and blocked keys are listed", async (t) => {
  const { engine, ask } = await serveHttpJobs(t);
  const { events } = engine;
  const publish = (id: string) => {
    return events.publish({ topic: "t", id, payload: "x", meta: { k: id.charAt(0) } });
  };
  await publish("a1");
  const deliveries = events.subscribe(groupSelector)[Symbol.asyncIterator]();
  const nextPath = async (): Promise<string> => {
    const { deliveryId } = (await deliveries.next()).value as { deliveryId: string };
    return `POST deliveries/${encodeURIComponent(deliveryId)}`;
  };
  const first = await nextPath();
  const postpone = () => ask(`${first}/postpone`, { delayMs: 3_600_000, key: true });
  assert.equal((await postpone())[0], 400);
  await ask("PUT topics/t/groups/g/limits", orderedLimits);
  assert.equal((await postpone())[0], 200);
  await events.cancel({ topic: "t", ids: ["a1"] });
  await publish("a2");
  await publish("b1");
  await ask(`${await nextPath()}/nack`, { final: true });
  const items = [{ key: "b", id: "b1", waiting: 0 }];
  assert.deepEqual(await ask("GET topics/t/groups/g/blocked-keys"), [200, { items }]);
});

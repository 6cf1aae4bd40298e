import assert from "node:assert/strict";
import { bucketScenario } from "../../../../test/support/bucket-client.ts";
import { until } from "../../../../test/support/until.ts";

interface Changes {
  readonly token: string;
  readonly changes: readonly Readonly<Record<string, unknown>>[];
}

bucketScenario("BUCKET.WATCH returns changes from a token on", async (client, connect) => {
  const writer = await connect();
  await writer.ask("BUCKET.CREATE", "b");
  const watch = async (...options: readonly unknown[]) => {
    return (await client.ask("BUCKET.WATCH", "b", ...options)) as Changes;
  };
  const { token, changes } = await watch("TIMEOUT", 0);
  assert.deepEqual(changes, []);
  await writer.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 });
  await writer.ask("BUCKET.UPDATE", "b", {}, { $set: { n: 2 } });
  await writer.ask("BUCKET.INSERT", "other", "DOCS", { n: 3 });
  await writer.ask("BUCKET.DELETE", "b", {});
  const first = await watch("AFTER", token, "COUNT", 2);
  assert.deepEqual(
    first.changes.map(({ operation }) => operation),
    ["insert", "update"],
  );
  assert.deepEqual(first.changes[1]?.["updated"], { n: 2 });
  const rest = await watch("AFTER", first.token);
  assert.deepEqual(
    rest.changes.map(({ operation }) => operation),
    ["delete"],
  );
});

bucketScenario("BUCKET.WATCH waits for a change", async (client, connect) => {
  const writer = await connect();
  await writer.ask("BUCKET.CREATE", "b");
  const waiting = client.ask("BUCKET.WATCH", "*", "TIMEOUT", 60_000);
  // The watch starts only when the server has read the command.
  const clients = () => writer.ask("INFO", "clients");
  await until(async () => String(await clients()).includes("blocked_clients:1"));
  await writer.ask("BUCKET.INSERT", "b", "DOCS", { n: 1 });
  const { changes } = (await waiting) as Changes;
  assert.deepEqual(
    changes.map(({ bucket }) => bucket),
    ["b"],
  );
});

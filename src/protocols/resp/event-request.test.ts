import assert from "node:assert/strict";
import { test } from "node:test";
import type { TestContext } from "node:test";
import { respDatabase } from "../../../test/support/resp-database.ts";

const noKey =
  "-NOPERM this user has no permissions to access one of the keys used as arguments\r\n";
const noNamespace = "-NOPERM this user has no permissions to access the namespace\r\n";
const later = "9000000000000";

async function bobAnd(t: TestContext, rules: string) {
  const database = await respDatabase();
  t.after(() => database.close());
  const admin = await database.connect();
  const bob = await database.connect();
  await admin.check(`ACL SETUSER bob on nopass +@all ${rules}`, "+OK\r\n");
  await bob.check("AUTH bob any", "+OK\r\n");
  const { engine } = database;
  /** Returns the id of an unsettled delivery. */
  const take = async (namespace: string, topic: string): Promise<string> => {
    const events = engine.eventsOf(namespace);
    await events.publish({ topic, id: "1", at: 1, payload: "x" });
    const wait = events.takeEncoded({ topic, group: "g", count: 1, waitMs: Infinity });
    return (await wait.taken)[0]?.deliveryId ?? "";
  };
  return { engine, admin, bob, take };
}

test("eventRequest: settling a delivery needs permission for its topic and namespace", async (t) => {
  const { engine, admin, bob, take } = await bobAnd(t, "~mail");
  await engine.namespaces.create("shop");
  const rows = [
    ["global", "secret", noKey, "%R~secret"],
    ["shop", "mail", noNamespace, "ns:shop"],
  ] as const;
  for (const [namespace, topic, refusal, rule] of rows) {
    const id = await take(namespace, topic);
    await bob.check(`EVENT.ACK ${id}`, refusal);
    await bob.check(`EVENT.ACK unknown ${id}`, refusal);
    await bob.check(`EVENT.NACK ${id}`, refusal);
    await bob.check(`EVENT.POSTPONE ${id} 5`, refusal);
    await bob.check(`EVENT.EXTEND ${id} 5`, refusal);
    admin.ask(`ACL DRYRUN bob EVENT.ACK ${id}`);
    await admin.match(/This user has no permissions to access the '\w+' (key|namespace)\r\n$/);
    await bob.check("MULTI", "+OK\r\n");
    await bob.check(`EVENT.ACK ${id}`, refusal);
    await bob.check("EXEC", "-EXECABORT Transaction discarded because of previous errors.\r\n");
    await bob.check("BEGIN", "+OK\r\n");
    await bob.check(`EVENT.ACK ${id}`, refusal);
    await bob.check("ROLLBACK", "+OK\r\n");
    await admin.check(`ACL SETUSER bob ${rule}`, "+OK\r\n");
    await bob.check(`EVENT.EXTEND ${id} 60000`, ":60000\r\n");
    await bob.check(`EVENT.ACK ${id}`, ":1\r\n");
  }
  const { entries } = engine.users.denials;
  assert.ok(entries.some(({ entry }) => entry.reason === "key" && entry.object === "secret"));
});

test("eventRequest: a user who may not cancel events may not replace them either", async (t) => {
  const { bob } = await bobAnd(t, "-event.cancel ~mail");
  const refusal = "-NOPERM this user has no permissions to run the 'event.cancel' command\r\n";
  const rows = [
    [`EVENT.PUBLISH mail 1 AT ${later} x REPLACE`, refusal],
    [`EVENT.PUBLISH mail 1 AT ${later} x PRIORITY 1 replace`, refusal],
    [`EVENT.PUBLISH mail 1 AT ${later} x META REPLACE REPLACE`, "*8\r\n"],
  ] as const;
  for (const [command, reply] of rows) {
    bob.ask(command);
    await bob.expect(reply);
  }
});

import { test } from "node:test";
import { respDatabase, serveResp } from "../../../../test/support/resp-database.ts";
import { respScenario } from "../../../../test/support/resp-fixture.ts";
import { open } from "../../../engine/open/open.ts";
import { RealClock } from "../../../ports/real-clock.ts";

respScenario(
  "CONFIG GET finds by patterns, CONFIG SET changes all or nothing",
  async (_, client) => {
    await client.check("CONFIG GET maxmemor?", "*2\r\n$9\r\nmaxmemory\r\n$1\r\n0\r\n");
    await client.check("CONFIG SET notify-keyspace-events KEA", "+OK\r\n");
    const notify = "CONFIG GET notify-keyspace-events";
    await client.check(notify, "*2\r\n$22\r\nnotify-keyspace-events\r\n$3\r\nAKE\r\n");
    client.ask("CONFIG SET slowlog-max-len 5 notify-keyspace-events q");
    await client.match(/^-ERR CONFIG SET failed \(possibly related to argument 'notify-key/);
    await client.check(
      "CONFIG GET slowlog-max-len",
      "*2\r\n$15\r\nslowlog-max-len\r\n$3\r\n128\r\n",
    );
    await client.check(notify, "*2\r\n$22\r\nnotify-keyspace-events\r\n$3\r\nAKE\r\n");
    client.ask("CONFIG SET constructor x");
    await client.match(/^-ERR Unknown option or number of arguments for CONFIG SET - 'constr/);
    await client.check("CONFIG SET maxmemory 0 appendonly yes", "+OK\r\n");
    client.ask("CONFIG SET port 1");
    await client.match(/^-ERR CONFIG SET failed .* - can't set immutable config\r\n$/);
    await client.check(
      "CONFIG SET a",
      "-ERR wrong number of arguments for 'config|set' command\r\n",
    );
  },
);

const failed = "-ERR CONFIG SET failed (possibly related to argument 'requirepass') - ";

test("CONFIG SET requirepass replaces the default user's passwords, and is redacted", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const admin = await database.connect();
  const shows = (text: string): Promise<void> => {
    const reply = `*2\r\n$11\r\nrequirepass\r\n$${text.length}\r\n${text}\r\n`;
    return admin.check("CONFIG GET requirepass", reply);
  };
  await shows("");
  await admin.check("ACL SETUSER default >old", "+OK\r\n");
  await admin.check(["CONFIG", "SET", "requirepass", "a\0\xff"], "+OK\r\n");
  await shows("(redacted)");
  // Some programs write back the value that they have read.
  await admin.check("CONFIG SET requirepass (redacted)", "+OK\r\n");
  const client = await database.connect();
  await client.check("PING", "-NOAUTH Authentication required.\r\n");
  client.ask("AUTH old");
  await client.match(/^-WRONGPASS.*\r\n$/);
  await client.check(["AUTH", "a\0\xff"], "+OK\r\n");
  await admin.check(["CONFIG", "SET", "requirepass", ""], "+OK\r\n");
  await (await database.connect()).check("PING", "+PONG\r\n");
  await admin.check(
    "CONFIG SET requirepass (redacted)",
    `${failed}(redacted) is what CONFIG GET shows, not a password\r\n`,
  );
  await shows("");
});

test("CONFIG SET requirepass: a rejected command changes nothing", async (t) => {
  const database = await respDatabase();
  t.after(() => database.close());
  const admin = await database.connect();
  const bob = await database.connect();
  await admin.check("CONFIG SET requirepass secret", "+OK\r\n");
  await admin.check("ACL SETUSER bob on nopass +config", "+OK\r\n");
  await bob.check("AUTH bob x", "+OK\r\n");
  bob.ask("CONFIG SET requirepass mine");
  await bob.match(/^-NOPERM .* 'acl\|setuser' command\r\n$/);
  admin.ask("CONFIG SET requirepass other slowlog-max-len x");
  await admin.match(/^-ERR CONFIG SET failed .*'slowlog-max-len'.*\r\n$/);
  admin.ask("MULTI", "CONFIG SET requirepass other", "EXEC");
  await admin.expect("+OK\r\n+QUEUED\r\n*1\r\n");
  await admin.expect(`${failed}it cannot be changed within a transaction\r\n`);
  database.engine.users.publicAddress = "0.0.0.0:5484";
  admin.ask(["CONFIG", "SET", "slowlog-max-len", "5", "requirepass", ""]);
  await admin.match(/^-ERR CONFIG SET failed .* - other machines could reach 0.0.0.0:5484.*\r\n$/);
  await admin.check("CONFIG GET slowlog-max-len", "*2\r\n$15\r\nslowlog-max-len\r\n$3\r\n128\r\n");
  await bob.check("AUTH secret", "+OK\r\n");
});

test("CONFIG GET appendfsync shows whether writes are acknowledged before their sync", async (t) => {
  for (const [fsyncMode, shown] of [
    ["batch", "always"],
    ["periodic", "everysec"],
  ] as const) {
    const database = await serveResp(
      await open(":memory:", { settings: { fsyncMode } }),
      new RealClock(),
    );
    t.after(() => database.close());
    const client = await database.connect();
    await client.check(
      "CONFIG GET appendfsync",
      `*2\r\n$11\r\nappendfsync\r\n$${shown.length}\r\n${shown}\r\n`,
    );
  }
});

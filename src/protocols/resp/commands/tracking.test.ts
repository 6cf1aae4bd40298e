import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import type { RespConnection } from "../../../../test/support/resp-connection.ts";
import { until } from "../../../../test/support/until.ts";

type Database = Awaited<ReturnType<typeof respDatabase>>;

function scenario(
  name: string,
  run: (client: RespConnection, other: RespConnection, database: Database) => Promise<void>,
): void {
  test(name, async () => {
    const database = await respDatabase();
    try {
      await run(await database.connect(), await database.connect(), database);
    } finally {
      await database.close();
    }
  });
}

const ok = "+OK\r\n";
const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const array = (keys: readonly string[]): string => `*${keys.length}\r\n${keys.map(bulk).join("")}`;
const invalid = (...keys: string[]): string => `>2\r\n${bulk("invalidate")}${array(keys)}`;
const message = (...keys: string[]): string => {
  return `*3\r\n${bulk("message")}${bulk("__redis__:invalidate")}${array(keys)}`;
};

async function version3(client: RespConnection): Promise<void> {
  client.ask("HELLO 3");
  await client.match(/modules\r\n\*0\r\n$/);
}

scenario(
  "CLIENT TRACKING pushes an invalidation in RESP3 when a key that was read changes",
  async (a, b) => {
    await version3(a);
    await a.check("CLIENT TRACKING ON", ok);
    a.ask("SET k 1", "GET k", "HGET h f", "GET other");
    await a.match(/_\r\n_\r\n(?:>[^]*k\r\n)?$/);
    a.ask("GET k");
    await a.match(/\$1\r\n1\r\n$/);
    await b.check("MSET k 2 k3 3", ok);
    await a.expect(invalid("k"));
    await b.check("SET k 3", ok);
    await b.check("HSET h f v", ":1\r\n");
    await a.expect(invalid("h"));
    await a.check("GET k", bulk("3"));
    a.ask("MULTI", "INCR k", "GET other", "EXEC");
    await a.expect(`${ok}+QUEUED\r\n+QUEUED\r\n*2\r\n:4\r\n_\r\n${invalid("k")}`);
    await a.check("GET k", bulk("4"));
    await b.check("FLUSHDB", ok);
    await a.expect(`>2\r\n${bulk("invalidate")}_\r\n`);
    await a.check("GET k", "_\r\n");
    await a.check("CLIENT TRACKING OFF", ok);
    await b.check("SET k 1", ok);
    await a.check("PING", "+PONG\r\n");
  },
);

scenario(
  "CLIENT TRACKING redirects to a RESP2 client that is subscribed",
  async (a, b, { connect }) => {
    const listener = await connect();
    listener.ask("CLIENT ID", "SUBSCRIBE __redis__:invalidate");
    await listener.match(/^:3\r\n[^]*:1\r\n$/);
    await a.check("CLIENT TRACKING ON REDIRECT 3 NOLOOP", ok);
    await a.check("CLIENT GETREDIR", ":3\r\n");
    await a.check("MGET a b c", "*3\r\n$-1\r\n$-1\r\n$-1\r\n");
    await a.check("SET a 1", ok);
    await b.check("SET b 1", ok);
    await b.check("SET c 1 PX 1", ok);
    await listener.expect(message("b") + message("c"));
    await a.check("CLIENT TRACKING OFF", ok);
    await a.check("CLIENT TRACKING ON BCAST REDIRECT 3 PREFIX a: PREFIX b:", ok);
    await b.check("MSET a:1 1 b:1 1 c:1 1 a:2 1", ok);
    await listener.expect(message("a:1", "a:2") + message("b:1"));
    listener.ask("QUIT");
    await listener.match(/OK\r\n$/);
    await version3(a);
    await b.check("SET a:1 2", ok);
    await a.expect(`>2\r\n${bulk("tracking-redir-broken")}:3\r\n`);
    const flags = ["on", "bcast", "broken_redirect"].map(bulk).join("");
    const info = `%3\r\n${bulk("flags")}~3\r\n${flags}`;
    const rest = `${bulk("redirect")}:3\r\n${bulk("prefixes")}${array(["a:", "b:"])}`;
    await a.check("CLIENT TRACKINGINFO", info + rest);
  },
);

scenario("CLIENT CACHING chooses what is tracked", async (a, b) => {
  await version3(a);
  await a.check("CLIENT TRACKING ON OPTIN", ok);
  a.ask("GET a", "CLIENT CACHING YES", "GET b", "GET c", "CLIENT CACHING YES", "MULTI", "GET d");
  a.ask("GET e", "EXEC", "GET f");
  await a.match(/\*2\r\n_\r\n_\r\n_\r\n$/);
  await b.check("MSET a 1 b 1 c 1 d 1 e 1 f 1", ok);
  await a.expect(invalid("b") + invalid("d") + invalid("e"));
  a.ask("CLIENT TRACKING OFF", "CLIENT TRACKING ON OPTOUT", "CLIENT CACHING NO", "GET a", "GET b");
  await a.match(/\$1\r\n1\r\n\$1\r\n1\r\n$/);
  await b.check("MSET a 1 b 1", ok);
  await a.expect(invalid("b"));
});

scenario(
  "CLIENT TRACKING handles in-flight writes and reads from old snapshots",
  async (a, b, { log, server }) => {
    await version3(a);
    const { counts } = server.clients;
    const before = counts.commands;
    log.hold();
    b.ask("SET k 1", "PING");
    await until(() => counts.commands === before + 2);
    a.ask("ECHO a");
    await a.expect(bulk("a"));
    a.ask("CLIENT TRACKING ON", "GET k");
    await until(() => server.clients.all.some(({ facts }) => facts["cmd"] === "get"));
    log.release();
    await a.expect(`${ok}${bulk("1")}`);
    await a.check("BEGIN", ok);
    await b.match(/PONG\r\n$/);
    await b.check("SET k 2", ok);
    a.ask("GET k");
    await a.match(/^(?:>2[^]*)?\$1\r\n1\r\n>2[^]*\$1\r\nk\r\n$/);
    await a.check("ROLLBACK", ok);
  },
);

const off =
  "before disabling tracking for this client, and then re-enabling it with a different mode.";
const refusals: Readonly<Record<string, string>> = {
  "ON PREFIX a": "PREFIX option requires BCAST mode to be enabled",
  "ON BCAST OPTIN": "OPTIN and OPTOUT are not compatible with BCAST",
  "ON REDIRECT 99": "The client ID you want redirect to does not exist",
  "ON REDIRECT x": "value is not an integer or out of range",
  "ON REDIRECT": "syntax error",
  maybe: "syntax error",
  ON: `You can't switch BCAST mode on/off ${off}`,
  "ON BCAST PREFIX ab":
    "Prefix 'ab' overlaps with an existing prefix 'a'. Prefixes for a single client must not " +
    "overlap.",
  "ON BCAST PREFIX x PREFIX xy":
    "Prefix 'x' overlaps with another provided prefix 'xy'. Prefixes for a single client must " +
    "not overlap.",
};

scenario("CLIENT TRACKING rejects incompatible options", async (client, other) => {
  const both = "-ERR You can't specify both OPTIN mode and OPTOUT mode\r\n";
  await other.check("CLIENT TRACKING ON OPTIN OPTOUT", both);
  await client.check("CLIENT TRACKING ON BCAST PREFIX a", ok);
  for (const [options, error] of Object.entries(refusals)) {
    await client.check(`CLIENT TRACKING ${options}`, `-ERR ${error}\r\n`);
  }
  client.ask("CLIENT CACHING YES", "CLIENT TRACKING OFF", "CLIENT CACHING YES");
  await client.match(/^-ERR .* only valid when [^]*\+OK\r\n-ERR .* called only when [^]*\n$/);
});

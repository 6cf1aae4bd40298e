import assert from "node:assert/strict";
import { test } from "node:test";
import { respDatabase } from "../../../../test/support/resp-database.ts";
import type { RespConnection } from "../../../../test/support/resp-connection.ts";

type Database = Awaited<ReturnType<typeof respDatabase>>;

function scenario(
  name: string,
  run: (client: RespConnection, database: Database) => Promise<void>,
): void {
  test(name, async () => {
    const database = await respDatabase();
    try {
      await run(await database.connect(), database);
    } finally {
      await database.close();
    }
  });
}

scenario("INFO counts calls, refusals, failures and errors", async (client) => {
  client.ask("CLIENT PAUSE 5 WRITE", "SET k x", "GET k", "GET k", "GET", "INCR k", "HGET k f");
  client.ask("CONFIG GET port", "FOO");
  client.ask("MULTI", "GET k", "INCR k", "EXEC", "MULTI", "SET", "EXEC", "INFO all");
  const text = await client.match(/# Keyspace\r\ndb0[^]*\r\n$/);
  const counted = (name: string): unknown => {
    const numbers = "calls=(\\d+),.*ed_calls=(\\d+),.*=(\\d+)\r";
    return new RegExp(`cmdstat_${name}:${numbers}`).exec(text)?.slice(1).map(Number);
  };
  assert.deepEqual(counted("get"), [3, 1, 0]);
  assert.deepEqual(counted("incr"), [2, 0, 2]);
  assert.deepEqual(counted("set"), [1, 1, 0]);
  assert.deepEqual(counted("exec"), [2, 0, 1]);
  assert.deepEqual(counted("config\\|get"), [1, 0, 0]);
  assert.match(text, /errorstat_ERR:count=5\r\nerrorstat_WRONGTYPE:count=1\r\n/);
  assert.match(text, /total_error_replies:7\r\nexpired_keys:0\r\n/);
  assert.match(text, /latency_percentiles_usec_set:p50=\d+\.\d{3},p99=/);
  assert.match(text, /# CPU\r\nused_cpu_sys:\d+\.\d{6}\r\n/);
  client.ask("CONFIG RESETSTAT", "INFO commandstats errorstats");
  await client.match(/# Commandstats\r\ncmdstat_config\|resetstat.*\r\n\r\n# Errorstats\r\n\r\n$/);
});

scenario("LATENCY HISTOGRAM shows the commands that are named", async (client) => {
  await client.check("LATENCY HISTOGRAM", "*0\r\n");
  client.ask("SET a 1", "SET b 2", "CLIENT ID", "CLIENT GETNAME");
  await client.match(/\$-1\r\n$/);
  client.ask("LATENCY HISTOGRAM nothing SET");
  await client.match(/^\*2\r\n\$3\r\nset\r\n\*4\r\n\$5\r\ncalls\r\n:2\r\n\$14\r\nhistogram_usec/);
  client.ask("LATENCY HISTOGRAM client", "LATENCY HISTOGRAM client|id", "ECHO end");
  const text = await client.match(/end\r\n$/);
  assert.deepEqual(text.match(/client\|\w+/g), ["client|id", "client|getname", "client|id"]);
});

scenario("LATENCY shows events above the threshold", async (client, { server }) => {
  await client.check("CONFIG SET latency-monitor-threshold 100", "+OK\r\n");
  const { latency } = server.clients;
  latency.add("command", 250);
  const { at } = latency.history("command")[0] ?? {};
  const event = `*4\r\n$7\r\ncommand\r\n:${at}\r\n:250\r\n:250\r\n`;
  await client.check("LATENCY LATEST", `*1\r\n${event}`);
  await client.check("LATENCY HISTORY command", `*1\r\n*2\r\n:${at}\r\n:250\r\n`);
  client.ask("LATENCY GRAPH command", "LATENCY DOCTOR");
  await client.match(/command - high 250 ms[^]*\n#\n\|\n\|\n\|\n[^]*slow in 1 s, at most 250 ms/);
  await client.check("LATENCY GRAPH x", "-ERR No samples available for event 'x'\r\n");
  await client.check("LATENCY RESET x command", ":1\r\n");
  await client.check("LATENCY LATEST", "*0\r\n");
});

scenario("SLOWLOG has the commands of EXEC, not EXEC", async (client) => {
  await client.check("CONFIG SET slowlog-log-slower-than 0", "+OK\r\n");
  client.ask("SLOWLOG RESET", "MULTI", "SET k 1", "EXEC", "GET", "SLOWLOG GET -1");
  const text = await client.match(/127\.0\.0\.1[^]*RESET[^]*127\.0\.0\.1:\d+\r\n\$0\r\n\r\n$/);
  const words = text.match(/(?<=\n\$\d\r\n)[A-Z]+(?=\r)/g);
  assert.deepEqual(words, ["SET", "MULTI", "SLOWLOG", "RESET"]);
});

scenario("MONITOR shows executed commands until RESET", async (monitor, { connect }) => {
  await monitor.check("MONITOR", "+OK\r\n");
  const client = await connect();
  client.ask(["SET", 'a"b', "\r\n\u0001\\"], "CONFIG GET port", "GET", "AUTH default secret");
  client.ask("MULTI", "GET k", "EXEC");
  const text = await monitor.match(/"EXEC"\r\n$/);
  const lines = text.trimEnd().split("\r\n");
  assert.ok(
    lines.every((line) => /^\+\d{10}\.\d{6} \[0 127\.0\.0\.1:\d+\] "/.test(line)),
    text,
  );
  assert.deepEqual(
    lines.map((line) => line.replace(/^.*?\] /, "")),
    [
      String.raw`"SET" "a\"b" "\r\n\x01\\"`,
      '"AUTH" "(redacted)" "(redacted)"',
      '"MULTI"',
      '"GET" "k"',
      '"EXEC"',
    ],
  );
  monitor.ask("RESET");
  await monitor.match(/\+RESET\r\n/);
  client.ask("PING", "CLIENT LIST");
  assert.doesNotMatch(await client.match(/id=2 [^]*\n\r\n$/), /flags=O/);
  await monitor.check("ECHO a", "$1\r\na\r\n");
});

scenario(
  "the notification classes n and m report new keys and key misses",
  async (client, { connect }) => {
    await client.check("CONFIG SET notify-keyspace-events E$nmg", "+OK\r\n");
    const listener = await connect();
    listener.ask("PSUBSCRIBE __keyevent@0__:*");
    await listener.match(/:1\r\n$/);
    client.ask("SET a 1", "SET a 2", "MGET a b", "GETSET c 1", "COPY a d", "OBJECT ENCODING x");
    client.ask("BITOP AND d e a", "TTL f", "DEL a");
    const text = await listener.match(/:del\r\n\$1\r\na\r\n$/);
    const events = text.matchAll(/__:(\w+)\r\n\$\d+\r\n(\w+)/g);
    const told = [...events].map(([, ...words]) => words.join(" "));
    const select = (isMiss: boolean) => {
      return told.filter((each) => each.startsWith("keymiss") === isMiss).join();
    };
    const misses = select(true);
    const changes = select(false);
    assert.equal(misses, "keymiss b,keymiss c,keymiss e,keymiss f");
    assert.equal(changes, "new a,set a,set a,new c,set c,new d,copy_to d,set d,del a");
  },
);

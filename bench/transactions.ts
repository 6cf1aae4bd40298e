/**
 * Compares transactions under contention with redis-server and PostgreSQL.
 *
 * 50 clients transfer money between 20 accounts. A transfer has two reads and two writes, without
 * pipelining, and is retried after a conflict until it commits.
 *
 *   CronosDB    BEGIN … COMMIT, and WATCH … EXEC
 *   Redis       WATCH … EXEC, with `appendfsync always`
 *   PostgreSQL  serializable, through pgbench; skipped if it is not installed
 *
 *   --runs 3    the median of this many runs     --seconds 10     the length of each load
 */
import { parseArgs } from "node:util";
import { withServer } from "./support/cronosdb.ts";
import { formatMeasurement, medianMeasurements } from "./support/figures.ts";
import type { Measurements } from "./support/figures.ts";
import { formatMachine, describeMachine } from "./support/machine.ts";
import { withPostgres } from "./support/postgres.ts";
import type { Postgres } from "./support/postgres.ts";
import { withRedis } from "./support/redis.ts";
import { RespClient, encodeRespCommand } from "./support/resp-load.ts";
import type { Dialect } from "./support/resp-load.ts";
import { markdownTable } from "./support/results.ts";

const clients = 50;
const accounts = 20;
const startBalance = 1000;

interface Load {
  readonly port: number;
  readonly durationMs: number;
}

/** Runs transfers for `durationMs`. Throws if the total balance has changed. */
export async function measureTransfers(load: Load, dialect: Dialect): Promise<Measurements> {
  const connect = (): Promise<RespClient> => RespClient.connect(load.port);
  const all = await Promise.all(Array.from({ length: clients }, connect));
  const [first] = all;
  if (first === undefined) throw new Error("There must be a client");
  const names = Array.from({ length: accounts }, (_, number) => `account:${number}`);
  for (const name of names) await first.call(encodeRespCommand("SET", name, String(startBalance)));
  const counts = { done: 0, tries: 0, triesMax: 0 };
  const start = performance.now();
  const run = async (client: RespClient): Promise<void> => {
    while (performance.now() - start < load.durationMs) {
      const pair = twoOf(names);
      let tries = 1;
      while (!(await transferOnce(client, dialect, pair))) tries++;
      counts.done++;
      counts.tries += tries;
      counts.triesMax = Math.max(counts.triesMax, tries);
    }
  };
  await Promise.all(all.map(run));
  const seconds = (performance.now() - start) / 1000;
  let sum = 0;
  for (const name of names) sum += balance(await first.call(encodeRespCommand("GET", name)));
  for (const client of all) client.close();
  if (sum !== accounts * startBalance) throw new Error(`The accounts have ${sum} together`);
  return {
    perSecond: counts.done / seconds,
    tries: counts.tries / counts.done,
    triesMax: counts.triesMax,
  };
}

async function transferOnce(
  client: RespClient,
  dialect: Dialect,
  [from, to]: readonly [string, string],
): Promise<boolean> {
  const isRedis = dialect === "redis";
  await client.call(isRedis ? encodeRespCommand("WATCH", from, to) : encodeRespCommand("BEGIN"));
  const a = await client.call(encodeRespCommand("GET", from));
  const b = await client.call(encodeRespCommand("GET", to));
  if (isRedis) await client.call(encodeRespCommand("MULTI"));
  await client.call(encodeRespCommand("SET", from, String(balance(a) - 1)));
  await client.call(encodeRespCommand("SET", to, String(balance(b) + 1)));
  const answer = await client.call(encodeRespCommand(isRedis ? "EXEC" : "COMMIT"));
  if (answer.startsWith("-NOT_COMMITTED") || answer.startsWith("*-1")) return false;
  if (answer.startsWith("-")) throw new Error(answer);
  return true;
}

function twoOf(names: readonly string[]): readonly [string, string] {
  const from = Math.floor(Math.random() * names.length);
  const step = 1 + Math.floor(Math.random() * (names.length - 1));
  return [names[from] as string, names[(from + step) % names.length] as string];
}

/** Parses a balance from a RESP bulk string. */
function balance(reply: string): number {
  return Number(reply.split("\r\n")[1]);
}

/** The benchmark gives up if a pgbench run longer than this commits no transaction. */
const secondsMax = 60;

const pgbenchScript = `
\\set a random(1, ${accounts})
\\set step random(1, ${accounts - 1})
\\set b 1 + (:a + :step - 1) % ${accounts}
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT balance FROM accounts WHERE id = :a;
SELECT balance FROM accounts WHERE id = :b;
UPDATE accounts SET balance = balance - 1 WHERE id = :a;
UPDATE accounts SET balance = balance + 1 WHERE id = :b;
COMMIT;
`;

async function transferInPostgres(server: Postgres, durationMs: number): Promise<Measurements> {
  server.run("DROP TABLE IF EXISTS accounts");
  server.run("CREATE TABLE accounts (id int PRIMARY KEY, balance int NOT NULL)");
  const rows = `SELECT n, ${startBalance} FROM generate_series(1, ${accounts}) n`;
  server.run(`INSERT INTO accounts ${rows}`);
  // On a busy machine, a short run may commit no transaction, so retry with a longer run.
  for (let seconds = Math.max(1, Math.round(durationMs / 1000)); ; seconds *= 4) {
    const flags = ["-c", String(clients), "-j", "2", "-T", String(seconds), "--max-tries=100000"];
    const printed = await server.bench(pgbenchScript, flags);
    const perSecond = Number(/^tps = ([\d.]+)/m.exec(printed)?.[1]);
    const done = Number(/actually processed: (\d+)/.exec(printed)?.[1] ?? 0);
    const retries = Number(/total number of retries: (\d+)/.exec(printed)?.[1] ?? 0);
    if (perSecond > 0) return { perSecond, tries: 1 + retries / Math.max(done, 1) };
    if (seconds > secondsMax) throw new Error(`pgbench printed no speed: ${printed}`);
  }
}

const sides = ["CronosDB, BEGIN", "CronosDB, WATCH", "Redis, WATCH", "PostgreSQL"] as const;

export async function benchTransactions(options: {
  readonly runs: number;
  readonly durationMs: number;
}): Promise<string> {
  const { runs, durationMs } = options;
  const figures = new Map<string, Measurements[]>(sides.map((side) => [side, []]));
  const add = (side: (typeof sides)[number], result: Measurements): unknown => {
    return figures.get(side)?.push(result);
  };
  for (let run = 0; run < runs; run++) {
    await withServer(async ({ ready }) => {
      const load = { port: Number(ready.resp?.split(":").at(-1)), durationMs };
      add("CronosDB, BEGIN", await measureTransfers(load, "cronosdb"));
      add("CronosDB, WATCH", await measureTransfers(load, "redis"));
    });
    await withRedis("always", async (port) => {
      add("Redis, WATCH", await measureTransfers({ port, durationMs }, "redis"));
    });
    await withPostgres(async (server) => {
      add("PostgreSQL", await transferInPostgres(server, durationMs));
    });
  }
  const rows = Array.from(figures, ([side, results]) => {
    const { perSecond = 0, tries = 0, triesMax } = medianMeasurements(results);
    if (results.length === 0) return [side, "not installed", "", ""];
    const most = triesMax === undefined ? "" : formatMeasurement(triesMax);
    return [side, formatMeasurement(perSecond), tries.toFixed(2), most];
  });
  return markdownTable([["", "transfers/s", "tries each", "most tries"], ...rows]);
}

if (process.argv[1] === import.meta.filename) {
  const { values } = parseArgs({
    options: {
      runs: { type: "string", default: "3" },
      seconds: { type: "string", default: "10" },
    },
  });
  const runs = Number(values.runs);
  const durationMs = Number(values.seconds) * 1000;
  console.log(`${formatMachine(describeMachine())}; medians of ${runs}\n`);
  console.log(await benchTransactions({ runs, durationMs }));
}

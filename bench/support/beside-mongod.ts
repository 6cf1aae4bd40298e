/**
 * Sends the same commands to CronosDB and mongod over MongoDB's protocol and compares their
 * processor time. The servers alternate in short rounds, so that noise affects both equally. Writes
 * are journaled before they are acknowledged.
 */
import { encodeDocument } from "../../src/bson/write.ts";
import { documentOf } from "../../test/support/documents-fixture.ts";
import { withMongod } from "../../test/support/mongod.ts";
import { findServer } from "../../test/support/real-server.ts";
import { thisCheckout } from "./checkout.ts";
import { withServer } from "./cronosdb.ts";
import { documentCount, sampleDocument } from "./document-load.ts";
import { formatMeasurement } from "./figures.ts";
import { encodeOpMsg, MongoClient } from "./mongo-load.ts";
import { cpuMs } from "./process-usage.ts";
import { markdownTable } from "./results.ts";

type Command = Readonly<Record<string, unknown>>;

const CLIENTS = 16;
const ROUNDS = 4;

interface Load {
  readonly what: string;
  /** Builds the command for a randomly chosen document number. */
  readonly command: (n: number) => Command;
  /** The number of documents that one command scans. If set, the load uses a single client. */
  readonly documents?: number;
}

const email = (n: number): string => `user${n}@example.com`;
const find = (filter: Command, more?: Command): Command => {
  return { find: "people", filter, limit: 1, singleBatch: true, ...more };
};
const writeConcern = { j: true };

const loads: readonly Load[] = [
  { what: "read one by an indexed field", command: (n) => find({ email: email(n) }) },
  {
    what: "the same with a second condition",
    command: (n) => find({ email: email(n), status: sampleDocument(n)["status"] }),
  },
  {
    what: "the same with a second indexed condition",
    command: (n) => find({ email: email(n), rank: n }),
  },
  {
    what: "read 10 of an indexed range",
    command: (n) => find({ rank: { $gte: n } }, { sort: { rank: 1 }, limit: 10 }),
  },
  { what: "scan, per document", command: () => find({ name: "nobody" }), documents: documentCount },
  {
    what: "insert one",
    command: (n) => ({ insert: "new", documents: [sampleDocument(n)], writeConcern }),
  },
];

interface Server {
  readonly port: number;
  readonly pid: number;
}

function encoded(command: Command): Buffer {
  return encodeOpMsg(encodeDocument(documentOf({ ...command, $db: "bench" })));
}

async function fill({ port }: Server): Promise<void> {
  const client = await MongoClient.connect(port);
  const indexes = ["email", "rank"].map((name) => ({ name, key: { [name]: 1 } }));
  await client.call(encoded({ createIndexes: "people", indexes }));
  for (let at = 0; at < documentCount; at += 500) {
    const documents = Array.from({ length: 500 }, (_, each) => sampleDocument(at + each));
    await client.call(encoded({ insert: "people", documents }));
  }
  client.close();
}

interface Cost {
  cpuMs: number;
  count: number;
}

async function run({ port, pid }: Server, load: Load, durationMs: number): Promise<Cost> {
  const length = load.documents === undefined ? CLIENTS : 1;
  const clients = await Promise.all(Array.from({ length }, () => MongoClient.connect(port)));
  const cost = { cpuMs: -cpuMs(pid), count: 0 };
  const end = performance.now() + durationMs;
  await Promise.all(
    clients.map(async (client) => {
      do {
        await client.call(encoded(load.command(Math.floor(Math.random() * (documentCount - 10)))));
        cost.count += load.documents ?? 1;
      } while (performance.now() < end);
      client.close();
    }),
  );
  return { ...cost, cpuMs: cost.cpuMs + cpuMs(pid) };
}

async function compare(servers: readonly Server[], durationMs: number): Promise<string> {
  for (const server of servers) await fill(server);
  const totals = loads.map(() => servers.map((): Cost => ({ cpuMs: 0, count: 0 })));
  // The first round warms up.
  for (let round = 0; round <= ROUNDS; round++) {
    for (const [at, load] of loads.entries()) {
      for (const [side, total] of (totals[at] ?? []).entries()) {
        const cost = await run(servers[side] as Server, load, durationMs / ROUNDS);
        if (round === 0) continue;
        total.cpuMs += cost.cpuMs;
        total.count += cost.count;
      }
    }
  }
  const rows = loads.map(({ what }, at) => {
    const [own = 0, other = 0] = (totals[at] ?? []).map(
      (cost) => (1_000 * cost.cpuMs) / cost.count,
    );
    return [what, formatMeasurement(own), formatMeasurement(other), (own / other).toFixed(2)];
  });
  return markdownTable([["processor time, µs", "CronosDB", "mongod", "ratio"], ...rows]);
}

/** Returns the comparison as a Markdown table, or undefined if mongod is not installed. */
export async function compareWithMongod(durationMs: number): Promise<string | undefined> {
  const program = findServer("mongod");
  if (program === undefined) return undefined;
  return withMongod(program, (mongod) =>
    withServer(
      (server) => {
        const own = { port: Number(server.ready.mongo?.split(":").at(-1)), pid: server.pid };
        return compare([own, mongod], durationMs);
      },
      thisCheckout,
      ["--mongo-addr", "127.0.0.1:0"],
    ),
  );
}

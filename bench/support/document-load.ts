/** The workloads of the document benchmark, as RESP commands, SQL and MongoDB messages. */
import { encodeDocument } from "../../src/bson/write.ts";
import type { BsonDocument, BsonValue } from "../../src/bson/types.ts";
import { encodeOpMsg } from "./mongo-load.ts";
import { encodeRespCommand } from "./resp-load.ts";

export const documentCount = 50_000;

/** Returns the sample document with the given number, which has about 400 bytes. */
export function sampleDocument(number: number): Readonly<Record<string, unknown>> {
  return {
    email: `user${number}@example.com`,
    name: `User number ${number}`,
    rank: number,
    city: `City ${number % 500}`,
    status: number % 3 === 0 ? "active" : "idle",
    tags: [`t${number % 10}`, `t${number % 7}`],
    address: { street: `${number % 90} Long Road`, zip: String(10_000 + (number % 5000)) },
    about: "A few words that somebody wrote about himself. ".repeat(4),
  };
}

function any(count = documentCount): number {
  return Math.floor(Math.random() * count);
}

export function json(value: unknown): string {
  return JSON.stringify(value);
}

/** A single-command workload, as a RESP command and as a pgbench script. */
export interface DocumentLoad {
  readonly what: string;
  /** The target throughput per second. */
  readonly bar?: number;
  readonly resp: () => string;
  readonly sql: string;
  /** The number of documents that one command writes. */
  readonly documents?: number;
}

let inserted = documentCount;

function insert(count: number): string {
  const documents = Array.from({ length: count }, () => json(sampleDocument(inserted++)));
  return encodeRespCommand("BUCKET.INSERT", "new", "DOCS", ...documents);
}

const query = (...words: readonly string[]): string =>
  encodeRespCommand("BUCKET.QUERY", "people", ...words);
const row = (of: string): string => {
  return `jsonb_build_object('email', 'user' || ${of} || '@example.com',
    'name', 'User number ' || ${of}, 'rank', ${of}, 'city', 'City ' || ${of} % 500,
    'status', 'idle', 'tags', jsonb_build_array('t' || ${of} % 10, 't' || ${of} % 7),
    'address', jsonb_build_object('street', ${of} % 90 || ' Long Road',
      'zip', (10000 + ${of} % 5000)::text),
    'about', repeat('A few words that somebody wrote about himself. ', 4)
  )`.replaceAll(/\s+/g, " ");
};

const anyNumber = `\\set n random(0, ${documentCount - 20})\n`;
const point = "SELECT doc FROM people WHERE doc->>'email' = 'user' || :n::int || '@example.com'";
const byRank = "SELECT doc FROM people";

const loads = {
  point: {
    what: "read one by an indexed field",
    bar: 12_000,
    resp: () => query(json({ email: `user${any()}@example.com` }), "LIMIT", "1"),
    sql: `${anyNumber}${point};`,
  },
  range: {
    what: "read 10 of an indexed range",
    bar: 9_000,
    resp: () => {
      const filter = json({ rank: { $gte: any(documentCount - 20) } });
      return query(filter, "SORTBY", "rank", "ASC", "LIMIT", "10");
    },
    sql: `${anyNumber}${byRank} WHERE (doc->>'rank')::int >= :n::int
 ORDER BY (doc->>'rank')::int LIMIT 10;`,
  },
  top: {
    what: "sort by an indexed field, first 10",
    bar: 12_000,
    resp: () => query("{}", "SORTBY", "rank", "DESC", "LIMIT", "10"),
    sql: `${byRank} ORDER BY (doc->>'rank')::int DESC LIMIT 10;`,
  },
  insert: {
    what: "insert one",
    bar: 8_000,
    resp: () => insert(1),
    sql: `\\set n random(0, 1000000000)\nINSERT INTO new (doc) VALUES (${row(":n::int")});`,
    documents: 1,
  },
  insertMany: {
    what: "insert 100 at a time, documents",
    bar: 40_000,
    resp: () => insert(100),
    sql: `\\set n random(0, 1000000000)
INSERT INTO new (doc) SELECT ${row("(:n::int + i)")} FROM generate_series(1, 100) i;`,
    documents: 100,
  },
} satisfies Readonly<Record<string, DocumentLoad>>;

export const documentLoads: readonly DocumentLoad[] = Object.values(loads);

/** Returns a random command: 70 % queries, 15 % inserts, 10 % updates and 5 % deletes. */
export function mixedWorkloadCommand(): string {
  const dice = Math.random();
  if (dice < 0.7) return loads.point.resp();
  if (dice < 0.85) return loads.insert.resp();
  const filter = json({ email: `user${any()}@example.com` });
  if (dice < 0.95) {
    return encodeRespCommand(
      "BUCKET.UPDATE",
      "people",
      filter,
      json({ $set: { status: `s${any(100)}` } }),
    );
  }
  return encodeRespCommand("BUCKET.DELETE", "new", json({ email: `user${any()}@example.com` }));
}

export const mixedSql: readonly (readonly [weight: number, sql: string])[] = [
  [70, loads.point.sql],
  [15, loads.insert.sql],
  [
    10,
    `${anyNumber}UPDATE people SET doc = jsonb_set(doc, '{status}', '"busy"')
 WHERE doc->>'email' = 'user' || :n::int || '@example.com';`,
  ],
  [5, `${anyNumber}DELETE FROM new WHERE doc->>'email' = 'user' || :n::int || '@example.com';`],
];

/** A typical schema and indexes for storing documents in PostgreSQL. */
export const postgresTables = `
CREATE TABLE people (id bigserial PRIMARY KEY, doc jsonb NOT NULL);
CREATE TABLE new (id bigserial PRIMARY KEY, doc jsonb NOT NULL);
INSERT INTO people (doc) SELECT ${row("i")} FROM generate_series(0, ${documentCount - 1}) i;
CREATE INDEX ON people ((doc->>'email'));
CREATE INDEX ON people (((doc->>'rank')::int));
CREATE INDEX ON people USING gin (doc jsonb_path_ops);
CREATE INDEX ON new ((doc->>'email'));
ANALYZE;`;

/** Returns a MongoDB message that finds a random document by an indexed field. */
export function mongoFindMessage(): Buffer {
  const filter: BsonDocument = new Map([["email", `user${any()}@example.com`]]);
  const command = new Map<string, BsonValue>([
    ["find", "people"],
    ["filter", filter],
    ["limit", 1],
    ["singleBatch", true],
    ["$db", "global"],
  ]);
  return encodeOpMsg(encodeDocument(command));
}

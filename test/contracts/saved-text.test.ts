/**
 * Feeds every reader the same text in each encoding that editors, spreadsheets and shells produce.
 * A reader must either return the same result as for plain UTF-8 or report the cause and position.
 */
import assert from "node:assert/strict";
import { createSocket } from "node:dgram";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import type { TestContext } from "node:test";
import type { DatabaseWithoutJobs } from "../../src/engine/library/database-api.ts";
import { open } from "../../src/engine/open/open.ts";
import { jsonToLineProtocol } from "../../src/protocols/http/influx/json-points.ts";
import { parseJsonBody } from "../../src/protocols/http/read-body.ts";
import { UdpListener } from "../../src/protocols/udp/listen.ts";
import { readSettings } from "../../src/server/config/read-settings.ts";
import { serveDatabase } from "../support/grpc-database.ts";
import { influxServer } from "../support/influx-server.ts";
import { until } from "../support/until.ts";

/** Parses encoded text and returns the result. */
type Read = (bytes: Buffer) => Promise<unknown>;

const saved: readonly (readonly [string, (text: string) => Buffer])[] = [
  ["a byte-order mark", (text) => Buffer.from(`\ufeff${text}`)],
  ["Windows line ends", (text) => Buffer.from(text.replaceAll("\n", "\r\n"))],
  ["both", (text) => Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`)],
  ["old Mac line ends", (text) => Buffer.from(text.replaceAll("\n", "\r"))],
  ["no last line end", (text) => Buffer.from(text.trimEnd())],
  ["a lone \\r at the end", (text) => Buffer.from(`${text.trimEnd()}\r`)],
  ["empty lines", (text) => Buffer.from(`\r\n${text}\r\n  \r\n`)],
  ["UTF-16", (text) => Buffer.from(text, "utf16le")],
  ["UTF-16 with a mark", (text) => Buffer.from(`\ufeff${text}`, "utf16le")],
  ["UTF-16, big end first", (text) => Buffer.from(text, "utf16le").swap16()],
  [
    "UTF-16, as Windows writes it",
    (text) => {
      return Buffer.from(`\ufeff${text.replaceAll("\n", "\r\n")}`, "utf16le");
    },
  ],
];

async function checkSaved(text: string, read: Read): Promise<void> {
  const clean = await read(Buffer.from(text));
  for (const [name, save] of saved) assert.deepEqual(await read(save(text)), clean, name);
  // The encoding is ambiguous: it could be any legacy code page.
  const legacy = Buffer.from(text, "latin1");
  await assert.rejects(read(legacy), /line 2, column \d+ has the byte F6, "ö" in Windows-1252/);
}

const lines = [
  "# the weather",
  'm,city=Köln s="a, b",v=1.5,ok=true 1',
  'm,city=Köln s="x"',
  "m,city=Ulm v=2,n=3i 2",
  "m,city=Ulm ok=f 3",
  "",
].join("\n");

/** Writes to a new database and reads the data back, without server-assigned timestamps. */
function seriesReader(
  db: DatabaseWithoutJobs,
  write?: (name: string, bytes: Buffer) => Promise<void>,
): Read {
  let count = 0;
  return async (bytes) => {
    const name = `d${count++}`;
    const series = db.series(name);
    await series.createDatabase();
    await (write === undefined ? series.write(bytes) : write(name, bytes));
    const results = await series.query("SELECT * FROM m GROUP BY *");
    return results.map(({ tags, rows }) => {
      return { tags, rows: rows.map(({ time, ...fields }) => [Number(time) < 1 && time, fields]) };
    });
  };
}

test("line protocol: the library handles every encoding", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  await checkSaved(lines, seriesReader(db));
  const text: Read = seriesReader(db, (name, bytes) => db.series(name).write(bytes.toString()));
  assert.deepEqual(await text(Buffer.from(`\ufeff${lines}`)), await text(Buffer.from(lines)));
  await db.transact((tx) => tx.series("d0").write(Buffer.from('t s="x"\r\n')));
  const [stored] = await db.series("d0").query("SELECT s FROM t");
  assert.equal(stored?.rows[0]?.["s"], "x");
});

test("line protocol: connect() handles every encoding", async (t) => {
  const { remote } = await serveDatabase(t);
  await checkSaved(lines, seriesReader(remote));
});

test("line protocol: POST /write handles every encoding", async () => {
  await checkSaved(lines, async (bytes) => {
    const { post } = await influxServer();
    const answer = await post("/write?db=db", bytes);
    if (!answer.startsWith("204")) throw new Error(JSON.parse(answer.slice(4)).error);
    return post(`/query?db=db&q=${encodeURIComponent("SELECT * FROM m WHERE time < 10")}`, "");
  });
  const { post } = await influxServer();
  const cut = Buffer.from("\ufeffm v=1", "utf16le").subarray(0, -1);
  assert.match(await post("/write?db=db", cut), /^400 .*UTF-16 but is truncated/);
});

test("line protocol: UDP handles every encoding", async (t) => {
  const db = await open(":memory:");
  const socket = createSocket("udp4");
  t.after(() => db.close());
  t.after(() => socket.close());
  const write = async (database: string, bytes: Buffer): Promise<void> => {
    const dropped: string[] = [];
    const listener = await UdpListener.listen({
      host: "127.0.0.1",
      port: 0,
      database,
      precision: "n",
      writes: db.seriesWrites,
      clock: db.clock,
      onDropped: (reason) => dropped.push(reason),
    });
    socket.send(bytes, listener.port, "127.0.0.1");
    await until(() => listener.counts.datagrams > 0);
    await listener.close();
    if (dropped.length > 0) throw new Error(dropped[0]);
  };
  await checkSaved(lines, seriesReader(db, write));
});

const json = '{\n  "node-id": "node-7", "data-dir": "Köln",\n  "max-retries": 7\n}\n';

test("JSON: HTTP bodies are handled in every encoding", async () => {
  await checkSaved(json, async (bytes) => parseJsonBody(bytes));
  const points = '[\n{"name": "m", "columns": ["ö"],\n "points": [[1.5]]}\n]';
  const read = async (bytes: Buffer) => [...jsonToLineProtocol(bytes, "ms")].filter(Boolean);
  await checkSaved(points, read);
  await checkSaved(points.replace("[1.5]", `${"[1.5],".repeat(12_000)}[2]`), read);
});

test("JSON: the configuration file is handled in every encoding", async (t) => {
  const path = join(temporary(t), "cronosdb.json");
  await checkSaved(json, async (bytes) => {
    writeFileSync(path, bytes);
    return readSettings({ flags: {}, environment: {}, file: path }).values;
  });
});

function temporary(t: TestContext): string {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-text-"));
  t.after(() => rmSync(directory, { recursive: true }));
  return directory;
}

test("line protocol: mistyped characters are rejected with an explanation", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const series = db.series("typed");
  await series.createDatabase();
  const cases: readonly (readonly [string, string])[] = [
    ["m s=“x”", "typographic quotes"],
    ["m\u00a0v=1", "a non-breaking space"],
    ["m v=1,5", "a decimal comma"],
    ["m v=1 2026-01-31T12:00:00Z", "a date"],
    ["m v=1 31.01.2026 12:00", "a date"],
    ["m\tv=1", "a tab"],
    ["m ok=yes", "a word, use true or false"],
    ["time;city;v", "CSV"],
    ["time\tcity\tv", "CSV"],
    ['{"v": 1}', "JSON"],
  ];
  for (const [line, cause] of cases) {
    await assert.rejects(
      series.write(line),
      ({ message }: Error) => {
        return message.includes(line) && message.includes(`(it has ${cause}`);
      },
      line,
    );
  }
});

test("line protocol: carriage returns inside values are preserved", async (t) => {
  const db = await open(":memory:");
  t.after(() => db.close());
  const series = db.series("data");
  await series.createDatabase();
  const written = "a\r\nb\rc";
  await series.write([{ measurement: "m", tags: { t: "x\ry" }, fields: { s: written }, time: 1 }]);
  await series.write(`m s="${written}" 2000000\n`);
  const results = await series.query("SELECT s FROM m GROUP BY t");
  const texts = results.flatMap(({ tags, rows }) => rows.map(({ s }) => [tags["t"], s]));
  assert.deepEqual(texts, [
    ["", written],
    ["x\ry", written],
  ]);
});

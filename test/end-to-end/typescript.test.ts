/** Checks that TypeScript programs can use and re-export the package's types. */
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { projectRoot } from "../../tools/source-tree.ts";

const compilerOptions = {
  strict: true,
  declaration: true,
  module: "nodenext",
  target: "es2023",
  lib: ["es2023", "esnext.disposable"],
  types: ["node"],
};

/** The compiler must be able to name the type of each line in the declaration file. */
const program = `
import { connect, open } from "cronosdb";
export const db = await open("./data");
export const inMemory = await open(":memory:");
export const { events, keys, namespaces } = db;
export const eventsLater = async () => (await open("./data")).events;
export const remote = await connect("localhost:9000");
export const shared: typeof remote = await open("./data", { shared: true });
export const worker = events.work({ topic: "t" }, async (event, { signal }) => {
  signal.throwIfAborted();
  await event.postpone(1000);
});
export const total = db.transact((tx) => tx.keys().increment("a", 1n));
export const cancelled = events.cancelEvents({ topic: "t", ids: ["a"] });
export const partitions = events.listPartitions();
export const status = events.schedulerStatus();
export const removed = events.runRetention();
export const map = db.zmap();
export const series = db.series("home");
interface Order {
  customer: string;
  total: number;
  items: { sku: string; count: number }[];
  address?: { city: string };
}
export const orders = db.bucket<Order>("orders");
export const found = orders.find({ total: { $gt: 5 }, "items.sku": "a" });
export const id = orders.insert({ customer: "ann", total: 5, items: [] });
export const changes = orders.watch();
export const changed = remote.transact(async (tx) => {
  const bucket = tx.bucket<Order>("orders");
  await bucket.updateOne({ customer: /^a/ }, { $inc: { total: 1 }, $set: { "address.city": "x" } });
  return bucket.findOne({ _id: await id }, { sort: { total: -1 } });
});
export const wrong = [
  // @ts-expect-error
  orders.find({ custmer: "ann" }),
  // @ts-expect-error
  orders.find({ total: "many" }),
  // @ts-expect-error
  orders.updateOne({}, { total: 5 }),
  // @ts-expect-error
  orders.updateOne({}, { $inc: { customer: 1 } }),
];
export const closing = async () => {
  await using db = await open("./data");
  await using remote = await connect("localhost:9000");
  return [db.events, remote.events];
};
`;

test("a TypeScript module can export the values that the package returns", (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cronosdb-types-"));
  t.after(() => rmSync(directory, { recursive: true }));
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(projectRoot, join(directory, "node_modules/cronosdb"));
  symlinkSync(join(projectRoot, "node_modules/@types"), join(directory, "node_modules/@types"));
  writeFileSync(join(directory, "package.json"), JSON.stringify({ type: "module" }));
  writeFileSync(join(directory, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  writeFileSync(join(directory, "program.ts"), program);
  const compiler = join(projectRoot, "node_modules/.bin/tsc");
  const { stdout, status } = spawnSync(compiler, ["-p", directory], { encoding: "utf8" });
  assert.equal(stdout, "");
  assert.equal(status, 0);
});

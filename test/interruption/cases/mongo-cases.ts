/** MongoDB's batches: by themselves, as retryable writes, and in transactions. */
import type { Case, Dataset } from "../case.ts";
import { plain, retryable, transaction } from "../clients/mongo.ts";
import type { Command } from "../clients/mongo.ts";
import { documents, manyDocuments, newDocuments, numbers } from "../datasets.ts";

const increment = { $inc: { n: 1 } };
const some = { k: { $mod: [6, 0] } };
/** It shows a transaction that has run twice. */
const counting = { update: "docs", updates: [{ q: { _id: 5, k: 5 }, u: increment }] };

function batch(name: string, dataset: Dataset, command: Command): Case[] {
  const data = [dataset];
  return [
    { name, data, inParts: "always", ...plain(command) },
    { name: `${name} in a transaction`, data, ...transaction([counting, command]) },
  ];
}

function retryableBatch(name: string, command: Command): Case[] {
  return [
    ...batch(name, documents, command),
    { name: `retryable ${name}`, data: [documents], inParts: "always", ...retryable(command) },
  ];
}

function definition(row: string, command: Command): Case {
  return { name: row, rows: [row], data: [documents], ...plain(command) };
}

export const mongoCases: readonly Case[] = [
  ...retryableBatch("insertMany", { insert: "docs", documents: newDocuments(6) }),
  // An insert can pause after 250 documents. Each part of a divided bucket would get fewer.
  ...retryableBatch("large insertMany", { insert: "docs", documents: newDocuments(260) }).map(
    (each): Case => ({ ...each, layouts: ["one shard", "three shards"] }),
  ),
  ...retryableBatch("unordered insertMany", {
    insert: "docs",
    documents: newDocuments(6),
    ordered: false,
  }),
  ...retryableBatch("updates", {
    update: "docs",
    updates: numbers(3).map((id) => ({ q: { _id: id }, u: increment })),
  }),
  ...retryableBatch("unordered upserts", {
    update: "docs",
    updates: [0, 1, 8, 9].map((id) => ({ q: { _id: id, k: id }, u: increment, upsert: true })),
    ordered: false,
  }),
  ...retryableBatch("bulkWrite", {
    bulkWrite: 1,
    ops: [
      { insert: 0, document: newDocuments(1)[0] },
      { update: 0, filter: { _id: 1 }, updateMods: { $inc: { k: 1 } } },
      { delete: 0, filter: { _id: 2 } },
    ],
    nsInfo: [{ ns: "global.docs" }],
    $db: "admin",
  }),
  ...retryableBatch("findAndModify", {
    findAndModify: "docs",
    query: { n: 0 },
    sort: { _id: 1 },
    update: increment,
  }),
  ...batch("updateMany", manyDocuments, {
    update: "docs",
    updates: [{ q: some, u: increment, multi: true }],
  }),
  ...batch("deleteMany", manyDocuments, { delete: "docs", deletes: [{ q: some, limit: 0 }] }),
  definition("bucket.dropAll", { dropDatabase: 1 }),
  definition("bucket.createView", { create: "other", viewOn: "docs", pipeline: [] }),
  definition("bucket.rename", {
    renameCollection: "global.docs",
    to: "global.other",
    $db: "admin",
  }),
];

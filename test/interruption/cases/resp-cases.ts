/** Commands on several keys or documents, and each way to make several commands atomic. */
import type { Case, Dataset, Traits } from "../case.ts";
import { command, multi, script, transaction } from "../clients/resp.ts";
import {
  documents,
  events,
  keys,
  LATER,
  manyDocuments,
  newDocuments,
  padding,
  removedBucket,
  topic,
  watchedDocuments,
} from "../datasets.ts";
import { respRunCases } from "./run-cases.ts";

function single(dataset: Dataset, words: string, traits: Traits = {}): Case {
  return { name: words.replace(/ .*/, ""), data: [dataset], ...traits, ...command(words) };
}

function batches(name: string, data: readonly Dataset[], commands: readonly string[]): Case[] {
  return [
    { name: `MULTI on ${name}`, data, ...multi(commands) },
    { name: `script on ${name}`, data, ...script(commands) },
    { name: `BEGIN on ${name}`, data, ...transaction(commands) },
  ];
}

const push = (key: string): string => `RPUSH ${key} ${padding} ${padding}`;
const publish = (id: string): string => `EVENT.PUBLISH ${topic} ${id} AT ${LATER} ${padding}`;
const inserted = newDocuments(4).map((document) => JSON.stringify(document));
const insert = `BUCKET.INSERT docs DOCS ${inserted.join(" ")}`;
const updateMany = 'BUCKET.UPDATE docs {"k":{"$mod":[6,0]}} {"$inc":{"n":1}}';
const changeKey = 'BUCKET.FINDANDMODIFY docs {"_id":1} {"$inc":{"k":1}}';
const inOneSlot = ["DEL {c}list", push("{c}list"), "INCR {c}n", push("{c}new")];
const inThreeSlots = ["INCR {a}n", push("{b}new"), "DEL {c}list", push("{c}list"), push("{c}new")];

export const respCases: readonly Case[] = [
  single(keys, "INCR {c}n"),
  single(keys, `MSET {a}n ${padding} {b}n ${padding} {c}n ${padding} {c}new ${padding}`),
  single(keys, "MSETNX {b}new 1 {c}new 1"),
  single(keys, "DEL {a}n {b}n {c}list"),
  single(keys, "RENAME {c}list {b}new"),
  single(keys, "COPY {c}set {a}new"),
  single(keys, "LMOVE {c}list {b}new RIGHT LEFT"),
  single(keys, "BLMOVE {c}list {a}new RIGHT LEFT 0"),
  single(keys, "BLPOP {b}new {c}list 0"),
  single(keys, "SMOVE {c}set {b}new x"),
  single(keys, "ZUNIONSTORE {b}new 2 {b}new {c}sorted"),
  single(keys, "FLUSHDB"),
  single(keys, "SWAPDB 0 1"),
  single(events, publish("new")),
  single(documents, insert),
  { ...single(watchedDocuments, insert), name: "watched BUCKET.INSERT" },
  single(documents, changeKey),
  single(manyDocuments, updateMany),
  {
    ...single(manyDocuments, 'BUCKET.UPDATE docs {} {"$inc":{"n":1}} ALL', { inParts: "always" }),
    name: "BUCKET.UPDATE ALL",
    layouts: ["one shard", "three shards"],
  },
  single(documents, "BUCKET.DELETE docs {}"),
  single(documents, "BUCKET.CREATE other", { rows: ["bucket.create"] }),
  single(documents, "BUCKET.REMOVE docs", { rows: ["bucket.remove"] }),
  single(removedBucket, "BUCKET.PURGE docs", { rows: ["bucket.purge"] }),
  single(documents, "BUCKET.DIVIDE docs n", { rows: ["bucket.divide"], isInvisible: true }),
  ...respRunCases,
  ...batches("one slot", [keys], inOneSlot),
  ...batches("three slots", [keys], inThreeSlots),
  ...batches("events", [events, keys], [publish("new0"), "INCR {b}n", publish("new1")]),
  ...batches("documents", [documents, keys], ["INCR {b}n", insert, changeKey]),
  ...batches("many documents", [manyDocuments, keys], ["INCR {b}n", updateMany]),
];

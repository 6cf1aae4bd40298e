/** HTTP's batches, and requests with and without a body that a front forwards to shard 0. */
import type { Case } from "../case.ts";
import { request } from "../clients/http.ts";
import {
  documents,
  events,
  keys,
  newDocuments,
  newEvents,
  newPoints,
  padding,
  scheduledEvents,
  series,
  topic,
  yearly,
} from "../datasets.ts";

const ofTopic = `/api/v1/topics/${topic}`;
const ofBucket = "/api/v1/buckets/docs";
const batch = newEvents(6).map(({ id, at, payload }) => ({ id, at, payload }));
const commands = [
  ["INCR", "{b}n"],
  ["DEL", "{c}list"],
  ["RPUSH", "{c}list", padding, padding],
];
/** Starting an HTTP server is slow, and other protocols cover the other layouts of buckets. */
const onBucket = { data: [documents], layouts: ["one shard", "divided"] } as const;

export const httpCases: readonly Case[] = [
  {
    name: "run a schedule",
    data: [scheduledEvents],
    ...request(`POST ${ofTopic}/schedules/${yearly.name}/run`),
  },
  {
    name: "publish a batch",
    data: [events],
    inParts: "if divided",
    ...request(`POST ${ofTopic}/events/batch`, { events: batch, allowDuplicate: true }),
  },
  { name: "commands", data: [keys], ...request("POST /api/v1/command", { command: commands }) },
  {
    name: "insert documents",
    ...onBucket,
    inParts: "always",
    ...request(`POST ${ofBucket}/documents`, newDocuments(6)),
  },
  {
    name: "put a document",
    ...onBucket,
    rows: ["bucket.put"],
    ...request(`PUT ${ofBucket}/documents/9`, { k: 9 }),
  },
  { name: "delete a document", ...onBucket, ...request(`DELETE ${ofBucket}/documents/1`) },
  {
    name: "write points",
    data: [series],
    inParts: "with shards",
    ...request("POST /write?db=metrics", newPoints),
  },
];

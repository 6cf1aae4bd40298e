/**
 * Handles JSON bodies with so many values that parsing them would block the event loop. A worker
 * thread parses the body and replaces each event's payload with its JSON text, which is how
 * payloads are stored.
 *
 * A payload that stringifyJsonPayload() would reject is replaced by the offending number, so that
 * it is still rejected.
 */
import { Worker } from "node:worker_threads";
import { systemErrorCode } from "../../base/any-realm.ts";
import { CronosError } from "../../base/errors.ts";

/**
 * The maximum size of the JSON that the worker accepts. It fits the largest payload, including
 * whitespace.
 */
const HEAVY_BYTES_MAX = 8 * 1024 * 1024;
/** The maximum number of characters outside the payloads. */
const REST_CHARS_MAX = 256 * 1024;
const HEAP_MB_MAX = 400;

/**
 * The worker's source, in plain JavaScript so that it works from every bundle. It posts { text } or
 * { isHeavy }.
 */
const program = `
const { parentPort, workerData } = require("node:worker_threads");
const inexact = (value) => {
  if (typeof value === "number") {
    return !Number.isSafeInteger(value) && !(Number.isFinite(value) && value % 1 !== 0);
  }
  return false;
};
const find = (value) => {
  if (inexact(value)) return Number.isFinite(value) ? value : Number.MAX_VALUE;
  if (typeof value !== "object" || value === null) return undefined;
  for (const name in value) {
    const found = find(value[name]);
    if (found !== undefined) return found;
  }
  return undefined;
};
let chars = 0;
const lighten = (event) => {
  if (typeof event !== "object" || event === null) return;
  const { payload } = event;
  if (typeof payload === "object" && payload !== null) {
    event.payload = find(payload) ?? JSON.stringify(payload);
  }
  if (typeof event.payload === "string") chars += JSON.stringify(event.payload).length;
};
const value = JSON.parse(workerData.text);
const events = Array.isArray(value) ? value : value?.events;
for (const event of Array.isArray(events) ? events : [value]) lighten(event);
const text = JSON.stringify(value);
parentPort.postMessage(text.length - chars > workerData.restMax ? { isHeavy: true } : { text });
`;

let last: Promise<unknown> = Promise.resolve();

/**
 * Returns the JSON with its payloads as strings, so that it is cheap to parse. Only one worker runs
 * at a time, because each needs a lot of memory. Rejects with TOO_LARGE; resolves with undefined
 * for invalid JSON.
 */
export function stringifyPayloadsInWorker(text: string): Promise<string | undefined> {
  if (text.length > HEAVY_BYTES_MAX) return Promise.reject(tooHeavy());
  const answer = last.then(() => parseInWorker(text));
  last = answer.catch(() => undefined);
  return answer;
}

function parseInWorker(text: string): Promise<string | undefined> {
  const worker = new Worker(program, {
    eval: true,
    workerData: { text, restMax: REST_CHARS_MAX },
    resourceLimits: { maxOldGenerationSizeMb: HEAP_MB_MAX },
  });
  return new Promise((resolve, reject) => {
    worker.once("message", (answer: { readonly text?: string }) => {
      if (answer.text === undefined) reject(tooHeavy());
      else resolve(answer.text);
    });
    // On a syntax error, resolve with undefined. The caller's own parser then reports its position.
    worker.once("error", (error) => {
      if (systemErrorCode(error) === "ERR_WORKER_OUT_OF_MEMORY") reject(tooHeavy());
      else resolve(undefined);
    });
  });
}

function tooHeavy(): CronosError {
  return new CronosError("TOO_LARGE", "Body has too many values: send payloads as text");
}

/**
 * Tracks the writes of one RESP connection and the states that are valid after a server kill.
 *
 * Each writer has private keys, hashes, map entries and events, so its requests alone determine
 * their state. It pipelines several atomic writes, each a single command or a MULTI or BEGIN
 * transaction. A restarted server must show the state after some prefix of the unacknowledged
 * writes.
 */
import assert from "node:assert/strict";

export type WriteOperation =
  | { readonly kind: "set"; readonly key: string; readonly value: string; readonly at: number }
  | { readonly kind: "incr" | "del" | "zdel"; readonly key: string }
  | { readonly kind: "hset" | "hdel"; readonly key: string; readonly fields: readonly string[] }
  | { readonly kind: "expire"; readonly key: string; readonly at: number }
  | { readonly kind: "zset"; readonly key: string; readonly value: string }
  | { readonly kind: "publish" | "cancel"; readonly id: string; readonly at: number };

/** The data of one writer. Expiry times are Unix milliseconds, or 0 for no expiry. */
export interface WriterState {
  readonly strings: Map<string, { readonly value: string; readonly at: number }>;
  readonly hashes: Map<string, { readonly fields: Map<string, string>; readonly at: number }>;
  readonly zmap: Map<string, string>;
  /** When each event is due. */
  readonly events: Map<string, number>;
}

/** The data read from a server, and the time interval in which it was read. */
export interface Observation {
  readonly holding: WriterState;
  /** Stored events, due or not. */
  readonly stored: ReadonlySet<string>;
  /** Events that the server lists as pending. */
  readonly pending: ReadonlySet<string>;
  readonly from: number;
  readonly to: number;
}

export function emptyWriterState(): WriterState {
  return { strings: new Map(), hashes: new Map(), zmap: new Map(), events: new Map() };
}

/** The maximum difference between the server's clock and the test's. */
const CLOCK_MS = 20;

/** Returns the RESP command for an operation. */
export function requestOf(op: WriteOperation, topic: string): readonly string[] {
  switch (op.kind) {
    case "set":
      return ["SET", op.key, op.value, ...(op.at === 0 ? [] : ["PXAT", String(op.at)])];
    case "incr":
    case "del":
    case "zdel":
      return [op.kind, op.key];
    case "hset":
    case "hdel":
      return [op.kind, op.key, ...op.fields];
    case "expire":
      return ["PEXPIREAT", op.key, String(op.at)];
    case "zset":
      return ["ZSET", op.key, op.value];
    case "publish":
      return ["EVENT.PUBLISH", topic, op.id, "AT", String(op.at), `payload of ${op.id}`];
    case "cancel":
      return ["EVENT.CANCEL", topic, op.id];
  }
}

/** Returns a copy of the state with the operations applied. */
export function stateAfter(before: WriterState, ops: readonly WriteOperation[]): WriterState {
  const next = structuredClone(before);
  for (const op of ops) apply(next, op);
  return next;
}

function apply(holding: WriterState, op: WriteOperation): void {
  const { strings, hashes, zmap, events } = holding;
  switch (op.kind) {
    case "set":
      strings.set(op.key, { value: op.value, at: op.at });
      break;
    case "incr":
      strings.set(op.key, { value: String(Number(strings.get(op.key)?.value ?? 0) + 1), at: 0 });
      break;
    case "del":
      strings.delete(op.key);
      hashes.delete(op.key);
      break;
    case "hset":
    case "hdel":
      changeFields(holding, op);
      break;
    case "expire": {
      const hash = hashes.get(op.key);
      if (hash !== undefined) hashes.set(op.key, { ...hash, at: op.at });
      break;
    }
    case "zset":
      zmap.set(op.key, op.value);
      break;
    case "zdel":
      zmap.delete(op.key);
      break;
    case "publish":
      events.set(op.id, op.at);
      break;
    case "cancel":
      events.delete(op.id);
  }
}

function changeFields(
  { hashes }: WriterState,
  op: WriteOperation & { readonly kind: "hset" | "hdel" },
): void {
  const hash = hashes.get(op.key) ?? { fields: new Map<string, string>(), at: 0 };
  if (op.kind === "hdel") for (const field of op.fields) hash.fields.delete(field);
  else {
    for (let at = 0; at < op.fields.length; at += 2) {
      hash.fields.set(op.fields[at] ?? "", op.fields[at + 1] ?? "");
    }
  }
  if (hash.fields.size === 0) hashes.delete(op.key);
  else hashes.set(op.key, hash);
}

/** Describes how the observed data differs from `want`, or returns undefined if it matches. */
export function mismatch(want: WriterState, seen: Observation): string | undefined {
  const { holding } = seen;
  for (const [key, { value, at }] of want.strings) {
    const found = holding.strings.get(key);
    const text = `${key} is ${canonicalJson(found)} instead of ${canonicalJson({ value, at })}`;
    if (found === undefined ? mustBeThere(at, seen) : mustBeGone(at, seen)) return text;
    if (found !== undefined && (found.value !== value || found.at !== at)) return text;
  }
  for (const key of holding.strings.keys()) if (!want.strings.has(key)) return `${key} is there`;
  if (canonicalJson(holding.hashes) !== canonicalJson(want.hashes)) {
    return `hashes ${canonicalJson(holding.hashes)} instead of ${canonicalJson(want.hashes)}`;
  }
  if (canonicalJson(holding.zmap) !== canonicalJson(want.zmap)) {
    return `ordered map ${canonicalJson(holding.zmap)} instead of ${canonicalJson(want.zmap)}`;
  }
  return eventMismatch(want, seen);
}

function eventMismatch({ events }: WriterState, seen: Observation): string | undefined {
  for (const [id, at] of events) {
    if (!seen.stored.has(id)) return `event ${id} is not stored`;
    if (!seen.pending.has(id) && mustBeThere(at, seen)) return `event ${id} is not pending`;
  }
  for (const id of [...seen.stored, ...seen.pending]) {
    if (!events.has(id)) return `event ${id} is stored`;
  }
  return undefined;
}

function mustBeThere(at: number, { to }: Observation): boolean {
  return at === 0 || at > to + CLOCK_MS;
}

function mustBeGone(at: number, { from }: Observation): boolean {
  return at !== 0 && at < from - CLOCK_MS;
}

/** Formats a value as JSON with sorted maps, so that equal contents give equal text. */
function canonicalJson(value: unknown): string {
  return JSON.stringify(value, (_, part: unknown) => {
    return part instanceof Map ? Object.fromEntries([...part].toSorted(byKey)) : part;
  });
}

function byKey([a]: readonly [unknown, unknown], [b]: readonly [unknown, unknown]): number {
  return String(a) < String(b) ? -1 : 1;
}

export class RespLedger {
  /** The possible states. Entry n is the state after the first n unacknowledged writes. */
  #states: WriterState[] = [emptyWriterState()];

  #acknowledgedCount = 0;

  /** The total number of acknowledged writes. */
  get acknowledgedCount(): number {
    return this.#acknowledgedCount;
  }

  /** The state after all writes sent so far. */
  get newest(): WriterState {
    return this.#states.at(-1) ?? emptyWriterState();
  }

  /** The number of writes that were sent but not acknowledged. */
  get unknown(): number {
    return this.#states.length - 1;
  }

  /** The ids of the events that exist in any possible state. */
  get possibleEvents(): ReadonlySet<string> {
    return new Set(this.#states.flatMap(({ events }) => [...events.keys()]));
  }

  sent(ops: readonly WriteOperation[]): void {
    this.#states.push(stateAfter(this.newest, ops));
  }

  acknowledged(): void {
    this.#acknowledgedCount++;
    this.#states.shift();
    assert.ok(this.#states.length > 0, "more was acknowledged than sent");
  }

  /** Asserts that the data is a possible state. Returns how many unacknowledged writes survived. */
  settle(seen: Observation): number {
    const wrong = this.#states.map((state) => mismatch(state, seen));
    const held = wrong.indexOf(undefined);
    assert.ok(held >= 0, `nothing that was sent leads here:\n${wrong.join("\n")}`);
    this.#states = [this.#states[held] ?? emptyWriterState()];
    this.#forgetThePast(seen);
    return held;
  }

  /** Stops tracking keys that expired and events that fell due before the observation. */
  #forgetThePast(seen: Observation): void {
    const { strings, events } = this.newest;
    for (const [key, { at }] of strings) {
      if (mustBeGone(at, seen) && !seen.holding.strings.has(key)) strings.delete(key);
    }
    for (const [id, at] of events) if (mustBeGone(at, seen)) events.delete(id);
  }
}

/**
 * A reference model of a database built from maps, and a generator of random commands. Each command
 * has a RESP form, an optional db.transact() form, and its effect on the model, which throws
 * Refused wherever the database must reject the command.
 */
import type { SyncTransactionWithoutJobs } from "../../src/engine/library/database-api.ts";
import type { SeededRandom } from "../../src/ports/seeded-random.ts";

export interface ModelKey {
  readonly value: string | ReadonlyMap<string, string>;
  /** The expiry time in Unix milliseconds, or 0 for no expiry. */
  readonly expiry: number;
}

/** The modelled contents of one namespace. */
export interface NamespaceModel {
  readonly keys: Map<string, ModelKey>;
  readonly zmap: Map<string, string>;
  /** The due time of each pending event, by id. */
  readonly events: Map<string, number>;
  /** The ids of all events ever published. The topic exists once this set is not empty. */
  readonly ids: Set<string>;
}

export class CommandRejectedError extends Error {}

export interface Command {
  readonly words: readonly string[];
  /** In a transaction, an "event" command applies at COMMIT and an "apart" command immediately. */
  readonly kind?: "event" | "apart";
  readonly apply: (space: NamespaceModel, now: number) => void;
  readonly call?: (tx: SyncTransactionWithoutJobs, namespace: string) => unknown;
}

export function emptyNamespaceModel(): NamespaceModel {
  return { keys: new Map(), zmap: new Map(), events: new Map(), ids: new Set() };
}

export function copyNamespaceModel({ keys, zmap, events, ids }: NamespaceModel): NamespaceModel {
  return {
    keys: new Map(keys),
    zmap: new Map(zmap),
    events: new Map(events),
    ids: new Set(ids),
  };
}

const int64Max = 2n ** 63n - 1n;
const names = ["a", "b", "c", "d", "long".repeat(250)];
const fieldNames = ["f", "g", "h", "1", "long".repeat(250)];
/** A time far enough in the future that no test reaches it. */
const FAR = Date.UTC(2050, 0, 1);

/** Generates random commands, both valid ones and ones that fail for each possible reason. */
export class RandomCommands {
  readonly #random: SeededRandom;
  /** The maximum size of a value. A few values of this size fill a transaction. */
  readonly #valueBytesMax: number;

  constructor(random: SeededRandom, valueBytesMax: number) {
    this.#random = random;
    this.#valueBytesMax = valueBytesMax;
  }

  next(): Command {
    const makers = [
      () => this.#set(),
      () => this.#set(),
      () => this.#setFields(),
      () => this.#setFields(),
      () => this.#setBadValue(),
      () => this.#delete(),
      () => this.#deleteField(),
      () => this.#increment(),
      () => this.#incrementField(),
      () => this.#rename(),
      () => this.#flush(),
      () => this.#setEntry(),
      () => this.#deleteEntries(),
      () => this.#addToEntry(),
      () => this.#publish(),
      () => this.#publish(),
      () => this.#changeEvent(),
    ];
    return this.#one(makers)();
  }

  #one<T>(choices: readonly T[]): T {
    return choices[this.#random.below(choices.length)] as T;
  }

  #value(): string {
    const length = this.#random.below(3) === 0 ? this.#random.below(this.#valueBytesMax) : 3;
    return this.#one([String(this.#random.below(100)), "v".repeat(length)]);
  }

  #set(): Command {
    const key = this.#one(names);
    const value = this.#value();
    const px = this.#random.below(4) === 0 ? 1 + this.#random.below(2000) : undefined;
    return {
      words: ["SET", key, value, ...(px === undefined ? [] : ["PX", String(px)])],
      call: (tx, space) => tx.keys(space).set(key, value, px === undefined ? {} : { px }),
      apply: ({ keys }, now) => {
        keys.set(key, { value, expiry: px === undefined ? 0 : now + px });
      },
    };
  }

  /** Returns a command that tries to store an invalid value. */
  #setBadValue(): Command {
    const value = this.#one([Number.NaN, undefined, null, {}, { length: 3 }]) as unknown as string;
    const key = this.#one(names);
    return {
      words: ["SET", key, "v", "BAD"],
      call: (tx, space) => this.#one([tx.keys(space), tx.zmap(space)]).set(key, value),
      apply: refuse,
    };
  }

  #setFields(): Command {
    const key = this.#one(names);
    const count = 1 + this.#random.below(fieldNames.length);
    const fields = fieldNames.slice(0, count).map((name) => [name, this.#value()] as const);
    return {
      words: ["HSET", key, ...fields.flat()],
      call: (tx, space) => tx.keys(space).hash.set(key, Object.fromEntries(fields)),
      apply: ({ keys }, now) => {
        const { hash, expiry } = hashAt(keys, key, now);
        keys.set(key, { value: new Map([...hash, ...fields]), expiry });
      },
    };
  }

  #delete(): Command {
    const gone = [this.#one(names), this.#one(names)];
    return {
      words: ["DEL", ...gone],
      call: (tx, space) => tx.keys(space).delete(...gone),
      apply: ({ keys }) => gone.forEach((key) => keys.delete(key)),
    };
  }

  #deleteField(): Command {
    const key = this.#one(names);
    const field = this.#one(fieldNames);
    return {
      words: ["HDEL", key, field],
      call: (tx, space) => tx.keys(space).hash.delete(key, field),
      apply: ({ keys }, now) => {
        const { hash, expiry } = hashAt(keys, key, now);
        hash.delete(field);
        if (hash.size === 0) keys.delete(key);
        else keys.set(key, { value: hash, expiry });
      },
    };
  }

  #increment(): Command {
    const key = this.#one(names);
    const by = this.#one([1n, -7n, int64Max]);
    return {
      words: ["INCRBY", key, String(by)],
      call: (tx, space) => tx.keys(space).increment(key, by),
      apply: ({ keys }, now) => {
        const { value, expiry } = keyAt(keys, key, now) ?? { value: "0", expiry: 0 };
        if (typeof value !== "string") throw new CommandRejectedError();
        keys.set(key, { value: sumOf(value, by), expiry });
      },
    };
  }

  #incrementField(): Command {
    const key = this.#one(names);
    const field = this.#one(fieldNames);
    const by = this.#one([1n, int64Max]);
    return {
      words: ["HINCRBY", key, field, String(by)],
      call: (tx, space) => tx.keys(space).hash.increment(key, field, by),
      apply: ({ keys }, now) => {
        const { hash, expiry } = hashAt(keys, key, now);
        hash.set(field, sumOf(hash.get(field) ?? "0", by));
        keys.set(key, { value: hash, expiry });
      },
    };
  }

  #rename(): Command {
    const from = this.#one(names);
    const to = this.#one(names);
    return {
      words: ["RENAME", from, to],
      apply: ({ keys }, now) => {
        const found = keyAt(keys, from, now);
        if (found === undefined) throw new CommandRejectedError();
        keys.delete(from);
        keys.set(to, found);
      },
    };
  }

  #flush(): Command {
    if (this.#random.below(4) > 0) return this.#setFields();
    return { words: ["FLUSHDB"], apply: ({ keys }) => keys.clear() };
  }

  #setEntry(): Command {
    const key = this.#one(names);
    const value = this.#value();
    return {
      words: ["ZSET", key, value],
      call: (tx, space) => tx.zmap(space).set(key, value),
      apply: ({ zmap }) => void zmap.set(key, value),
    };
  }

  #deleteEntries(): Command {
    const [begin = "", end = ""] = [this.#one(names), this.#one(names)].toSorted();
    return {
      words: ["ZDELRANGE", begin, end],
      call: (tx, space) => tx.zmap(space).deleteRange({ begin, end }),
      apply: ({ zmap }) => {
        for (const key of zmap.keys()) if (key >= begin && key < end) zmap.delete(key);
      },
    };
  }

  #addToEntry(): Command {
    const key = this.#one(names);
    const by = this.#one([1n, int64Max]);
    return {
      words: ["ZINC.I64", key, String(by)],
      call: (tx, space) => tx.zmap(space).i64.increment(key, by),
      apply: ({ zmap }) => {
        const bytes = Buffer.from(zmap.get(key) ?? "\0".repeat(8), "latin1");
        if (bytes.length !== 8) throw new CommandRejectedError();
        const sum = bytes.readBigInt64LE() + by;
        if (sum > int64Max) throw new CommandRejectedError();
        bytes.writeBigInt64LE(sum);
        zmap.set(key, bytes.toString("latin1"));
      },
    };
  }

  #publish(): Command {
    const id = `e${this.#random.below(40)}`;
    const payload = this.#value();
    const at = FAR + this.#random.below(1000);
    return {
      kind: "event",
      words: ["EVENT.PUBLISH", "t", id, "AT", String(at), payload],
      call: (tx, space) => tx.eventsIn(space).publish({ topic: "t", id, at, payload }),
      apply: ({ events, ids }) => {
        if (payload === "") throw new CommandRejectedError();
        if (!events.has(id)) events.set(id, at);
        ids.add(id);
      },
    };
  }

  #changeEvent(): Command {
    const id = `e${this.#random.below(40)}`;
    const at = FAR + this.#random.below(1000);
    const isCancelled = this.#random.below(2) === 0;
    const selector = { topic: "t", ids: [id] };
    return {
      kind: "event",
      words: isCancelled
        ? ["EVENT.CANCEL", "t", id]
        : ["EVENT.RESCHEDULE", "t", "AT", String(at), id],
      call: (tx, space) => {
        const events = tx.eventsIn(space);
        return isCancelled ? events.cancel(selector) : events.reschedule(selector, at);
      },
      apply: ({ events }) => {
        if (!events.has(id)) return;
        if (isCancelled) events.delete(id);
        else events.set(id, at);
      },
    };
  }
}

function refuse(): never {
  throw new CommandRejectedError();
}

function keyAt(keys: NamespaceModel["keys"], key: string, now: number): ModelKey | undefined {
  const found = keys.get(key);
  return found === undefined || (found.expiry !== 0 && found.expiry <= now) ? undefined : found;
}

/** Returns a copy of the hash, or an empty hash if the key does not exist. */
function hashAt(
  keys: NamespaceModel["keys"],
  key: string,
  now: number,
): { readonly hash: Map<string, string>; readonly expiry: number } {
  const { value, expiry } = keyAt(keys, key, now) ?? { value: new Map(), expiry: 0 };
  if (typeof value === "string") throw new CommandRejectedError();
  return { hash: new Map(value), expiry };
}

function sumOf(text: string, by: bigint): string {
  if (!/^\d+$|^-[1-9]\d*$/.test(text)) throw new CommandRejectedError();
  const sum = BigInt(text) + by;
  if (sum > int64Max || sum < -int64Max - 1n) throw new CommandRejectedError();
  return String(sum);
}

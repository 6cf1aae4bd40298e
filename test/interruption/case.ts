/** What a case of the interruption test consists of: see docs/design/interruptions.md. */
import type { Protocol } from "./world/simulated-process.ts";
import type { World } from "./world/world.ts";

/** All layouts but the first have three shards. They differ in the place of buckets and topics. */
export type Layout = "one shard" | "three shards" | "divided" | "divided by key";

/** The stored data as named facts, such as "document 17". */
export type State = ReadonlyMap<string, string>;

/** Data that exists before a request, and that is compared afterwards. */
export interface Dataset {
  readonly name: string;
  readonly layouts: readonly Layout[];
  create(world: World, layout: Layout): Promise<void>;
  read(world: World): Promise<(readonly [fact: string, value: unknown])[]>;
  /** Moves the data to other shards. */
  move(world: World): Promise<void>;
}

/** What a client may conclude from the reply, according to the rules of its protocol. */
export interface Outcome {
  /** "partial" is a reply that reports both stored and rejected items. */
  readonly kind: "done" | "failed" | "partial" | "unknown";
  /** The result or the error. A result must be the same as without an interruption. */
  readonly reply: unknown;
  /** The statements that failed in a transaction that was committed nevertheless. */
  readonly failedStatements?: readonly number[];
  /** The number of items that a partial reply reports as stored. */
  readonly stored?: number;
}

export interface Sending {
  /** Resolves when the client is to abort its request. */
  readonly aborted: Promise<void>;
  /** The statements to leave out, in order to learn what the others store by themselves. */
  readonly omitted: readonly number[];
}

export type Send = (sending: Sending) => Promise<Outcome>;

export interface Traits {
  /** The rows of the table of operations that the case covers. */
  readonly rows?: readonly string[];
  /** Where the manual says that the request is not atomic. Each fact must still be old or new. */
  readonly inParts?: "always" | "with shards" | "if divided";
  /** The request changes nothing that a dataset can read. */
  readonly isInvisible?: boolean;
  /** Default: the layouts of the first dataset. */
  readonly layouts?: readonly Layout[];
}

export interface Case extends Traits {
  readonly name: string;
  readonly protocol: Protocol;
  readonly data: readonly Dataset[];
  readonly canAbort?: boolean;
  /** The process to which the client connects. By default the seed decides. */
  readonly entry?: number;
  /** Connects, and does whatever else precedes the request. This part is not interrupted. */
  prepare(world: World): Promise<Send>;
}

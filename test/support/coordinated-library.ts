/** Runs the library's transactions in any process of simulated shards, as a direct call does. */
import type { AsyncTransactionWithoutJobs } from "../../src/engine/library/async-transaction-api.ts";
import type { LibrarySession } from "../../src/engine/library/library-session.ts";
import { LocalConnection } from "../../src/engine/library/local-transaction.ts";
import { SINGLE_USE_TOKEN_SUFFIX } from "../../src/models/commits/commit-tokens.ts";
import type { SimulatedShards } from "./simulated-shards.ts";

export interface CoordinatedSession {
  readonly session: LibrarySession;
  /** Belongs to whichever transaction the session has open. */
  readonly tx: AsyncTransactionWithoutJobs;
}

export function sessionOn(all: SimulatedShards, shard: number): CoordinatedSession {
  const engine = all.engine(shard);
  const session = engine.converse();
  return { session, tx: new LocalConnection(session, all.time, engine).lend(false).lent };
}

export function singleUseToken(number: number): string {
  return number.toString(16).padStart(40, "0") + SINGLE_USE_TOKEN_SUFFIX;
}

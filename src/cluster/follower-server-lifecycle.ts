/**
 * Starts and stops the servers that handle clients while a node is a follower. A server closes in
 * the background, so a takeover can proceed while its last requests are answered.
 */
import type { CronosError } from "../base/errors.ts";
import { toCronosError } from "../base/errors.ts";
import { logIndex } from "../base/ids.ts";
import type { FollowerSnapshotSource } from "../shard/follower-shard.ts";

/** A running server. */
interface Serving {
  close(): Promise<void>;
}

/** The empty placeholder that a node serves while it has no usable rows. */
export const emptyFollowerRows: FollowerSnapshotSource = {
  index: logIndex(0),
  isEmpty: true,
  snapshot: () => ({ get: () => undefined, range: () => [], release: () => {} }),
  onWrite: () => () => {},
};

export class FollowerServerLifecycle {
  readonly #follow: ((rows: FollowerSnapshotSource) => Promise<Serving>) | undefined;
  readonly #onError: ((error: CronosError) => void) | undefined;
  readonly #running = new Set<Promise<void>>();

  constructor(options: {
    readonly follow?: (rows: FollowerSnapshotSource) => Promise<Serving>;
    readonly onError?: (error: CronosError) => void;
  }) {
    this.#follow = options.follow;
    this.#onError = options.onError;
  }

  /** Starts a server that reads this follower's data, and returns a function that stops it. */
  serve(rows: FollowerSnapshotSource): () => void {
    const follow = this.#follow;
    if (follow === undefined) return () => {};
    let end = (): void => {};
    const ended = new Promise<void>((resolve) => {
      end = resolve;
    });
    const serve = async (): Promise<void> => {
      const serving = await follow(rows);
      await ended;
      await serving.close();
    };
    const served = serve().catch((error: unknown) => this.#onError?.(toCronosError(error)));
    const forgotten = served.then(() => void this.#running.delete(forgotten));
    this.#running.add(forgotten);
    return end;
  }

  /** Resolves when all servers have been stopped and have finished closing. */
  async closed(): Promise<void> {
    await Promise.all(this.#running);
  }
}

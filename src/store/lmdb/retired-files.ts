/** The files that compactions have replaced. Their space is freed when no snapshot reads them. */
import type { FileHandle } from "node:fs/promises";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import type { PinnedCommit } from "./pinned-commit.ts";

export class RetiredFiles {
  readonly #open = new Map<LmdbEnvironment, FileHandle>();
  #closing: Promise<unknown> = Promise.resolve();

  add(environment: LmdbEnvironment, handle: FileHandle): void {
    this.#open.set(environment, handle);
  }

  /** Never rejects, because the files have no data that is needed. */
  async closeUnused(pins: ReadonlySet<PinnedCommit>): Promise<void> {
    for (const [environment, handle] of this.#open) {
      if ([...pins].some((pin) => pin.environment === environment)) continue;
      this.#open.delete(environment);
      const closed = environment.root.close().finally(() => handle.close());
      this.#closing = Promise.allSettled([this.#closing, closed]).then(() => undefined);
    }
    await this.#closing;
  }
}

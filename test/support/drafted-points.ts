/** Helpers for tests of transactions whose points are drafted. */
import type { TestContext } from "node:test";
import type { Engine } from "../../src/engine/engine.ts";
import { DraftedWrites } from "../../src/engine/series/results/drafted-writes.ts";

/** A comment that makes a transaction large enough for a draft. */
export const padding = `#${"-".repeat(128 * 1024)}\n`;

export interface PointsWrite {
  readonly lines: string;
  readonly policy?: string;
  readonly precision?: string;
}

export function linesOf(count: number, line: (n: number) => string): string {
  return Array.from({ length: count }, (_, n) => line(n)).join("\n");
}

/** Writes to the database "db" in an async transaction. */
export async function commitPoints(engine: Engine, writes: readonly PointsWrite[]): Promise<void> {
  const session = engine.converse();
  await session.begin();
  for (const write of [{ lines: padding }, ...writes])
    session.writeSeries({ database: "db", ...write, lines: Buffer.from(write.lines) });
  await session.commit().finally(() => session.close());
}

/** Calls `run` between the next draft and its commit. */
export function afterNextDraft(t: TestContext, run: () => Promise<unknown>): void {
  const { build } = DraftedWrites.prototype;
  async function buildAndRun(this: DraftedWrites, ...args: Parameters<typeof build>) {
    await build.apply(this, args);
    await run();
  }
  t.mock.method(DraftedWrites.prototype, "build", buildAndRun, { times: 1 });
}

/** Returns a function that lists, for each commit since this call, whether it applied its draft. */
export function watchDrafts(t: TestContext): () => unknown[] {
  const { mock } = t.mock.method(DraftedWrites.prototype, "applyTo");
  return () => mock.calls.map(({ result }) => result);
}

/** Keeps the next refresh from ending until `run` has ended. */
export function duringNextRefresh(t: TestContext, run: () => Promise<unknown>): void {
  const { refresh } = DraftedWrites.prototype;
  async function refreshAndRun(this: DraftedWrites, ...args: Parameters<typeof refresh>) {
    await refresh.apply(this, args);
    await run();
  }
  t.mock.method(DraftedWrites.prototype, "refresh", refreshAndRun, { times: 1 });
}

/** Calls `run` in the last pause of the next draft, whether that is a refresh or not. */
export function afterDraftSlices(t: TestContext, run: () => Promise<unknown>): void {
  afterNextDraft(t, run);
  duringNextRefresh(t, run);
}

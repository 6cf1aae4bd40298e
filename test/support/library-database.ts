/** Opens an in-memory database with a simulated clock through the public API, for one test. */
import type { TestContext } from "node:test";
import { open } from "../../src/index.ts";
import type { MemoryDatabase, OpenOptions } from "../../src/index.ts";

export const dayMs = 86_400_000;

/** Worker options that silence expected handler failures. */
export const ignoreFailures = { onFailure: (): void => {} };

export async function openLibrary(
  t: TestContext,
  options: Pick<OpenOptions, "settings" | "warn"> = {},
): Promise<MemoryDatabase> {
  const db = await open(":memory:", options);
  t.after(() => db.close({ timeoutMs: 0 }));
  return db;
}

/** Simulates a handler that works for `ms` of simulated time. */
export function busyFor(db: MemoryDatabase, ms: number): Promise<void> {
  return new Promise((resolve) => db.clock.after(ms, resolve));
}

/** Returns a promise and a function that resolves it. */
export function latch(): { readonly opened: Promise<void>; open(): void } {
  let release = (): void => {};
  const opened = new Promise<void>((resolve) => (release = resolve));
  return { opened, open: () => release() };
}

export async function collectItems<T>(source: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = [];
  for await (const item of source) items.push(item);
  return items;
}

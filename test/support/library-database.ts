/** A database as users get it, in memory with a simulated clock. It is closed with the test. */
import type { TestContext } from "node:test";
import { open } from "../../src/index.ts";
import type { MemoryDatabase } from "../../src/index.ts";

export const dayMs = 86_400_000;

/** Options of a worker whose failures are expected. */
export const quietly = { onFailure: (): void => {} };

export async function openLibrary(t: TestContext): Promise<MemoryDatabase> {
  const db = await open(":memory:");
  t.after(() => db.close({ timeoutMs: 0 }));
  return db;
}

/** Work of a handler that takes simulated time. */
export function busyFor(db: MemoryDatabase, ms: number): Promise<void> {
  return new Promise((resolve) => db.clock.after(ms, resolve));
}

/** A promise that the test resolves. */
export function latch(): { readonly opened: Promise<void>; open(): void } {
  let release = (): void => {};
  const opened = new Promise<void>((resolve) => (release = resolve));
  return { opened, open: () => release() };
}

export async function itemsOf<T>(source: AsyncIterable<T>): Promise<T[]> {
  const items: T[] = [];
  for await (const item of source) items.push(item);
  return items;
}

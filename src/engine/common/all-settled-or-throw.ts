/**
 * Like Promise.all(), but waits for every promise before rejecting, so a retry cannot overlap with
 * unfinished work.
 */
export async function allSettledOrThrow<T>(parts: readonly T[]): Promise<Awaited<T>[]> {
  await Promise.allSettled(parts);
  return Promise.all(parts);
}

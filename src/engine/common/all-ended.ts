/** Like Promise.all(), but rejects only when no part is running, so a retry cannot overlap. */
export async function allEnded<T>(parts: readonly T[]): Promise<Awaited<T>[]> {
  await Promise.allSettled(parts);
  return Promise.all(parts);
}

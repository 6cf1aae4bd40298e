/**
 * Lets work that holds the thread for long, under a limit of its own, report that it is still
 * running. The supervisor and the lease renewal thread then do not treat the process as hung. The
 * listeners are global because the thread is.
 */
const listeners = new Set<() => void>();

/** Calls `listener` inside the blocking work, until the returned function is called. */
export function onBusy(listener: () => void): () => void {
  listeners.add(listener);
  return () => void listeners.delete(listener);
}

/** Call this about once a second. */
export function signalBusy(): void {
  for (const listener of listeners) listener();
}

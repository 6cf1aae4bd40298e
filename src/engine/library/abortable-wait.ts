/** Lets the signal of a query on time series end it while it still waits for earlier calls. */
import type { CallGate } from "../common/call-gate.ts";
import { queryInterruptedError } from "../series/results/query-registry.ts";

type Call<Args extends readonly unknown[], T> = (...args: Args) => Promise<T>;

/**
 * `enqueue` must start the given call now or in its turn. An aborted call keeps its place in the queue
 * and does nothing in its turn. A call that has started handles its signal itself.
 */
export function abortableWait<Args extends readonly unknown[], T>(
  signal: AbortSignal,
  call: Call<Args, T>,
  enqueue: (call: Call<Args, T>) => Promise<T>,
): Promise<T> {
  const state: { hasStarted: boolean; abort?: () => void } = { hasStarted: false };
  const result = enqueue((...args) => {
    state.hasStarted = true;
    if (state.abort === undefined) return call(...args);
    signal.removeEventListener("abort", state.abort);
    return signal.aborted ? Promise.reject(queryInterruptedError()) : call(...args);
  });
  if (state.hasStarted) return result;
  return new Promise((resolve, reject) => {
    state.abort = () => reject(queryInterruptedError());
    if (signal.aborted) state.abort();
    else signal.addEventListener("abort", state.abort, { once: true });
    result.then(resolve, reject);
  });
}

/** Works like gatedIterator(), and lets the signal end the wait of each step. */
export async function* abortableGatedRows<Row>(
  gate: CallGate,
  signal: AbortSignal,
  open: () => AsyncIterator<Row, undefined>,
): AsyncGenerator<Row, undefined, undefined> {
  let rows: AsyncIterator<Row, undefined> | undefined;
  const next = () => (rows ??= open()).next();
  try {
    for (;;) {
      const row = await abortableWait(signal, next, (step) => gate.pass(step));
      if (row.done === true) return undefined;
      yield row.value;
    }
  } finally {
    await rows?.return?.();
  }
}

/** Shows the progress of a backup or restore on a single terminal line that is updated in place. */
import type { Clock } from "../../ports/clock.ts";

const INTERVAL_MS = 250;

interface Terminal {
  readonly isTTY?: boolean;
  write(text: string): unknown;
}

/** Yields `chunks` unchanged and prints the progress if `terminal` is a TTY. */
export async function* withProgress(
  chunks: AsyncIterable<Uint8Array>,
  { terminal, clock }: { readonly terminal: Terminal; readonly clock: Pick<Clock, "monotonic"> },
): AsyncGenerator<Uint8Array, void> {
  if (terminal.isTTY !== true) return yield* chunks;
  const startMs = clock.monotonic();
  let shownMs = startMs;
  let bytes = 0;
  try {
    for await (const chunk of chunks) {
      yield chunk;
      bytes += chunk.length;
      const nowMs = clock.monotonic();
      if (nowMs - shownMs < INTERVAL_MS) continue;
      shownMs = nowMs;
      const perSecond = (bytes * 1000) / (nowMs - startMs);
      terminal.write(`\r\u001b[K${formatMegabytes(bytes)}, ${formatMegabytes(perSecond)}/s`);
    }
  } finally {
    terminal.write("\r\u001b[K");
  }
}

export function formatMegabytes(bytes: number): string {
  return `${(bytes / 1e6).toFixed(1)} MB`;
}

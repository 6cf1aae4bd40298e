/**
 * Keeps a streaming request open only while the page is visible, because browsers allow just six
 * connections per server across all tabs.
 */
import { signal, useSignal } from "@preact/signals";
import { useEffect, useRef } from "preact/hooks";
import { toApiError } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";

const DRAW_MS = 250;
const RECONNECT_MS = 3000;

const isVisible = signal(!document.hidden);
document.addEventListener("visibilitychange", () => (isVisible.value = !document.hidden));

interface Stream<Item> {
  /** Opens the stream. If undefined, the stream stays closed. */
  readonly open: ((signal: AbortSignal) => Promise<AsyncIterable<Item>>) | undefined;
  /** Receives the new items in batches, a few times per second. */
  readonly take: (items: readonly Item[]) => void;
}

/** Subscribes to the stream identified by `key`, and reconnects when it ends or fails. */
export function useStream<Item>(
  key: string,
  stream: Stream<Item>,
): { readonly error: ApiError | undefined; readonly isOpen: boolean } {
  const error = useSignal<ApiError>();
  const isOpen = useSignal(false);
  const attempt = useSignal(0);
  const latest = useRef(stream);
  latest.current = stream;
  const isWanted = stream.open !== undefined && isVisible.value;
  useEffect(() => {
    const { open } = latest.current;
    if (!isWanted || open === undefined) return undefined;
    const ending: AbortController = new AbortController();
    const come: Item[] = [];
    const drawing = setInterval(
      () => come.length > 0 && latest.current.take(come.splice(0)),
      DRAW_MS,
    );
    const read = async (): Promise<void> => {
      const items = await open(ending.signal);
      error.value = undefined;
      isOpen.value = true;
      for await (const item of items) come.push(item);
    };
    void read()
      .catch((thrown: unknown) => ending.signal.aborted || (error.value = toApiError(thrown)))
      .then(() => setTimeout(() => ending.signal.aborted || attempt.value++, RECONNECT_MS));
    return () => {
      isOpen.value = false;
      clearInterval(drawing);
      ending.abort();
    };
  }, [key, isWanted, attempt.value]);
  return { error: isWanted ? error.value : undefined, isOpen: isOpen.value };
}

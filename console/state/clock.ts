/**
 * Tracks the server's time. The browser's clock may be minutes off, and lag is shown in seconds.
 */
import { signal } from "@preact/signals";

let offsetMs = 0;

export function now(): number {
  return Date.now() + offsetMs;
}

/** The server's time as a signal that updates every second. */
export const currentTime = signal(now());

export function setClock(serverNow: number): void {
  offsetMs = serverNow - Date.now();
  currentTime.value = now();
}

setInterval(() => {
  if (!document.hidden) currentTime.value = now();
}, 1000);

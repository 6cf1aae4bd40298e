/** The server's time: this machine's clock may be minutes off, and "late" is about seconds. */
import { signal } from "@preact/signals";

let offsetMs = 0;

export function now(): number {
  return Date.now() + offsetMs;
}

/** The same for what is drawn again each second. */
export const tick = signal(now());

export function setClock(serverNow: number): void {
  offsetMs = serverNow - Date.now();
  tick.value = now();
}

setInterval(() => {
  if (!document.hidden) tick.value = now();
}, 1000);

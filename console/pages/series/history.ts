/** Stores recent queries in the browser, newest first, separately for each user and server. */
import { session } from "../../state/session.ts";

const KEPT = 200;

function storageKey(): string {
  return `cronosdb queries ${session.value?.user} ${location.pathname}`;
}

export function recentQueries(): string[] {
  try {
    return JSON.parse(localStorage.getItem(storageKey()) ?? "[]") as string[];
  } catch {
    return [];
  }
}

export function addRecentQuery(text: string): void {
  try {
    localStorage.setItem(
      storageKey(),
      JSON.stringify([...new Set([text, ...recentQueries()])].slice(0, KEPT)),
    );
  } catch {
    // Local storage is full or disabled. The query can still run.
  }
}

/**
 * Tracks the logged-in user and their permissions. Pages hide the controls that are not permitted.
 */
import { computed, effect, signal, untracked } from "@preact/signals";
import { call, send } from "../api/call.ts";
import type { Answer, OperationName } from "../api/call.ts";
import { refusedLogins, toApiError } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import { param } from "./address.ts";
import { setClock } from "./clock.ts";

export type Session = Answer<"getSession">;
export type Right = OperationName | "payloads" | `startJob:${string}`;

/** The interval for reloading the session, since permissions can change while a page is open. */
const AGAIN_MS = 30_000;

export const session = signal<Session | undefined>(undefined);
export const sessionError = signal<ApiError | undefined>(undefined);

export function may(right: Right): boolean {
  return session.value?.may.includes(right) ?? false;
}

/** Returns whether the user may run a Redis command, such as "set" or "acl|setuser". */
export function mayRun(command: string): boolean {
  return session.value?.commands.includes(command) ?? false;
}

export function maySeries(level: "read" | "write" | "admin"): boolean {
  const levels = ["none", "read", "write", "admin"];
  return levels.indexOf(session.value?.series ?? "none") >= levels.indexOf(level);
}

let asked = 0;

export async function loadSession(): Promise<void> {
  const turn = ++asked;
  try {
    const answer = await call("getSession", {});
    if (turn !== asked) return;
    setClock(answer.now);
    const unchanged =
      JSON.stringify({ ...answer, now: 0 }) === JSON.stringify({ ...session.value, now: 0 });
    if (!unchanged) session.value = answer;
    sessionError.value = undefined;
  } catch (error) {
    if (turn === asked) sessionError.value = toApiError(error);
  }
}

export async function logIn(user: string, password: string): Promise<void> {
  await call("createSession", { body: { user, password } });
  await loadSession();
}

export async function logOut(): Promise<void> {
  await send("deleteSession", {});
  // Reloading clears all of this user's data from memory.
  location.reload();
}

export function followNamespace(): void {
  const reasons = computed(() => `${param("namespace")} ${refusedLogins.value}`);
  effect(() => void (reasons.value && untracked(loadSession)));
  setInterval(() => document.hidden || void loadSession(), AGAIN_MS);
}

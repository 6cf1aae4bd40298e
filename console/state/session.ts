/**
 * Tracks the logged-in user and their permissions. Pages hide the controls that are not permitted.
 */
import { computed, effect, signal, untracked } from "@preact/signals";
import { callApi, sendApiRequest } from "../api/call.ts";
import type { ApiResponse, OperationName } from "../api/call.ts";
import { unauthorizedCount, toApiError } from "../api/request.ts";
import type { ApiError } from "../api/request.ts";
import { urlParam } from "./address.ts";
import { setClock } from "./clock.ts";

export type Session = ApiResponse<"getSession">;
export type Permission = OperationName | "payloads" | `startJob:${string}`;

/** The interval for reloading the session, since permissions can change while a page is open. */
const REFRESH_MS = 30_000;

export const session = signal<Session | undefined>(undefined);
export const sessionError = signal<ApiError | undefined>(undefined);

export function hasPermission(right: Permission): boolean {
  return session.value?.may.includes(right) ?? false;
}

/** Returns whether the user may run a Redis command, such as "set" or "acl|setuser". */
export function mayRunCommand(command: string): boolean {
  return session.value?.commands.includes(command) ?? false;
}

export function hasSeriesAccess(level: "read" | "write" | "admin"): boolean {
  const levels = ["none", "read", "write", "admin"];
  return levels.indexOf(session.value?.series ?? "none") >= levels.indexOf(level);
}

let asked = 0;

export async function loadSession(): Promise<void> {
  const turn = ++asked;
  try {
    const answer = await callApi("getSession", {});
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
  await callApi("createSession", { body: { user, password } });
  await loadSession();
}

export async function logOut(): Promise<void> {
  await sendApiRequest("deleteSession", {});
  // Reloading clears all of this user's data from memory.
  location.reload();
}

export function startSessionRefresh(): void {
  const reasons = computed(() => `${urlParam("namespace")} ${unauthorizedCount.value}`);
  effect(() => void (reasons.value && untracked(loadSession)));
  setInterval(() => document.hidden || void loadSession(), REFRESH_MS);
}
